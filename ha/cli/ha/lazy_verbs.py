# SPDX-License-Identifier: GPL-2.0-or-later
"""A group of verbs that imports each verb when it is called, so that a verb loads only what it uses."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import click

from ha.cli.ha.command_line import load_command
from ha.cli.ha.conventions import Verbs, WholeSummaries


class LazyCommands(WholeSummaries):
    def __init__(self, *, verbs: Mapping[str, tuple[str, str]], **options: Any) -> None:
        """`verbs` has the module and the function of each verb, in the order of the help."""
        super().__init__(**options)
        self._verbs = verbs

    def list_commands(self, context: click.Context) -> list[str]:
        return [*self._verbs, *(name for name in self.commands if name not in self._verbs)]

    def get_command(self, context: click.Context, name: str) -> click.Command | None:
        if name in self._verbs:
            self._load(name)
        elif name not in self.commands:
            # For a mistyped verb, click suggests only the names of verbs that are loaded.
            for verb in self._verbs:
                self._load(verb)
        return self.commands.get(name)

    def _load(self, name: str) -> None:
        assert self.name is not None
        command = load_command(*self._verbs[name], path=(self.name, name))
        assert command.name == name, command
        self.add_command(command)


class LazyVerbs(LazyCommands, Verbs):
    """Such a group with the error messages of `Verbs`."""
