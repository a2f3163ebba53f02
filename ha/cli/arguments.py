# SPDX-License-Identifier: GPL-2.0-or-later
"""Arguments that are not UTF-8, as a terminal set to GBK or Latin-1 produces them.

A file name may be any bytes. Everything else ends up in XML or in a message, so it is refused before the command
starts. This module is loaded only when there is such an argument.
"""

from __future__ import annotations

from collections.abc import Sequence

from ha.cli.manuals.content import Item, Manual, manual
from ha.cli.utf8 import is_text

_PATH_VALUES = ("FILE", "DIR", "DIRECTORY", "PATH", "REPORT")
_PATH_OPTIONS = ("--root", "--ha-cf", "--resource-d")
"""Options that take a path, although their help does not call it one of _PATH_VALUES."""
_PATH_OPERANDS = ("FILE", "DEST", "FOLDER", "CIB", "COROSYNC_CONF", "HARESOURCES", "COMMAND...", "[COMMAND]...")
"""Operands that are paths, or another command's arguments."""


def first_invalid(command: str, arguments: Sequence[str]) -> str | None:
    """Return a description, for an error message, of the first argument that is neither UTF-8 nor a path, or None.

    The argument itself is not shown, because it may be a password.
    """
    if command == "crm_shadow":  # its values name files
        return None
    page = manual(command.replace("pacemaker_", "pacemaker-"), with_hidden=True)
    option: Item | None
    waiting: Item | None = None
    for number, argument in enumerate(arguments, 1):
        if waiting is not None:
            option, waiting = waiting, None
        elif part := next((each for each in page.parts if each.name == f"{page.name} {argument}"), None):
            page = part
            continue
        else:
            option, has_value = _option_of(page, argument)
            waiting = None if has_value else option
        if is_text(argument):
            continue
        if option is None and not _takes_paths(page):
            return f"argument {number}"
        if option is not None and not option.value.endswith(_PATH_VALUES) and option.names[-1] not in _PATH_OPTIONS:
            return f"the value of {max(option.names, key=len)}"
    return None


def _option_of(page: Manual, argument: str) -> tuple[Item | None, bool]:
    """Return the option in `argument` that takes a value, and whether the argument includes that value."""
    takers = {name: option for option in page.options if option.value for name in option.names}
    if argument.startswith("--") and argument != "--":
        name, equals, _ = argument.partition("=")
        names = [each for option in page.options for each in option.names if each.startswith(name)]
        return takers.get(names[0] if len(names) == 1 else name), bool(equals)
    for end, letter in enumerate(argument[1:] if argument.startswith("-") else "", 2):
        if option := takers.get(f"-{letter}"):
            return option, end < len(argument) or option.value.startswith("[")
    return None, False


def _takes_paths(page: Manual) -> bool:
    operands = [word.names[0] for word in page.words]
    return any(name in _PATH_OPERANDS or name.strip("[]") in _PATH_OPERANDS for name in operands)
