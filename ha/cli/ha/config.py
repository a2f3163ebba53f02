# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha config`: checking and converting the configuration."""

from __future__ import annotations

import click

from ha.cli.ha.convert import convert
from ha.client.check import examine
from ha.client.exit_codes import Exit
from ha.escaping import printable
from ha.root import Root


@click.group()
def config() -> None:
    """The node's configuration."""


config.add_command(convert)


@config.command()
@click.option("--root", "prefix", help="The node's root directory (default: HA_ROOT, else this machine's own).")
def check(prefix: str | None) -> None:
    """Check the node's files and the CIB, and whether their deadlines go together; exit status 78 if there are errors.

    docs/internals/timing.md says why the deadlines have to.
    """
    root = Root.choose(prefix)
    findings = list(examine(root))
    for finding in findings:
        click.echo(f"{finding.weight}: {printable(finding.what)}")
        if finding.remedy:
            click.echo(f"    {printable(finding.remedy)}")
    errors = sum(f.weight == "error" for f in findings)
    click.echo(f"errors: {errors}, warnings: {len(findings) - errors}")
    raise SystemExit(Exit.CONFIGURATION if errors else Exit.OK)
