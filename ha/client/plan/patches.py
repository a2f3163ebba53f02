# SPDX-License-Identifier: GPL-2.0-or-later
"""Turns a changed copy of the CIB into a patch."""

from __future__ import annotations

import copy

from lxml import etree
from lxml.etree import _Element as Element
from msgspec import Struct

from ha.cib.language.refusal import Refusal
from ha.cib.model.diff import apply_diff, diff_of
from ha.cib.model.document import Document
from ha.cib.model.edit import PASSING_ATTRIBUTES, Transaction
from ha.cib.model.validated_write import apply_write
from ha.cib.model.version import COUNTERS
from ha.cib.msg import Write
from ha.cib.schema import load as load_schema
from ha.client.exit_codes import Exit
from ha.client.plan.current import parsed_cib
from ha.client.plan.model import PlanError

REQUEST_ID = "ha-plan"


class Edit(Struct, frozen=True):
    """A change of the CIB, both as a patch and as its result."""

    revision: str
    """The version of the CIB before the change."""
    patch: str
    """A v2 diff, or "" if nothing changes."""
    cib: bytes
    """The CIB after the patch."""


def edit_between(before: bytes, after: bytes) -> Edit:
    """Return the change from `before` to `after`. Raises PlanError if no patch expresses it or it would be refused."""
    with PlanError.wrapping(Refusal, prefix="the cluster would refuse it: "):
        old, new = Document.from_bytes(before), Document.from_bytes(after)
        revision = str(old.version)
        if (new.version.admin_epoch, new.version.epoch) < (old.version.admin_epoch, old.version.epoch):
            raise PlanError(
                Exit.OLD,
                f"the copy is of revision {new.version}, and the cluster's CIB is at {revision}: change a new copy, or "
                "the plan would take back what was changed since",
            )
        _copy_version_attributes(old.root, new.root)
        diff = diff_of(old, new)
        if diff is None:
            raise PlanError(Exit.DATA_ERROR, "cannot express the change as a patch: ", "give the changed elements ids")
        if diff.find("change") is None:
            return Edit(revision, "", before)
        if any(_is_status(change) for change in diff.iterchildren("change")):
            raise PlanError(Exit.DATA_ERROR, "the change touches the status, which only the cluster itself writes")
        patch = etree.tostring(diff, encoding="unicode")
        apply_write(old, Write(request_id=REQUEST_ID, operation="patch", xml=patch), load_schema())
        return Edit(revision, patch, old.snapshot().to_bytes())


def _copy_version_attributes(old: etree._Element, new: etree._Element) -> None:
    """Copy the version counters and write stamps from `old` to `new`, because the cluster sets those itself."""
    for name in PASSING_ATTRIBUTES:
        if (value := old.get(name)) is not None:
            new.set(name, value)
        else:
            new.attrib.pop(name, "")


def _is_status(change: etree._Element) -> bool:
    path = change.get("path") or ""
    return path == "/cib/status" or path.startswith("/cib/status/")


def patched(cib: Element, patch: str, *, damaged: bool = False) -> Element:
    """Return a copy of `cib` with the patch applied. If it does not fit, the plan is `damaged` or else outdated."""
    after = copy.deepcopy(cib)
    try:
        if patch:
            apply_diff(Transaction(Document(after)), without_results(patch))
    except Refusal as refusal:
        if damaged:
            raise PlanError(refusal.rc, f"the plan is damaged: {refusal}") from refusal
        raise PlanError(Exit.OLD, f"the change no longer fits the configuration ({refusal})") from refusal
    for name in COUNTERS:
        after.set(name, cib.get(name, "0"))
    return after


def without_results(patch: str) -> Element:
    """Return a patch that sets only the attributes that it changes, and leaves those that others may have set."""
    diff = parsed_cib(patch.encode())
    for change in diff.iterfind("change[change-list]"):
        etree.strip_elements(change, "change-result")
    return diff
