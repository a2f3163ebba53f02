# SPDX-License-Identifier: GPL-2.0-or-later
"""Points from a command that does not exist to the one that was probably meant. It never runs that command.

The table in `foreign_words` comes first. A verb without its group, as in `ha standby`, is then looked up among the real
commands. So is one after `ha cluster`, because everything concerns the cluster. After another group it is not:
`ha cluster destroy` is no answer to `ha node destroy`.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from difflib import get_close_matches

import click

from ha.cli.ha import foreign_words

_SIMILARITY = 0.75
"""A typo or a plural is at least this close to the name of a command."""


def remedy_for(context: click.Context, path: Sequence[str], rest: Sequence[str]) -> str:
    """Return the pointer for the words `rest` after the command `path`, whose context is given, or "" for none."""
    if answer := foreign_words.answer_to([*path, *rest], len(path)):
        return f"Use: {answer}"
    if not isinstance(context.command, click.Group) or not rest or rest[0].startswith("-"):
        return ""
    if rest[0] == "help":
        return f"Use: {_help_for(context, path, rest[1:])}"
    if tuple(path) not in ((), ("cluster",)):
        return ""
    if answer := foreign_words.answer_to(rest, 0) or ", or: ".join(_usages(context.find_root(), rest[0])):
        return f"Use: {answer}"
    # Within a group, click suggests similar verbs itself.
    similar = [] if path else get_close_matches(rest[0].lower(), context.command.list_commands(context), 1, _SIMILARITY)
    return f"Did you mean {similar[0]!r}?" if similar else ""


def find_verb(context: click.Context, words: Sequence[str]) -> tuple[click.Context, tuple[str, ...]]:
    """Return a context for the innermost command that the first words name, and those words."""
    path: tuple[str, ...] = ()
    for word in words:
        group = context.command
        if not isinstance(group, click.Group) or (command := group.get_command(context, word)) is None:
            break
        context, path = click.Context(command, parent=context, info_name=word), (*path, word)
    return context, path


def _help_for(context: click.Context, path: Sequence[str], topic: Sequence[str]) -> str:
    _, known = find_verb(context, topic)
    return " ".join(("ha", *path, *known, "--help"))


def _usages(root: click.Context, word: str) -> Iterator[str]:
    """Yield how to call each command or verb of this name, in the order of the help."""
    for name in _verbs_of(root):
        context, _ = find_verb(root, [name])
        if name == word:
            yield _usage(context, [name])
        elif word in _verbs_of(context) and name != "playground":  # its verbs, such as kill, act on no real node
            verb, path = find_verb(root, [name, word])
            if not verb.command.hidden:
                yield _usage(verb, path)


def _verbs_of(context: click.Context) -> list[str]:
    return context.command.list_commands(context) if isinstance(context.command, click.Group) else []


def _usage(context: click.Context, path: Sequence[str]) -> str:
    """Return the command with its operands. Point to its help if it needs more: a verb, an option or a choice."""
    command = context.command
    required = (each for each in command.params if each.required)
    needs_more = any(isinstance(each, click.Option) or isinstance(each.type, click.Choice) for each in required)
    if isinstance(command, click.Group) or needs_more:
        return " ".join(("ha", *path, "--help"))
    return " ".join(("ha", *path, *(piece for each in command.params for piece in each.get_usage_pieces(context))))
