"""The page /ui of a node, in Chromium."""

import pytest

from harness import wait_until
from harness.browser import Page, browser
from test_certificates import Site


class NodePage(Page):
    def type_member(self, name, url):
        for field, text in (("id", name), ("url", url)):
            element = self.driver.find_element("css selector", f"#changes input[name={field}]")
            element.clear()
            element.send_keys(text)

    def add(self, name, url):
        self.wait(lambda: self.all("#changes:not([hidden]) fieldset:enabled"), "the form")
        self.type_member(name, url)
        self.click("#changes form button:not([id])")
        return self.confirm()

    def roles(self):
        return self.all("#ring svg", "ariaLabel")[0]


@pytest.fixture
def page(scratch):
    with browser(scratch) as driver:
        yield NodePage(driver)


def test_neither_a_name_that_is_taken_nor_a_node_of_another_cluster_misleads_the_page(cluster, page):
    nodes = cluster.start(3)
    leader, follower = cluster.leader(), cluster.followers()[0]
    stranger = cluster.add()
    cluster.start_nodes([stranger])
    while stranger.status()["term"] <= leader.status()["term"]:
        stranger.stop()
        cluster.start_nodes([stranger])
    page.driver.get(leader.raft_url + "/ui")

    unused = cluster.add().raft_url
    assert page.add(follower.name, unused) == f"{follower.name} is already a member. Has it moved to {unused}?"
    page.wait_text("#changes output", f"{follower.name} is already a member, and answers at {follower.raft_url}")
    assert follower.raft_url in {peer["raftUrl"] for peer in leader.status()["peers"]}

    assert page.add("n4", stranger.raft_url) == "Add n4 to the cluster?"
    page.wait_text("#state li", f"{stranger.raft_url} leads to n4 of another cluster")
    assert page.leader() == leader.name and "n4: mismatch" in page.roles()
    page.add("n9", follower.raft_url)
    page.wait_text("#state li", f"{follower.raft_url} leads to {follower.name}, and not to n9")
    stranger.stop()
    page.wait_text("#state li", "n4 does not answer this page")
    assert page.leader() == leader.name

    page.click("#cancel")
    page.confirm()
    page.wait(lambda: page.all(".log b") == [node.name for node in nodes], "the three members")
    assert "n4 leads" not in page.events() and " now." not in page.events()  # neither of them has joined


def test_the_page_tells_only_what_has_happened_and_why_a_node_has_failed(cluster, page):
    cluster.start(3)
    leader, (survivor, other) = cluster.leader(), cluster.followers()
    page.driver.get(leader.raft_url + "/ui")
    page.wait(lambda: page.all("#changes:not([hidden]) fieldset:enabled") and len(page.all(".log")) == 3, "the form")
    page.type_member("n7", "half")
    other.kill()
    cluster.write("name", "luffy")  # so that `other` cannot win
    leader.kill()
    page.wait_text("#state h1", "^No leader answers this page")
    other.start()
    page.leader(survivor.name)
    page.wait_text("#events ol", f"{other.name} answers again")
    assert "follows" not in page.events() and "no longer a member" not in page.events()
    assert page.all("#changes input", "value") == ["n7", "half"]

    page.click("#changes a")
    page.wait(lambda: page.driver.current_url == survivor.raft_url + "/ui", "the page of the leader")
    page.click("#changes:not([hidden]) #snapshot")
    page.confirm()
    wait_until(lambda: survivor.status()["snapshotIndex"], "the leader has a snapshot")
    leader.start()
    cluster.wait_converged()
    page.press(f"Make leader: {other.name}")
    assert page.confirm() == f"Make {other.name} the leader of the cluster?"
    page.leader(other.name)

    leader.wipe()
    cluster.write("name", "zoro")
    problem = wait_until(lambda: leader.status().get("failure") and leader.status()["problems"][0], "the node fails")
    page.wait(lambda: any(problem["cause"] in line and problem["advice"] in line for line in page.all("#state li")),
              "the cause and the advice of that node")
    assert f"{leader.name}: failed" in page.roles()


def test_a_client_certificate_opens_all_nodes_and_a_read_only_one_changes_nothing(cluster, shell, scratch):
    site = Site(cluster, shell, 2)
    shell.script("make-certificates.sh", "--read-only", site.keys, "visitor")
    site.start()
    urls = [node.raft_url.replace("http:", "https:") for node in site.nodes]
    for who, may_change in (("admin", True), ("visitor", False)):
        with browser(scratch / who, site.keys / f"{who}.pem", urls) as driver:
            page = NodePage(driver)
            driver.get(urls[0] + "/ui")
            page.wait(lambda: page.roles() in ("n1: leader, n2: follower", "n1: follower, n2: leader"), "both nodes")
            assert page.all("#changes", "hidden") == [not may_change]
            status = driver.execute_async_script(
                "fetch('/raft/snapshot', {method: 'POST'}).then(reply => arguments[0](reply.status))")
            assert status in ((200, 202) if may_change else (403,))
