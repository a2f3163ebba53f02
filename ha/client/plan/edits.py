# SPDX-License-Identifier: GPL-2.0-or-later
"""Lets an editor or a command change a copy of the CIB."""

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

from ha.cib.language.parse import parse_own
from ha.cib.model.replication_state import keep_records
from ha.cib.model.sections import configuration_of
from ha.client.errors import SourceError
from ha.client.exit_codes import Exit
from ha.client.plan.current import parsed_cib
from ha.client.plan.isolation import may_be_interactive, run_on_copy
from ha.client.plan.model import PlanError
from ha.client.source.xml_input import read_file
from ha.root import Root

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


def with_present_records(cib: bytes, changed: bytes, warnings: list[str]) -> bytes:
    """Return the changed CIB with the state of replication of `cib`, as the cluster would store it."""
    wanted = parsed_cib(changed)
    omitted = keep_records(configuration_of(parsed_cib(cib)), configuration_of(wanted))
    warnings += omitted
    return etree.tostring(wanted) if omitted else changed
