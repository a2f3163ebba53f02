# SPDX-License-Identifier: GPL-2.0-or-later
"""Renders the two pages of benchmarks from the saved measurements."""

from __future__ import annotations

import re
import textwrap
from collections import Counter
from collections.abc import Mapping, Sequence

from tests.bench.headline import PARTS
from tests.bench.headline.results import Result
from tests.bench.headline.section import Row, load_section

HEADLINE_PAGE, PARTS_PAGE = "docs/benchmarks.md", "docs/internals/benchmarks.md"
WIDTH = 130
INTRODUCTION = (
    "This page is the output of `make benchmarks`, which needs root and takes about an hour. "
    "`make benchmarks ONLY=idle` measures one section again. Each ratio is Heartbeat's figure divided by the one "
    "to the ratio's left."
)
OTHER_PAGES = (
    "The internals have [details of the method and further benchmarks](internals/benchmarks.md), such as a large "
    "cluster, and [long runs](internals/long-runs.md) with injected faults."
)
PARTS_INTRODUCTION = (
    "`make benchmarks` also writes this page. [Benchmarks](../benchmarks.md) describes the machine and the method."
)
HOSTS = "Hosts are network namespaces that share these cores."
METHOD = (
    f"{HOSTS} Unless a section says otherwise, both stacks have their "
    "default timeouts and no fencing, Heartbeat has `takeover-grace=0`, and all resources use the same small shell "
    "agent. Without fencing, the default takeover grace would add 23.5 s to a failover."
)
METHOD_DETAILS = (
    "Pacemaker's `load-threshold` is raised, because the hosts share one load average and each would throttle itself. "
    "Corosync runs at the highest ordinary priority, because several real-time ones can lock up two cores. In "
    "`clients`, Pacemaker gets the default stickiness of 1 that `ha cluster init` sets.",
    "In `clients`, each cluster runs alone, and the power cuts are spread over the period of each product's timers. "
    "The fence agent is the stock `fence_apc`, which works a simulated power switch. A fenced host boots only after "
    "the service is back, as a real one takes a minute. A switchover is `ha resource move`, `crm_resource --move` or "
    "`patronictl switchover`, typed on a host. `ONLY=clients.proxy` or `ONLY=clients.proxy.ours` repeats a part.",
    "The proxy's client writes to a backend outside the cluster. keepalived has the same proxy on every host. Patroni "
    "has etcd on the same hosts, and etcd's leader is never on the lost one. Patroni's client knows the successor in "
    "advance, so no HAProxy or address adds a delay.",
    "In `idle`, all clusters run at the same time. Memory is the distinct pages of the cluster's daemons. A monitor's "
    "cost is the difference between the first two clusters, divided by the additional monitors.",
)
OTHER_BENCHMARKS = {
    "Failover after other faults, and of other stacks; false alarms under stress": ("failover", "false_alarms"),
    "Recovery of a failed resource; the phases of a recovery": ("process_death", "held_up", "recovery_phases"),
    "Memory and wake-ups by process; the start of an agent or a worker": (
        "footprint", "agent_start", "restart_latency",
    ),
    "Processor time of an idle node with its background checks, and of `ha status`": ("idle_cost",),
    "Messages between nodes; reads and writes of the CIB": ("heartbeat_messages", "cib_reads", "cib_writes"),
    "Growth with the size of the input": ("scheduler", "growth", "growth_on_hosts", "conversion"),
    "Commands, the console and rehearsals": ("tool_start", "yaml_form", "web", "rehearsal"),
}  # fmt: skip


def format_figure(figure: float | str | None, unit: str) -> str:
    """Return a count as it is, and a measured number with up to two decimals: the larger, the fewer."""
    if figure is None or isinstance(figure, str):
        return figure or ""
    decimals = 0 if isinstance(figure, int) or abs(figure) >= 99.95 else 1 if abs(figure) >= 9.995 else 2
    return f"{figure:,.{decimals}f} {unit}".rstrip()


def format_ratio(ours: float | str | None, theirs: float | str | None) -> str:
    if not (isinstance(ours, int | float) and isinstance(theirs, int | float)):
        return ""
    return format_figure(ours / theirs, "") if ours > 0 and theirs > 0 else ""


def row_cells(row: Row) -> list[str]:
    cells = [row.label, format_figure(row.ours, row.unit)]
    for theirs in (row.pacemaker, row.rival[1]) if row.rival else (row.pacemaker,):
        cells += [format_figure(theirs, row.unit), format_ratio(row.ours, theirs)]
    return cells


def _table(lines: list[list[str]]) -> str:
    head, *body = ("| " + " | ".join(cells) + " |" for cells in lines)
    return "\n".join([head, "|---" * len(lines[0]) + "|", *body])


def _figures_table(rows: list[Row]) -> str:
    rival = [rows[0].rival[0], "Ratio"] if rows[0].rival else []
    lines = [["", "Heartbeat", "Pacemaker", "Ratio", *rival], *map(row_cells, rows)]
    has_peer = any(row.pacemaker is not None for row in rows)
    return _table(lines if has_peer else [cells[:2] for cells in lines])


def _paragraph(text: str) -> str:
    return textwrap.fill(text, WIDTH, break_on_hyphens=False, break_long_words=False)


def _section(name: str, result: Result | None, machine: str, published: Mapping[str, str]) -> list[str]:
    section = load_section(name)
    if result is None:
        return [f"## {section.title}", published.get(name, f"Not measured. Run `make benchmarks ONLY={name}`.")]
    method, *blocks = section.describe(result.figures)
    exception = "" if result.machine == machine else f" This section is from another run. {result.machine}"
    rendered = [_paragraph(block) if isinstance(block, str) else _figures_table(block) for block in blocks]
    return [f"## {section.title}", _paragraph(f"`{name}`: {method}{exception}"), *rendered]


def _published_sections(pages: Sequence[str]) -> dict[str, str]:
    """Return the text of each measured section of these pages, by its name."""
    bodies = [text.partition("\n")[2].strip() for page in pages for text in page.split("\n## ")[1:]]
    return {found[1]: body for body in bodies if (found := re.match(r"`(\w+)`: ", body))}


def _published_machine(page: str) -> str:
    paragraphs = (" ".join(each.split()) for each in page.split("\n\n"))
    return next(each.partition(HOSTS)[0].strip() for each in paragraphs if HOSTS in each)


def render_pages(results: Mapping[str, Result | None], published: Sequence[str] = ()) -> dict[str, str]:
    """Return the text of each page by its path. A section from another machine than the page's says so.

    `published` has the present text of the two pages. A section without a result is taken from there, and the pages
    then keep their machine. Otherwise their machine is that of most sections.
    """
    kept = {name: text for name, text in _published_sections(published).items() if results.get(name, "") is None}
    machines = Counter(result.machine for result in results.values() if result is not None)
    machine = _published_machine(published[0]) if kept else max(machines, key=machines.__getitem__, default="")
    headline = ["# Benchmarks", *map(_paragraph, (INTRODUCTION, OTHER_PAGES, f"{machine} {METHOD}".strip()))]
    parts = ["# Benchmarks of single parts and rare cases", PARTS_INTRODUCTION]
    for name, result in results.items():
        (parts if name in PARTS else headline).extend(_section(name, result, machine, kept))
    others = [[what, ", ".join(f"`{name}`" for name in names)] for what, names in OTHER_BENCHMARKS.items()]
    parts += [
        "## Details of the method",
        *map(_paragraph, METHOD_DETAILS),
        "## Other benchmarks",
        "Run each as `python -m tests.bench.NAME`.",
        _table([["Subject", "Name"], *others]),
    ]
    return {HEADLINE_PAGE: "\n\n".join(headline) + "\n", PARTS_PAGE: "\n\n".join(parts) + "\n"}
