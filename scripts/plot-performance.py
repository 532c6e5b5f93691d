#!/usr/bin/env python3
"""Draws the plots that docs/operating/performance.md shows.

Usage: scripts/plot-performance.py RESULTS FILE.svg
  RESULTS   a file from scripts/bench-vs-etcd.sh --json, for the throughput of the kvserver and of etcd,
            or from scripts/bench-latency.sh --json, for the latency over the offered load
"""
import itertools
import json
import math
import statistics
import sys
from collections.abc import Iterable
from typing import Any

Run = dict[str, Any]

BLUE, ORANGE = "#2f7ed8", "#e08a2e"
SYSTEMS = {"kvserver": ("kvserver", BLUE), "etcd-grpc-shared": ("etcd: gRPC, one connection", "#b3541e"),
           "etcd-grpc": ("etcd: gRPC", ORANGE), "etcd": ("etcd: JSON gateway", "#e6c27a")}
PERCENTILES = {"p50_us": ("p50", BLUE), "p99_us": ("p99", ORANGE)}
WIDTH, HEIGHT, TOP, BOTTOM = 720, 340, 70, 55
STYLE = ("text{font:14px sans-serif;fill:#333}.small{font-size:11px}line{stroke:#888;stroke-opacity:.3}"
         "@media(prefers-color-scheme:dark){text{fill:#ddd}}")


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    try:
        with open(sys.argv[1], encoding="utf-8") as lines:
            runs = [json.loads(line) for line in lines if line.strip()]
        if not runs:
            raise ValueError("it is empty")
        picture = draw_latency(runs) if "rate" in runs[0] else draw_throughput(runs)
        with open(sys.argv[2], "w", encoding="utf-8") as file:
            file.write(picture)
    except OSError as error:
        sys.exit(f"plot-performance.py: {error}")
    except (KeyError, TypeError, ValueError) as error:
        reason = f"a line lacks {error}" if isinstance(error, KeyError) else error
        sys.exit(f"plot-performance.py: cannot draw {sys.argv[1]}: {reason}")


def draw_throughput(runs: list[Run]) -> str:
    """Draws a bar for each system and each number of clients."""
    found: dict[tuple[int, str], list[float]] = {}
    for run in runs:
        found.setdefault((run["connections"], run["system"]), []).append(run["requests_per_s"])
    medians = {key: statistics.median(values) for key, values in found.items()}
    counts = sorted({count for count, _ in medians})
    systems = [system for system in SYSTEMS if any(system == name for _, name in medians)]
    if not systems:
        raise ValueError("it names no known system")
    scale = (HEIGHT - TOP - BOTTOM) / max(medians.values())
    step = WIDTH / len(counts)
    bar = step * 0.88 / len(systems)
    parts = legend(SYSTEMS[system] for system in systems)
    for place, count in enumerate(counts):
        for i, system in enumerate(systems):
            if (value := medians.get((count, system))) is None:
                continue
            x, y = step * (place + 0.06) + bar * i, HEIGHT - BOTTOM - value * scale
            parts.append(f'<rect x="{x + 2:.0f}" y="{y:.0f}" width="{bar - 4:.0f}" height="{HEIGHT - BOTTOM - y:.0f}" '
                         f'fill="{SYSTEMS[system][1]}"/>')
            parts.append(text(x + bar / 2, y - 5, f"{value:,.0f}", is_small=True))
        parts.append(text(step * (place + 0.5), HEIGHT - BOTTOM + 20, str(count)))
    parts += [text(WIDTH / 2, HEIGHT - 12, "clients"), text(12, 50, "writes a second", "start")]
    return svg("Writes a second of the kvserver and of etcd", parts)


def draw_latency(runs: list[Run]) -> str:
    """Draws a line for each percentile, on a logarithmic scale. It leaves out rates that overload most rounds."""
    rates: list[int] = sorted({run["rate"] for run in runs})
    lines = {name: [(rate, ms) for rate in rates if math.isfinite(ms := median_ms(runs, rate, name))]
             for name in PERCENTILES}
    points = list(itertools.chain(*lines.values()))
    if not points:
        raise ValueError("each rate has overloaded the cluster")
    low = math.floor(math.log10(min(ms for _, ms in points)))
    high = math.floor(math.log10(max(ms for _, ms in points))) + 1
    rate_max = max(rate for rate, _ in points)
    left, right = 60, WIDTH - 40

    def x_of(rate: float) -> float:
        return left + (right - left) * rate / rate_max

    def y_of(ms: float) -> float:
        return HEIGHT - BOTTOM - (HEIGHT - TOP - BOTTOM) * (math.log10(ms) - low) / (high - low)

    parts = legend(PERCENTILES.values())
    for ms in [factor * 10.0**power for power in range(low, high) for factor in (1, 2, 5)] + [10.0**high]:
        parts.append(f'<line x1="{left}" x2="{right}" y1="{y_of(ms):.0f}" y2="{y_of(ms):.0f}"/>')
        parts.append(text(left - 10, y_of(ms) + 5, f"{ms:g}", "end"))
    steps = (factor * 10**power for power in itertools.count() for factor in (1, 2, 5))
    for rate in range(0, rate_max + 1, next(step for step in steps if rate_max <= 7 * step)):
        parts.append(f'<line x1="{x_of(rate):.0f}" x2="{x_of(rate):.0f}" y1="{TOP}" y2="{HEIGHT - BOTTOM}"/>')
        parts.append(text(x_of(rate), HEIGHT - BOTTOM + 20, f"{rate:,}"))
    for name, line in lines.items():
        color = PERCENTILES[name][1]
        path = " ".join(f"{x_of(rate):.1f},{y_of(ms):.1f}" for rate, ms in line)
        parts.append(f'<polyline points="{path}" fill="none" stroke="{color}" stroke-width="2"/>')
        parts += [f'<circle cx="{x_of(rate):.1f}" cy="{y_of(ms):.1f}" r="3.5" fill="{color}"/>' for rate, ms in line]
    parts += [text((left + right) / 2, HEIGHT - 12, "offered load, commands a second"),
              text(12, 50, "latency in ms", "start")]
    return svg("Latency of commands over the offered load", parts)


def median_ms(runs: list[Run], rate: int, name: str) -> float:
    """Returns the median of a percentile. An overloaded round ranks above all others."""
    rounds = [math.inf if run.get("is_overloaded") else float(run[name]) for run in runs if run["rate"] == rate]
    return statistics.median_high(rounds) / 1000


def legend(entries: Iterable[tuple[str, str]]) -> list[str]:
    parts = []
    x = 12.0
    for label, color in entries:
        parts += [f'<rect x="{x:.0f}" y="14" width="12" height="12" fill="{color}"/>', text(x + 18, 25, label, "start")]
        x += 44 + 7.4 * len(label)
    return parts


def text(x: float, y: float, what: str, anchor: str = "middle", *, is_small: bool = False) -> str:
    style = ' class="small"' if is_small else ""
    return f'<text x="{x:.0f}" y="{y:.0f}" text-anchor="{anchor}"{style}>{what}</text>'


def svg(title: str, parts: list[str]) -> str:
    return (f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {HEIGHT}" role="img">'
            f"<title>{title}</title><style>{STYLE}</style>{''.join(parts)}</svg>\n")


if __name__ == "__main__":
    main()
