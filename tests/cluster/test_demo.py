"""kvserver --demo and the live view, in Chromium. If SCREENSHOTS names a folder, pictures of the pages go there."""

import os
import re
import shutil

import pytest

from harness import fetch, wait_until

pytestmark = pytest.mark.serial  # two demos could choose the same ports

CHROMIUM_FLAGS = ["--headless=new", "--disable-gpu", "--force-device-scale-factor=1", "--no-first-run",
                  "--disable-quic", "--disable-background-networking", "--disable-component-update", "--disable-sync"]


class Page:
    """Reads the page with one script each time, because the page replaces its elements while it updates."""

    def __init__(self, driver):
        self.driver = driver

    def all(self, selector, attribute="textContent"):
        return self.driver.execute_script(
            "return [...document.querySelectorAll(arguments[0])].map(element => element[arguments[1]])",
            selector, attribute)

    def wait_text(self, selector, pattern):
        return wait_until(lambda: re.search(pattern, "\n".join(self.all(selector)), re.MULTILINE),
                          f"{selector} shows {pattern}", interval_s=0.1)

    def wait(self, condition, what):
        wait_until(condition, f"the page shows {what}", interval_s=0.1)

    def leader(self, pattern="n[1-3]"):
        return self.wait_text("#state h1", f"^({pattern}) leads in term")[1]

    def state_of(self, node):
        rows = zip(self.all("#demo .controls"), self.all("#demo .controls span:first-of-type"), strict=True)
        return next(state for row, state in rows if row.startswith(node))

    def click(self, label):
        self.driver.find_element("xpath", f"//button[@aria-label='{label}']").click()

    def save_picture(self, name):
        if folder := os.environ.get("SCREENSHOTS"):
            assert self.driver.save_screenshot(f"{folder}/{name}.png")


@pytest.fixture
def page(scratch):
    # Imported here, so that the other tests can be collected without Selenium.
    from selenium import webdriver
    from selenium.webdriver.chrome.service import Service

    # With both paths given, Selenium downloads nothing.
    chromium, chromedriver = shutil.which("chromium"), shutil.which("chromedriver")
    assert chromium and chromedriver, "chromium or chromedriver is missing. Install them with: scripts/setup.sh"
    options = webdriver.ChromeOptions()
    options.binary_location = chromium
    for flag in (*CHROMIUM_FLAGS, f"--user-data-dir={scratch}/chromium"):
        options.add_argument(flag)
    if os.geteuid() == 0:
        options.add_argument("--no-sandbox")  # Chromium does not start as root otherwise
    with webdriver.Chrome(service=Service(chromedriver), options=options) as driver:
        driver.set_window_size(1280, 1330)
        yield Page(driver)
        print(*Page(driver).all("body", "innerText"))  # pytest shows this if the test has failed


@pytest.fixture
def demo(shell, kvserver):
    return shell.start(kvserver, "--demo")


def url_of(demo):
    return demo.wait_printed(r"(http\S*)/ui")[1]


def folders_of_demo(shell):
    return list(shell.cwd.glob("kvserver-demo-*"))


def test_a_user_breaks_repairs_and_changes_the_cluster_in_a_browser(shell, demo, page):
    page.driver.get(f"{url_of(demo)}/ui")
    first = page.leader()
    page.wait(lambda: len(page.all(".log")) == 3, "three nodes")
    page.wait(lambda: "".join(page.all(".time")[:1]).endswith(" ms"), "a round trip")
    assert fetch("POST", f"{url_of(demo)}/demo?node=n9&action=kill").status == 400

    page.click(f"Kill {first}")
    page.leader(f"(?!{first})n[1-3]")
    page.wait_text("#events ol", rf"{first} does not answer this page\.")
    assert page.leader() != first
    page.wait(lambda: page.all("#state", "className") == ["degraded"], "a warning")
    page.save_picture("live-view")

    page.click(f"Restart {first}")
    page.wait_text("#events ol", rf"{first} answers again\.")
    page.wait(lambda: page.all("#state", "className") == [""], "no warning")
    for action, state, repair in (("Pause", "paused", "Continue"), ("Cut off", "cut off", "Connect")):
        page.click(f"{action} {first}")
        page.wait(lambda: page.state_of(first).endswith(state), f"that {first} is {state}")
        page.click(f"{repair} {first}")
        page.wait(lambda: page.state_of(first) == "running", f"that {first} runs")

    page.driver.set_window_size(390, 1600)
    assert page.all("html", "scrollWidth") <= page.all("html", "clientWidth"), "the page is too wide for a phone"
    page.save_picture("live-view-phone")
    page.driver.set_window_size(1280, 1330)

    # The page of a node can change the cluster, if the node leads.
    page.driver.get(page.driver.execute_script("return nodes.get(leader).urls[0]") + "/ui")
    target = "n2" if page.leader() == "n1" else "n1"
    page.wait(lambda: len(page.all("#changes button")) == 6, "the controls")
    page.click(f"Make leader: {target}")
    question = page.driver.switch_to.alert
    assert question.text == f"Make {target} the leader?"
    question.accept()
    page.leader(target)
    page.wait_text("#changes a", rf"\Aopen the page of {target}$")

    assert demo.stop() == 0
    assert folders_of_demo(shell) == []


def test_the_nodes_of_a_killed_demo_delete_their_data_even_if_they_are_paused(shell, demo):
    url = url_of(demo)
    [folder] = folders_of_demo(shell)
    for node in ("n1", "n2", "n3"):
        wait_until(lambda: "the node is running" in (folder / f"{node}.log").read_text(), f"{node} runs")
        assert fetch("POST", f"{url}/demo?node={node}&action=pause").status // 100 == 2
    demo.crash()
    wait_until(lambda: not folders_of_demo(shell), "the data are deleted")
