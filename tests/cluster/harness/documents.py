"""Runs the commands of a document, and compares their output with it."""

import json
import re
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from .shell import PROJECT_ROOT

HEADING_OR_BLOCK = re.compile(r"^#|^ *```(?P<language>[^\n]*)\n(?P<block>.*?)^ *```", re.MULTILINE | re.DOTALL)


@dataclass
class Step:
    commands: str  # a block of the language sh
    output: str | None = None  # the next block in the same section, if it has another language


def read(name: str, replacements: dict[str, str] | None = None) -> str:
    """Returns a file of docs/. The replacements turn its addresses into those of the test."""
    text = (PROJECT_ROOT / "docs" / name).read_text()
    for old, new in (replacements or {}).items():
        text = text.replace(old, new)
    return text


def steps(text: str) -> list[Step]:
    found: list[Step] = []
    awaits_output = False
    for match in HEADING_OR_BLOCK.finditer(text):
        if match["language"] == "sh":
            found.append(Step(match["block"].strip()))
        elif awaits_output:
            found[-1].output = match["block"]
        awaits_output = match["language"] == "sh"
    return found


def follow(text: str, run: Callable[[str], str | None]) -> int:
    """Calls `run` for each step, and compares its result with the document unless it is None.

    Returns the number of blocks that were run or compared.
    """
    blocks = 0
    for step in steps(text):
        output = run(step.commands)
        blocks += 1
        if output is not None and step.output is not None:
            assert _without_chance(output) == _without_chance(step.output), (
                f"{step.commands}\nprints:\n{output}\nThe document shows:\n{step.output}")
            blocks += 1
    return blocks


def has_settled(status: dict[str, Any]) -> bool:
    """Tells from the status of the leader whether a cluster is past its start, as the documents assume."""
    return (status.get("mayFail", 0) > 0 and status["clusterVersion"] == status["newestClusterVersion"]
            and all(peer["answers"] and peer["clientUrl"] for peer in status["peers"]))


def _without_chance(text: str) -> str:
    """Leaves out numbers and ids of JSON. Elsewhere, leaves out who leads, terms, entries and the width of columns."""
    try:
        ids = re.sub(r'"[0-9a-f]{16}"', '"id"', text)
        return json.dumps(json.loads(ids, parse_int=lambda _: 0, parse_float=lambda _: 0), sort_keys=True)
    except ValueError:
        for pattern, replacement in ((r"  +", " "), (r" (leader|follower) \d+ \d+ \d+ ", " role numbers "),
                                     (r"(?m)^n[1-5] leads in term \d+", "someone leads"),
                                     (r"up to entry \d+", "up to an entry"),
                                     (r"(?m) [\d.]+( [\d.]+ (bytes?|[KMGT]iB)){2}$", " release and sizes")):
            text = re.sub(pattern, replacement, text)
        return text.rstrip("\n")
