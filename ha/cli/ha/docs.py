# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha docs`: man pages and shell completion."""

from __future__ import annotations

from pathlib import Path

import click

from ha.cli.ha.conventions import examples
from ha.cli.ha.failure import exit_on_error
from ha.cli.manuals.completion import for_bash
from ha.cli.manuals.content import commands, manual
from ha.cli.manuals.man_page import SECTION, man_page
from ha.cli.manuals.overview import overview as overview_page
from ha.cli.render import terminal
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit


@click.group()
def docs() -> None:
    """Generate man pages and shell completion."""


@docs.command(epilog=examples("ha docs man /tmp/man8"))
@click.argument("folder", type=click.Path(path_type=Path, file_okay=False))
@exit_on_error("ha docs")
def man(folder: Path) -> None:
    """Write a man page of every command into FOLDER."""
    try:
        folder.mkdir(parents=True, exist_ok=True)
        for name in commands():
            (folder / f"{name}.{SECTION}").write_text(man_page(manual(name)))
    except OSError as error:
        raise ClientError(Exit.CANNOT_CREATE, f"{error.filename}: {error.strerror}") from error
    click.echo(f"{len(commands())} man pages in {folder}: man {folder}/ha.{SECTION}")


@docs.command(epilog=examples("source <(ha docs completion bash)"))
@click.argument("shell", type=click.Choice(["bash"]))
def completion(shell: str) -> None:
    """Print completion for SHELL."""
    terminal.print_file(for_bash([manual(name) for name in commands()]))


@docs.command(epilog=examples("ha docs overview"))
def overview() -> None:
    """Print a list of all commands, as Markdown."""
    terminal.print_file(overview_page([manual(name) for name in commands()]))
