"""A request that changes the cluster is refused if it has a field or a parameter that would have no effect."""

import json

from harness import QUICK
from harness.sharded import start_hosts

# Each request with the fields of its body, and the parameters of its query.
OF_A_GROUP = {
    "POST /raft/members": ("id, raftUrl, role, replaces", "group, cluster"),
    "DELETE /raft/members": ("", "id, group, cluster"),
    "POST /raft/transfer": ("to", "group, cluster"),
    "POST /raft/attributes": ("id, priority, metadata", "group, cluster"),
    "POST /raft/options": ("electionTimeoutMs, heartbeatIntervalMs", "group, cluster"),
    "POST /raft/backup": ("", "consistency, group, cluster"),
    "POST /raft/backup/piece": ("", "id, offset, group, cluster"),
    "DELETE /raft/backup": ("", "id, group, cluster"),
    **{f"POST /raft/{name}": ("", "group, cluster")
       for name in ("cancel", "snapshot", "verify", "forget-clients", "accept-loss")},
}
OF_THE_PLACEMENT = {
    "create-groups": "groups, replicas", "delete-groups": "groups", "move": "groups, from, to",
    "add-host": "id, raftUrl", "remove-host": "id", "rebalance": "", "set-replicas": "groups, replicas",
    "cancel-moves": "", "begin-maintenance": "id", "end-maintenance": "id",
    "restore": "file, replicas, groups, replace",
    "recover": "groups", "plan-recovery": "groups, alive, timeoutMs", "give-way": "placement",
    "apply-recovery": "ok, answering, lost, recoveries, groups, alive, timeoutMs",
}
OF_A_HOST = {
    "POST /raft/accept-loss": ("", "group"),
    "POST /raft/attributes": ("id, priority, metadata", "group"),
    "POST /raft/options": ("electionTimeoutMs, heartbeatIntervalMs", "group"),
    "POST /raft/set-aside/discard": ("", "replica, force"),
    "POST /raft/set-aside/backup": ("", "replica"),
    "POST /raft/set-aside/backup/piece": ("", "id, offset"),
    "DELETE /raft/set-aside/backup": ("", "id"),
    **{f"POST /raft/placement/{name}": (fields, "waitMs, begun") for name, fields in OF_THE_PLACEMENT.items()},
}


def check_refusals(send, requests, query=""):
    for request, (fields, parameters) in requests.items():
        method, path = request.split()
        reply = send(method, f"{path}?{query}", b'{"odd": null}')
        assert reply.is_error(400, "bad_json"), (request, reply)
        assert '"odd"' in reply.json["message"] and (fields or "has no fields") in reply.json["message"], request
        reply = send(method, f"{path}?{query}&odd=1", b"{}")
        assert reply.is_error(400, "bad_query"), (request, reply)
        assert reply.json["message"] == f'The parameter "odd" is unknown. The known ones are: {parameters}.', request


def test_a_node_refuses_what_it_does_not_know_and_lists_the_rest(cluster):
    [node] = cluster.start(1, env=QUICK)
    check_refusals(node.admin, OF_A_GROUP)
    misspelled = {"id": "n2", "raftUrl": cluster.add().raft_url, "replace": "n1"}
    assert node.admin("POST", "/raft/members", misspelled).is_error(400, "bad_json")
    assert node.admin("POST", "/raft/snapshot", b"node=n2").is_error(400, "bad_json")
    members = node.admin("GET", "/raft/members?odd=1").json
    assert [member["id"] for member in members["members"]] == ["n1"] and not members["changing"]
    assert node.request("PUT", "/set?odd=1", {"key": "a", "value": "b", "odd": 1}).status == 200


def test_a_host_refuses_what_it_does_not_know_and_lists_the_rest(sandbox, shell):
    def place(name, body):
        return host.ask("POST", f"/raft/placement/{name}", json.dumps(body).encode())

    [host] = start_hosts(shell, 1, "1-2")
    check_refusals(host.ask, OF_A_GROUP, "group=2")
    check_refusals(host.ask, OF_A_HOST)
    assert place("plan-recovery", {"group": "2"}).is_error(400, "bad_json")
    assert place("recover?groups=2", {}).is_error(400, "bad_query")
    assert place("rebalance?begun=yes", {}).is_error(400, "bad_query")
    assert place("create-groups", {"groups": "3", "replica": 1}).is_error(400, "bad_json")
    placement = host.page("/raft/placement")
    assert (placement["running"], placement["waiting"]) == ("1-2", "")
    assert place("apply-recovery", place("plan-recovery", {"groups": "2"}).json).status == 200
