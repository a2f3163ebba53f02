# SPDX-License-Identifier: GPL-2.0-or-later
"""Lets an editor or a command change a copy of the CIB, and turns the result into a patch."""

from __future__ import annotations

import contextlib
import os
import re
import shlex
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import IO

from lxml import etree
from msgspec import Struct

from ha.cib.language.parse import parse_own
from ha.cib.language.refusal import Refusal
from ha.cib.model.diff import diff_of
from ha.cib.model.document import Document
from ha.cib.model.edit import PASSING_ATTRIBUTES
from ha.cib.model.validated_write import apply_write
from ha.cib.msg import Write
from ha.cib.schema import load as load_schema
from ha.client.errors import SourceError
from ha.client.exit_codes import Exit
from ha.client.plan.isolation import may_be_interactive, run_on_copy
from ha.client.plan.model import PlanError
from ha.client.source.xml_input import read_file
from ha.root import Root

REQUEST_ID = "ha-plan"
_WARNING = re.compile(r"^(?:\S+: )?warning: *(.*(?:\n[ \t]+.*)*)", re.IGNORECASE | re.MULTILINE)
"""Matches a tool's warning, with its indented continuation lines."""


def by_command(
    cib: bytes, command: Sequence[str], root: Root | None = None, warnings: list[str] | None = None
) -> bytes:
    """Run `command` on a copy of the CIB and return the changed copy. Raises PlanError if it is refused or fails.

    A tool reports what it has done as a fact, so its output is shown only if it fails. Otherwise its warnings are added
    to `warnings`. A command that may need the terminal keeps it, under a heading.
    """
    limit = ". Only changes of the CIB can be planned: the command has no access to the running cluster"
    with _copy_of(cib) as copy, tempfile.TemporaryFile() as output:
        is_interactive = os.isatty(0) and may_be_interactive(command)
        if is_interactive:
            print("This runs on a copy of the CIB, and does not change the cluster:", file=sys.stderr, flush=True)
        target = sys.stderr.fileno() if is_interactive else output.fileno()
        try:
            _run(lambda: run_on_copy(command, copy, root or Root.choose(), target), shlex.join(command), limit)
        except PlanError:
            sys.stderr.write(_text_of(output))
            raise
        if warnings is not None:
            warnings += (" ".join(text.split()) for text in _WARNING.findall(_text_of(output)))
        return from_file(copy)


def _text_of(output: IO[bytes]) -> str:
    output.seek(0)
    return output.read().decode(errors="replace")


def by_editor(cib: bytes) -> bytes:
    """Open a copy of the CIB in the user's editor and return the edited text. Raises PlanError."""
    root = parse_own(cib, comments=True)
    etree.indent(root)
    with _copy_of(etree.tostring(root, pretty_print=True)) as copy:
        run_editor(copy)
        return from_file(copy)


def run_editor(file: Path) -> None:
    """Open the file in $VISUAL, $EDITOR or vi, and wait. Raises PlanError if the editor cannot be run or fails."""
    editor = os.environ.get("VISUAL") or os.environ.get("EDITOR") or "vi"
    name = f"the editor {editor!r}"
    with PlanError.wrapping(ValueError, Exit.NOT_INSTALLED, f"{name} cannot be run: "):
        command = [*shlex.split(editor), str(file)]
    _run(lambda: subprocess.run(command, check=False).returncode, name)


@contextlib.contextmanager
def _copy_of(cib: bytes) -> Iterator[Path]:
    with tempfile.TemporaryDirectory(prefix="ha-plan-") as folder:
        copy = Path(folder) / "cib.xml"
        copy.write_bytes(cib)
        yield copy


def _run(run: Callable[[], int], name: str, hint: str = "") -> None:
    """Call `run`, which returns the exit code of the program `name`. Raises PlanError unless that is 0."""
    try:
        status = run()
    except OSError as error:
        raise PlanError(Exit.NOT_INSTALLED, f"{name} cannot be run: {error.strerror}") from error
    if status:
        raise PlanError(Exit.ERROR, f"{name} ended with exit code {status}: nothing to plan{hint}")


def from_file(path: Path) -> bytes:
    """Read a changed copy of the CIB from a file. Raises PlanError."""
    try:
        return read_file(path)
    except SourceError as error:
        raise PlanError(error.code, str(error)) from error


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
