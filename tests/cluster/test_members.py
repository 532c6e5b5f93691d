"""Administrators change the members and hand over leadership."""

from harness import wait_until

FOUNDERS = {"n1": "voter", "n2": "voter", "n3": "voter"}
# Changes that make a valid request to add a member invalid.
WRONG_MEMBERS = [{"raftUrl": "nonsense"}, {"role": "king"}, {"replaces": 3}, {"replaces": "N1"}, {"id": "N1"},
                 {"id": "n9\nn1 leads"}]


def roles(reply):
    return {member["id"]: member["role"] for member in reply.json["members"]}


def wait_roles(node, wanted):
    def has_roles():
        reply = node.admin("GET", "/raft/members")
        return not reply.json["changing"] and roles(reply) == wanted

    wait_until(has_roles, f"{node.name} sees the members {wanted}")


def test_only_the_leader_takes_valid_changes_and_a_learner_answers_reads(cluster):
    founders = cluster.start(3)
    wait_roles(founders[0], FOUNDERS)
    leader, follower = cluster.leader(), cluster.followers()[0]
    new = cluster.add(join=leader)
    member = {"id": new.name, "raftUrl": new.raft_url}
    reply = follower.admin("POST", "/raft/members", member)
    assert (reply.status, reply.json["leaderRaftUrl"]) == (409, leader.raft_url)
    for change in WRONG_MEMBERS:
        assert leader.admin("POST", "/raft/members", member | change).is_error(400), change
    assert leader.admin("DELETE", "/raft/members").is_error(400)

    cluster.write("before", "learner")
    new.start()
    wait_roles(leader, FOUNDERS | {"n4": "voter"})
    reply = leader.admin("POST", "/raft/members", member | {"role": "learner"})
    assert reply.status == 200 and roles(reply) == FOUNDERS | {"n4": "learner"}
    assert new.read("before", "linearizable") == "learner"

    assert leader.admin("POST", "/raft/transfer", {"to": follower.name}).status == 200
    assert cluster.leader() is follower
