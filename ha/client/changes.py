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
import hashlib
import os
import pwd
import re
import socket
import time
from collections.abc import Callable, Iterable, Iterator
from contextvars import ContextVar
from pathlib import Path

import msgspec
from lxml import etree
from lxml.etree import _Element as Element

from ha.cib.io import history
from ha.cib.language.parse import parse
from ha.cib.language.refusal import Refusal
from ha.cib.model.diff import apply_diff
from ha.cib.model.document import Document
from ha.cib.model.edit import Transaction
from ha.cib.model.version import counters, version_of
from ha.client.exit_codes import Exit
from ha.client.idle import Stalled, await_idle
from ha.client.plan import deletion, edits
from ha.client.plan.differences import differences
from ha.client.plan.model import Plan, PlanError
from ha.client.plan.outcome import Outcome, Progress, outcome_of, progress_of
from ha.client.plan.prediction import predict
from ha.client.source.cib import CibSource, LiveCib, chosen_file, open_cib, read_cib
from ha.ipc.admission import MAX_NAME_LENGTH
from ha.ipc.client import NotConnected
from ha.pe.io.collector import paused_collector
from ha.pe.model.document import CibError
from ha.pe.view import view_of
from ha.root import Root

PROGRAM = "ha"
DEFAULT_TIMEOUT_S = 1200.0
WRITE_TIMEOUT_S = 30.0
"""How long a write is retried if it conflicts only with changes of the status section."""
PROGRESS_EVERY_S = 0.2
_INSTANCE = re.compile(r"(:|-(docker|podman|rkt)-)\d+$")
"""Matches the suffix that a clone instance or a bundle's container adds to the configured name."""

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


def is_live() -> bool:
    """Return True if changes go to the running cluster, and False if they go to a file."""
    return chosen_file() is None


def current_cib(root: Root) -> Element:
    """Return the <cib> element of the cluster, or of the file that the environment names."""
    return _parsed(read_cib(root, PROGRAM))


def plan_edit(root: Root, edit: Edit, *, cib: Element | None = None) -> Plan:
    """Return the differences that `edit` makes and the actions that they cause. Nothing is changed.

    `cib` is an earlier result of `current_cib` to plan against.
    """
    before = current_cib(root) if cib is None else cib
    after = copy.deepcopy(before)
    edit(after)
    now_s = int(time.time())
    with paused_collector():
        running = deletion.deleted_but_running(before, after, now_s) if is_live() else {}
        changed = differences(before, after) if running else None
        stop_first = deletion.keep_disabled(before, after, set(running)) if running else ()
    plan = plan_between(etree.tostring(before), etree.tostring(after), now_s)
    stopped = {_INSTANCE.sub("", step.resource) for step in plan.steps if step.operation == "stop"}
    stopped |= {step.resource for step in plan.steps if step.operation == "stop"}
    for name, nodes in running.items():
        if name not in stopped:
            raise PlanError(
                Exit.UNSAFE,
                f"cannot delete {name}: it runs on {', '.join(nodes)} and the cluster cannot stop it, because it is "
                f"unmanaged, in maintenance or blocked. For details, run: ha explain {name}",
            )
    return msgspec.structs.replace(
        plan, configuration=configuration_digest(before), stop_first=stop_first, differences=changed or plan.differences
    )


def refresh(root: Root, plan: Plan) -> Plan:
    """Return a saved plan's change with the actions that it would cause now. Fails with 103 as `write` does."""
    now_s = int(time.time())
    if not plan.configuration:
        return msgspec.structs.replace(plan, made_at=now_s)

    def repeat(cib: Element) -> None:
        check_current(plan, cib)
        if plan.patch:
            try:
                apply_diff(Transaction(Document(cib)), _parsed(plan.patch.encode()))
            except Refusal as refusal:
                raise PlanError(refusal.rc, f"the plan is damaged: {refusal}") from refusal
        deletion.remove(cib, plan.stop_first)

    return msgspec.structs.replace(plan_edit(root, repeat), differences=plan.differences, secrets=plan.secrets)


def plan_between(before: bytes, after: bytes, now_s: int) -> Plan:
    """Return the plan that turns one CIB into another. It is valid for exactly the revision of `before`."""
    with paused_collector():  # predict collects between its transitions
        edit = edits.edit_between(before, after)
        try:
            seen = predict(edit.cib, now_s)
        except CibError as error:
            raise PlanError(Exit.DATA_ERROR, f"the CIB cannot be used: {error}") from error
        return Plan(
            revision=edit.revision, patch=edit.patch, summary=seen.summary, steps=seen.steps, rests=seen.rests,
            differences=differences(_parsed(before), _parsed(edit.cib)) if edit.patch else (), made_at=now_s,
        )  # fmt: skip


def configuration_digest(cib: Element) -> str:
    """Return a digest that changes with the configuration, and not with the status or the version."""
    digest = hashlib.sha256()
    for configuration in cib.iterchildren("configuration"):
        digest.update(etree.tostring(configuration, method="c14n"))
    return digest.hexdigest()


def write(root: Root, plan: Plan, *, timeout_s: float = DEFAULT_TIMEOUT_S) -> str:
    """Make the plan's change in one atomic write, and return the new revision of the CIB.

    Fails with code 103, and changes nothing, if the configuration is no longer the one that was planned against.

    If the plan deletes running resources, that write disables them. This function then waits up to `timeout_s` for
    them to stop, and removes their definitions.
    """
    if not plan.patch:
        return plan.revision
    file = chosen_file()
    earlier = None if file is None else current_cib(root)
    revision = _write_patch(root, plan)
    if file is not None and earlier is not None:
        _add_to_history(file, earlier)
    return _remove_stopped(root, plan.stop_first, time.monotonic() + timeout_s) if plan.stop_first else revision


def history_folder(file: Path) -> Path:
    """Return the folder that holds the earlier configurations of a CIB file."""
    return file.with_name(f".{file.name}.history")


def _add_to_history(file: Path, cib: Element) -> None:
    snapshot = Document(cib).snapshot()
    try:
        history.keep(history_folder(file), snapshot.version, snapshot.parts)
    except OSError as error:
        raise PlanError(Exit.IO_ERROR, f"the change is written, but its history is not: {error}") from error


def _remove_stopped(root: Root, ids: tuple[str, ...], deadline: float) -> str:
    """Wait for the deleted resources to stop, and remove their definitions."""
    while True:
        try:
            is_idle = not is_live() or _await_idle(root, deadline)
        except Stalled:
            is_idle = True  # nothing more will stop; what still runs is reported below
        before = current_cib(root)
        after = copy.deepcopy(before)
        deletion.remove(after, ids)
        if is_live() and (running := deletion.deleted_but_running(before, after, int(time.time()))):
            raise PlanError(
                Exit.ERROR if is_idle else Exit.TIMEOUT,
                f"the change is written, but {', '.join(running)} did not stop. What was to be deleted stays in the "
                "configuration, disabled; see 'ha status', and delete it again",
            )
        edit = edits.edit_between(etree.tostring(before), etree.tostring(after))
        removal = Plan(revision=edit.revision, patch=edit.patch, summary=(), steps=(), rests=True,
                       configuration=configuration_digest(before))  # fmt: skip
        try:
            return _write_patch(root, removal) if removal.patch else removal.revision
        except PlanError as error:
            if error.code != Exit.OLD or not is_idle:
                raise


def _write_patch(root: Root, plan: Plan) -> str:
    deadline = time.monotonic() + WRITE_TIMEOUT_S
    with _opened(root) as source:
        while True:
            patch = _patch_for(plan, _parsed(source.read())) if plan.configuration else plan.patch
            written = source.write("patch", xml=patch)
            if written.rc != Exit.OLD or not plan.configuration:
                break
            if time.monotonic() > deadline:
                raise PlanError(Exit.TRY_AGAIN, "the cluster is too busy to accept the change; try again")
    if written.rc == Exit.OLD:
        raise PlanError(Exit.OLD, f"{written.reason}: the cluster has changed since; make a new plan")
    if written.outcome != "committed":
        raise PlanError(written.rc or Exit.ERROR, f"the change was {written.outcome}: {written.reason}")
    version = written.version
    return f"{version.admin_epoch}.{version.epoch}.{version.num_updates}" if version is not None else "unknown"


def check_current(plan: Plan, cib: Element) -> None:
    """Fail with code 103 if `cib` does not have the configuration that the plan was made for."""
    if configuration_digest(cib) != plan.configuration:
        by = f" by {cib.get('update-client')}" if cib.get("update-client") else ""
        raise PlanError(
            Exit.OLD,
            f"the configuration was changed{by} after the plan was made (revision {plan.revision}, now "
            f"{version_of(cib)}); nothing was written. Make a new plan",
        )


def _patch_for(plan: Plan, cib: Element) -> str:
    """Return the plan's patch, addressed to the present version of `cib`.

    A CIB writer that does not know `ignore-status` compares num_updates too, and the write has to be repeated.
    """
    check_current(plan, cib)
    diff = _parsed(plan.patch.encode())
    etree.strip_elements(diff, "version")
    diff.insert(0, version := etree.Element("version"))
    etree.SubElement(version, "source", {**counters(version_of(cib)), "ignore-status": "true"})
    for change in diff.iterfind("change[@path='/cib']"):
        etree.strip_elements(change, "change-result")  # it holds have-quorum and dc-uuid as they were
    if not is_live():  # a cluster records the author itself
        items = etree.SubElement(etree.SubElement(diff, "change", operation="modify", path="/cib"), "change-list")
        stamps = {"cib-last-written": time.asctime(time.gmtime()), "update-origin": socket.gethostname(),
                  "update-client": author(), "update-user": os.environ.get("CIB_user") or _user_name()}  # fmt: skip
        for name, value in stamps.items():
            etree.SubElement(items, "change-attr", name=name, operation="set", value=value)
    return etree.tostring(diff, encoding="unicode")


def _user_name() -> str:
    try:
        return pwd.getpwuid(os.getuid()).pw_name
    except KeyError:
        return str(os.getuid())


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

    def report() -> None:
        nonlocal next_report
        if on_progress is not None and (now := time.monotonic()) >= next_report:
            on_progress(progress_of(plan, current_cib(root)))
            next_report = now + max(PROGRESS_EVERY_S, 10 * (time.monotonic() - now))  # a large CIB is slow to read

    try:
        is_idle = _await_idle(root, began + timeout_s, report)
    except Stalled as stalled:
        failures = outcome_of(plan, view_of(read_cib(root, PROGRAM), int(time.time())), 0).failures
        raise Stalled(stalled.code, "\n".join([*(each.text for each in failures), str(stalled)])) from stalled
    if not is_idle:
        text = f"the change is written, but the cluster was still busy after {timeout_s:g} s; see 'ha status'"
        raise PlanError(Exit.TIMEOUT, text)
    seconds = time.monotonic() - began
    cib = read_cib(root, PROGRAM)
    if on_progress is not None:
        on_progress(progress_of(plan, _parsed(cib)))
    with paused_collector():
        return outcome_of(plan, view_of(cib, int(time.time())), seconds, wanted)


def _await_idle(root: Root, deadline: float, while_busy: Callable[[], None] | None = None) -> bool:
    try:
        return await_idle(root, deadline, while_busy, unless_stalled=True)
    except NotConnected as error:
        raise PlanError(Exit.NOT_CONNECTED, str(error)) from error


@contextlib.contextmanager
def _opened(root: Root) -> Iterator[CibSource]:
    source = open_cib(root, author())
    try:
        yield source
    finally:
        if isinstance(source, LiveCib):
            source.close()


def _parsed(xml: bytes) -> Element:
    try:
        return parse(xml)
    except Refusal as refusal:
        raise PlanError(refusal.rc, f"the CIB cannot be read: {refusal}") from refusal
