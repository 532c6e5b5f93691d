"""kvserver --demo and the live view, in Chromium."""

import pytest

from harness import fetch, wait_until
from harness.browser import Page, browser

pytestmark = pytest.mark.serial  # two demos could choose the same ports


class DemoPage(Page):
    def number(self, name):
        return int(self.wait_text(f"#{name}", r"^[\d,]+$")[0].replace(",", ""))

    def places_of_buttons(self):
        return self.all("#break button", "offsetTop") + self.all("#break button", "offsetLeft")


@pytest.fixture
def page(scratch):
    with browser(scratch) as driver:
        yield DemoPage(driver)


@pytest.fixture
def demo(shell, kvserver):
    return shell.start(kvserver, "--demo")


def url_of(demo):
    return demo.wait_printed(r"(http\S*)/ui")[1]


def folders_of_demo(shell):
    return list(shell.cwd.glob("kvserver-demo-*"))


def test_a_user_breaks_and_repairs_the_cluster_and_sees_that_no_write_is_lost(shell, demo, page):
    page.driver.get(url_of(demo))
    first = page.leader()
    page.wait_text(f"#{first} span", "running, leads$")
    page.wait(lambda: len(page.all(".log")) == 3, "three nodes")
    page.wait_text(".log > small", r"release 0\.\d+\.\d+ · cluster version \d+ · .* of data · .* free$")
    page.wait(lambda: "".join(page.all(".time")[:1]).endswith(" ms"), "a round trip")
    assert fetch("POST", f"{url_of(demo)}/demo?node=n9&action=kill").status == 400
    places = page.places_of_buttons()

    page.press(f"Pause {first}")
    second = page.leader(f"(?!{first})n[1-3]")
    assert page.all("#ring .role").count("leader") <= 1
    page.wait_text("#events ol", rf"{first} does not answer this page\.")
    page.wait(lambda: page.all("#state", "className") == ["degraded"], "a warning")
    page.press(f"Kill {second}")
    page.wait_text("#client p", "^No write for .* quorum")
    at_risk = page.number("acknowledged")
    assert page.places_of_buttons() == places
    page.check_on_phone("demo-phone")

    page.press(f"Continue {first}")
    page.press(f"Restart {second}")
    page.wait_text("#events ol", rf"{second} answers again\.")
    page.wait(lambda: page.all("#state", "className") == [""], "no warning")
    page.press(f"Cut off {first}")
    page.wait_text(f"#{first} span", "cut off")
    page.wait(lambda: page.number("verified") >= at_risk, "that the client has read its writes back")
    assert page.number("missing") == 0
    page.save_picture("demo")
    page.press(f"Connect {first}")
    page.wait_text(f"#{first} span", "running")

    assert demo.stop() == 0
    assert folders_of_demo(shell) == []
    page.wait_text("#client p", r"^The demo has ended\.$")
    assert not page.all("#break button:enabled")


def test_the_nodes_of_a_killed_demo_delete_their_data_even_if_they_are_paused(shell, demo):
    url = url_of(demo)
    [folder] = folders_of_demo(shell)
    for node in ("n1", "n2", "n3"):
        wait_until(lambda: "the node is running" in (folder / f"{node}.log").read_text(), f"{node} runs")
        assert fetch("POST", f"{url}/demo?node={node}&action=pause").status // 100 == 2
    demo.crash()
    wait_until(lambda: not folders_of_demo(shell), "the data are deleted")
