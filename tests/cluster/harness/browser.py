"""Chromium for the tests of pages. If SCREENSHOTS names a folder, pictures of the pages go there."""

import os
import re
import shutil
import subprocess
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any

from .waiting import wait_until

CHROMIUM_FLAGS = ["--headless=new", "--disable-gpu", "--force-device-scale-factor=1", "--no-first-run",
                  "--disable-quic", "--disable-background-networking", "--disable-component-update", "--disable-sync"]
WINDOW = (1280, 1330)


class Page:
    """Reads the page with one script each time, because the page replaces its elements while it updates."""

    def __init__(self, driver: Any) -> None:
        self.driver = driver

    def all(self, selector: str, attribute: str = "textContent") -> list[Any]:
        return list(self.driver.execute_script(
            "return [...document.querySelectorAll(arguments[0])].map(element => element[arguments[1]])",
            selector, attribute))

    def wait_text(self, selector: str, pattern: str) -> re.Match[str]:
        return wait_until(lambda: re.search(pattern, "\n".join(self.all(selector)), re.MULTILINE),
                          f"{selector} shows {pattern}", interval_s=0.1)

    def wait(self, condition: Callable[[], object], what: str) -> None:
        wait_until(condition, f"the page shows {what}", interval_s=0.1)

    def leader(self, pattern: str = "n[1-3]") -> str:
        return self.wait_text("#state h1", f"^({pattern}) leads in term")[1]

    def events(self) -> str:
        return "\n".join(self.all("#events li"))

    def click(self, selector: str) -> None:
        """Uses the keyboard, because the text above an element may grow between aiming at it and pressing the mouse."""
        self.wait(lambda: self.all(selector), selector)
        self.driver.find_element("css selector", selector).send_keys("\n")

    def press(self, label: str) -> None:
        self.click(f"button[aria-label='{label}']:enabled")

    def confirm(self) -> str:
        """Says yes to the question of the page, and returns that question."""
        from selenium.webdriver.support.expected_conditions import alert_is_present

        make_condition: Any = alert_is_present  # it has no annotations
        find: Callable[[], Any] = partial(make_condition(), self.driver)
        question: Any = wait_until(find, "the page asks a question", interval_s=0.1)
        text = str(question.text)
        question.accept()
        return text

    def check_on_phone(self, picture: str) -> None:
        self.driver.set_window_size(390, 1600)
        assert self.all("html", "scrollWidth") <= self.all("html", "clientWidth"), "the page is too wide for a phone"
        self.save_picture(picture)
        self.driver.set_window_size(*WINDOW)

    def save_picture(self, name: str) -> None:
        if folder := os.environ.get("SCREENSHOTS"):
            assert self.driver.save_screenshot(f"{folder}/{name}.png")


def _import_certificate(home: Path, certificate: Path) -> None:
    """Does what docs/operating/admin_pages.md asks of a user. The key and ca.pem are beside the certificate."""
    database, bundle = home / ".pki/nssdb", home / "client.p12"
    database.mkdir(parents=True)
    commands: list[list[str | Path]] = [
        ["certutil", "-d", f"sql:{database}", "-N", "--empty-password"],
        ["certutil", "-d", f"sql:{database}", "-A", "-n", "ca", "-t", "C,,", "-i", certificate.with_name("ca.pem")],
        ["openssl", "pkcs12", "-export", "-in", certificate, "-inkey", certificate.with_suffix(".key"), "-out", bundle,
         "-passout", "pass:"],
        ["pk12util", "-d", f"sql:{database}", "-i", bundle, "-W", ""]]
    for command in commands:
        subprocess.run(command, check=True, stdin=subprocess.DEVNULL, timeout=60)


@contextmanager
def browser(scratch: Path, certificate: Path | None = None, urls: Sequence[str] = ()) -> Iterator[Any]:
    """Starts Chromium, which presents `certificate` to the servers at `urls`."""
    # Imported here, so that the other tests can be collected without Selenium.
    from selenium import webdriver
    from selenium.webdriver.chrome.service import Service

    # With both paths given, Selenium downloads nothing.
    chromium, chromedriver = shutil.which("chromium"), shutil.which("chromedriver")
    assert chromium and chromedriver, "chromium or chromedriver is missing. Install them with: scripts/setup.sh"
    options: Any = webdriver.ChromeOptions()  # some releases of Selenium have no types here
    options.binary_location = chromium
    for flag in (*CHROMIUM_FLAGS, f"--user-data-dir={scratch}/chromium"):
        options.add_argument(flag)
    if os.geteuid() == 0:
        options.add_argument("--no-sandbox")  # Chromium does not start as root otherwise
    environment = dict(os.environ)
    if certificate:
        _import_certificate(scratch, certificate)
        environment["HOME"] = str(scratch)
        # A user makes these in a dialog.
        choices: dict[str, object] = {f"{url},*": {"setting": {"filters": [{}]}} for url in urls}
        options.add_experimental_option(
            "prefs", {"profile": {"content_settings": {"exceptions": {"auto_select_certificate": choices}}}})
    options.set_capability("goog:loggingPrefs", {"browser": "SEVERE"})
    with webdriver.Chrome(service=Service(chromedriver, env=environment), options=options) as driver:
        driver.set_window_size(*WINDOW)
        try:
            yield driver
        finally:
            print(*Page(driver).all("body", "innerText"))  # pytest shows this if the test has failed
        log: Any = driver.execute("getLog", {"type": "browser"})["value"]
        assert not [line["message"] for line in log if line["source"] == "javascript" and "Uncaught" in line["message"]]
