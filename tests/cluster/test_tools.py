"""The exit status and the output of the tools that need no cluster. The stage test-asan also runs this file."""

import base64
import json
import re
import shutil
from pathlib import Path

import pytest

from harness import wal

pytestmark = pytest.mark.label("unit")

# A packed segment, as older releases wrote it. tests/unit/storage/wal_storage_test.cpp has the same records.
SEGMENT = base64.b64decode("""
bcGC/6nhaHsAAAAAAAAAAJEAAABAAYYiAAAAAAAAAAABAAAAAAAAAAIAAAAAAAAABwAAAAAAAAAAAAAAAAAAAAEAAAAAAAAAEQAA
AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA
AAACAQEAAAAAAAAAA2E6MQAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA8DLvOEa2g9ttwYL/qeFoewgAAABBAWwTAQAAAAAAAAAA
AAAAAAAAAAEAAAAAAAAAE/cB2AqQqWXwMu84RraD2yEAAAADAAJ0AQAAAAAAAAABAAAAAAAAAAIBAQAAAAAAAAADYToxEQAAAAAA
AAAAAAARAAAAAAAAAAAAAAAAAABfY9Oyn9sc9RP3AdgKkKllBQAAAAIAusUBAAAAAAAAAAIAAAAAAAAAYWRkIDUAAAA=
""")


@pytest.fixture
def raft_sim(shell):
    """With a sanitizer, one simulated run can take a minute. So each test has only a few."""
    def run(arguments, status=0):
        done = shell.attempt("raft_sim", *arguments.split())
        assert done.returncode == status, (arguments, done.stdout, done.stderr)
        return done.stderr if status else done.stdout

    shell.need("raft_sim")
    return run


def test_raft_sim_refuses_wrong_usage_with_status_2(raft_sim):
    assert "Exit status" in raft_sim("--help")
    assert re.search(r"(?m)^network\.partition +[a-z]", raft_sim("--faults list"))
    for wrong in ("--no-such-option", "--seeds x", "--nodes 0", "--nodes 10", "--faults network.gremlins",
                  "--profile slow", "--seeds 0", "--seeds -1", f"--seeds {2**64}", "--first -1", "--seed -1",
                  "--jobs -1", "--trace", "--html x.html", "--events 1", "--seed 1 --seeds 2", "--seed 1 --events x",
                  "--seed 1 --seconds 2 --html none/page.html"):
        raft_sim(wrong, 2)
    assert "A cluster has 1 to 9 nodes" in raft_sim("--seed 1 --nodes 10", 2)
    assert f'"{2**64}" is not a whole number from 0 to {2**64 - 1}' in raft_sim(f"--first {2**64}", 2)
    assert "At most 1024 runs can be parallel" in raft_sim("--jobs 100000", 2)


@pytest.mark.label("simulation")
def test_raft_sim_reports_its_runs(raft_sim):
    output = raft_sim("--seeds 3 --first 7 --jobs 1 --seconds 10")
    assert re.fullmatch(r'\{"seeds":3,"first_seed":7,"simulated_hours":[\d.]+,"real_seconds":[\d.]+,"jobs":1,'
                        r'"events":[1-9]\d*,"violations":0,"marks_hit":[1-9]\d*,"marks_total":[1-9]\d*,'
                        r'"requests":[1-9]\d*,"crashes":\d+,"waivers":\{("\w+":[1-3],?)*\}\}',
                        output.splitlines()[-1])
    assert re.search(r"(?m)^3 runs \(seeds 7 to 9\): no violation", output)


@pytest.mark.label("simulation")
def test_raft_sim_counts_rare_situations(raft_sim):
    assert re.search(r"(?m)^ +\d+  commit_announced$", raft_sim("--seeds 2 --seconds 5 --counts"))


@pytest.mark.label("simulation")
def test_raft_sim_keeps_to_its_time_and_its_faults(raft_sim):
    assert '"seeds":1,' in raft_sim("--minutes 0 --jobs 1 --seconds 5")
    assert '"crashes":0,' in raft_sim("--seed 3 --seconds 5 --faults none")


@pytest.mark.label("simulation")
def test_raft_sim_repeats_a_run_and_draws_it(shell, raft_sim):
    first, second = ("\n".join(re.findall(r"(?m)^ +\d+\.\d{6} .*", raft_sim(f"--seed 3 --seconds 5 --trace {more}")))
                     for more in ("--html page.html", ""))
    assert first == second and "AppendEntries term" in first and "is leader in term" in first
    page = (shell.cwd / "page.html").read_text()
    assert '<svg id="chart">' in page and "\nconst bars=" in page
    assert not re.search(r"(src|href)=|https?://|fetch\(|import ", page), "the page loads something from elsewhere"


def test_each_tool_has_a_version_and_takes_ordinary_spellings(shell):
    tools = ("raft_bench", "raft_explore", "raft_linearizability", "raft_sim", "raft_wal")
    shell.need(*tools)
    for tool in tools:
        assert re.fullmatch(rf"{tool} \d+\.\d+\.\d+\s*", shell.run(tool, "--version"))
    typed = ("--seed", " 3\r", "--seconds", "1", "--profile", "Fixed", "--faults", "Process.Crash, network.partition,")
    assert "no violation" in shell.run("raft_sim", *typed)


def test_raft_explore_refuses_wrong_usage_with_status_2(shell):
    shell.need("raft_explore")
    assert "two-terms" in shell.run("raft_explore", "--list")
    assert "stop after this many minutes" in shell.run("raft_explore", "--help")
    for minutes in ("0", "-1", "nan", "inf", "1x", "1e999"):
        assert "is not a number of at least 0.001" in shell.run("raft_explore", f"--minutes={minutes}", status=2)
    for memory in (0, -1, 1.5, 2**64):
        assert "is not a whole number from 1 to" in shell.run("raft_explore", f"--memory={memory}", status=2)
    assert '"nonsense" is not a bound' in shell.run("raft_explore", "--bound", "nonsense", status=2)
    assert "nonsense" in shell.run("raft_explore", "--nonsense", status=2)


def test_raft_linearizability_has_an_exit_status_for_each_verdict(shell):
    shell.need("raft_linearizability")
    for status, arguments, history, words in [
        (0, "-", "# a correct history\nw1 put k a ok 1 2\nw2 put j b unknown 1 -\nw2 get k a ok 3 4\n",
         "operations 3, keys 2, searched 0, violated 0, undecided 0\nlinearizable"),
        (1, "-", "w1 put k a ok 1 2\nw2 get k - ok 3 4\n",
         'NOT LINEARIZABLE. Key "k": lost write: w1 put "a" (#1, 1 to 2); then w2 found nothing (#2, 3 to 4).'),
        (3, "--search --steps 1 -", "w1 put k a ok 1 9\nw2 put k b ok 1 9\nw2 get k b ok 10 11\n",
         'undecided. Key "k": the search found no order within 1 steps'),
        (2, "-", "w1 put k a ok 1 2\nw2 get k -\n", "Line 2: an operation must have seven words."),
        (2, "-", "", "has no operation"),
        (2, "-", "# only a comment\n", "has no operation"),
        (1, "-", "\ufeff# saved on a Mac\rw1 put k a ok 1 2\rw2 get k - ok 3 4\r", "NOT LINEARIZABLE"),
        (2, "nothing", "", "cannot read"),
        (2, "--nonsense -", "", "--nonsense"),
        (0, "--help", "", "Usage"),
    ]:
        assert words in shell.run("raft_linearizability", *arguments.split(), status=status, stdin=history)


def test_raft_wal_prints_the_records_and_names_damage(shell):
    shell.need("raft_wal")
    folder = shell.cwd / "node"
    folder.mkdir()
    assert shell.run("raft_wal", "verify", folder, status=2) == (
        f"raft_wal: {folder}: this is not the folder of a node\n")

    segment = folder / "0000000000000001.wal"
    segment.write_bytes(SEGMENT)
    (folder / "lock").touch()
    assert shell.run("raft_wal", "dump", folder).splitlines() == [
        "0000000000000001.wal  byte 0          beginning of file 1",
        "0000000000000001.wal  byte 192        term 1, vote for node 1",
        "0000000000000001.wal  byte 240        + entry 1, term 1: members: voters 1",
        "0000000000000001.wal  byte 320        + entry 2, term 1: command of 5 bytes: add 5",
        "4 records in 2 writes, no damage"]
    assert shell.run("raft_wal", "verify", folder) == "4 records in 2 writes, no damage\n"

    (folder / "mark.1").write_text("damaged\n")
    assert shell.run("raft_wal", "verify", folder, status=1) == (
        f"{folder}/mark.1: the file is damaged; {folder}/mark.2: the file is missing. "
        "So nothing confirms where the log ended, and it may lack entries.\n")
    wal.overwrite(segment, 20, b"?")
    assert shell.run("raft_wal", "verify", folder, status=1) == f"{segment}: byte 0: the record is damaged\n"


def test_raft_wal_lists_the_groups_of_a_host_and_names_damage(shell):
    shell.need("raft_wal")
    folder = shell.cwd / "host"
    shutil.copytree(Path(__file__).resolve().parents[1] / "data/c671052/host", folder)
    assert shell.run("raft_wal", "dump", folder).splitlines() == [
        "group 1: term 2, vote for node 3, entries 1 to 3, no snapshot",
        "group 2: term 1, no vote, entries 3 to 6, snapshot of entry 4",
        "2 groups, no damage"]
    assert shell.run("raft_wal", "verify", folder / "log") == "2 groups, no damage\n"

    unmarked = shutil.copytree(folder / "log", shell.cwd / "unmarked", ignore=shutil.ignore_patterns("mark.*"))
    assert "both copies are damaged or missing" in shell.run("raft_wal", "verify", unmarked, status=1)

    snapshot = folder / "log/snapshots/2.2.snapshot"
    wal.overwrite(snapshot, 0, b"?")
    assert shell.run("raft_wal", "verify", folder, status=1).startswith(f"group 2: {snapshot}: ")
    segment = folder / "log/0000000000000001.wal"
    wal.overwrite(segment, 20, b"?")
    assert shell.run("raft_wal", "verify", folder, status=1).startswith(f"{segment}: byte 0: the record is damaged")


def test_raft_wal_reads_a_shared_log_whose_writes_became_aligned(shell):
    shell.need("raft_wal")
    folder = shutil.copytree(Path(__file__).resolve().parents[1] / "data/0.11.0/host", shell.cwd / "host")
    assert shell.run("raft_wal", "dump", folder).splitlines() == [
        "group 1: term 1, vote for node 3, entries 1 to 5, no snapshot",
        "group 2: term 1, vote for node 3, entries 1 to 4, no snapshot",
        "2 groups, no damage"]
    segment = folder / "log/0000000000000002.wal"
    wal.overwrite(segment, wal.PAGE_BYTES + 20, b"?")
    assert f"{segment}: byte {wal.PAGE_BYTES}: " in shell.run("raft_wal", "verify", folder, status=1)


def bench(shell, options):
    """Runs raft_bench, and returns its JSON."""
    done = shell.attempt("raft_bench", "--seconds", 1, "--window", 8, *options.split())
    assert done.returncode == 0, (options, done.stdout, done.stderr)
    return json.loads(done.stdout.splitlines()[-1])


@pytest.mark.full
def test_raft_bench_prints_all_its_numbers_for_each_storage_and_transport(shell):
    def measure(options):
        result = bench(shell, options)
        assert 0 < result["p50_us"] <= result["p99_us"] <= result["p999_us"]
        assert min(result["ops_per_s"], result["cpu_us_per_op"], result["rss_mib"]) > 0, result
        return result

    shell.need("raft_bench")
    limits = measure("--limits")
    for name in ("fdatasync_per_op", "fdatasync_us", "fdatasync_per_s", "round_trip_us", "replicator_per_s"):
        assert limits[name] > 0, name
    assert abs(limits["bytes_per_s"] - 256 * limits["ops_per_s"]) <= 256
    assert abs(limits["disk_ratio"] - limits["bytes_per_s"] / limits["disk_bytes_per_s"]) < 0.01
    assert measure("--in-process --storage memory --transport local")["fdatasync_per_op"] == 0
    assert measure("--rate 200 --reads 50")["ops_per_s"] <= 201
    measure("--call submit --node follower --storage memory")
    assert measure("--reads 100 --node follower --round-trip-ms 20 --storage memory")["p50_us"] >= 20_000
    if "json" in shell.run("raft_bench", "--help"):
        measure("--storage json --transport http")


def test_raft_bench_runs_five_nodes_and_the_largest_commands(shell):
    shell.need("raft_bench")
    five = bench(shell, "--nodes 5 --storage memory --limit replicator")
    assert five["replicator_per_s"] > 0 and "disk_ratio" not in five
    assert bench(shell, "--nodes 1 --storage memory --bytes 1048576 --rate 5")["bytes_per_s"] > 0


def test_raft_bench_uses_tls_or_says_that_the_build_has_none(shell):
    shell.need("raft_bench")
    done = shell.attempt("raft_bench", "--tls", "--storage", "memory", "--seconds", 1, "--folder", "logs")
    assert done.returncode == 0 or (done.returncode == 2 and "LIBRAFT_TLS=ON" in done.stderr), done.stderr
    assert not list(shell.cwd.glob("logs/*")), "the key was left behind"


@pytest.mark.full
def test_raft_bench_counts_the_snapshots_of_the_measured_time(shell):
    shell.need("raft_bench")
    load = "--storage memory --state-mib 1 --bytes 65536 --rate 100"
    assert bench(shell, f"{load} --snapshot-entries 0")["snapshots"] == 0
    assert bench(shell, f"{load} --snapshot-entries 10")["snapshots"] > 0
    assert bench(shell, f"{load} --snapshot-seconds 0.2")["snapshots"] > 0


def test_raft_bench_transfers_a_snapshot_no_faster_than_the_link_allows(shell):
    shell.need("raft_bench")
    result = bench(shell, "--transfer --state-mib 1 --round-trip-ms 10 --link-mbit 16")
    assert result["transfer_bytes"] == 2**20
    assert 0 < result["transfer_bytes_per_s"] <= 2_000_000


@pytest.mark.full
def test_raft_bench_measures_busy_and_idle_groups(shell):
    shell.need("raft_bench")
    busy = bench(shell, "--groups 2")  # one host leads no group
    assert busy["groups"] == 2 and min(busy["ops_per_s"], busy["cpu_us_per_op"], busy["fdatasync_per_op"]) > 0
    spread = bench(shell, "--groups 8 --workers 3 --logs 2 --stuck --allocations --limits")
    assert min(spread["ops_per_s"], spread["bare_per_s"], spread["bare_ratio"]) > 0 and "allocations_per_op" in spread
    for load in ("--call route", "--call route --rate 50", "--rate 50"):
        routed = bench(shell, f"--groups 64 {load}")
        assert min(routed["ops_per_s"], routed["cpu_us_per_op"], routed["messages_per_command"]) > 0
    idle = bench(shell, "--groups 30 --idle")
    assert idle["asleep"] == 30 and 0 < idle["descriptors"] <= 64 and idle["threads"] > 0
    assert min(idle["start_seconds"], idle["failover_seconds"], idle["restart_seconds"], idle["rss_mib"]) > 0


def test_raft_bench_refuses_wrong_usage_with_status_2(shell):
    shell.need("raft_bench")
    for options, complaint in {
        "--transport local": "needs --in-process",
        "--call route": "needs --groups",
        "--nodes 0": "--nodes",
        "--nodes 10": "--nodes takes 1 to 9",
        "--nodes 1 --node follower --reads 100": "at least two nodes",
        "--tls --transport local --in-process": "--tls needs",
        "--link-mbit 0": "--link-mbit",
        "--bytes 1048577": "--bytes takes at most 1048576",
        "--bytes 1048576 --window 2000": "at most 1024 MiB",
        "--snapshot-seconds 0": "--snapshot-seconds",
        "--transfer": "needs --state-mib",
        "--transfer --state-mib 1 --rate 5": "Leave out",
        "--idle": "need --groups",
        "--workers 2": "need --groups",
        "--groups 2 --idle --limits": "the bare loop",
        "--groups 100001": "--groups takes 1 to 100000",
        "--groups 2 --link-mbit 5": "--groups works only with",
        "--groups 2 --rate 5 --idle": "--rate works with none of",
        "--groups 2 --idle --nodes 2": "at least three",
    }.items():
        assert complaint in shell.run("raft_bench", *options.split(), status=2), options
