"""Certificates as authorities issue them: whole chains, other encodings than PEM, and subjects without a role."""

import base64
import re
import textwrap

import pytest

from test_certificates import BOTH_PURPOSES, Site, error_of, exchange, issue, put

AUTHORITY = "basicConstraints=critical,CA:TRUE"


def der(pem):
    return base64.b64decode(pem.split("-----")[2])


ENCODINGS = {
    "DER": der,
    "line ends of Windows": lambda pem: pem.replace("\n", "\r\n").encode(),
    "UTF-8 with a byte order mark": lambda pem: pem.encode("utf-8-sig"),
    "indented": lambda pem: textwrap.indent(pem, " \t").encode(),
    "carriage returns": lambda pem: f"Bag Attributes\n{pem}".replace("\n", "\r").encode(),
    "no line feed at the end": lambda pem: pem.strip().encode(),
    "comments": lambda pem: f"Főtanúsítvány\n{'=' * 70}\n{textwrap.indent(pem, '# ')}{pem}0 more\n\x1a".encode(),
}


@pytest.fixture
def site(cluster, shell):
    shell.need("raftctl")
    return Site(cluster, shell, 1, KV_ELECTION_TIMEOUT_MS="300")


def trust(site, *parts):
    """Replaces the file `ca` of the node. A part is bytes, or the name of a certificate or a list."""
    new = site.shell.cwd / "next"
    new.write_bytes(b"".join(each if isinstance(each, bytes) else pem_of(site, each).encode() for each in parts))
    new.replace(site.shell.cwd / "n1/ca.pem")


def pem_of(site, name):
    return (site.keys / f"{name}.pem").read_text()


def admitted(site, *names):
    return [name for name in names if site.ask(site.nodes[0], name, "GET /livez")[0] == 200]


def raftctl(site, ca, status=0, who="certificates/admin"):
    identity = ("--cert", f"{who}.pem", "--key", f"{who}.key") if who else ()
    return site.shell.run("raftctl", "--endpoints", site.nodes[0].raft_url, "--cacert", ca, *identity, "members",
                          status=status)


def make_chain(site, upper_subject):
    """Makes the chain ca, upper, middle, issuing, client."""
    for name, subject, signer in (("upper", upper_subject, "ca"), ("middle", "/CN=middle", "upper"),
                                  ("issuing", "/CN=issuing", "middle")):
        issue(site.shell, site.keys / name, AUTHORITY, subject=subject, ca=site.keys / signer)
    issue(site.shell, site.keys / "client", BOTH_PURPOSES, subject="/CN=client", ca=site.keys / "issuing")


def test_the_role_of_an_upper_authority_counts_also_on_open_connections(site, shell):
    [node] = site.nodes
    make_chain(site, "/OU=read-only/CN=upper")
    issue(shell, site.keys / "namesake", AUTHORITY, subject="/OU=read-only/CN=upper")
    trust(site, "issuing", "middle", "namesake", "ca")
    site.start()
    with site.connect(node, "client", node.address.raft_port) as earlier:
        assert exchange(earlier, "POST /raft/snapshot")[0] == 200, "the namesake has signed nothing"
        trust(site, "issuing", "middle", "namesake", "upper", "ca")
        for request in ("POST /raft/snapshot", "GET /get?key=a"):
            assert error_of(site.ask(node, "client", request)) == (403, "read_only_certificate")
        assert error_of(exchange(earlier, "POST /raft/snapshot")) == (403, "certificate_refused")
    assert admitted(site, "client") == ["client"]


def test_the_revocation_of_an_upper_authority_counts_but_its_expiry_does_not(site, shell):
    make_chain(site, "/CN=upper")
    shell.bash(f"""(cd certificates; echo {AUTHORITY} >extensions
        openssl req -new -key upper.key -subj /CN=upper |
          openssl x509 -req -CA ca.pem -CAkey ca.key -set_serial 7 -extfile extensions -days 0 -out expired.pem)""")
    shell.script("make-certificates.sh", "--revoke", site.keys, "upper")
    trust(site, "issuing", "middle", "expired", "ca", "crl")
    site.start()
    assert admitted(site, "client", "admin") == ["client", "admin"]
    trust(site, "issuing", "middle", "expired", "upper", "ca", "crl")
    assert admitted(site, "client", "admin") == ["admin"]


def test_a_ca_that_is_a_trusted_certificate_counts_for_its_purposes(site, shell):
    def ca_with(*options):
        return shell.run("openssl", "x509", "-in", site.keys / "ca.pem", *options).encode()

    [node] = site.nodes
    for options, lacking in [(("-addtrust", "serverAuth"), "clientAuth"), (("-addtrust", "clientAuth"), "serverAuth"),
                             (("-addreject", "clientAuth"), "clientAuth")]:
        trust(site, ca_with(*options))
        assert f"TRUSTED CERTIFICATE without trust for {lacking}" in node.run("--check-config").stderr
    both = ca_with("-addtrust", "serverAuth", "-addtrust", "clientAuth")
    trust(site, both)
    assert node.run("--check-config").returncode == 0
    site.start()
    assert "Warning" not in raftctl(site, "n1/ca.pem")
    shell.script("make-certificates.sh", site.keys, "former")
    shell.script("make-certificates.sh", "--revoke", site.keys, "former")
    with site.connect(node, "admin", node.address.raft_port) as earlier:
        assert exchange(earlier, "GET /livez")[0] == 200
        trust(site, both, "crl")
        assert admitted(site, "former", "admin") == ["admin"]
        assert exchange(earlier, "GET /livez")[0] == 200


def test_nodes_and_raftctl_read_each_encoding(site, shell):
    shell.script("make-certificates.sh", site.keys, "former")
    shell.script("make-certificates.sh", "--revoke", site.keys, "former")
    of_former = pem_of(site, "crl")
    shell.script("make-certificates.sh", "--revoke", site.keys, "n1")
    key = (site.keys / "admin.key").read_text()
    site.start()
    for name, encode in ENCODINGS.items():
        trust(site, encode(pem_of(site, "ca")))
        assert admitted(site, "former") == ["former"], name
        trust(site, "ca", encode(of_former))
        assert admitted(site, "former", "admin") == ["admin"], name

        (shell.cwd / "own.pem").write_bytes(encode(pem_of(site, "admin")))
        (shell.cwd / "own.key").write_bytes(key.encode() if encode is der else encode(key))
        (shell.cwd / "trusted").write_bytes(encode(pem_of(site, "ca")))
        assert "Warning" not in raftctl(site, "trusted", who="own"), name
        (shell.cwd / "trusted").write_bytes(encode(pem_of(site, "ca")) + encode(pem_of(site, "crl")))
        assert "does not trust" in raftctl(site, "trusted", status=1), name
    assert "no effect" not in site.nodes[0].log()


def test_raftctl_trusts_the_system_only_without_cacert(site, shell):
    shell.script("make-certificates.sh", "other", "unused")
    shell.env["SSL_CERT_FILE"] = str(site.keys / "ca.pem")
    site.start()
    assert "n1" in raftctl(site, "")
    assert "does not trust" in raftctl(site, "other/ca.pem", status=1)


def test_a_file_with_an_unreadable_list_is_refused_with_the_cause(site, shell):
    [node] = site.nodes
    shell.script("make-certificates.sh", site.keys, "former")
    shell.script("make-certificates.sh", "--revoke", site.keys, "former")
    crl = pem_of(site, "crl")
    trust(site, "ca", "crl")
    site.start()
    line = len(pem_of(site, "ca").splitlines()) + 1
    for cause, part in [
            (f"line {line} has binary data", der(crl)[:-1]),
            (f"line {line} has PEM in UTF-16", crl.replace("\n", "\r\n").encode("utf-16")),
            (f"line {line + 1} has PEM in UTF-16", b"\n" + crl.encode("utf-16-be")),
            ("a misplaced BEGIN", repr(crl).encode()),
            ("without its END line", textwrap.indent(crl, "  ")[:100].encode()),
            ("a malformed revocation list", crl.replace("\nM", "\n?", 1).encode()),
            ("data behind its first object", b"-----BEGIN X509 CRL-----\n%s-----END X509 CRL-----\n"
             % base64.encodebytes(der(crl) * 2)),
            ('the type "PKCS7"', shell.run("openssl", "crl2pkcs7", "-in", site.keys / "crl.pem").encode())]:
        trust(site, "ca", part)
        assert admitted(site, "former", "admin") == ["admin"], cause
        node.wait_logged(f"the old ones stay in use: KV_TLS_CA is .*{cause}")
        assert cause in node.run("--check-config").stderr
        assert cause in raftctl(site, "n1/ca.pem", status=2, who=None)


def indirect_list(shell, ca, entries):
    """Returns a list of the CA with this common name, in DER and without a valid signature. Each entry is the common
    name of the CA that it names, or None."""
    text = f"""asn1=SEQUENCE:list
        [list]\nbody=SEQUENCE:body\nalgorithm=SEQUENCE:algorithm\nsignature=BITSTRING:none
        [algorithm]\nid=OID:ecdsa-with-SHA256
        [body]\nversion=INT:1\nalgorithm=SEQUENCE:algorithm\nissuer=SEQUENCE:name_{ca}\ntime=UTC:250101000000Z
        entries=SEQUENCE:entries
        [entries]\n""" + "".join(f"e{serial}=SEQUENCE:entry{serial}\n" for serial in range(len(entries)))
    for serial, name in enumerate(entries):
        text += f"[entry{serial}]\nserial=INT:{serial + 1}\ntime=UTC:250101000000Z\n"
        text += f"extensions=SEQUENCE:extensions_{name}\n" if name else ""
    for name in {ca, *entries} - {None}:
        text += f"""[extensions_{name}]\nfirst=SEQUENCE:extension_{name}
            [extension_{name}]\nid=OID:certificateIssuer\ncritical=BOOL:true\nvalue=OCTWRAP,SEQUENCE:names_{name}
            [names_{name}]\nfirst=EXPLICIT:4,SEQUENCE:name_{name}
            [name_{name}]\nfirst=SETWRAP,SEQUENCE:common_{name}
            [common_{name}]\nid=OID:commonName\nvalue=UTF8:{name}\n"""
    (shell.cwd / "list.conf").write_text(text)
    shell.run("openssl", "asn1parse", "-genconf", "list.conf", "-out", "list.der")
    return (shell.cwd / "list.der").read_bytes()


def test_an_indirect_list_is_refused_and_its_entries_are_not_counted(site, shell):
    [node] = site.nodes
    cause = "an indirect revocation list names certificates of another CA"
    site.start()
    trust(site, "ca", indirect_list(shell, "signer", [None, "signer", None]))
    assert admitted(site, "admin") == ["admin"]
    node.wait_logged("which revoke 3 certificates")
    assert node.run("--check-config").returncode == 0

    trust(site, "ca", indirect_list(shell, "signer", [None, "other", None, "signer"]))
    assert admitted(site, "admin") == ["admin"]
    node.wait_logged(f"the old ones stay in use: KV_TLS_CA is .*{cause}")
    assert cause in node.run("--check-config").stderr
    assert cause in raftctl(site, "n1/ca.pem", status=2, who=None)

    node.kill()
    site.start()
    node.wait_logged(f"error n1 KV_TLS_CA is .*{cause}")
    trust(site, "ca", indirect_list(shell, "signer", ["other", None, "signer"]))
    assert admitted(site, "admin") == ["admin"]
    node.wait_logged("which revoke 1 certificate")


def test_a_node_starts_with_parts_that_have_no_effect_and_names_them(site, shell):
    [node] = site.nodes
    shell.script("make-certificates.sh", "--revoke", site.keys, "admin")
    crl = der(pem_of(site, "crl"))
    trust(site, "ca", crl[:-1] + bytes([crl[-1] ^ 1]), b"\x01\x02")
    put(shell.cwd / "n1/n1.pem", site.keys / "n1.pem", site.keys / "crl.pem")
    put(shell.cwd / "n1/n1.key", site.keys / "n1.key", site.keys / "admin.key")
    site.start()
    for line in ("error .*KV_TLS_CA .*binary data", "warning .*KV_TLS_CA .*lacks the signature",
                 "warning .*KV_TLS_CERT .*a revocation list counts only", "warning .*KV_TLS_KEY .*PRIVATE KEY"):
        node.wait_logged(line)
    assert "a revocation list counts only" in raftctl(site, site.keys / "ca.pem", who="n1/n1")
    for file in ("all.pem", "all.key"):
        put(shell.cwd / file, site.keys / "admin.key", site.keys / "admin.pem", site.keys / "ca.pem")
    assert "Warning" not in raftctl(site, "all.pem", who="all")


@pytest.mark.parametrize("has_client_ca", [False, True])
def test_only_marked_certificates_administer_if_the_mark_is_required(site, shell, has_client_ca):
    [node] = site.nodes
    node.env["KV_TLS_REQUIRE_MARK"] = "1"
    if has_client_ca:
        shell.script("make-certificates.sh", "clients", "app")
        node.env["KV_TLS_CLIENT_CA"] = str(shell.cwd / "clients/ca.pem")
    assert "lacks OU=administrator" in node.run("--check-config").stderr
    shell.script("make-certificates.sh", "--administrator", site.keys, "marked", f"n1={node.address.host}")
    for file in ("n1.pem", "n1.key"):
        put(shell.cwd / "n1" / file, site.keys / file)
    make_chain(site, "/OU=administrator/CN=upper")
    issue(shell, site.keys / "both", BOTH_PURPOSES, subject="/OU=administrator/OU=read-only/CN=both")
    trust(site, "issuing", "middle", "upper", "ca")
    assert node.run("--check-config").returncode == 0
    site.start()
    assert site.ask(node, "marked", "POST /raft/snapshot")[0] == 200
    for who in ("admin", "client", "both"):
        assert site.ask(node, who, "GET /metrics")[0] == 200
        assert error_of(site.ask(node, who, "POST /raft/snapshot")) == (403, "read_only_certificate"), who
    for who, status in ({"../clients/app": 404} if has_client_ca else {"marked": 404, "admin": 403}).items():
        assert site.ask(node, who, "GET /get?key=a")[0] == status


def test_the_audit_log_names_a_certificate_without_a_common_name(site, shell):
    [node] = site.nodes
    site.start()
    for subject, extension, name in [
            ("/", "subjectAltName=critical,URI:spiffe://example.org/ops", "spiffe://example.org/ops"),
            ("/O=team", "subjectAltName=URI:spiffe://example.org/ops,DNS:ops.example.org", "ops.example.org"),
            ("/O=team", "subjectAltName=email:ops@example.org", "ops@example.org"),
            ("/O=team", "subjectAltName=IP:192.0.2.7", "IP Address:192.0.2.7"),
            ("/O=team/UID=ops", BOTH_PURPOSES, "UID=ops,O=team")]:
        issue(shell, site.keys / "client", extension, subject=subject)
        assert site.ask(node, "client", "POST /raft/snapshot")[0] == 200
        node.wait_logged(f"audit: POST /raft/snapshot by '{re.escape(name)}' ")
