"""The page /ui of a host, in Chromium."""

import json
import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from harness import fetch, wait_until
from harness.browser import Page, browser

pytestmark = pytest.mark.serial  # the ports of the example are fixed


@pytest.fixture
def page(scratch):
    with browser(scratch) as driver:
        yield Page(driver)


@pytest.fixture
def hosts(shell):
    shell.need("sharded")
    started = {number: shell.start("sharded", number) for number in (1, 2, 3)}
    wait_until(lambda: fetch("GET", "http://127.0.0.1:8031/ui").status == 200, "the host serves its page")
    return started


@pytest.fixture
def html(hosts):
    return fetch("GET", "http://127.0.0.1:8031/ui").text


@contextmanager
def pretended_host(pages):
    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(200 if self.path in pages else 404)
            self.send_header("Content-Type", "text/html" if self.path == "/ui" else "application/json")
            self.send_header("Access-Control-Allow-Origin", "*")
            self.end_headers()
            self.wfile.write(pages.get(self.path, "").encode())

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


def click_on_first_cell(page):
    from selenium.webdriver import ActionChains

    # Unlike an offset from the element, this position means the same in all releases of Selenium.
    x, y = page.driver.execute_script("const box = document.querySelector('canvas').getBoundingClientRect();"
                                      "return [Math.round(box.left), Math.round(box.top)]")
    ActionChains(page.driver).move_by_offset(x + 3, y + 3).click().perform()


def test_the_page_of_a_host_follows_the_loss_of_one_host_and_of_the_majority(hosts, page):
    page.driver.get("http://127.0.0.1:8031/ui")
    page.wait_text("#state h1", "^60 groups on 3 hosts, all with a leader$")
    page.wait(lambda: page.all("#hosts td:nth-child(3)") == ["20"] * 3, "that each host leads a third")
    page.wait_text("#map .key", "^60 healthy0 moving0 degraded0 unavailable$")
    assert all(text.endswith("iB") for text in page.all("#hosts td:nth-child(4)"))
    page.wait_text("#hosts p", r"^Placement group: 3 of 3 voters \(1, 2, 3\) answer this page, and host \d leads.$")
    click_on_first_cell(page)
    page.wait(lambda: page.all("#group td:nth-child(2)") == ["leader", "follower", "follower"], "the first group")
    assert page.all("#group a", "href") == ["http://127.0.0.1:8031/ui?group=1"]
    page.save_picture("hosts-healthy")

    hosts[3].crash()
    page.wait_text("#state p", "^Host 3 does not answer this page.$")
    page.wait_text("#map .key", "^0 healthy0 moving60 degraded0 unavailable$")
    page.wait_text("#problems li", r"^On host 1, groups 1, .* more: node 3 does not answer.$")
    page.wait(lambda: page.all("#hosts td:nth-child(5)") == ["healthy", "healthy", "no answer"], "the states")
    page.wait_text("#hosts p", "^Placement group: 2 of 3 voters .* leads.$")
    page.save_picture("hosts-degraded")
    hosts[2].crash()
    page.wait_text("#state h1", "^No leader answers for 60 of 60 groups$")
    page.wait_text("#state p", "The placement group has no leader")

    field = page.driver.find_element("css selector", "#group input")
    field.clear()
    field.send_keys(" 61\n")
    page.wait_text("#group p", "^No host has this group.$")


def test_the_page_of_a_host_shows_10000_groups_with_their_moves_and_keeps_text_as_text(html, page):
    ids = [str(number) for number in (*range(1, 10_000), 2**64 - 1)]
    overview = {"nodeId": "<i>a", "members": [{"id": "<i>a"}], "stalledLogs": 1,
                "leads": ids[:-1], "follows": ids[-1:], "changing": ids[4000:4300],
                "changes": [{"group": ids[4000], "newVoters": ["d"], "leavingVoters": ["c"]}],
                "problems": [{"problem": "it has failed: <img src=x>", "groups": ids[::97]}]}
    with pretended_host({"/ui": html, "/raft/overview": json.dumps(overview)}) as url:
        page.driver.get(url + "/ui")
        page.wait_text("#state h1", "^No leader answers for 1 of 10,000 groups$")
        page.save_picture("hosts-many")
    assert page.all("#state p") == ["The log of host <i>a hangs. Check its disk."]
    assert page.all("#map li") == ["9,598 healthy", "300 moving", "101 degraded", "1 unavailable"]
    assert page.all("#moves li") == ["Group 4001 moves from c to d.", "And 299 more."]
    assert page.all("#problems li")[0].endswith(" and 96 more: it has failed: <img src=x>.") and not page.all("img")
    assert page.all("canvas", "clientHeight")[0] < 600


def test_the_page_of_a_host_blames_a_host_that_answers_it_but_not_its_leaders(html, page):
    empty = {"members": [], "leads": [], "follows": ["1"], "changing": [], "changes": [], "problems": []}
    with pretended_host({"/raft/overview": json.dumps({**empty, "nodeId": "2"})}) as other:
        overview = {**empty, "nodeId": "1", "members": [{"id": "1"}, {"id": "2", "raftUrl": other}], "leads": ["1"],
                    "follows": [], "problems": [{"problem": "node 2 does not answer", "groups": ["1"]}],
                    "unhealthyBecauseOf": [{"id": "2", "groups": 1}]}
        with pretended_host({"/ui": html, "/raft/overview": json.dumps(overview)}) as url:
            page.driver.get(url + "/ui")
            page.wait(lambda: page.all("#hosts td:nth-child(5)") == ["healthy", "degrades 1 group"], "the states")


def test_the_page_of_a_host_shows_replicas_that_are_set_aside_and_a_rival_as_text(html, page):
    replicas = [{"id": "46-9f", "group": "46", "bytes": 2048, "reason": "It is <b>old.", "inTheWay": False},
                {"id": "0-1a", "group": "0", "bytes": 7, "reason": "It is damaged.", "inTheWay": True}]
    overview = {"nodeId": "1", "members": [{"id": "1"}], "leads": ["1"], "follows": [], "changing": [], "changes": [],
                "problems": [], "setAside": 3, "setAsideBytes": 3 << 20, "setAsideReplicas": replicas,
                "rival": "Host <b>2 has another placement.", "contradicted": True}
    with pretended_host({"/ui": html, "/raft/overview": json.dumps(overview)}) as url:
        page.driver.get(url + "/ui")
        page.wait_text("#aside p", r"^And 1 more\. In total: 3 replicas, 3\.0 MiB\.")
        page.save_picture("hosts-set-aside")
    assert page.all("#aside td")[:5] == ["1", "46-9f", "46", "2.0 KiB", "It is <b>old."] and not page.all("main b")
    assert "durable state" in page.all("#aside td")[-1] and page.all("#aside", "hidden") == [False]
    assert page.all("#state p") == ["The replicas of host 1 may not be those of the cluster.\n"
                                    "Host 1 reports: Host <b>2 has another placement."]
