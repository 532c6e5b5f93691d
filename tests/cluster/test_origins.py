"""KV_ALLOWED_ORIGINS lets web pages behind a reverse proxy write, and other pages read nothing."""

import pytest

PAGE = "https://kv.example"


def write_from(node, origin):
    """Returns the statuses of a write to the client port and of one to the Raft port."""
    headers = {"Origin": origin, "Host": "kv.example"}
    return (node.request("PUT", "/set", {"key": "page", "value": origin}, headers).status,
            node.admin("POST", "/raft/snapshot", b"", headers).status)


def test_a_page_behind_a_proxy_cannot_write_by_default(cluster):
    [node] = cluster.start(1)
    assert write_from(node, PAGE) == (403, 403)
    assert node.read("page") is None


@pytest.mark.parametrize("transport", ["http", "tcp"])
def test_only_the_allowed_origins_write_on_both_ports(cluster, transport):
    [node] = cluster.start(1, transport=transport,
                           env={"KV_ALLOWED_ORIGINS": " http://proxy.example:8000 , HTTPS://KV.example:443/,"})
    for origin in ("http://proxy.example:8000", PAGE):
        assert write_from(node, origin) in ((200, 200), (200, 202))  # 202: the snapshot is not finished yet
    for origin in ("http://kv.example", "https://other.example", "null"):
        assert write_from(node, origin) == (403, 403)
    assert node.read("page") == PAGE


def test_a_page_whose_name_leads_to_the_node_reads_no_value(cluster):
    node = cluster.add(env={"KV_ADVERTISE": "https://kv.example", "KV_ALLOWED_ORIGINS": "http://proxy.example"})
    cluster.start_nodes([node])
    cluster.write("name", "luffy")
    for host, status in (("page.example:8080", 403), ("kv.example", 200), ("proxy.example", 200)):
        reply = node.request("GET", "/get?key=name", None, {"Host": host})
        assert (reply.status, "luffy" in reply.text) == (status, status == 200), host
    assert node.request("GET", "/health", None, {"Host": "page.example"}).status == 200
    assert node.admin("GET", "/metrics", None, {"Host": "page.example"}).status == 200


def test_check_config_shows_the_allowed_origins(cluster):
    node = cluster.add(env={"KV_ALLOWED_ORIGINS": "https://KV.example/, http://proxy.example:8000"})
    result = node.run("--check-config")
    assert result.returncode == 0
    assert [line for line in result.stdout.splitlines() if line.startswith("origin")] == [
        "origin    https://kv.example:443 may write", "origin    http://proxy.example:8000 may write"]


@pytest.mark.parametrize("arguments", [(), ("--check-config",)], ids=["start", "check"])
def test_a_wrong_origin_is_a_wrong_setting(cluster, arguments):
    result = cluster.add(env={"KV_ALLOWED_ORIGINS": "https://kv.example/ui"}).run(*arguments)
    assert result.returncode == 2
    assert result.stderr == ('kvserver: KV_ALLOWED_ORIGINS: "https://kv.example/ui" has more than a host and a port. '
                             "Write each origin as https://host[:port] or http://host[:port].\n")
