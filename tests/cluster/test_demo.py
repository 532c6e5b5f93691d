"""kvserver --demo and the live view, in Chromium."""

import pytest

from harness import fetch, wait_until
from harness.browser import Page, browser

pytestmark = pytest.mark.serial  # two demos could choose the same ports


class DemoPage(Page):
    def leader(self, pattern="n[1-3]"):
        return self.wait_text("#state h1", f"^({pattern}) leads in term")[1]

    def state_of(self, node):
        rows = zip(self.all("#demo .controls"), self.all("#demo .controls span:first-of-type"), strict=True)
        return next(state for row, state in rows if row.startswith(node))

    def click(self, label):
        """Uses the keyboard, because the text above a button may grow between aiming at it and pressing the mouse."""
        selector = f"button[aria-label='{label}']:enabled"
        self.wait(lambda: self.all(selector), f"the button {label}")
        self.driver.find_element("css selector", selector).send_keys("\n")

    def question(self):
        from selenium.webdriver.support.expected_conditions import alert_is_present
        return wait_until(lambda: alert_is_present()(self.driver), "the page asks a question", interval_s=0.1)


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
    question = page.question()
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
