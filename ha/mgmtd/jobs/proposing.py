# SPDX-License-Identifier: GPL-2.0-or-later
"""Plans the change that a request asks for. Nothing is written."""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from msgspec.structs import replace

from ha.client import configuration, nodes, resources
from ha.client.proposals import Goal, Proposal, Proposer
from ha.config.form.reading import Form
from ha.mgmtd.jobs.model import Operation
from ha.root import Root

MAX_LISTED_FAILURES = 50


class Intent(NamedTuple):
    """A planned change."""

    proposal: Proposal
    notes: tuple[str, ...] = ()
    act: Callable[[], object] | None = None
    """Makes the change, if that is not a write of the proposal's plan."""
    awaits_stop: bool = False


def propose(root: Root, subject: Operation | Form, *, for_writing: bool) -> Intent:
    """Plan a verb or a configuration. Unless `for_writing`, the plan may only be shown. Raises ClientError."""
    if isinstance(subject, Form):
        plan, warnings = configuration.plan_form(root, subject, for_writing=for_writing)
        assert not plan.secrets, "a remote form has no sources of secrets"
        return Intent(Proposal(plan, warnings), awaits_stop=plan.awaits_stop)
    name, node = subject.name, subject.node
    if subject.verb == "restart":
        return _restart(root, name, node)
    if subject.verb == "cleanup":
        return _cleanup(root, name, node)
    proposal = {
        "start": lambda: resources.start(root, [name]),
        "stop": lambda: resources.stop(root, [name]),
        "move": lambda: resources.move(root, name, node, lifetime=subject.lifetime),
        "clear": lambda: resources.clear(root, name, node),
        "standby": lambda: nodes.standby(root, [name]),
        "online": lambda: nodes.online(root, [name]),
        "maintenance": lambda: nodes.maintenance(root, [name], on=subject.on),
    }[subject.verb]()
    notes = (f"The transient attribute {each.name} of {each.node} is removed." for each in proposal.transient)
    return Intent(proposal, tuple(notes))


def _restart(root: Root, name: str, node: str | None) -> Intent:
    proposal = replace(resources.propose_restart(root, name, node), goals=(Goal("running", name),))
    proposal = replace(proposal, plan=replace(proposal.plan, forecast=None))
    note = "Then this change is undone, and the stopped resources start again."
    return Intent(proposal, (note,), lambda: resources.restart(root, name, node, wait=False), awaits_stop=True)


def _cleanup(root: Root, name: str, node: str | None) -> Intent:
    failed = resources.failed_operations(root, name, node)
    notes = [f"The fail counts of {name} are reset, and failed resources are probed and started again."]
    for each in failed[:MAX_LISTED_FAILURES]:
        notes.append(f"Forgets the failed {each.operation} of {each.resource} on {each.node}: {each.reason}")
    goals = dict.fromkeys(Goal("running", each.resource) for each in failed)
    return Intent(Proposer(root).propose(*goals), tuple(notes), lambda: resources.cleanup(root, name, node, wait=False))
