"""The scripts around raft_bench. A stub with fixed figures takes its place, so nothing depends on the machine."""
import xml.etree.ElementTree as ElementTree

STUB = """#!/bin/sh
echo "$*" >>calls
case "$*" in
  *"--rate 900 "*) echo "raft_bench: node 1: the cluster cannot keep up with --rate: overloaded" >&2; exit 1 ;;
  *"--rate 13 "*) echo "raft_bench: a process failed" >&2; exit 1 ;;
  *--tls*) echo '{"ops_per_s":3000}' ;;
  *) echo '{"ops_per_s":4000,"replicator_per_s":8000,"p50_us":500,"p99_us":2000,"p999_us":4000}' ;;
esac
"""


def use_stub(shell):
    stub = shell.cwd / "stub"
    stub.write_text(STUB)
    stub.chmod(0o755)
    shell.env["RAFT_BENCH"] = str(stub)


def test_bench_ratios_shares_a_baseline_and_alternates_the_order(shell):
    use_stub(shell)
    lines = shell.run("scripts/bench-ratios.sh", "--rounds", 2, "replicator", "tls").splitlines()
    assert [line.split() for line in lines[-2:]] == ["replicator 4.0 8.0 1000/s 0.50 0.50 to 0.50".split(),
                                                     "tls 3.0 4.0 1000/s 0.75 0.75 to 0.75".split()]
    assert ["--tls" in call for call in (shell.cwd / "calls").read_text().splitlines()] == [False, True, True, False]
    assert "unknown case 'tsl'" in shell.run("scripts/bench-ratios.sh", "tsl", status=2)


def test_bench_latency_reports_an_overload_and_the_plot_leaves_it_out(shell):
    use_stub(shell)
    table = shell.run("scripts/bench-latency.sh", "--rounds", 1, "--rates", "100 200 900", "--json", "runs")
    lines = table.splitlines()
    assert [line.split() for line in lines[-2:]] == ["200 0.50 2.00 4.00 0".split(), "900 inf inf inf 1".split()]
    shell.run("scripts/plot-performance.py", "runs", "plot.svg")
    assert len(ElementTree.parse(shell.cwd / "plot.svg").findall("{*}circle")) == 4
    assert "a process failed" in shell.run("scripts/bench-latency.sh", "--rates", 13, status=1)
    assert "cannot draw calls" in shell.run("scripts/plot-performance.py", "calls", "plot.svg", status=1)


def test_bench_vs_dqlite_alternates_the_libraries_and_divides_their_rates(shell):
    use_stub(shell)
    peer = shell.cwd / "peer"
    peer.write_text("""#!/bin/sh\necho peer >>calls\necho '{"ops_per_s":1600,"p99_us":3000}'\n""")
    peer.chmod(0o755)
    shell.env["DQLITE_RAFT_BENCH"] = str(peer)
    lines = shell.run("scripts/bench-vs-dqlite.sh", "--rounds", 2, "--windows", 64).splitlines()
    assert lines[-1].split() == "64 4000 1600 2.50 2.0 3.0".split()
    assert [call == "peer" for call in (shell.cwd / "calls").read_text().splitlines()] == [False, True, True, False]
    peer.write_text("#!/bin/sh\nexit 1\n")
    assert "dqlite failed" in shell.run("scripts/bench-vs-dqlite.sh", "--windows", 1, status=1)
