# SPDX-License-Identifier: GPL-2.0-or-later
"""The `expect` lines of a YAML file.

`lose` lists nodes that are lost together; each `any-node` in it stands for every other node in turn. Without `running`,
a line is about every resource that runs before the loss. No line holds if one of its nodes cannot be fenced.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Mapping, Sequence

from msgspec.structs import asdict

from ha.cib.language.node_names import node_key
from ha.client.errors import ClientError, caused_by
from ha.client.exit_codes import Exit
from ha.client.problems import error, numbered
from ha.client.rehearsal.model import DOWN, Case, ExpectationResult, Placement, Violation
from ha.client.source.names import unknown_name
from ha.config.form.vocabulary import Expectation

ANY_NODE = "any-node"


def check_names(expectations: Sequence[Expectation], nodes: Sequence[str], resources: Sequence[str]) -> None:
    """Raise ClientError (78) for names that are not configured, and for more losses than there are nodes."""
    keys, known = {ANY_NODE, *map(node_key, nodes)}, set(resources)
    errors: list[ClientError] = []
    for line in expectations:
        found = [unknown_name("node", name, (*nodes, ANY_NODE)) for name in line.lose if node_key(name) not in keys]
        found += [unknown_name("resource", name, resources) for name in line.running if name not in known]
        errors += [caused_by([each], f"{line.place}: {each}") for each in found]
        if len(line.lose) > len(nodes):
            text = f"{line.place}: cannot lose {len(line.lose)} nodes: the cluster has {len(nodes)}"
            errors.append(ClientError(Exit.CONFIGURATION, text))
    if errors:
        raise caused_by(errors, "\n".join(map(str, errors)), code=Exit.CONFIGURATION)


def open_choices(line: Expectation) -> int:
    """Return how many of the line's nodes are `any-node`."""
    return sum(node_key(name) == ANY_NODE for name in line.lose)


def losses_of(line: Expectation, online: Sequence[str]) -> Iterator[tuple[str, ...]]:
    """Yield each set of online nodes that the line loses. It is empty if the named nodes are offline already."""
    named = set(map(node_key, line.lose))
    others = [node for node in online if node_key(node) not in named]
    for chosen in itertools.combinations(others, min(open_choices(line), len(others))):
        yield tuple(node for node in online if node in chosen or node_key(node) in named)


def judge_line(
    line: Expectation, online: Sequence[str], resources: Sequence[Placement], cases: Mapping[tuple[str, ...], Case]
) -> ExpectationResult:
    """Return the line's verdict. `cases` has the losses, by their nodes."""
    names = set(line.running)
    meant = [each for each in resources if names & {each.resource, *each.parents} or (not names and each.nodes)]
    present = {name for each in meant for name in (each.resource, *each.parents)}
    always = Case(name="", kind="lose", nodes=())
    violations = [_violation(always, name, "has no instances") for name in line.running if name not in present]
    for nodes in losses_of(line, online):
        violations += _violations(line, meant, cases[nodes] if nodes else Case(name="no loss", kind="lose", nodes=()))
    return ExpectationResult(
        place=str(line.place), lose=line.lose, running=line.running, within_ms=line.within_ms, passed=not violations,
        violations=tuple(numbered(violations)),
    )  # fmt: skip


def _violations(line: Expectation, meant: Sequence[Placement], case: Case) -> Iterator[Violation]:
    yield from (Violation(**asdict(each), case=case.name, resource="") for each in case.unfenceable.values())
    outcomes = {each.resource: each for each in case.outcomes}
    for before in meant:
        outcome = outcomes.get(before.resource)
        if outcome is None:
            if not before.nodes:
                yield _violation(case, before.resource, "does not run, before the loss or after it")
        elif outcome.result in DOWN if line.running else outcome.is_problem:
            why = "; ".join(reason.text for reason in outcome.reasons)
            yield _violation(case, before.resource, f"is {outcome.result}: {why}")
        elif line.within_ms is not None and outcome.recovery and outcome.recovery.bound_ms > line.within_ms:
            text = f"may take {outcome.recovery.bound_ms / 1000:g} s, more than {line.within_ms / 1000:g} s"
            yield _violation(case, before.resource, text)


def _violation(case: Case, resource: str, text: str) -> Violation:
    found = error("expectation-fails", [resource, *sorted(case.nodes)], text)
    return Violation(**asdict(found), case=case.name, resource=resource)
