# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha config edit`: export the configuration, open it in an editor, and apply the result."""

from __future__ import annotations

import os
import sys
import tempfile
from pathlib import Path

import click
from lxml.etree import _Element as Element

from ha.cli.ha import applying
from ha.cli.ha.conventions import Mode, changing_verb, examples
from ha.cli.render import json_answer, terminal
from ha.client import changes, configuration
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.plan.edits import run_editor
from ha.client.plan.model import Plan
from ha.config.form.tree import Form
from ha.config.form.writing import export_text
from ha.root import Root


@click.command(epilog=examples("ha config edit", "EDITOR=nano ha config edit"))
@applying.yes_option
@changing_verb
def edit(root: Root, yes: bool, mode: Mode) -> None:
    """Edit the configuration as YAML in $VISUAL or $EDITOR, then apply it as 'ha apply' does.

    An edit that is not applied is kept in a file, and the command prints its name.
    """
    cib = changes.current_cib(root)
    exported = export_text(cib).encode()
    descriptor, name = tempfile.mkstemp(prefix="ha-config-", suffix=".yaml")
    file, is_needed = Path(name), True
    try:
        with os.fdopen(descriptor, "wb") as stream:
            stream.write(exported)
        plan = _edited_plan(root, cib, file, exported)
        if plan is None:
            json_answer.add_fields(changed=False)
            terminal.line("Nothing to change.")
        elif applying.write(root, plan, mode, approved=yes) is not None:
            is_needed = False
            applying.wait(root, plan, mode)
    finally:
        if is_needed and file.exists() and file.read_bytes() != exported:
            terminal.line(f"Your edit is kept. To use it, run: ha apply {file}", err=True)
        else:
            file.unlink(missing_ok=True)


def _edited_plan(root: Root, cib: Element, file: Path, exported: bytes) -> Plan | None:
    """Run the editor until the file is valid, and return the plan for it. Return None if the file is unchanged."""
    while True:
        run_editor(file)
        try:
            if file.is_file() and file.read_bytes() == exported:
                return None
            form = configuration.read(file)
            if not isinstance(form, Form):
                raise ClientError(Exit.DATA_ERROR, f"{file} is not YAML")
            proposal = configuration.plan_form(root, form)
        except ClientError as error:
            if not sys.stdin.isatty():
                raise
            for text in str(error).splitlines():
                terminal.line(terminal.Styled("error: ", "bad"), text, err=True)
            if not click.confirm("Edit again?", default=True, err=True):
                raise ClientError(error.code, "nothing was changed") from error
        else:
            if proposal.plan.configuration != changes.configuration_digest(cib):
                raise ClientError(Exit.OLD, "the configuration was changed while you were editing; nothing was written")
            terminal.warn(*proposal.warnings, *_removed_sections(exported, form))
            return proposal.plan


def _removed_sections(exported: bytes, form: Form) -> list[str]:
    keys = (line.partition(":")[0] for line in exported.decode().splitlines() if line[:1].isalpha())
    return [
        f"the section '{key}' stays as it is, because the file omits it. To empty it, keep the line '{key}:'"
        for key in keys
        if key not in form.sections
    ]
