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


def overview(host, **fields):
    return json.dumps({"nodeId": host, "release": "1.2.3", "members": [{"id": host}], "leads": [], "follows": [],
                       "changing": [], "changes": [], "problems": [], "unhealthyGroups": [], **fields})


def column(page, label):
    return page.all(f"#hosts td[data-label='{label}']")


def test_the_page_of_a_host_leads_to_its_groups_and_follows_the_loss_of_each_host(hosts, page):
    page.driver.get("http://127.0.0.1:8031/ui")
    page.wait_text("#state h1", r"^60 groups, all with a leader\.$")
    page.wait(lambda: column(page, "Leaders") == ["20"] * 3, "that each host leads a third")
    page.wait_text("#map .key", "^60 healthy0 moving0 degraded0 unavailable$")
    assert all(text.endswith("iB") for text in column(page, "Free space"))
    assert all(column(page, "Data") + column(page, "Release") + column(page, "Versions"))
    page.wait_text("#hosts p", r"^The placement group has 3 voters: 1, 2, 3\. Host \d leads it\.$")
    click_on_first_cell(page)
    page.wait(lambda: sorted(page.all("#group td:nth-child(2)")) == ["follower", "follower", "leader"], "a group")
    page.save_picture("hosts-healthy")

    leader = wait_until(lambda: fetch("GET", "http://127.0.0.1:8031/raft/status?group=47").json["leaderId"], "a leader")
    page.driver.get(f"http://127.0.0.1:{8031 + int(leader) % 3}/ui?group=47")
    page.click("#changes a")
    page.wait(lambda: page.driver.current_url == f"http://127.0.0.1:803{leader}/ui?group=47", "the page of the leader")
    page.wait(lambda: len(page.all("fieldset:enabled .controls b")) == 4, "its buttons")
    assert page.all("#changes h2") == ["Change group 47"] and page.all(".log b") == ["host 1", "host 2", "host 3"]
    page.save_picture("group")
    page.click("nav a")
    page.wait_text("#group p", "^Open the live view of group 47$")

    hosts[3].crash()
    page.wait_text("#state li", "^Host 3 does not answer this page")
    page.wait_text("#map .key", "^0 healthy0 moving60 degraded0 unavailable$")
    page.wait(lambda: column(page, "State") == ["healthy", "healthy", "no answer"], "the states")
    page.save_picture("hosts-degraded")
    page.check_on_phone("hosts-phone")
    hosts[2].crash()
    page.wait_text("#state h1", r"^No leader answers for 60 of 60 groups\.$")
    page.wait(lambda: column(page, "State")[0] != "healthy", "that the survivor has a problem")
    hosts[1].crash()
    page.wait_text("#state h1", "^No host answers this page")
    assert page.all("#map li")[-1] == "60 unavailable" and len(page.all("#state li")) == 3

    field = page.driver.find_element("css selector", "#group input")
    field.clear()
    field.send_keys(" 61\n")
    page.wait_text("#group p", "^No host has this group.$")


def test_the_page_of_a_host_shows_10000_groups_with_their_moves_and_keeps_text_as_text(html, page):
    ids = [str(number) for number in (*range(1, 10_000), 2**64 - 1)]
    replicas = [{"id": "46-9f", "group": "46", "bytes": 2048, "reason": "It is <b>old.", "inTheWay": False},
                {"id": "0-1a", "group": "0", "bytes": 7, "reason": "It is damaged.", "inTheWay": True}]
    answer = overview("<i>a", leads=ids[:-1], follows=ids[-1:], changing=ids[4000:4300],
                      changes=[{"group": ids[4000], "newVoters": ["d"], "leavingVoters": ["c"]}],
                      unhealthyGroups=[{"problem": "it has failed: <img src=x>", "groups": ids[::97]}],
                      problems=[{"kind": "failed", "severity": "critical", "member": "<i>a",
                                 "cause": "It has <b>failed.", "advice": "Restart <b>it."}],
                      progress=[{"title": "Drain of <b>c", "unit": "groups", "done": 7, "total": 307}],
                      setAside=3, setAsideBytes=3 << 20, setAsideReplicas=replicas)
    with pretended_host({"/ui": html, "/raft/overview": answer}) as url:
        page.driver.get(url + "/ui")
        page.wait_text("#state h1", r"^No leader answers for 1 of 10,000 groups\.$")
        page.save_picture("hosts-many")
        assert page.all("#state li") == ["It has <b>failed. Restart <b>it."]
        assert page.all("#map li") == ["9,598 healthy", "300 moving", "101 degraded", "1 unavailable"]
        assert page.all("#work li") == ["Drain of <b>c7 of 307 groups", "Group 4001 moves from c to d.",
                                        "And 299 more."]
        assert page.all("#unhealthy li")[1].endswith(" and 96 more: it has failed: <img src=x>.")
        page.click("#unhealthy button")
        assert len(page.all("#unhealthy li:last-child a")) == 104
        assert page.all("#aside td")[:5] == ["<i>a", "46-9f", "46", "2.0 KiB", "It is <b>old."]
        assert "durable state" in page.all("#aside td")[-1]
        assert page.all("#aside p")[0].startswith("And 1 more. In total: 3 replicas, 3.0 MiB.")
        assert not page.all("main b, main img") and page.all("canvas", "clientHeight")[0] < 600


def test_the_page_of_a_host_counts_neither_an_old_leader_nor_a_removed_host_nor_a_stranger(html, page):
    unreachable = {"kind": "unreachable", "severity": "warning", "member": "2", "cause": "Host 1 cannot reach host 2.",
                   "advice": "Start it.", "adviceIfRunning": "Check the network."}
    second = {"/raft/overview": overview("2", placement="a", leads=["1"], terms=[1])}
    third = {"/raft/overview": overview("3", placement="a")}
    with pretended_host(second) as cut_off, pretended_host(third) as removed:
        members = [{"id": "1"}, {"id": "2", "raftUrl": cut_off}, {"id": "3", "raftUrl": removed}]
        fields = {"placement": "a", "placementLeader": "1", "leads": ["1"], "terms": [2], "problems": [unreachable]}
        first = {"/ui": html, "/raft/overview": overview("1", members=members, **fields)}
        with pretended_host(first) as url:
            page.driver.get(url + "/ui")
            page.wait(lambda: column(page, "State") == ["healthy", "unreachable", "healthy"], "the states")
            assert column(page, "Leaders") == ["1", "0", "0"]
            assert page.all("#state li") == ["Host 1 cannot reach host 2. Check the network."]

            first["/raft/overview"] = overview("1", members=members[:2], **fields)
            page.wait_text("#state p", "^2 of 2 hosts answer")
            second["/raft/overview"] = overview("2", placement="b", leads=["1", "2"], terms=[9, 9])
            page.wait(lambda: column(page, "State") == ["healthy", "mismatch"], "the stranger")
            assert column(page, "Leaders")[0] == "1" and page.all("#state h1") == ["1 group, with a leader."]
