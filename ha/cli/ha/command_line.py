# SPDX-License-Identifier: GPL-2.0-or-later
"""The rules that hold for the command line of every verb. The root group applies them before click parses it.

* Every verb takes --output-as, in any position.
* An empty argument, as an unset shell variable leaves it, is refused. `ha resource ban web "$NODE"` would otherwise
  ban the resource from the node on which it runs.
* An option that is given twice with different values gets a warning, because only the last one counts.
* A period such as `--for 1M` gets a warning, because M means minutes and not months.
* The verb's own option is refused as another option's value. In a command that is passed on without `--`, it gets a
  warning, or is refused if it is meant to prevent the change. A --dry-run there would not do that.
* A negative score, such as -100 or -INFINITY, is an operand and not an option.
* A command that does not exist is answered with the one that was probably meant.
* A verb that would work on this cluster is refused while CIB_server or CIB_port addresses another.
"""

from __future__ import annotations

import importlib
import re
from collections.abc import Sequence
from itertools import takewhile

import click

from ha.cli.ha import guesses
from ha.cli.render import json_answer, terminal
from ha.cli.render.json_answer import OPTION, OUTPUT_HELP
from ha.client.source.cib_choice import require_local_cluster
from ha.ipc.other_cluster import forget_other_cluster
from ha.lib.errors import with_remedy

_NEGATIVE = re.compile(r"-(\d.*|inf|infinity)", re.IGNORECASE)
_PERIODS = ("--for", "--since", "--expires")
"""The options whose time can plausibly be months."""
_LIKE_MONTHS = re.compile(r"\s*([0-9]{1,4})\s*M\s*")
_OTHER_COMMAND = "command"
"""The name of an operand that is another program's command line. It is passed on as it is."""
_PASSED_ON = ("--yes",)
"""The options of a verb that such a command may contain without `--`. apt-get has it, and ignoring it is safe."""
_PREVENTING = ("--dry-run", "--help", "--abandon", "--root")
"""If one of these were passed on, the verb would change a cluster that the user has meant to leave alone."""
_REPLACED = (("playground", "exec"), ("web", "serve"))
"""The verbs that another program replaces, so that they cannot write a document."""
_ON_THE_NODE = (
    "apphb",
    "cluster",
    "keys",
    "log",
    "membership",
    "metrics",
    "report",
    "supervisorctl",
    "timeline",
    "web",
)
"""The commands that use the node's files or services. The others are refused when they choose their CIB."""


class UsageError(click.UsageError):
    """A usage error that knows its remedy. The message is put together like that of a ClientError."""

    def __init__(self, text: str, remedy: str, context: click.Context | None = None) -> None:
        super().__init__(with_remedy(text, remedy), context)
        self.remedy = remedy


def load_command(module: str, function: str, *, path: tuple[str, ...]) -> click.Command:
    """Import and return a verb or a group. `path` has the words after `ha` that name it."""
    command = getattr(importlib.import_module(module), function)
    assert isinstance(command, click.Command), command
    add_output_option(command, path)
    return command


def add_output_option(command: click.Command, path: tuple[str, ...]) -> None:
    """Give --output-as to every verb below `command` that does not declare it. `json_answer` makes their JSON."""
    if isinstance(command, click.Group):
        for name, each in command.commands.items():
            add_output_option(each, (*path, name))
    elif path not in _REPLACED and OPTION not in _options(command):
        forms = click.Choice(["text", "json"])
        command.params.append(click.Option([OPTION], type=forms, expose_value=False, help=OUTPUT_HELP))


def normalized(root: click.Context, arguments: Sequence[str]) -> list[str]:
    """Return the arguments of `ha` as click must see them. Raises click.UsageError or ClientError."""
    form, words = json_answer.split_option(arguments)
    context, path = guesses.find_verb(root, words)
    rest = words[len(path) :]
    json_answer.set_command(" ".join(("ha", *path)))
    if remedy := guesses.remedy_for(context, path, rest):
        raise UsageError(f"No such command {words[len(path)]!r}. ", remedy, context)
    if isinstance(context.command, click.Group):
        return words if rest or form is None else [*words, "--"]  # a short error instead of the whole help
    options, operands = _split(context.command, rest)
    if ("--help", None) not in options:
        _check_cluster(path)
        _check_misplaced(context, rest)
    if path in _REPLACED:
        if tuple(arguments[: len(path)]) != path:
            raise click.UsageError(f"{OPTION} does not apply: the output is that of another program", context)
        return list(arguments)
    _check_options(context, options)
    _check_operands(context, operands)
    if "--dry-run" in _options(context.command):
        json_answer.add_fields(dry_run=("--dry-run", None) in options)
    is_passed_on = any(each.name == _OTHER_COMMAND for each in context.command.params)
    if any(map(_NEGATIVE.fullmatch, operands)) and not is_passed_on and not _lacks_value(context.command, options):
        rest = [*(word for option in options for word in option if word is not None), "--", *operands]
    return [*path, *([] if form is None else [f"{OPTION}={form}"]), *rest]


def _check_cluster(path: tuple[str, ...]) -> None:
    if path[0] in _ON_THE_NODE:
        require_local_cluster()
    elif path[0] in ("commands", "playground") and path not in _REPLACED:  # the package's scripts run `ha commands`
        forget_other_cluster()


def _options(command: click.Command) -> dict[str, click.Option]:
    return {name: each for each in command.params if isinstance(each, click.Option) for name in each.opts}


def _split(command: click.Command, words: Sequence[str]) -> tuple[list[tuple[str, str | None]], list[str]]:
    """Return the options as (name, value or None), and the operands."""
    takers = {name for name, option in _options(command).items() if not option.is_flag}
    options: list[tuple[str, str | None]] = []
    operands: list[str] = []
    remaining = iter(words)
    for word in remaining:
        name, equals, value = word.partition("=")
        if word == "--":
            operands += remaining
        elif name in takers:
            options.append((name, value if equals else next(remaining, None)))
        elif word.startswith("-") and word != "-" and not _NEGATIVE.fullmatch(word):
            options.append((word, None))
        else:
            operands += [word] if _takes_later_options(command) else [word, *remaining]
    return options, operands


def _takes_later_options(command: click.Command) -> bool:
    """Return False for a verb that passes on everything from its first operand."""
    return bool(command.context_settings.get("allow_interspersed_args", True))


def _check_misplaced(context: click.Context, words: Sequence[str]) -> None:
    """Raise click.UsageError for an option that would not count. Warn of one that two commands could take."""
    verb, known = context.command, _options(context.command)
    own = {"--dry-run", "--help", *(name for name in known if name.startswith("--"))}
    arguments = [each.name for each in verb.params if isinstance(each, click.Argument)]
    operands: list[str] = []
    remaining = takewhile(lambda word: word != "--", words)
    for word in remaining:
        name = word.partition("=")[0]
        if operands and not _takes_later_options(verb):
            if name in own and name in _PREVENTING:
                raise UsageError(
                    f"{name} stands after {operands[0]}, so it would not count as an option of ha. ",
                    f"Write the options of ha first, and then -- before {operands[0]}", context,
                )  # fmt: skip
            if name in own and name not in _PASSED_ON:
                terminal.warn(f"{name} is passed to {operands[0]}; as an option of ha, it must stand before that")
        elif name in known:
            if word == name and not known[name].is_flag and (value := next(remaining, None)) in own:
                raise click.UsageError(f"{name} has no value: {value} follows it, and is an option itself", context)
            for program in operands[arguments.index(_OTHER_COMMAND) :][:1] if _OTHER_COMMAND in arguments else ():
                terminal.warn(f"{name} is taken as an option of ha; to pass it to {program}, write -- before that")
        else:
            operands.append(word)


def _lacks_value(command: click.Command, options: Sequence[tuple[str, str | None]]) -> bool:
    known = _options(command)
    return any(value is None and name in known and not known[name].is_flag for name, value in options)


def _check_options(context: click.Context, options: Sequence[tuple[str, str | None]]) -> None:
    known = _options(context.command)
    last = {known[name]: value for name, value in options if value is not None}
    for name, value in options:
        if value is None:
            continue
        if not value.strip():
            _reject_empty(context, known[name], f"the value of {name}", value)
        if name in _PERIODS and (months := _LIKE_MONTHS.fullmatch(value)):
            terminal.warn(f"{name} {value} is taken as {months[1]}min; for months, write {30 * int(months[1])}d")
        if not known[name].multiple and value != last[known[name]]:
            terminal.warn(f"{name} {value} has no effect: the option is given again, and only its last value counts")


def _check_operands(context: click.Context, operands: Sequence[str]) -> None:
    declared = [each for each in context.command.params if isinstance(each, click.Argument)]
    for number, word in enumerate(operands, 1):
        if not declared or declared[0].name == _OTHER_COMMAND:
            return
        argument = declared[0] if declared[0].nargs < 0 else declared.pop(0)
        if not word.strip():
            _reject_empty(context, argument, f"argument {number} ({argument.human_readable_name.strip('[].')})", word)


def _reject_empty(context: click.Context, parameter: click.Parameter, what: str, value: str) -> None:
    """Raise click.UsageError, or only warn where the empty text has a meaning that scripts may rely on."""
    if not value and "--root" in parameter.opts:
        terminal.warn(f"{what} is empty, so the command uses this machine's own root directory")
    elif not value and parameter.default == "":
        terminal.warn(f"{what} is empty, and counts as not given")
    else:
        raise UsageError(f"{what} is empty, as from an unset shell variable", "give a value", context)
