"""Chromium for the tests of pages. If SCREENSHOTS names a folder, pictures of the pages go there."""

import os
import re
import shutil
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from .waiting import wait_until

CHROMIUM_FLAGS = ["--headless=new", "--disable-gpu", "--force-device-scale-factor=1", "--no-first-run",
                  "--disable-quic", "--disable-background-networking", "--disable-component-update", "--disable-sync"]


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

    def save_picture(self, name: str) -> None:
        if folder := os.environ.get("SCREENSHOTS"):
            assert self.driver.save_screenshot(f"{folder}/{name}.png")


@contextmanager
def browser(scratch: Path) -> Iterator[Any]:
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
    with webdriver.Chrome(service=Service(chromedriver), options=options) as driver:
        driver.set_window_size(1280, 1330)
        yield driver
        print(*Page(driver).all("body", "innerText"))  # pytest shows this if the test has failed
