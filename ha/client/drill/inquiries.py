# SPDX-License-Identifier: GPL-2.0-or-later
"""What the nodes are asked about the services that run, after the first round of a drill. Pure functions."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence

from msgspec.structs import replace

from ha.client.drill.differences import Standby
from ha.client.drill.judging import Comparison
from ha.client.drill.networks import addresses_of
from ha.client.drill.tasks import Task
from ha.drill.model import Plan, Report, Use

MAX_NODE_WORDS = 1_000


def standbys_of(
    tasks: Sequence[Task], reports: Mapping[str, Report], comparisons: Mapping[tuple[str, str], Comparison]
) -> list[Standby]:
    """Return each standby that has the resource installed, and can be compared with a node on which it runs."""
    found = []
    for task in tasks:
        for node, site in task.sites.items():
            comparison = comparisons.get((task.name, node))
            if comparison is not None and comparison.reference is not None and not site.is_running:
                standby = Standby(task, node, comparison.reference, reports, comparison.supplies)
                found += [standby] if standby.has_anything_to_compare else []
    return found


def holdings_plans(standbys: Sequence[Standby], reports: Mapping[str, Report], empty: Plan) -> dict[str, Plan]:
    """Return the plans by which both sides report their holdings, and the references knock on the standbys' ports."""
    uses: dict[str, dict[str, Use]] = defaultdict(dict)
    knocks: dict[str, dict[tuple[str, int], None]] = defaultdict(dict)
    for each in (each for each in standbys if each.is_comparable):
        uses[each.node][each.key] = each.use
        uses[each.reference][each.key] = replace(each.use, listeners=())
        knocks[each.reference].update(dict.fromkeys(here for here, _ in each.doors))
    words = node_words(reports)
    return {
        node: replace(empty, uses=each, node_words=words, knocks=tuple(knocks[node])) for node, each in uses.items()
    }


def firewall_plans(standbys: Sequence[Standby], answers: Mapping[str, Report], empty: Plan) -> dict[str, Plan]:
    """Return the plans by which each standby with a silent port knocks on the same port of the reference."""
    knocks: dict[str, dict[tuple[str, int], None]] = defaultdict(dict)
    for each in standbys:
        for _, there in each.silent_doors(answers):
            knocks[each.node][there] = None
    return {node: replace(empty, knocks=tuple(each)) for node, each in knocks.items()}


def node_words(reports: Mapping[str, Report]) -> tuple[str, ...]:
    """Return the names, addresses and interfaces of the nodes, in which their configuration files may differ."""
    return tuple(dict.fromkeys(_node_words(reports)))[:MAX_NODE_WORDS]


def _node_words(reports: Mapping[str, Report]) -> Iterator[str]:
    nodes = [report.node for report in reports.values() if report.node is not None]
    yield from reports
    for node in nodes:
        yield from (node.host_name, node.host_name.partition(".")[0])
    for node in nodes:
        yield from (str(each.ip) for each in addresses_of(node))
        yield from (name for name, each in node.interfaces.items() if each.addresses and name != "lo")
