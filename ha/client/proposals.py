# SPDX-License-Identifier: GPL-2.0-or-later
"""What the verbs share: a change is first proposed, which changes nothing, and then committed.

    proposal = resources.move(root, "web", "n2")
    print(proposal.plan.steps)
    result = commit(root, proposal)

The modules resources, constraints, nodes and fencing.devices make proposals. All functions raise ClientError.
"""

from __future__ import annotations

import copy
import functools
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, Any, Literal, ParamSpec

from lxml.etree import _Element as Element
from msgspec import Struct
from msgspec.structs import replace

from ha.cib.language.parse import parse
from ha.cib.model.replication_state import on_purpose, records_in
from ha.cib.model.sections import configuration_of
from ha.client import changes
from ha.client.editing import fence_guard
from ha.client.editing.draft import Draft
from ha.client.editing.editor import Editor
from ha.client.editing.transient import TransientValue as TransientValue
from ha.client.editing.transient import set_transient, write_into_status
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.outages.assessing import assess
from ha.client.outages.model import Assessment
from ha.client.plan.current import cib_to_change
from ha.client.plan.deviations import fenced_for_stops
from ha.client.plan.deviations import placements as placements_of
from ha.client.plan.due_work import with_due_steps
from ha.client.plan.model import Plan
from ha.client.plan.outcome import Progress
from ha.client.source.cib import open_cib, write_or_fail
from ha.client.temporary_moves import TemporaryMove, ended_afterwards
from ha.config.name_lists import listed
from ha.config.validation.finding import Finding
from ha.lib.errors import Error
from ha.pe import view
from ha.pe.model.cluster import Cluster
from ha.pe.model.roles import Role
from ha.root import Root

if TYPE_CHECKING:
    from ha.config.agents import Catalog

MAX_NAMED = 10
"""The most resources that one message lists by name."""

_Arguments = ParamSpec("_Arguments")


class InvalidChange(ClientError):
    """A change would add mistakes to the configuration."""

    findings: Sequence[Finding] = ()


class Goal(Struct, frozen=True):
    """A state that must hold once the cluster is idle, or the change has failed."""

    state: Literal["running", "promoted", "stopped", "not promoted"]
    resource: str = ""
    """The resource's id. If empty, with the state "stopped", the goal applies to every managed resource."""
    node: str = ""
    """If empty, "running" and "promoted" must hold on some node, and the other states on all nodes."""


class Proposal(Struct, frozen=True, dict=True):
    """A change that is checked and planned, but not made."""

    plan: Plan
    warnings: tuple[str, ...] = ()
    goals: tuple[Goal, ...] = ()
    transient: tuple[TransientValue, ...] = ()
    move: TemporaryMove | None = None
    """A move whose constraints `commit` removes after it has waited."""

    @property
    def is_empty(self) -> bool:
        """True if everything is as proposed already."""
        return self.plan.is_empty and not self.transient


def proposes(verb: Callable[_Arguments, Proposal]) -> Callable[_Arguments, Proposal]:
    """Decorate a verb, so that `commit` can call it again if the configuration has changed since its proposal."""

    @functools.wraps(verb)
    def propose(*arguments: Any, **named: Any) -> Proposal:
        arguments = tuple(map(_reusable, arguments))
        named = {name: _reusable(value) for name, value in named.items()}
        proposal = verb(*arguments, **named)
        vars(proposal)["again"] = functools.partial(propose, *arguments, **named)  # a field could not be encoded
        return proposal

    return propose


def _reusable(argument: object) -> object:
    return list(argument) if isinstance(argument, Iterator) else argument


class Placement(Struct, frozen=True):
    """The nodes of a primitive before and after a change. A promoted instance is written `NODE (promoted)`."""

    resource: str
    before: tuple[str, ...]
    after: tuple[str, ...]


class Result(Struct, frozen=True):
    """What the cluster did until it was idle. Empty if nobody waited, or the CIB is a file."""

    placements: tuple[Placement, ...] = ()
    """Only of the resources whose nodes changed, and not of one that has failed and may still be active."""
    failures: tuple[str, ...] = ()
    """One sentence for each failed operation or missed goal. The change itself stays in the configuration."""
    stopped: tuple[str, ...] = ()
    """New or changed resources that are enabled and do not run."""
    notes: tuple[str, ...] = ()
    """Differences from the plan that are no failure."""
    plan: Plan | None = None
    """The plan that was written, if it had to be made again."""
    remedies: tuple[str, ...] = ()
    """The advice that `failures` contain."""


class Proposer:
    """Collects one change on a copy of the CIB. `editor` writes to the copy."""

    def __init__(self, root: Root) -> None:
        self.root = root
        self.before = cib_to_change(root)
        self._draft = Draft(self.before)
        self.editor = Editor(self._draft)

    @functools.cached_property
    def catalog(self) -> Catalog:
        """The installed agents."""
        from ha.config.agents import installed_catalog  # only verbs that add or validate something need it

        return installed_catalog(self.root)

    def configuration(self) -> Element:
        """Return a copy of the <configuration> with the editor's writes, to change further and pass to `propose`."""
        return configuration_of(parse(self.editor.cib.read()))

    def propose(
        self, *goals: Goal, configuration: Element | None = None, transient: Sequence[TransientValue] = (),
        status: str = "", check: bool = False,
    ) -> Proposal:  # fmt: skip
        """Plan the editor's writes, or the given <configuration>. With `check`, refuse (78) new mistakes in it.

        The plan assumes that `status` is merged into the CIB, which is left to the caller.
        """
        after = readable_configuration(self._draft.root) if configuration is None else configuration
        warnings = self._check(after) if check else ()
        assumed = Draft(self.before)
        for value in transient:
            write_into_status(assumed, value)
        if status:
            write_or_fail(assumed, "modify", scope="status", xml=status)
        assumes = bool(transient or status)

        def edit(cib: Element) -> None:
            for old in cib.findall("configuration"):
                cib.replace(old, copy.deepcopy(after))

        plan = changes.plan_edit(self.root, edit, cib=assumed.root if assumes else self.before)
        if assumes and any(step.is_due for step in plan.steps):  # it was made as if the values were set already
            plan = with_due_steps(plan, changes.plan_edit(self.root, lambda _: None, cib=self.before).steps)
        if records_in(after) != records_in(configuration_of(self.before)):  # a verb has changed the present ones
            plan = replace(plan, patch=on_purpose(plan.patch))
        if plan.forecast is not None:  # transient values are written one by one, and the cluster acts in between
            is_firm = plan.forecast.is_firm and not transient
            plan = replace(plan, forecast=replace(plan.forecast, is_firm=is_firm, is_binding=False))
        return Proposal(plan, warnings, goals, tuple(transient))

    def _check(self, configuration: Element) -> tuple[str, ...]:
        # Imported here, because verbs such as standby, stop and move validate nothing.
        from ha.client.source import dlm
        from ha.client.source.cluster_layer import node_addresses
        from ha.config.validation.validator import validate

        before = self.before.find("configuration")
        offline, addresses = not changes.is_live(), node_addresses(self.root)
        findings = validate(
            configuration,
            self.catalog,
            before,
            offline=offline,
            node_addresses=addresses,
            dlm_fault=lambda: dlm.fence_fault(self.root),
        )
        if errors := [each for each in findings if each.severity == "error"]:
            refusal = InvalidChange(Exit.CONFIGURATION, "\n".join(map(str, errors)))
            refusal.findings = errors
            raise refusal.quoting(each.advice for each in errors)
        return tuple(str(each) for each in findings if not each.existing)


def commit(
    root: Root, proposal: Proposal, *, wait: bool = True, timeout_s: float = changes.DEFAULT_TIMEOUT_S,
    on_progress: Callable[[Progress], None] | None = None, before: Callable[[], object] | None = None,
    action: Callable[[], object] | None = None, reviewed: bool = False, force: bool = False,
    assessed: Assessment | None = None,
) -> Result:  # fmt: skip
    """Make the change and, with `wait`, wait until the cluster is idle (124 after `timeout_s`).

    If the configuration has changed since the proposal, the change is proposed again. With `reviewed`, only the
    proposal's own plan may be written, and the call fails with 103 instead.

    Without `force`, a change that would cause an outage that nobody asked for fails with 107, also if only its new plan
    would. A caller that has just assessed the proposal passes the result as `assessed`, so that nothing is tried twice.

    `before` and `action` run before and after the write, for requests that belong to the change, such as a cleanup.
    """
    if not force:
        (assessed or assess(root, proposal.plan, transient=proposal.transient, will_write=True)).enforce()
    wait = wait and changes.is_live()
    earlier = read_cluster(root) if wait else None
    former = {} if earlier is None else placements_of(earlier)
    if before is not None:
        before()
    first = proposal

    def again() -> Plan:
        nonlocal proposal
        verb = vars(first).get("again")
        proposal = verb() if verb else replace(first, plan=changes.carried_over(root, first.plan))
        if not force:
            assess(root, proposal.plan, transient=proposal.transient, will_write=True).enforce()
        return proposal.plan

    write = functools.partial(changes.write, root, timeout_s=timeout_s, force=True)  # each plan is assessed above
    if reviewed:
        write(proposal.plan)
    else:
        changes.write_replanned(proposal.plan, again, write)
    replanned = None if proposal is first else proposal.plan
    for value in proposal.transient:
        if changes.is_live():
            set_transient(root, value.node, value.name, value.value)
        else:
            write_into_status(open_cib(root, changes.PROGRAM), value)
    with ended_afterwards(root, proposal.move if wait else None, timeout_s) as kept:
        if action is not None:
            action()
        if earlier is None:
            return Result(plan=replanned)
        outcome = changes.wait(root, proposal.plan, timeout_s=timeout_s, on_progress=on_progress)
    cluster = read_cluster(root)
    after = placements_of(cluster)
    placements = [Placement(name, former.get(name, ()), after.get(name, ())) for name in {**former, **after}]
    failures = {failure.text: failure.remedy for failure in outcome.failures}
    hidden = changes.hidden_resources(root, cluster)
    misses = (miss for goal in proposal.goals for miss in _misses(goal, cluster, hidden))
    failures = failures or {str(miss): miss.remedy for miss in misses}
    blocked = fence_guard.blocked(each for each in view.primitives(cluster.resources) if not former.get(each.xml_id))
    failures |= {str(error): error.remedy for error in blocked.values() if failures}
    in_doubt = {each.xml_id for each in view.primitives(cluster.resources) if each.active and each.failed}
    changed = tuple(each for each in placements if each.before != each.after and each.resource not in in_doubt)
    remedies = tuple(filter(None, failures.values()))
    fencings = sorted(fenced_for_stops(cluster) - fenced_for_stops(earlier))
    notes = (*fencings, *kept, *outcome.notes)
    return Result(changed, tuple(failures), outcome.stopped, notes, replanned, remedies)


def readable_configuration(cib: Element) -> Element:
    """Return the <configuration> of a <cib>. Fails (105) if ACLs hide it."""
    if (found := cib.find("configuration")) is None:
        raise ClientError(Exit.NO_SUCH_OBJECT, "the CIB has no configuration that this user may read")
    return found


def read_cluster(root: Root) -> Cluster:
    """Return the scheduler's view of the cluster, or of the file that the environment names."""
    return Editor(Draft(changes.current_cib(root))).cluster


def enumerate_names(names: Iterable[str]) -> str:
    """Join names for a sentence, and count those beyond the first few."""
    return listed(names, MAX_NAMED)


def _misses(goal: Goal, cluster: Cluster, hidden: frozenset[str]) -> Iterator[Error]:
    """Yield an error if the goal is not reached, and before it the failed operations that explain that."""
    where = f" on {goal.node}" if goal.node else ""
    if not goal.resource:
        parts = [each for each in view.primitives(cluster.resources) if each.managed or each.blocked]
    elif (resource := cluster.find(goal.resource)) is not None:
        parts = list(view.instances(resource))
    else:
        return
    needs_promotion = goal.state in ("promoted", "not promoted")
    present = {
        each.xml_id
        for each in parts
        if any(goal.node in ("", node.name) for node in each.active)
        and (each.orig_role is Role.PROMOTED or not needs_promotion)
    }
    if goal.state in ("running", "promoted"):
        present &= {each.xml_id for each in parts if each.active and not view.is_blocked_by_failure(each)}
        present |= hidden
        wrong = [each.xml_id for each in parts if each.xml_id not in present and not view.disabled(each)]
        text = f"not {goal.state}{where}"
    else:
        wrong = [each.xml_id for each in parts if each.xml_id in present]
        text = f"still {'promoted' if needs_promotion else 'running'}{where}"
    if not wrong:
        return
    for failure in cluster.failed:
        if (failed := cluster.find(failure.resource_id)) is not None and failed.xml_id in wrong:
            operation = failure.element.get("operation")
            yield Error(f"{operation} of {failed.xml_id} failed on {failure.node.name}: {view.reason_of(failure)}")
    verb = "is" if len(set(wrong)) == 1 else "are"
    yield Error(f"{enumerate_names(wrong)} {verb} {text}", f"for the reason, run: ha explain {wrong[0]}")
