# SPDX-License-Identifier: GPL-2.0-or-later
"""Change the configuration: plan an edit, write it atomically, and wait for the outcome.

    plan = plan_edit(root, lambda cib: ...)     # changes nothing
    write(root, plan)
    outcome = wait(root, plan)

All functions work on the running cluster, or on the file that CIB_file or CIB_shadow names. They raise ClientError.
"""

from __future__ import annotations

import contextlib
import copy
import os
import socket
import time
from collections.abc import Callable, Iterable, Iterator
from contextvars import ContextVar
from functools import partial
from pathlib import Path
from typing import TypeVar

import msgspec
from lxml import etree
from lxml.etree import _Element as Element

from ha.cib.io import history
from ha.cib.io.users import named_user
from ha.cib.language.refusal import Rc
from ha.cib.model.acl import acls_apply_to
from ha.cib.model.document import Document
from ha.cib.model.version import counters, version_of
from ha.client.editing import fence_guard
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.outages.assessing import assess
from ha.client.plan import deletion, failed_starts, handover, patches
from ha.client.plan.changed_checks import changed_checks
from ha.client.plan.current import PROGRAM as PROGRAM
from ha.client.plan.current import cib_to_change, parsed_cib
from ha.client.plan.current import current_cib as current_cib
from ha.client.plan.differences import differences
from ha.client.plan.due_work import with_due_steps
from ha.client.plan.model import Plan, PlanError, Preparation
from ha.client.plan.outcome import Outcome, Progress, outcome_of, progress_of
from ha.client.plan.planning import Planner
from ha.client.plan.planning import configuration_digest as configuration_digest
from ha.client.plan.three_way import Conflict, merged_cib
from ha.client.source.access import sees_whole_cib
from ha.client.source.cib import opened_cib, read_cib
from ha.client.source.cib_choice import chosen_file
from ha.client.source.cib_choice import is_live as is_live
from ha.client.source.hidden_parts import hidden_parts
from ha.client.source.idle import STALLED_AFTER_S, Stalled, await_idle, is_idle_at
from ha.ipc.accounts import name_of
from ha.ipc.admission import MAX_NAME_LENGTH
from ha.ipc.client import NotConnected
from ha.pe.core.status.failcounts import base_name
from ha.pe.io.collector import paused_collector
from ha.pe.model.cluster import Cluster
from ha.pe.view import view_of
from ha.root import Root

DEFAULT_TIMEOUT_S = 1200.0
WRITE_TIMEOUT_S = 30.0
"""How long a write is retried if it conflicts only with changes of the status section."""
PROGRESS_EVERY_S = 0.2
SECOND_LOOK_S = 1.0
"""How long an idle cluster gets to begin a planned start that no failure has prevented."""
CONDITIONAL_WRITES = 3
"""How often a write may lose against others before it no longer requires an unchanged configuration."""
LOOK_EVERY_S = STALLED_AFTER_S + 0.5
"""How often a plan that waits for a busy cluster between its writes checks whether its own actions have finished."""
_PATCH_CONFLICTS = (Rc.DIGEST, Rc.NO_SUCH, Rc.EXISTS, Rc.CONFIG)
"""The refusals of a patch whose elements others have added, moved or deleted."""

_Result = TypeVar("_Result")
_author: ContextVar[str] = ContextVar("author", default=PROGRAM)

Edit = Callable[[Element], None]
"""Changes the <cib> element that it is given, in place. It may read the status, and may raise ClientError."""


@contextlib.contextmanager
def written_by(program: str) -> Iterator[None]:
    """Within this context, the history of the configuration names `program` as the client that made a change."""
    earlier = _author.set(program[:MAX_NAME_LENGTH])
    try:
        yield
    finally:
        _author.reset(earlier)


def author() -> str:
    """Return the client's name under which changes are written."""
    return _author.get()


def plan_edit(root: Root, edit: Edit, *, cib: Element | None = None) -> Plan:
    """Return the differences that `edit` makes and the actions that they cause. Nothing is changed.

    `cib` is an earlier result of `current_cib` to plan against.
    """
    before = cib_to_change(root) if cib is None else cib
    after = copy.deepcopy(before)
    edit(after)
    return _plan_to(root, before, after)


def plan_between(before: bytes, after: bytes, now_s: int, root: Root | None = None) -> Plan:
    """Return the plan that turns one CIB into another. It is valid for exactly the revision of `before`.

    With `root`, `before` is the CIB that the plan will be written to, and the plan may have a preparation.
    """
    return _planned(root, parsed_cib(before), parsed_cib(after), now_s, stops_deleted=False)


def _planned(root: Root | None, before: Element, after: Element, now_s: int, *, stops_deleted: bool) -> Plan:
    fence_guard.check_change(before, after, now_s)
    planner = Planner(before, now_s, partial(differences, root=root))
    is_running = root is not None and is_live()
    is_idle = root is not None and is_running and is_idle_at(root, version_of(before).epoch)
    with paused_collector():  # a prediction collects between its transitions
        plan = planner.plan(after, stops_deleted=stops_deleted, hands_over=is_running)
        if not is_idle and (plan.steps if is_running else plan.interruptions):  # in a file, only stops matter
            plan = with_due_steps(plan, planner.due)
        if is_running:
            plan = msgspec.structs.replace(plan, checks=changed_checks(before, after, plan.steps, now_s))
        if root is None or not is_running or plan.forecast is None or not plan.forecast.is_firm:
            return plan
        is_firm = sees_whole_cib(root, before) and (is_idle or not planner.due)
    return msgspec.structs.replace(plan, forecast=msgspec.structs.replace(plan.forecast, is_firm=is_firm))


def refresh(root: Root, plan: Plan) -> Plan:
    """Return a saved plan's change with the actions that it would cause now. Fails with 103 as `write` does.

    If the plan was interrupted between its writes, the result is the rest of it.
    """
    cib, now_s = current_cib(root), int(time.time())
    if is_live():
        cib = failed_starts.after_cleanup(cib, failed_starts.retried_devices(cib, plan.secrets))
    present = configuration_digest(cib)
    if plan.preparation is not None and present == plan.preparation.configuration:
        patch = plan.preparation.completion
    elif present == plan.interim:
        patch = ""
    elif plan.configuration:
        check_current(msgspec.structs.replace(plan, insists=False), cib)
        patch = plan.patch
    elif plan.patch and plan.revision == str(version_of(cib)):
        return _planned(root, cib, patches.patched(cib, plan.patch, damaged=True), now_s, stops_deleted=False)
    else:
        return msgspec.structs.replace(plan, made_at=now_s, insists=False)  # writing it fails with 103
    after = patches.patched(cib, patch, damaged=True)
    deletion.remove(after, plan.stop_first)
    return msgspec.structs.replace(_plan_to(root, cib, after), differences=plan.differences, secrets=plan.secrets)


def carried_over(root: Root, plan: Plan) -> Plan:
    """Return the plan's patch, planned for the present configuration. Fails with 103 if it no longer fits."""
    cib = current_cib(root)
    after = patches.patched(cib, plan.patch)
    deletion.remove(after, plan.stop_first)
    try:
        return msgspec.structs.replace(_plan_to(root, cib, after), secrets=plan.secrets)
    except PlanError as error:
        if error.code not in _PATCH_CONFLICTS:
            raise
        raise PlanError(Exit.OLD, f"the change no longer fits the configuration ({error})") from error


def _plan_to(root: Root, cib: Element, after: Element) -> Plan:
    plan = _planned(root, cib, after, int(time.time()), stops_deleted=is_live())
    return msgspec.structs.replace(plan, configuration=configuration_digest(cib))


def write(root: Root, plan: Plan, *, timeout_s: float = DEFAULT_TIMEOUT_S, force: bool = False) -> str:
    """Make the plan's change in one atomic write, and return the new revision of the CIB.

    Fails with code 103, and changes nothing, if the configuration is no longer the one that was planned against.
    Without `force`, it fails with 107 if the change would cause an outage that nobody asked for; see `outages`.

    If the plan deletes running resources, that write disables them. This function then waits up to `timeout_s` for
    them to stop, and removes their definitions.

    If a service may pass to another definition, as in a rename, an earlier write stops it. That write is undone if the
    change cannot follow it, also after an exception such as KeyboardInterrupt.
    """
    if not plan.patch:
        return plan.revision
    if plan.forecast is None and plan.rests and is_live():
        plan = refresh(root, plan)  # an earlier release has saved it, without a preparation
    if not force:
        assess(root, plan, will_write=True).enforce()
    deadline = time.monotonic() + timeout_s
    file = chosen_file()
    earlier = None if file is None else current_cib(root)
    if plan.preparation is not None and file is None:
        revision = _write_prepared(root, plan, plan.preparation, deadline)
    else:
        revision = _write_patch(root, plan)
    if file is not None and earlier is not None and sees_whole_cib(root, earlier):  # a part must not be restored
        _add_to_history(file, earlier)
    return _remove_stopped(root, plan.stop_first, deadline) if plan.stop_first else revision


def write_replanned(plan: Plan, again: Callable[[], Plan], write: Callable[[Plan], _Result]) -> _Result:
    """Call `write` with the plan and, whenever that fails with 103, with a new plan from `again`.

    This is for changes that nobody has reviewed. Planning takes time, so a steady writer could outdate every plan.
    After a few tries a plan therefore insists: its patch changes its own elements whatever else has been written since.
    """
    deadline, losses = time.monotonic() + WRITE_TIMEOUT_S, 0
    while True:
        try:
            return write(plan)
        except ClientError as error:
            losses += 1
            if error.code != Exit.OLD:
                raise
            if losses > CONDITIONAL_WRITES and time.monotonic() > deadline:
                text = "others keep changing the same part of the configuration; nothing was changed. "
                raise PlanError(Exit.TRY_AGAIN, text, "Try again") from error
        plan = msgspec.structs.replace(again(), insists=losses >= CONDITIONAL_WRITES)


def _write_prepared(root: Root, plan: Plan, preparation: Preparation, deadline: float) -> str:
    """Disable the resources that give up a service, wait for them to stop, and write the change."""
    before = current_cib(root)
    if plan.configuration:
        check_current(plan, before)
    disabled = patches.patched(before, preparation.patch)
    wanted = patches.patched(disabled, preparation.completion)

    def completed(cib: Element) -> Element:
        if running := _running(cib, preparation.resources):
            raise PlanError(Exit.ERROR, f"{', '.join(running)} did not stop, so nothing was changed", "see 'ha status'")
        return _merged(disabled, wanted, cib)

    def undone(cib: Element) -> Element:
        with contextlib.suppress(Conflict):
            if configuration_digest(merged_cib(disabled, wanted, cib)) == configuration_digest(cib):
                return cib  # the interruption came after the second write
        return _merged(disabled, before, cib)

    is_disabled = False
    try:
        if preparation.patch:
            _write_patch(root, msgspec.structs.replace(plan, patch=preparation.patch))
        is_disabled = True
        _await_stop(root, plan, preparation.resources, deadline)
        return _write_edit(root, completed)
    except BaseException as error:
        # Unless it was refused as outdated, the first write may have happened.
        if is_disabled or not isinstance(error, ClientError) or error.code != Exit.OLD:
            _undo(root, undone, preparation.resources)
        raise


def _undo(root: Root, undone: Callable[[Element], Element], names: tuple[str, ...]) -> None:
    try:
        _write_edit(root, undone)
    except ClientError as error:
        text = f"the change is not written, and {', '.join(names)} may still be disabled for it: {error}"
        raise PlanError(Exit.ERROR, f"{text}. ", "Repeat the command, or see 'ha status'") from error


def _merged(base: Element, wanted: Element, cib: Element) -> Element:
    try:
        return merged_cib(base, wanted, cib)
    except Conflict as conflict:
        text = f"{conflict} was changed by {cib.get('update-client') or 'another program'} while resources stopped"
        raise PlanError(Exit.OLD, f"{text}; the change was not written. ", "Make a new plan") from conflict


def _running(cib: Element, names: tuple[str, ...]) -> list[str]:
    services = handover.services(view_of(etree.tostring(cib), int(time.time())))
    return [name for name in names if name in services and services[name].nodes]


def _await_stop(root: Root, plan: Plan, names: tuple[str, ...], deadline: float) -> None:
    """Wait for the actions of a plan's first write. The service is down, so unrelated actions must not prolong that."""
    steps = tuple(step for step in plan.steps if step.write == 1)
    first = msgspec.structs.replace(plan, steps=steps, preparation=None)
    while time.monotonic() < deadline:
        try:
            if _await_idle(root, min(deadline, time.monotonic() + LOOK_EVERY_S)):
                return
        except Stalled:
            return  # nothing more will stop; the caller reports what still runs
        cib = current_cib(root)
        progress = progress_of(first, cib)
        if 0 < progress.total == len(progress.done) and not _running(cib, names):
            return
    raise PlanError(Exit.TIMEOUT, f"{', '.join(names)} did not stop in time, so nothing was changed", "see 'ha status'")


def _write_edit(root: Root, edited: Callable[[Element], Element]) -> str:
    """Write what `edited` makes of the present CIB, without predicting its actions. Return the new revision."""

    def planned() -> Plan:
        cib = current_cib(root)
        after = etree.tostring(edited(cib))
        with PlanError.wrapping(PlanError, Exit.OLD, "the configuration was changed while resources stopped: "):
            edit = patches.edit_between(etree.tostring(cib), after)
        return Plan(revision=edit.revision, patch=edit.patch, summary=(), steps=(), rests=True,
                    configuration=configuration_digest(cib))  # fmt: skip

    return write_replanned(planned(), planned, lambda plan: _write_patch(root, plan) if plan.patch else plan.revision)


def history_folder(file: Path) -> Path:
    """Return the folder that holds the earlier configurations of a CIB file."""
    return file.with_name(f".{file.name}.history")


def _add_to_history(file: Path, cib: Element) -> None:
    snapshot = Document(cib).snapshot()
    with PlanError.wrapping(OSError, Exit.IO_ERROR, "the change is written, but its history is not: "):
        history.keep(history_folder(file), snapshot.version, snapshot.parts)


def _remove_stopped(root: Root, ids: tuple[str, ...], deadline: float) -> str:
    """Wait for the deleted resources to stop, and remove their definitions."""
    try:
        is_idle = not is_live() or _await_idle(root, deadline)
    except Stalled:
        is_idle = True  # nothing more will stop; what still runs is reported below

    def removed(before: Element) -> Element:
        after = copy.deepcopy(before)
        deletion.remove(after, ids)
        if is_live() and (running := deletion.deleted_but_running(before, after, int(time.time()))):
            raise PlanError(
                Exit.ERROR if is_idle else Exit.TIMEOUT,
                f"the change is written, but {', '.join(running)} did not stop. What was to be deleted stays in the "
                "configuration, disabled",
                "see 'ha status', and delete it again",
            )
        return after

    try:
        return _write_edit(root, removed)
    except PlanError as error:
        if error.code not in (Exit.OLD, Exit.TRY_AGAIN):
            raise
        text = f"the change is written, but what was to be deleted stays in the configuration, disabled ({error})"
        raise PlanError(Exit.ERROR, text) from error


def _write_patch(root: Root, plan: Plan) -> str:
    deadline: float | None = None
    with opened_cib(root, author()) as source:
        while True:
            patch = _patch_for(plan, parsed_cib(source.read())) if plan.configuration else plan.patch
            written = source.write("patch", xml=patch)
            if written.rc != Exit.OLD or not plan.configuration:
                break
            deadline = deadline or time.monotonic() + WRITE_TIMEOUT_S  # the first write may have waited for a fencing
            if time.monotonic() > deadline:
                raise PlanError(Exit.TRY_AGAIN, "the cluster is too busy to accept the change", "try again")
    if written.rc == Exit.OLD or (plan.insists and written.rc in _PATCH_CONFLICTS):
        raise PlanError(Exit.OLD, f"{written.reason}: the cluster has changed since", "make a new plan")
    if written.outcome != "committed":
        raise PlanError(written.rc or Exit.ERROR, f"the change was {written.outcome}: {written.reason}")
    version = written.version
    return f"{version.admin_epoch}.{version.epoch}.{version.num_updates}" if version is not None else "unknown"


def check_current(plan: Plan, cib: Element) -> None:
    """Fail with code 103 if `cib` does not have the configuration that the plan was made for."""
    if not plan.insists and configuration_digest(cib) != plan.configuration:
        by = f" by {cib.get('update-client')}" if cib.get("update-client") else ""
        raise PlanError(
            Exit.OLD,
            f"the configuration was changed{by} after the plan was made (revision {plan.revision}, now "
            f"{version_of(cib)}); nothing was written. ",
            "Make a new plan",
        )


def _patch_for(plan: Plan, cib: Element) -> str:
    """Return the plan's patch, addressed to the present version of `cib`, or to any version if the plan insists.

    A CIB writer that does not know `ignore-status` compares num_updates too, and the write has to be repeated.
    If ACLs hide the version, only the comparison of the visible configuration guards the write.
    """
    check_current(plan, cib)
    diff = patches.without_results(plan.patch)  # that of <cib> holds have-quorum and dc-uuid as they were
    etree.strip_elements(diff, "version")
    if not plan.insists and cib.attrib:
        diff.insert(0, version := etree.Element("version"))
        etree.SubElement(version, "source", {**counters(version_of(cib)), "ignore-status": "true"})
    if not is_live() and not _is_under_acls(cib):  # a cluster records the author itself
        items = etree.SubElement(etree.SubElement(diff, "change", operation="modify", path="/cib"), "change-list")
        user = os.environ.get("CIB_user") or name_of(os.getuid())
        stamps = {"cib-last-written": time.asctime(time.gmtime()), "update-origin": socket.gethostname(),
                  "update-client": author(), "update-user": user}  # fmt: skip
        for name, value in stamps.items():
            etree.SubElement(items, "change-attr", name=name, operation="set", value=value)
    return etree.tostring(diff, encoding="unicode")


def _is_under_acls(cib: Element) -> bool:
    """Return True if the editor of a file may lack the right to change <cib>. `cib` is what that user sees."""
    user = named_user(os.environ.get("CIB_user", ""))
    return acls_apply_to(cib, user) or (not user.privileged and cib.find("configuration/crm_config") is None)


def wait(
    root: Root,
    plan: Plan,
    *,
    timeout_s: float = DEFAULT_TIMEOUT_S,
    on_progress: Callable[[Progress], None] | None = None,
    wanted: Iterable[str] = (),
) -> Outcome:
    """Wait until the cluster is idle, and return what became of the resources that the written plan concerns.

    `wanted` names resources that count as failed unless they run. Fails with code 124 after `timeout_s`, and with 1
    and the cause as soon as the DC only retries a transition that keeps failing. For a file
    there is nothing to wait for, and the outcome is empty.
    """
    if not is_live():
        return Outcome()
    began = next_report = time.monotonic()
    wanted = tuple(wanted)

    def report() -> None:
        nonlocal next_report
        if on_progress is not None and (now := time.monotonic()) >= next_report:
            on_progress(progress_of(plan, current_cib(root)))
            next_report = now + max(PROGRESS_EVERY_S, 10 * (time.monotonic() - now))  # a large CIB is slow to read

    def outcome_when_idle() -> tuple[Outcome, bytes]:
        _require_idle(root, plan, began, timeout_s, report)
        seconds, cib = time.monotonic() - began, read_cib(root, PROGRAM)
        with paused_collector():
            cluster = view_of(cib, int(time.time()))
            return _as_far_as_visible(outcome_of(plan, cluster, seconds, wanted), hidden_resources(root, cluster)), cib

    outcome, cib = outcome_when_idle()
    has_time = time.monotonic() + 2 * SECOND_LOOK_S < began + timeout_s
    if has_time and any(each.is_unexplained for each in outcome.failures):
        # The DC seems idle between clearing a fail count and seeing that in its CIB, as after a corrected parameter.
        time.sleep(SECOND_LOOK_S)
        outcome, cib = outcome_when_idle()
    if on_progress is not None:
        on_progress(progress_of(plan, parsed_cib(cib)))
    return outcome


def _require_idle(root: Root, plan: Plan, began: float, timeout_s: float, while_busy: Callable[[], None]) -> None:
    """Wait until the cluster is idle, and fail if it stalls or the time is over."""
    try:
        is_idle = _await_idle(root, began + timeout_s, while_busy)
    except Stalled as stalled:
        failures = outcome_of(plan, view_of(read_cib(root, PROGRAM), int(time.time())), 0).failures
        error = Stalled(stalled.code, "\n".join([*(each.text for each in failures), str(stalled)]))
        raise error.quoting([*(each.remedy for each in failures), stalled.remedy]) from stalled
    if not is_idle:
        text = f"the change is written, but the cluster was still busy after {timeout_s:g} s"
        raise PlanError(Exit.TIMEOUT, text, "see 'ha status'")


def hidden_resources(root: Root, cluster: Cluster) -> frozenset[str]:
    """Return the primitives that may only seem not to run, because ACLs hide their state from this process."""
    if sees_whole_cib(root, cluster.document.root):
        return frozenset()
    return hidden_parts(cluster).resources - {base_name(each.resource_id) for each in cluster.failed}


def _as_far_as_visible(outcome: Outcome, hidden: frozenset[str]) -> Outcome:
    names = sorted(hidden & {*(each.resource for each in outcome.failures), *outcome.stopped})
    return msgspec.structs.replace(
        outcome,
        failures=tuple(each for each in outcome.failures if each.resource not in hidden),
        stopped=tuple(name for name in outcome.stopped if name not in hidden),
        notes=(*outcome.notes, *(f"ACLs hide from this user whether {name} runs" for name in names)),
    )


def _await_idle(root: Root, deadline: float, while_busy: Callable[[], None] | None = None) -> bool:
    with PlanError.wrapping(NotConnected, Exit.NOT_CONNECTED):
        return await_idle(root, deadline, while_busy, unless_stalled=True)
