# SPDX-License-Identifier: GPL-2.0-or-later
"""Compares the nodes in their clocks and in the cluster's own files, as those are on disk. Pure functions.

A cluster layer reads its files at its start. So a mistake in them shows only at a node's next boot, which is often
the one after a failover.
"""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping, Sequence

from ha.client.drill.model import Result, result_of
from ha.client.drill.wording import then_again
from ha.client.problems import Problem, not_checked, warning
from ha.client.status.drills import EARLIER_RELEASE, NEEDS_UPGRADE, UNANSWERED
from ha.config.name_lists import listed
from ha.drill.model import NodeFacts, Report

MAX_CLOCK_DIFFERENCE_S = 60


def compare_nodes(
    machines: Sequence[str], reports: Mapping[str, Report], round_s: float, *, is_rolling: bool
) -> list[Result]:
    """Return a result for each of these nodes, and one for their clocks. The reports were made within `round_s`."""
    facts = {name: node for name in machines if name in reports and (node := reports[name].node) is not None}
    results = []
    for name in machines:
        if name in facts and not facts[name].layer_file:
            text = f"its key or its cluster configuration cannot be read; run on {name}: ha config check"
            results.append(result_of("", name, [not_checked("drill-files-unreadable", [name], text)]))
        elif name in facts:
            differences = () if is_rolling else _differences(name, facts, reports)
            results.append(result_of("", name, (*_absent_interfaces(name, facts[name]), *differences)))
        else:
            code = NEEDS_UPGRADE if name in reports else UNANSWERED
            why = EARLIER_RELEASE if name in reports else "it has given no report"
            results.append(result_of("", name, [not_checked(code, [name], f"it was not compared, because {why}")]))
    if len(facts) > 1:
        results.append(result_of("", "", _clocks(facts, round_s)))
    return results


def _clocks(facts: Mapping[str, NodeFacts], round_s: float) -> Iterator[Problem]:
    first, *_, last = sorted(facts, key=lambda name: facts[name].clock_s)
    if facts[last].clock_s - facts[first].clock_s - round_s > MAX_CLOCK_DIFFERENCE_S:
        sides = " and ".join(f"{name} has {_moment(facts[name].clock_s)}" for name in (first, last))
        text = f"the clocks differ, so a service would see the time jump at a failover: {sides}"
        remedy = then_again(f"set the clocks of {first} and {last} with NTP; see there: timedatectl")
        yield warning("clocks-differ", (), text, remedy, among=(first, last))


def _absent_interfaces(name: str, node: NodeFacts) -> Iterator[Problem]:
    for interface in node.absent_interfaces:
        text = f"{node.layer_file} on {name} names the interface {interface}, which {name} lacks, so that link would "
        text += "be down after its next start"
        remedy = then_again(f"correct the name in {node.layer_file} on {name}, or provide the interface")
        yield warning("link-interface-missing", [name, interface], text, remedy)


def _differences(name: str, facts: Mapping[str, NodeFacts], reports: Mapping[str, Report]) -> Iterator[Problem]:
    """Yield the differences from the other nodes, unless most nodes are like this one.

    Of two nodes, either may be wrong. Both then get the same warning, which the status shows once.
    """
    own = facts[name]
    others = {each: node for each, node in facts.items() if each != name and node.layer_file and own.layer_file}
    keyed = (x for x, node in others.items() if own.accepted_keys and node.accepted_keys)
    rejected = [
        each
        for each in keyed
        if reports[name].key_id not in facts[each].accepted_keys or reports[each].key_id not in own.accepted_keys
    ]
    if rejected and 2 * len(rejected) > len(others):
        yield _cannot_join(name, rejected, own.key_file, "the key")
    # The digests of the settings depend on the key.
    comparable = [each for each in others if reports[each].key_id == reports[name].key_id]
    for setting, digest in own.layer_settings.items():
        unlike = [each for each in comparable if facts[each].layer_settings.get(setting, digest) != digest]
        if unlike and 2 * len(unlike) > len(comparable):
            yield _cannot_join(name, unlike, own.layer_file, setting)


def _cannot_join(name: str, unlike: Sequence[str], file: str, what: str) -> Problem:
    if len(unlike) == 1:
        name, *unlike = sorted((name, *unlike))
        consequence = "one of them could not rejoin the cluster after its next start"
    else:
        consequence = f"{name} could not rejoin the cluster after its next start"
    text = f"{what} in {file} on {name} is not as on {listed(unlike)}, so {consequence}"
    remedy = then_again(f"restore {what} in {file} on the node where it was changed")
    return warning("cluster-files-differ", [name, what.removeprefix("the ")], text, remedy, among=unlike)


def _moment(at_s: int) -> str:
    return time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime(at_s))
