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
import time
from collections.abc import Callable, Iterable, Iterator

import msgspec
from lxml import etree
from lxml.etree import _Element as Element

from ha.cib.language.parse import parse
from ha.cib.language.refusal import Refusal
from ha.cib.model.version import counters, version_of
from ha.client.exit_codes import Exit
from ha.client.idle import await_idle
from ha.client.plan import edits
from ha.client.plan.differences import differences
from ha.client.plan.foresight import foresee
from ha.client.plan.model import Plan, PlanError
from ha.client.plan.outcome import Outcome, Progress, outcome_of, progress_of
from ha.client.source.cib import CibSource, LiveCib, chosen_file, open_cib, read_cib
from ha.ipc.client import NotConnected
from ha.pe.io.collector import paused_collector
from ha.pe.model.document import CibError
from ha.pe.view import view_of
from ha.root import Root

PROGRAM = "ha"
DEFAULT_TIMEOUT_S = 1200.0
WRITE_TIMEOUT_S = 30.0
"""How long a write is repeated while only the status changes under it."""
PROGRESS_EVERY_S = 0.2

Edit = Callable[[Element], None]
"""Changes the <cib> element that it is given, in place. It may read the status, and may raise ClientError."""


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
    plan = plan_between(etree.tostring(before), etree.tostring(after), int(time.time()))
    return msgspec.structs.replace(plan, configuration=configuration_digest(before))


def plan_between(before: bytes, after: bytes, now_s: int) -> Plan:
    """Return the plan that turns one CIB into another. It is valid for exactly the revision of `before`."""
    with paused_collector():  # foresee collects between its transitions
        edit = edits.edit_between(before, after)
        try:
            seen = foresee(edit.cib, now_s)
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


def write(root: Root, plan: Plan) -> str:
    """Make the plan's change in one atomic write, and return the new revision of the CIB.

    Fails with code 103, and changes nothing, if the configuration is no longer the one that was planned against.
    """
    if not plan.patch:
        return plan.revision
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
        raise PlanError(Exit.OLD, f"{written.reason}: the cluster has moved on; make a new plan")
    if written.outcome != "committed":
        raise PlanError(written.rc or Exit.ERROR, f"the change was {written.outcome}: {written.reason}")
    version = written.version
    return f"{version.admin_epoch}.{version.epoch}.{version.num_updates}" if version is not None else "unknown"


def check_current(plan: Plan, cib: Element) -> None:
    """Fail with code 103 if `cib` does not have the configuration that the plan was made for."""
    if configuration_digest(cib) != plan.configuration:
        author = f" by {cib.get('update-client')}" if cib.get("update-client") else ""
        raise PlanError(
            Exit.OLD,
            f"the configuration was changed{author} after the plan was made (revision {plan.revision}, now "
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
    return etree.tostring(diff, encoding="unicode")


def wait(
    root: Root,
    plan: Plan,
    *,
    timeout_s: float = DEFAULT_TIMEOUT_S,
    on_progress: Callable[[Progress], None] | None = None,
    wanted: Iterable[str] = (),
) -> Outcome:
    """Wait until the cluster is idle, and return what became of the resources that the written plan concerns.

    `wanted` names resources that count as failed unless they run. Fails with code 124 after `timeout_s`. For a file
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
        if not await_idle(root, began + timeout_s, report):
            text = f"the change is written, but the cluster was still busy after {timeout_s:g} s; see 'ha status'"
            raise PlanError(Exit.TIMEOUT, text)
    except NotConnected as error:
        raise PlanError(Exit.NOT_CONNECTED, str(error)) from error
    seconds = time.monotonic() - began
    cib = read_cib(root, PROGRAM)
    if on_progress is not None:
        on_progress(progress_of(plan, _parsed(cib)))
    with paused_collector():
        return outcome_of(plan, view_of(cib, int(time.time())), seconds, wanted)


@contextlib.contextmanager
def _opened(root: Root) -> Iterator[CibSource]:
    source = open_cib(root, PROGRAM)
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
