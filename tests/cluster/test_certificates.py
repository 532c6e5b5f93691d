"""Renewal, roles and revocation of certificates, and the steps of docs/operating/security.md."""

import http.client
import json
import re
import shutil
import ssl
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest

from harness import documents, wait_until

BOTH_PURPOSES = "extendedKeyUsage=serverAuth,clientAuth"


def issue(shell, file, *extensions, subject="/CN=n1", ca="certificates/ca", days=30, curve="P-256"):
    """Makes FILE.pem and FILE.key."""
    (shell.cwd / "extensions").write_text("\n".join(extensions))
    shell.run("openssl", "req", "-new", "-newkey", "ec", "-pkeyopt", f"ec_paramgen_curve:{curve}", "-nodes", "-subj",
              subject, "-keyout", f"{file}.key", "-out", "request")
    shell.run("openssl", "x509", "-req", "-in", "request", "-CA", f"{ca}.pem", "-CAkey", f"{ca}.key", "-CAcreateserial",
              "-days", days, "-extfile", "extensions", "-out", f"{file}.pem")


def put(target, *sources):
    """Replaces the file in one step by the sources, one after the other."""
    new = target.with_name("new")
    new.write_bytes(b"".join(source.read_bytes() for source in sources))
    new.replace(target)


class Site:
    """Nodes with TLS on all ports. Each has its files in a folder with its name."""

    def __init__(self, cluster, shell, size, **env):
        self.shell = shell
        self.keys = shell.cwd / "certificates"
        self.nodes = cluster.create(size, storage="wal", transport="tcp", env=env)
        shell.script("make-certificates.sh", self.keys, "admin",
                     *(f"{node.name}={node.address.host}" for node in self.nodes))
        for node in self.nodes:
            etc = shell.cwd / node.name
            etc.mkdir()
            for name in ("ca.pem", f"{node.name}.pem", f"{node.name}.key"):
                shutil.copy(self.keys / name, etc)
            node.env.update(KV_HTTPS="all", KV_TLS_CA=f"{etc}/ca.pem", KV_TLS_CERT=f"{etc}/{node.name}.pem",
                            KV_TLS_KEY=f"{etc}/{node.name}.key", PEER_IDS=",".join(each.name for each in self.nodes),
                            PEERS=",".join(each.raft_url for each in self.nodes))
            node.env.setdefault("KV_TLS_CLIENT_CA", node.env["KV_TLS_CA"])  # so that the administrator has one for all

    def start(self):
        for node in self.nodes:
            node.spawn()
        for node in self.nodes:
            wait_until(lambda: self.ask(node, "admin", "GET /readyz")[0] == 200, f"{node.name} is ready")

    def connect(self, node, who, port):
        context = ssl.create_default_context(cafile=self.keys / "ca.pem")
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        if who:
            context.load_cert_chain(self.keys / f"{who}.pem", self.keys / f"{who}.key")
        return closing(http.client.HTTPSConnection(node.address.host, port, context=context, timeout=20))

    def ask(self, node, who, request, body=None):
        is_for_data = re.match(r"\w+ /(get|set|delete|health)", request)
        with self.connect(node, who, node.address.client_port if is_for_data else node.address.raft_port) as connection:
            return exchange(connection, request, body)

    def refusals(self, node):
        page = self.ask(node, "admin", "GET /metrics")[1]
        return {reason: int(count) for reason, count in re.findall(r'clients_refused_total\{reason="(.*)"} (.*)', page)}

    def shown(self, node):
        """Returns the certificates that the three ports of the node show."""
        found = set()
        for port in (node.address.client_port, node.address.raft_port, node.address.raft_port + 1000):
            with self.connect(node, "admin", port) as connection:
                connection.connect()
                found.add(connection.sock.getpeercert(binary_form=True))
        return found


def exchange(connection, request, body=None):
    """Returns the status and the body, or 0 and the error."""
    try:
        connection.request(*request.split(), body and json.dumps(body))
        reply = connection.getresponse()
        return reply.status, reply.read().decode(errors="replace")
    except (OSError, http.client.HTTPException) as error:
        return 0, repr(error)


def error_of(answer):
    return answer[0], json.loads(answer[1]).get("error")


@pytest.mark.parametrize("mode", [(), ("--administrator",), ("--read-only",)],
                         ids=["node", "administrator", "read-only"])
def test_made_certificates_pass_a_strict_client(shell, mode):
    """The stage newest-libraries runs this with OpenSSL 4, which adds no identifiers of keys by itself."""
    shell.script("make-certificates.sh", *mode, "made", "n1=127.0.0.1")
    shell.run("openssl", "verify", "-x509_strict", "-CAfile", "made/ca.pem", "made/n1.pem")


def test_making_certificates_never_replaces_the_authority(shell):
    shell.script("make-certificates.sh", "made", "n1")
    authority = (shell.cwd / "made/ca.pem").read_text()
    assert "Choose another name" in shell.script("make-certificates.sh", "made", "ca", status=2)
    (shell.cwd / "made/ca.key").unlink()
    assert "Bring that key back" in shell.script("make-certificates.sh", "made", "n2", status=2)
    assert (shell.cwd / "made/ca.pem").read_text() == authority


def test_no_port_takes_a_renewed_certificate_that_peers_would_refuse(cluster, shell):
    site = Site(cluster, shell, 1)
    [node] = site.nodes
    shell.script("make-certificates.sh", "other", "unused")
    names = f"subjectAltName=DNS:n1,IP:{node.address.host}"
    site.start()
    working = site.shown(node)

    def renew(*extensions, **details):
        issue(shell, "renewed", *extensions, **details)
        for ending in ("key", "pem"):
            put(shell.cwd / f"n1/n1.{ending}", shell.cwd / f"renewed.{ending}")
        return node.run("--check-config")

    for reason, extensions, details in [
            ("lacks the purpose clientAuth", (names, "extendedKeyUsage=serverAuth"), {}),
            ("lacks the purpose serverAuth", (names, "extendedKeyUsage=clientAuth"), {}),
            ("is not accepted by the CAs", (names, BOTH_PURPOSES), {"ca": "other/ca"}),
            ("does not contain the DNS name", (names.replace("n1", "n2"),), {}),
            ("is read-only", (names,), {"subject": "/OU=read-only/CN=n1"}),
            ("has expired", (names,), {"days": 0}),
            ("TLS 1.3 cannot use", (names,), {"curve": "secp256k1"})]:
        checked = renew(*extensions, **details)
        assert checked.returncode == 2 and reason in checked.stderr
        assert site.shown(node) == working, reason
        node.wait_logged(f"the old ones stay in use: .*{reason}")

    # The refused renewal does not hold up a revocation.
    shell.script("make-certificates.sh", site.keys, "former")
    shell.script("make-certificates.sh", "--revoke", site.keys, "former")
    put(shell.cwd / "n1/ca.pem", site.keys / "ca.pem", site.keys / "crl.pem")
    assert site.ask(node, "former", "GET /livez")[0] == 0
    assert site.shown(node) == working

    assert renew(names, BOTH_PURPOSES).returncode == 0
    assert site.shown(node) == {ssl.PEM_cert_to_DER_cert((shell.cwd / "renewed.pem").read_text())}


def test_an_expired_cross_signature_counts_only_if_the_chain_needs_it(cluster, shell):
    site = Site(cluster, shell, 1, KV_TLS_CLIENT_CA=str(shell.cwd / "clients/ca.pem"))
    [node] = site.nodes
    for folder in ("old", "clients"):
        shell.script("make-certificates.sh", folder, "app")
    (shell.cwd / "extensions").write_text("basicConstraints=critical,CA:TRUE\nauthorityKeyIdentifier=keyid")
    shell.run("openssl", "x509", "-in", site.keys / "ca.pem", "-CA", "old/ca.pem", "-CAkey", "old/ca.key",
              "-CAcreateserial", "-clrext", "-extfile", "extensions", "-days", "0", "-out", "cross.pem")
    site.start()
    working = site.shown(node)
    issue(shell, "renewed", f"subjectAltName=DNS:n1,IP:{node.address.host}")
    put(shell.cwd / "n1/n1.key", shell.cwd / "renewed.key")
    put(shell.cwd / "n1/n1.pem", shell.cwd / "renewed.pem", shell.cwd / "cross.pem")
    assert node.run("--check-config").returncode == 0
    assert len(site.shown(node) - working) == 1 and not site.shown(node) & working
    assert "has expired" not in node.log()

    put(shell.cwd / "n1/ca.pem", shell.cwd / "old/ca.pem")
    assert "has expired" in node.run("--check-config").stderr


def test_a_read_only_certificate_only_monitors_and_each_action_is_logged(cluster, shell):
    shell.need("raftctl")
    site = Site(cluster, shell, 1)
    [node] = site.nodes
    shell.script("make-certificates.sh", "--read-only", site.keys, "prometheus")
    site.start()
    assert site.ask(node, "admin", "PUT /set", {"key": "name", "value": "luffy"})[0] == 200
    backup = json.loads(site.ask(node, "admin", "POST /raft/backup")[1])["id"]

    for page in ("/metrics", "/livez", "/readyz", "/explain", "/ui", "/raft/status", "/raft/members", "/health"):
        assert site.ask(node, "prometheus", f"GET {page}")[0] == 200, page
    assert "<body data-changes>" in site.ask(node, "admin", "GET /ui")[1]
    assert "<body data-changes>" not in site.ask(node, "prometheus", "GET /ui")[1]
    changes = [*(f"POST /raft/{page}" for page in ("members", "cancel", "transfer", "snapshot", "verify", "backup",
                                                   "forget-clients", f"backup/piece?id={backup}&offset=0")),
               "DELETE /raft/members?id=n1", f"DELETE /raft/backup?id={backup}"]
    forbidden = [*changes, "GET /get?key=name", "PUT /set", "DELETE /delete?key=name"]
    for request in forbidden:
        assert error_of(site.ask(node, "prometheus", request)) == (403, "read_only_certificate"), request
    assert site.ask(node, None, "GET /livez")[0] == 0
    expected = {"no_certificate": 1, "invalid": 0, "revoked": 0, "read_only": len(forbidden)}
    wait_until(lambda: site.refusals(node) == expected, "the refusals are counted")

    def raftctl(who, *words, status=0):
        return shell.run("raftctl", "--endpoints", node.raft_url, "--cacert", site.keys / "ca.pem", "--cert",
                         site.keys / f"{who}.pem", "--key", site.keys / f"{who}.key", *words, status=status)

    raftctl("prometheus", "status")
    assert "read-only" in raftctl("prometheus", "backup", "refused.raft", status=1)
    raftctl("admin", "backup", "backup.raft")
    issue(shell, site.keys / "odd", BOTH_PURPOSES, subject="/CN=a'\n\x1bb")
    assert site.ask(node, "odd", "POST /raft/transfer", {"to": "n7"})[0] == 400
    node.wait_logged(r"""audit: POST /raft/transfer body '\{"to": "n7"}' by 'a\\x27\\x0a\\x1bb' .*: status 400$""")
    serial = shell.run("openssl", "x509", "-in", site.keys / "admin.pem", "-noout", "-serial").strip().split("=")[1]
    by_admin = re.findall(rf"audit: (\w+ \S+) .*by 'admin' \(serial {serial}\) from 127\.[\d.]+: (.*)", node.log())
    assert by_admin == [("POST /raft/backup", "requested"), ("POST /raft/backup", "status 200")] * 2
    assert len(re.findall(" warning n1 audit: .* by 'prometheus' .*: status 403", node.log())) == len(changes) + 1


def test_only_the_probes_can_answer_without_a_certificate(cluster, shell):
    site = Site(cluster, shell, 1, KV_ANONYMOUS_PROBES="1")
    [node] = site.nodes
    shell.script("make-certificates.sh", "other", "unused")
    issue(shell, site.keys / "stranger", BOTH_PURPOSES, ca="other/ca")
    site.start()
    for request in ("GET /livez", "HEAD /livez", "GET /readyz?verbose"):
        assert site.ask(node, None, request)[0] == 200
    forbidden = ("GET /metrics", "GET /raft/status", "POST /raft/backup", "POST /livez", "GET /livez/../metrics")
    for request in forbidden:
        assert error_of(site.ask(node, None, request)) == (403, "certificate_required"), request
    assert site.ask(node, None, "GET /get?key=name")[0] == 0
    assert site.ask(node, "stranger", "GET /livez")[0] == 0
    expected = {"no_certificate": len(forbidden) + 1, "invalid": 1, "revoked": 0, "read_only": 0}
    wait_until(lambda: site.refusals(node) == expected, "the refusals are counted")


def test_a_revoked_member_loses_its_open_connections_on_all_ports(cluster, shell):
    shell.need("raftctl")
    site = Site(cluster, shell, 3)
    site.start()
    *others, revoked = site.nodes
    first = others[0]
    shell.script("make-certificates.sh", "--revoke", site.keys, "n3")
    with (site.connect(first, "n3", first.address.raft_port) as pages,
          site.connect(first, "n3", first.address.client_port) as data,
          site.connect(first, "admin", first.address.raft_port) as innocent):
        asked = [(pages, "GET /raft/status"), (data, "GET /health"), (innocent, "GET /raft/status")]
        assert [exchange(*each)[0] for each in asked] == [200] * 3
        for node in others:
            put(shell.cwd / node.name / "ca.pem", site.keys / "ca.pem", site.keys / "crl.pem")
        assert "CERTIFICATE_REVOKED" in site.ask(first, "n3", "GET /raft/status")[1]
        assert [error_of(exchange(*each)) for each in asked] == [(403, "certificate_refused")] * 2 + [(200, None)]
    for node in others:
        node.wait_logged("which revoke 1 certificate$")

    write = {"key": "name", "value": "secret"}
    wait_until(lambda: any(site.ask(node, "admin", "PUT /set", write)[0] == 200 for node in others), "the rest writes")
    wait_until(lambda: site.ask(revoked, "admin", "GET /readyz")[0] == 503, "n3 is cut off")
    assert site.ask(revoked, "admin", "GET /get?key=name&consistency=local")[0] == 404
    assert site.refusals(first)["revoked"] >= 3
    assert "does not trust" in shell.run("raftctl", "--endpoints", revoked.raft_url, "--cacert", "n1/ca.pem", "--cert",
                                         site.keys / "admin.pem", "--key", site.keys / "admin.key", "status", status=1)


def test_a_list_revokes_an_intermediate_authority_and_outlasts_its_next_update(cluster, shell):
    site = Site(cluster, shell, 1)
    [node] = site.nodes
    issue(shell, site.keys / "team", "basicConstraints=critical,CA:TRUE", subject="/CN=team")
    issue(shell, site.keys / "member", BOTH_PURPOSES, subject="/CN=member", ca="certificates/team")
    put(site.keys / "member.pem", site.keys / "member.pem", site.keys / "team.pem")
    site.start()
    assert site.ask(node, "member", "GET /livez")[0] == 200

    shell.script("make-certificates.sh", "--revoke", site.keys, "team")
    (shell.cwd / "settings").write_text("[ca]\ndefault_ca=own\n[own]\ndatabase=certificates/revoked.txt\n")
    shell.run("openssl", "ca", "-config", "settings", "-gencrl", "-md", "sha256", "-cert", site.keys / "ca.pem",
              "-keyfile", site.keys / "ca.key", "-crl_lastupdate", "20200101000000Z", "-crl_nextupdate",
              "20200102000000Z", "-out", "outdated.pem")
    put(shell.cwd / "n1/ca.pem", site.keys / "ca.pem", shell.cwd / "outdated.pem")
    assert [site.ask(node, who, "GET /livez")[0] for who in ("member", "admin")] == [0, 200]

    (shell.cwd / "torn.pem").write_text((shell.cwd / "outdated.pem").read_text()[:100])
    put(shell.cwd / "n1/ca.pem", site.keys / "ca.pem", shell.cwd / "torn.pem")
    assert [site.ask(node, who, "GET /livez")[0] for who in ("member", "admin")] == [0, 200]
    node.wait_logged("the old ones stay in use: KV_TLS_CA is")


def test_a_broken_file_of_another_port_does_not_hold_up_a_revocation(cluster, shell):
    shell.script("make-certificates.sh", "clients", "app")
    site = Site(cluster, shell, 1, KV_TLS_CLIENT_CA=str(shell.cwd / "clients/ca.pem"))
    [node] = site.nodes
    shell.script("make-certificates.sh", site.keys, "first", "second")
    site.start()
    for revoked, broken in (("first", ""), ("second", "no certificate")):
        (shell.cwd / "clients/ca.pem").write_text(broken)
        assert site.ask(node, revoked, "GET /livez")[0] == 200
        shell.script("make-certificates.sh", "--revoke", site.keys, revoked)
        put(shell.cwd / "n1/ca.pem", site.keys / "ca.pem", site.keys / "crl.pem")
        assert [site.ask(node, who, "GET /livez")[0] for who in (revoked, "admin")] == [0, 200]
        assert site.ask(node, "../clients/app", "GET /health")[0] == 200
    node.wait_logged("revocations are in use, but the other TLS files are not: .*clients/ca.pem")


@pytest.mark.label("docs")
def test_curl_and_raftctl_work_throughout_the_steps_of_the_manual(cluster, shell):
    shell.need("raftctl")
    shell.script("make-certificates.sh", "clients", "app")
    site = Site(cluster, shell, 3, KV_TLS_CLIENT_CA=str(shell.cwd / "clients/ca.pem"), KV_FORWARD_WRITES="1")
    site.start()
    # The folder of each node stands for its machine.
    ssh = shell.cwd / "bin/ssh"
    ssh.parent.mkdir()
    ssh.write_text('#!/bin/bash\nexec sh -c "${2/\\/etc\\/kvserver/$1}"\n')
    ssh.chmod(0o755)
    shell.env.update(PATH=f"{ssh.parent}:{shell.env['PATH']}", RAFTCTL_CACERT="certificates/ca.pem",
                     RAFTCTL_CERT="certificates/admin.pem", RAFTCTL_KEY="certificates/admin.key",
                     RAFTCTL_ENDPOINTS=",".join(node.raft_url for node in site.nodes))

    def curl(env, who, url, *words):
        return shell.attempt("curl", "--silent", "--show-error", "--fail", "--noproxy", "*", "--cacert",
                             env["RAFTCTL_CACERT"], "--cert", f"{who}.pem", "--key", f"{who}.key", *words,
                             url.replace("http:", "https:"))

    def check_clients(env):
        for node in site.nodes:
            for done in (curl(env, env["RAFTCTL_CERT"].removesuffix(".pem"), f"{node.raft_url}/metrics"),
                         curl(env, "clients/app", f"{node.url}/health"),
                         shell.attempt("raftctl", "--endpoints", node.raft_url, "members", env=env)):
                assert done.returncode == 0, done

    def is_admitted(who):
        return [curl(shell.env, who, f"{node.raft_url}/metrics").returncode == 0 for node in site.nodes]

    text = documents.read("operating/security.md",
                          {f"10.0.0.{number}": node.address.host for number, node in enumerate(site.nodes, 1)})
    read_only, send, *steps = (step.commands for step in documents.steps(text))
    shell.bash(read_only)
    assert all(is_admitted("certificates/prometheus"))
    assert len(steps) == 5
    for step in steps:
        before = dict(shell.env)
        with ThreadPoolExecutor(1) as beside:
            running = beside.submit(shell.bash, f"{send}\n{step}")
            while not running.done():
                check_clients(before)
            running.result()
        check_clients(shell.env)
        assert not any(is_admitted("certificates/prometheus"))
    assert not any(is_admitted("certificates/admin"))
    for node in site.nodes:
        write = ("-X", "PUT", "-d", json.dumps({"key": node.name, "value": "new"}))
        wait_until(lambda: curl(shell.env, "clients/app", f"{node.url}/set", *write).returncode == 0,
                   f"{node.name} writes")
