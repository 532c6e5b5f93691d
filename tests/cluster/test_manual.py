"""The defaults, cluster versions, alerts and commands that the manual names are those of the code."""

import re

import pytest

from harness import PROJECT_ROOT, documents

pytestmark = pytest.mark.label("docs")

# Sizes are compared in bytes, and times in milliseconds.
UNITS = {"ms": 1, "s": 1000, "min": 60_000, "KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30}
DURATIONS = {"milliseconds": 1, "seconds": 1000, "minutes": 60_000}
QUANTITY = rf"(\d[\d,]*)(?: ({'|'.join(UNITS)})\b)?"


def source(path):
    return (PROJECT_ROOT / path).read_text()


def pages():
    """Returns the name and the text of each page for users and operators."""
    return [(f"{folder}/{file.name}", file.read_text()) for folder in ("using", "operating", "reference")
            for file in sorted((PROJECT_ROOT / "docs" / folder).glob("*.md"))]


def rows(page, *header):
    """Returns the cells of all tables of the page whose header begins with these cells."""
    found = []
    for table in re.findall(r"(?m)(?:^\|.*\n)+", documents.read(page)):
        first, _, *others = ([cell.strip() for cell in line[1:-1].split("|")] for line in table.splitlines())
        if tuple(first[:len(header)]) == header:
            found += others
    assert found, f"{page} has no table {header}"
    return found


def quantity(text):
    """Reads the beginning of a text such as "16 MiB of entries"."""
    number, unit = re.match(QUANTITY, text).groups()
    return int(number.replace(",", "")) * UNITS.get(unit, 1)


def evaluate(expression, names):
    """Evaluates C++ that has only integers, durations, std::min and these names."""
    for pattern, python in ((r"std::chrono::", ""), (r"std::min", "min"), (r"Duration::zero\(\)", "0"),
                            (r"(?<=\d)u\b", ""), (r"\b(options|core|budget)\.", ""), ("/", "//")):
        expression = re.sub(pattern, python, expression)
    functions = {name: (lambda count, unit=unit: count * unit) for name, unit in DURATIONS.items()}
    return eval(expression, {"__builtins__": {"min": min}, **functions}, names)


def initializers(struct):
    """Returns the C++ expression of each field of a public struct that has a default."""
    headers = "".join(file.read_text() for file in PROJECT_ROOT.glob("libraft/**/include/libraft/**/*.hpp"))
    body = re.search(rf"(?ms)^struct (?:LIBRAFT_\w+ )?{struct}\b[^;]*?{{(.*?)^}};", headers)[1]
    return dict(re.findall(r"(?m)^  [\w:<>]+ (\w+) = ([^;]+);", body))


def numbers(*structs):
    return {name: evaluate(expression, {}) for struct in structs for name, expression in initializers(struct).items()
            if re.match(r"\d|std::chrono::|Duration::zero", expression)}


def changes_of_a_host():
    """Carries out the two functions with which a host changes the options of its groups."""
    text = source("libraft/src/host/group_options.cpp")
    names = numbers("CoreOptions", "NodeOptions", "HostBudget")
    for name, expression in re.findall(r"(?m)^constexpr \S+ (\w+) = (.*);", text):
        names[name] = evaluate(expression, names)
    changes = {}
    for function in ("slow_timers_down", "take_share"):
        body = re.search(rf"(?ms)^void {function}\(.*?^}}", text)[0]
        for name, expression in re.findall(r"(\w+) = ([^;]*);", body):
            value = evaluate(expression, names)
            (changes if name in names else names)[name] = value
    return changes


def test_the_defaults_of_a_group_are_those_of_the_code():
    of_node = numbers("CoreOptions", "NodeOptions")
    assert {option.strip("`"): (quantity(node), quantity(host))
            for option, node, host, _ in rows("using/groups.md", "option", "single node", "host")} == {
        name: (of_node[name], of_host) for name, of_host in changes_of_a_host().items()}


def test_the_defaults_of_the_http_server_are_those_of_its_header():
    in_code = numbers("HttpServerOptions")
    listed = {option.strip("`"): quantity(default)
              for option, default, _ in rows("reference/http_server.md", "`HttpServerOptions`", "default")}
    assert listed == {name: in_code[name] for name in listed}


def test_the_defaults_for_divergence_are_those_of_the_header():
    in_code = initializers("NodeOptions")
    for *_, option, default in rows("using/divergence.md", "compared", "code that you write", "option", "default"):
        assert in_code[option.strip("`").removeprefix("NodeOptions::")] == f"OnDivergence::{default.strip('`')}"


def test_the_defaults_of_the_build_are_those_of_cmake():
    in_code = {}
    for name, value in re.findall(r'option\((\w+) ".*" (\S+)\)',
                                  source("CMakeLists.txt") + source("libraft/CMakeLists.txt")):
        in_code.setdefault(name, "off" if value == "OFF" else "on")  # the table is for libraft as the top project
    listed = {option: default.split()[0]
              for options, default, *_ in rows("reference/packages.md", "CMake option", "default")
              for option in re.findall(r"\w+", options)}
    assert listed == {name: in_code[name] for name in listed}


def test_a_default_in_parentheses_is_that_of_the_header_and_holds_on_hosts_unless_the_paragraph_limits_it():
    in_code = numbers("CoreOptions", "NodeOptions", "HostBudget", "TcpOptions", "HttpServerOptions")
    on_host = changes_of_a_host()
    checked = 0
    for page, text in pages():
        for paragraph in re.split(r"\n\n|\n(?=\||- )", text):
            for name, default in re.findall(r"`(?:\w+::)?(\w+)`\s\((\d[^)]*)\)", paragraph):
                assert quantity(default) == in_code.get(name), f"{page}: {name}"
                assert name not in on_host or re.search(r"single\snode", paragraph), f"{page}: hosts change {name}"
                checked += 1
    assert checked >= 4


def test_the_tables_of_cluster_versions_are_those_of_the_code():
    header = source("libraft/include/libraft/versions.hpp")
    unset, floor, newest = (int(re.search(rf"k{name}ClusterVersion = (\d+);", header)[1])
                            for name in ("Unset", "Oldest", "Newest"))
    old, *served = rows("operating/upgrading.md", "version", "release", "meaning")
    assert old[0] == f"{unset} to {floor - 1}"
    assert [int(version) for version, *_ in served] == list(range(floor, newest + 1))
    assert served[0][1] == re.search(r"(?m)^release=(.*)", source("scripts/old-release.sh"))[1]

    formats = rows("internals/formats.md", "format", "from release", "cluster version")
    assert [int(number) for number, *_ in formats] == list(range(1, len(formats) + 1))
    first_releases = {int(version): release for _, release, version, _ in reversed(formats) if version}
    assert sorted(first_releases) == list(range(unset, newest + 1))
    assert all(first_releases[int(version)] == release for version, release, _ in served)

    assert set(re.findall(r'lusterVersion":(\d+)', documents.read("reference/admin_endpoints.md"))) == {str(newest)}


def test_the_changelog_has_this_release_and_the_commit_of_the_previous_one():
    this_release = re.search(r"project\(libraft VERSION ([\d.]+)", source("CMakeLists.txt"))[1]
    previous = dict(re.findall(r"(?m)^(release|commit)=(.*)", source("scripts/old-release.sh")))
    changelog = source("CHANGELOG.md")
    assert re.search(r"[Vv]ersion (\d+\.\d+\.\d+)", changelog)[1] == this_release
    assert f"Version {previous['release']} is commit {previous['commit'][:8]}." in changelog


def test_the_alerts_have_the_delay_and_the_advice_of_the_manual():
    in_rules = []
    for rule in source("libraft/admin/monitoring/alerts.yml").split("- alert: ")[1:]:
        delay = re.search(r"(?m)^ +for: (.*)", rule)
        in_rules.append((rule.split()[0], delay[1] if delay else "", re.search(r'description: "(.*)"', rule)[1]))
        assert re.search(r"runbook_url: .*/on_call.md#(\w+)", rule)[1] == rule.split()[0].lower()

    def plain(text):
        return re.sub(r"\[([^]]*)\]\([^)]*\)", r"\1", " ".join(text.split())).replace("`", "'")

    sections = re.findall(r"(?s)### (Libraft\w+)\n\n\*[^*]+\*(?:\s\(for\s(\w+)\))?\.\s(.*?)\n\n",
                          documents.read("operating/on_call.md"))
    assert sorted((name, delay, plain(advice)) for name, delay, advice in sections) == sorted(in_rules)


def test_each_command_of_raftctl_that_the_manual_names_exists(shell):
    shell.need("raftctl")
    commands = re.findall(r"(?m)^ *(\S+)", shell.run("raftctl", "--help").partition("\nCommands:\n")[2])
    named = {(page, word) for page, text in pages() for word in re.findall(r"`raftctl\s([a-z][a-z-]*)", text)}
    assert len(named) >= 20
    assert {(page, word) for page, word in named if word not in (*commands, "help")} == set()
