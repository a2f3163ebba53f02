# SPDX-License-Identifier: GPL-2.0-or-later
"""Plans the change that a request asks for. Nothing is written."""

from __future__ import annotations

import inspect
import pkgutil
from collections.abc import Callable
from typing import Literal, NamedTuple

from msgspec.structs import replace

from ha.client import changes, configuration, resources
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.fencing import by_hand, requests
from ha.client.outages.model import Assessment
from ha.client.plan import restart as restarting
from ha.client.proposals import Goal, Proposal, Proposer, enumerate_names
from ha.config.form.tree import Form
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
    assessment: Assessment = Assessment()
    """The harm that `act` would do."""
    check_outcome: Callable[[], object] = lambda: None
    """Raises ClientError if the idle cluster shows that `act` has failed."""


def propose(root: Root, subject: Operation | Form, *, for_writing: bool) -> Intent:
    """Plan a verb or a configuration. Unless `for_writing`, the plan may only be shown. Raises ClientError."""
    if isinstance(subject, Form):
        plan, warnings = configuration.plan_form(root, subject, for_writing=for_writing)
        assert not plan.secrets, "a remote form has no sources of secrets"
        return Intent(Proposal(plan, warnings), awaits_stop=plan.awaits_stop)
    planner = pkgutil.resolve_name(subject.planner)
    purpose = {"for_writing": for_writing} if "for_writing" in inspect.signature(planner).parameters else {}
    proposal: Proposal | Intent = planner(root, subject.name, **subject.options, **purpose)
    if isinstance(proposal, Intent):
        return proposal
    notes = [f"The transient attribute {each.name} of {each.node} is removed." for each in proposal.transient]
    if proposal.move is not None and not for_writing:
        notes.append(f"Then the constraint is removed, unless {proposal.move.resource} would move back without it.")
    return Intent(proposal, tuple(notes), awaits_stop=proposal.plan.awaits_stop)


def restart(root: Root, name: str, node: str | None) -> Intent:
    """Plan the restart of a resource."""
    proposer = Proposer(root)
    wanted = resources.prepare_restart(proposer, name, node)
    return Intent(
        resources.propose_restart(proposer, wanted),
        act=lambda: restarting.request(root, wanted, changes.author()),
        assessment=resources.assess_restart(proposer, wanted),
        check_outcome=lambda: resources.check_restart(root, wanted),
    )


def cleanup(root: Root, name: str, node: str | None) -> Intent:
    """Plan the cleanup of a resource."""
    failed = resources.failed_operations(root, name, node)
    notes = [f"The fail counts of {name} are reset, and failed resources are probed and started again."]
    for each in failed[:MAX_LISTED_FAILURES]:
        notes.append(f"Forgets the failed {each.operation} of {each.resource} on {each.node}: {each.reason}")
    goals = dict.fromkeys(Goal("running", each.resource) for each in failed)
    return Intent(Proposer(root).propose(*goals), tuple(notes), lambda: resources.cleanup(root, name, node, wait=False))


def fence(root: Root, name: str, action: Literal["reboot", "off"] | None) -> Intent:
    """Plan the fencing of a node."""
    target = by_hand.target(root, name)
    node, chosen = target.node, action or target.action
    if not target.levels:
        raise ClientError(Exit.UNSATISFIED, f"no device can fence {node}", "add a fence device first")
    devices = ", else ".join(" + ".join(each) for each in target.levels)
    warning = f"{node} will be fenced ({chosen}) by {devices}. Data that it has not written to disk is lost."
    if node == root.node_name():
        warning += " This request goes through that node, so its outcome may not be reported."
    return _recovery(root, target, warning, lambda: requests.fence(root, node, chosen, program=changes.author()))


def confirm(root: Root, name: str) -> Intent:
    """Plan the confirmation that a lost node is powered off."""
    target = by_hand.target(root, name, must_be_lost=True)
    warning = (
        f"Nothing checks or switches the power of {target.node}. If it still runs, its resources run twice, "
        "which can destroy shared data."
    )
    return _recovery(root, target, warning, lambda: requests.confirm(root, target.node, program=changes.author()))


def _recovery(root: Root, target: by_hand.Target, warning: str, act: Callable[[], object]) -> Intent:
    names = enumerate_names(target.resources)
    note = f"The cluster then recovers {names}." if names else "No resource is active there."

    def act_until_noticed() -> None:
        act()
        by_hand.await_notice(root, target.node)

    proposal = Proposal(replace(Proposer(root).propose().plan, forecast=None), (warning,))
    return Intent(proposal, (note,), act_until_noticed)
