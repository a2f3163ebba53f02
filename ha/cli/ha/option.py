# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha option`: cluster options."""

from __future__ import annotations

from collections.abc import Sequence

import click

from ha.cli.ha.changing import carry_out
from ha.cli.ha.conventions import Mode, Verbs, change_options, examples, key_values, output_option, root_option
from ha.cli.render import terminal
from ha.cli.render.terminal import Styled
from ha.client import options
from ha.config.cluster_options import CLUSTER_OPTIONS
from ha.root import Root


@click.group(cls=Verbs)
def option() -> None:
    """Show and set cluster options."""


@option.command(name="list", epilog=examples("ha option list", "ha option list --all"))
@click.option("--all", "show_all", is_flag=True, help="Also show the options that are not set.")
@root_option
@output_option
def list_command(show_all: bool, root: Root, as_json: bool) -> None:
    """List the options that are set, with their defaults."""
    shown = [each for each in options.list_options(root) if show_all or each.is_set]
    rows = ((each.name, Styled(each.value, "bold" if each.is_set else "dim"), each.default) for each in shown)
    if_empty = "No option is set. To see the defaults, run: ha option list --all"
    terminal.listing(as_json, "options", shown, ("Option", "Value", "Default"), rows, if_empty)


@option.command(epilog=examples("ha option get no-quorum-policy"))
@click.argument("name")
@root_option
@output_option
def get(name: str, root: Root, as_json: bool) -> None:
    """Print an option's value, or its default if it is not set."""
    found = options.get(root, name)
    if as_json:
        terminal.print_json(found)
    else:
        terminal.line(found.value)


@option.command(
    name="set", context_settings={"ignore_unknown_options": True},
    epilog=examples("ha option set no-quorum-policy=freeze", "ha option set maintenance-mode true --dry-run"),
)  # fmt: skip
@click.argument("words", metavar="NAME=VALUE...", nargs=-1, required=True)
@root_option
@change_options
def set_command(words: Sequence[str], root: Root, mode: Mode) -> None:
    """Set options in one write. A single option may also be given as NAME VALUE.

    With --force, the names and values are not checked either, as for an option of another tool.
    """
    is_name_and_value = len(words) == 2 and "=" not in words[0]
    if mistyped := next((word for word in words if word.startswith("--")), None):
        raise click.NoSuchOption(mistyped)
    values = {words[0]: words[1]} if is_name_and_value else key_values(words)
    text = ", ".join(f"{name}={value}" for name, value in values.items())
    proposal = options.set_options(root, values, force=mode.force)
    carry_out(root, proposal, mode, f"Set {text}.", unchanged=f"Already set: {text}.")


@option.command(epilog=examples("ha option unset no-quorum-policy"))
@click.argument("names", metavar="NAME...", nargs=-1, required=True)
@root_option
@change_options
def unset(names: Sequence[str], root: Root, mode: Mode) -> None:
    """Remove options, so that their defaults apply."""
    text = ", ".join(names)
    carry_out(root, options.unset_options(root, names), mode, f"Removed {text}.", unchanged=f"Not set: {text}.")


@option.command(epilog=examples("ha option describe", "ha option describe takeover-grace"))
@click.argument("name", required=False)
@output_option
def describe(name: str | None, as_json: bool) -> None:
    """Explain one option, or list all with their meaning. No cluster needs to run."""
    if name is None:
        known = list(CLUSTER_OPTIONS.values())
        meanings = ((each.name, each.default, each.description) for each in known)
        terminal.listing(as_json, "options", known, ("Option", "Default", "Meaning"), meanings, "")
        return
    found = options.describe(name)
    if as_json:
        terminal.print_json(found)
        return
    terminal.line(Styled(found.name, "bold"), f": {found.description}")
    rows = [("Default", found.default or "none"), ("Values", found.expected)]
    terminal.table((), rows + [("Also named", other) for other in found.other_names], indent=2)
