# SPDX-License-Identifier: GPL-2.0-or-later
"""Makes the plan that leads from one CIB to another: its writes, and the actions that follow each. No I/O."""

from __future__ import annotations

import copy
import functools
import hashlib
from collections.abc import Callable, Collection, Iterable

from lxml import etree
from lxml.etree import _Element as Element
from msgspec.structs import replace

from ha.cib.language.parse import parse_own
from ha.cib.model.version import version_of
from ha.client.exit_codes import Exit
from ha.client.plan import deletion, deviations, handover, patches
from ha.client.plan.model import Difference, Forecast, Plan, PlanError, Preparation, Step, configured_name
from ha.client.plan.prediction import Prediction, predict
from ha.pe import view
from ha.pe.model.cluster import Cluster
from ha.pe.model.document import CibError

_PENDING = "-1"


def configuration_digest(cib: Element) -> str:
    """Return a digest that changes with the configuration, and not with the status or the version."""
    digest = hashlib.sha256()
    for configuration in cib.iterchildren("configuration"):
        digest.update(etree.tostring(configuration, method="c14n"))
    return digest.hexdigest()


def status_digest(cib: Element) -> str:
    """Return a digest that changes with quorum, the nodes' states and attributes, failures and tickets.

    An action that succeeds leaves it as it is, because a plan has predicted that.
    """
    facts = (
        "@have-quorum | status/node_state/@*[name() != 'crm-debug-origin'] | status/tickets/*/@granted"
        " | status/node_state/lrm/*/*/lrm_rsc_op[contains(@id, '_last_failure_')]/@transition-magic"
    )
    attributes = sorted(
        (state.get("id", ""), pair.get("name", ""), pair.get("value", ""))
        for state in cib.iterfind("status/node_state")
        for pair in state.iterfind("transient_attributes/*/nvpair")
    )
    return hashlib.sha256(repr((cib.xpath(facts), attributes)).encode()).hexdigest()


class Planner:
    """Plans one change of the <cib> element `before`. Its methods raise PlanError."""

    def __init__(self, before: Element, now_s: int, describe: Callable[[Element, Element], tuple[Difference, ...]]):
        self._before = before
        self._text = etree.tostring(before)
        self._now_s = now_s
        self._describe = describe

    def plan(self, after: Element, *, stops_deleted: bool, hands_over: bool) -> Plan:
        """Return the plan that leads to `after`.

        `stops_deleted` applies the rule of `deletion`, and `hands_over` that of `handover`. Both need a cluster.
        """
        with PlanError.wrapping(CibError, Exit.DATA_ERROR, "the CIB cannot be used: "):
            running = deletion.deleted_but_running(self._before, after, self._now_s) if stops_deleted else {}
            direct = self._in_one_write(after, running)
            if not hands_over or not direct.patch or handover.keeps_definitions(self._before, after):
                return direct
            return self._with_handover(after, running, direct)

    @functools.cached_property
    def due(self) -> tuple[Step, ...]:
        """The actions that the cluster has left to do before the change."""
        with PlanError.wrapping(CibError, Exit.DATA_ERROR, "the CIB cannot be used: "):
            return predict(self._text, self._now_s).steps

    @functools.cached_property
    def _present(self) -> Cluster:
        return self._view(self._text)

    def _in_one_write(self, after: Element, running: dict[str, list[str]]) -> Plan:
        edit, stop_first = self._edit(after, running)
        seen = predict(edit.cib, self._now_s)
        _require_stops(running, seen.steps)
        if running:
            _require_no_blocked_copy(self._present, running)
        shown = after if stop_first else parse_own(edit.cib, comments=True)
        differences = self._describe(self._before, shown) if edit.patch else ()
        return replace(self._plan(edit, stop_first, seen, writes=1), differences=differences)

    def _edit(self, after: Element, running: Collection[str]) -> tuple[patches.Edit, tuple[str, ...]]:
        """Return the change to `after` that keeps the running deleted resources, and the ids of what it keeps."""
        kept = copy.deepcopy(after) if running else after
        stop_first = deletion.keep_disabled(self._before, kept, set(running)) if running else ()
        return patches.edit_between(self._text, etree.tostring(kept)), stop_first

    def _plan(self, edit: patches.Edit, stop_first: tuple[str, ...], seen: Prediction, writes: int) -> Plan:
        forecast = None
        if edit.patch and seen.end is not None:
            is_busy = self._before.find(f"status//lrm_rsc_op[@op-status='{_PENDING}']") is not None
            forecast = Forecast(
                end=seen.end, epoch=version_of(self._before).epoch + writes + bool(stop_first),
                starts=deviations.start_digests(self._before), is_firm=seen.is_firm and not is_busy,
            )  # fmt: skip
        return Plan(
            revision=edit.revision, patch=edit.patch, summary=seen.summary, steps=seen.steps, rests=seen.rests,
            status=status_digest(self._before), made_at=self._now_s, stop_first=stop_first, forecast=forecast,
            interim=configuration_digest(parse_own(edit.cib, comments=True)) if stop_first else "",
        )  # fmt: skip

    def _with_handover(self, after: Element, running: dict[str, list[str]], direct: Plan) -> Plan:
        """Return the plan in two writes if a service may change hands, and otherwise `direct`."""
        cluster = self._present
        old, new = handover.services(cluster), handover.services(self._view(etree.tostring(after)))
        stopped = _acted_on(cluster, direct.steps, "stop")
        if not (leaving := handover.leaving(old, new, stopped)):
            return direct
        deleted = [name for name in leaving if name not in new]
        disabling, first = self._first_write(cluster, after, leaving, deleted, stopped)
        remaining = handover.services(self._view(first.cib))
        if stuck := {name: list(remaining[name].nodes) for name in leaving if remaining[name].nodes}:
            _require_stops({name: nodes for name, nodes in stuck.items() if name in running}, ())
            return direct  # for example, the change itself ends a maintenance
        edit, stop_first = self._edit(after, running.keys() - set(leaving))
        changed = parse_own(edit.cib, comments=True)
        changed[:] = [*changed.iterfind("configuration"), *parse_own(first.cib).iterfind("status")]
        second = predict(etree.tostring(changed), self._now_s)
        seen = replace(
            second, steps=(*first.steps, *(replace(step, write=2) for step in second.steps)),
            summary=(*first.summary, *second.summary), is_firm=first.is_firm and second.is_firm,
        )  # fmt: skip
        disabled = parse_own(disabling.cib, comments=True)
        changed = parse_own(edit.cib, comments=True)
        changed.set("epoch", disabled.get("epoch", "0"))
        preparation = Preparation(
            resources=tuple(leaving), patch=disabling.patch, configuration=configuration_digest(disabled),
            completion=patches.edit_between(disabling.cib, etree.tostring(changed)).patch,
        )  # fmt: skip
        plan = self._plan(edit, stop_first, seen, writes=1 + bool(disabling.patch))
        return replace(plan, differences=direct.differences, preparation=preparation)

    def _first_write(
        self, cluster: Cluster, after: Element, leaving: list[str], deleted: list[str], stopped: set[str]
    ) -> tuple[patches.Edit, Prediction]:
        """Return the first write and its actions. It disturbs as few other resources as it can.

        `stopped` names the resources that the change stops in any case.
        """

        def tried(names: list[str], alone: Collection[str] = (), sticky: Iterable[str] = ()) -> _Trial:
            cib = handover.with_disabled(self._before, names, alone=alone, sticky=sticky)
            edit = patches.edit_between(self._text, etree.tostring(cib))
            return edit, predict(edit.cib, self._now_s)

        def followers(trial: _Trial) -> set[str]:
            return _acted_on(cluster, trial[1].steps, "stop") - set(leaving)

        active = {name for name, service in handover.services(cluster).items() if service.nodes}
        sticky: set[str] = set()
        trial = tried(leaving)
        if _acted_on(cluster, trial[1].steps, "start", "migrate_to"):  # others would use the room, and then leave it
            sticky = active - _connections(cluster) - set(leaving)
            trial = tried(leaving, sticky=sticky)
        alone = []
        if needless := followers(trial) - stopped:
            alone = [name for name in deleted if name in active and self._can_go_alone(name, after)]
            if followers(trial) != needless:
                alone = [name for name in alone if followers(tried([name], sticky=sticky)).isdisjoint(stopped)]
            trial = tried(leaving, alone, sticky) if alone else trial
        if early := _acted_on(cluster, trial[1].steps, "start") - active - _connections(cluster):
            trial = tried([*leaving, *early], alone, sticky)
        return trial

    def _can_go_alone(self, name: str, after: Element) -> bool:
        """Return True if `after` has none of the constraints, tags and the like that go with a deleted resource."""
        lost = _references(self._before) - _references(handover.without(self._before, [name]))
        return lost.isdisjoint(_references(after))

    def _view(self, cib: bytes) -> Cluster:
        return view.view_of(cib, self._now_s)


_Trial = tuple[patches.Edit, Prediction]


def _references(cib: Element) -> set[str | None]:
    sections = (each for each in cib.iterfind("configuration/*") if each.tag != "resources")
    return {each.get("id") for section in sections for each in section}


def _connections(cluster: Cluster) -> set[str]:
    return {each.id for each in cluster.resources if each.is_remote_connection}


def _acted_on(cluster: Cluster, steps: Iterable[Step], *operations: str) -> set[str]:
    """Return the existing primitives and bundles, other than fence devices, that have one of these operations."""
    named = {configured_name(step.resource) for step in steps if step.operation in operations}
    instances = (each for each in view.primitives(cluster.resources) if not each.fence_device)
    return {handover.unit_of(each) for each in instances if each.xml_id in named}


def _require_stops(running: dict[str, list[str]], steps: Iterable[Step]) -> None:
    """Fail unless the steps stop each of the deleted resources."""
    stopped = {name for step in steps if step.operation == "stop" for name in deletion.names_of(step.resource)}
    for name, nodes in running.items():
        if name not in stopped:
            raise PlanError(
                Exit.UNSAFE,
                f"cannot delete {name}: it runs on {', '.join(nodes)} and the cluster cannot stop it, because it is "
                "unmanaged, in maintenance or blocked. ",
                f"For details, run: ha explain {name}\n"
                f"If it is blocked, and you are sure that nothing of it runs: ha resource delete {name} --abandon",
            )


def _require_no_blocked_copy(cluster: Cluster, deleted: Collection[str]) -> None:
    """Fail if one of these running resources is blocked on a standby. Its deletion would stop it, and never end."""
    for stray in cluster.strays:
        name, node = stray.resource.xml_id, stray.node.name
        if stray.is_blocked and name in deleted:
            raise PlanError(
                Exit.UNSAFE,
                f"cannot delete {name}: it is blocked on {node}, where its stop has failed. ",
                f"Make sure that it does not run there. Then run: ha resource stop {name}, "
                f"and: ha resource delete {name} --abandon",
            )
