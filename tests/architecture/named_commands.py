# SPDX-License-Identifier: GPL-2.0-or-later
"""Find the commands in a message, and parse them with their own parsers. Nothing is run.

Where a command ends. A quoted command ends at its quote. Any other ends at a punctuation mark, at an operator of the
shell, or before a word of PROSE. Every other word is an argument, so quote a command that other words follow.

What it must be. Each verb, option and value that stands there must be valid, and a group needs its verb.

* An instruction must also be complete. It begins a text or a line, or follows a colon, an operator of the shell, or a
  word such as "run" or "see". A command into which the message fills a value is one too.
* Any other place only mentions the command, as in "until `ha node online`", so required arguments may be missing.
  That includes the subject of a sentence, as in "ha cluster roll has not finished".
* A program's name may be a group: in the prefix of an error, and as an author, as in "Written by `ha keys`".
"""

from __future__ import annotations

import argparse
import contextlib
import getopt
import importlib
import io
import re
import shlex
from collections.abc import Iterator
from functools import cache
from typing import Literal, NamedTuple

import click
from supervisor.options import ClientOptions
from supervisor.supervisorctl import DefaultControllerPlugin

from ha.cli.ha import command_line
from ha.cli.ha.conventions import Duration
from ha.cli.manuals.content import CLICK, DAEMON_METADATA, PARSERS, commands
from ha.cli.option_syntax import Parser
from tests.architecture.messages import Message

PROGRAMS = sorted({*commands(), "supervisorctl"} - set(DAEMON_METADATA))
PROGRAM = re.compile(rf"(?<![\w/.‹$=-])({'|'.join(PROGRAMS)})(?= [^ ])")
"""Matches a program's name that a word follows."""
WITH_VERBS = ("ha", "cibsecret", "cl_status", "hb_standby", "hb_takeover", "supervisorctl")
"""The programs whose first argument can be a word. After another's name, such as rmd, a word is prose."""

_VERBS = ("changes", "does", "has", "is", "lets", "lists", "shows", "writes")
PROSE = {*_VERBS, "and", "first", "for", "from", "if", "in", "instead", "into", "on", "or", "there", "to"}
NAMES_A_PROGRAM = ("PROGRAM", "exit_on_error", "require_running_cluster", "terminal.error")
"""The receivers of a text that is the name of the running program."""

NEEDS_ONE_OF = {
    "cibadmin --erase": "--force",
    **{f"crm_resource --{name}": "--resource" for name in ("ban", "locate", "move", "restart", "set-parameter")},
    "crm_shadow --commit": "--force",
    "crm_shadow --delete": "--force",
    "crm_ticket --grant": "--force",
    "crm_ticket --revoke": "--force",
    "ha alert add": "--mail --webhook --path",
    "ha cluster join": "FILE --from",
    "ha cluster restore": "FILE --confirm",
    "ha plan": "COMMAND --file --cib --edit",
    "ha resource set": "KEY=VALUE --meta --monitor --op --unset --unset-meta --unset-op",
}
"""What commands demand after their parser has accepted the arguments."""

_INSTRUCTS = re.compile(
    r"""(   ^ | [:|&;(] | \s--                        # the start, a colon, or the shell's syntax
          | \w=\S+\s                                  # a variable for the command
          | \b(run|see|try|type|then)(\st?here)?
          | [=,]\s(?=")                               # the start of a string in JavaScript
        ) \s*[`'"]?$""",
    re.IGNORECASE | re.VERBOSE,
)
"""Matches the text before an instruction."""
_PREDICATE = re.compile(rf" ({'|'.join(_VERBS)})\b")
_AUTHOR = re.compile(r"""\b(written|made|installed) by [`'"]$""", re.I)
_ARTICLE = re.compile(r"\b(an?|the) $", re.I)
_WORD = re.compile(r"""(?:"[^"\n]*"(?!\w)|'[^'\n]*'(?!\w)|\$\([^)]*\)|[^\s"'`()<>|&;])+""")
"""Matches one word of the shell, which may have quoted parts."""
_PLACEHOLDER = re.compile(r"‹\w*›|^[A-Z][A-Z_]*(\.\.\.)?$|^\$\(")
"""Matches a value that the message, the operator or the shell fills in."""

Kind = Literal["instruction", "mention", "name"]


class Named(NamedTuple):
    """A command that a message names."""

    message: Message
    words: tuple[str, ...]
    kind: Kind


class Invalid(Exception):
    """A command would not be accepted."""


def commands_in(message: Message) -> Iterator[Named]:
    """Yield each of our commands that the message names."""
    for line in message.text.splitlines():
        for found in PROGRAM.finditer(line):
            before, rest = line[: found.start()], line[found.start() :]
            words, after = _words(rest, before[-1:])
            if len(words) > 1 and _is_first_argument(*words[:2]) and not _ARTICLE.search(before):
                yield Named(message, tuple(words), _kind(message, before, words, after))


def _is_first_argument(program: str, word: str) -> bool:
    is_verb = program in WITH_VERBS and re.match(r"[\w‹]", word) is not None and word not in PROGRAMS
    return is_verb or word.startswith("-") or (program, word) == ("ha", "supervisorctl")


def _kind(message: Message, before: str, words: list[str], after: str) -> Kind:
    is_prefix = not before and (after.startswith(":") or (message.receiver in NAMES_A_PROGRAM and not after))
    if is_prefix or _AUTHOR.search(before):
        return "name"
    is_filled_in = any("‹" in word for word in words)
    return "instruction" if is_filled_in or (_INSTRUCTS.search(before) and not _PREDICATE.match(after)) else "mention"


def _words(text: str, opening: str) -> tuple[list[str], str]:
    """Return the words of the command with which `text` begins, and the text after it."""
    is_quoted = opening in ("`", "'") and opening in text
    words: list[str] = []
    end = 0
    while found := _WORD.match(text, end + bool(words)):
        word = found[0] if is_quoted or found[0].endswith("...") else found[0].rstrip(".,:?")
        is_value = word == "on" and found.end() == len(text) and words[-1].startswith("-")  # as in --update on
        if word in ("", "#", "\\") or (word in PROSE and not is_quoted and not is_value):
            break
        words += [word] if word.startswith("$(") else shlex.split(word)
        end = found.start() + len(word)
        if text[end : end + 1] != " ":
            break
    return [word for word in words if word != "..."], text[end:].removeprefix(opening if is_quoted else "")


def fault_of(words: tuple[str, ...], kind: Kind) -> str:
    """Return why the command is wrong, or ""."""
    program, *arguments = words
    try:
        with contextlib.redirect_stdout(io.StringIO()), contextlib.redirect_stderr(io.StringIO()):
            if program in CLICK:
                module, attribute = CLICK[program]
                command = getattr(importlib.import_module(module), attribute)
                _check_click(click.Context(command, info_name=program), arguments, kind)
            elif program == "supervisorctl":
                _check_supervisorctl(arguments)
            else:
                _check_argparse(program, arguments, kind)
    except (Invalid, getopt.GetoptError) as error:
        return str(error)
    except click.ClickException as error:
        return error.format_message()
    return ""


def _check_click(context: click.Context, arguments: list[str], kind: Kind) -> None:
    command, path = context.command, context.command_path
    if not isinstance(command, click.Group):
        _check_verb(context, arguments, kind)
    elif not arguments:
        if kind != "name":
            raise Invalid(f"{path} is a group, and prints only its usage")
    elif verb := command.get_command(context, arguments[0]):
        _check_click(click.Context(verb, context, arguments[0], **verb.context_settings), arguments[1:], kind)
    elif _PLACEHOLDER.search(arguments[0]):
        others = (fault_of((*path.split(), verb, *arguments[1:]), kind) for verb in command.list_commands(context))
        if all(others):
            raise Invalid(f"no verb of {path} takes these arguments")
    elif arguments not in (["--help"], ["--version"]):
        raise Invalid(f"{path} has no verb {arguments[0]!r}")


def _check_verb(context: click.Context, arguments: list[str], kind: Kind) -> None:
    command, (program, *path) = context.command, context.command_path.split()
    if program == "ha":
        arguments = command_line.normalized(context.find_root(), [*path, *arguments])[len(path) :]
    try:
        values, surplus, _ = command.make_parser(context).parse_args(list(arguments))
    except click.BadOptionUsage:
        if kind == "instruction" or not arguments[-1].startswith("-"):
            raise
        return _check_verb(context, arguments[:-1], kind)  # the mention of an option needs no value
    if surplus:
        raise Invalid(f"surplus arguments: {' '.join(surplus)}")
    given: set[str] = set()
    for parameter in command.get_params(context):
        value = values.get(parameter.name or "")
        words = [each for each in (value if isinstance(value, list | tuple) else [value]) if isinstance(each, str)]
        if words or value is True:
            given |= {*parameter.opts, parameter.human_readable_name.strip("[].- ")}
        elif parameter.required and kind == "instruction" and "--help" not in arguments:
            raise click.MissingParameter(ctx=context, param=parameter)
        for word in words:
            _check_value(context, parameter, word)
    if kind == "instruction" and "--help" not in arguments:
        _check_demands(context.command_path, given)
    if path == ["supervisorctl"]:
        _check_supervisorctl(arguments)
    return None


def _check_value(context: click.Context, parameter: click.Parameter, word: str) -> None:
    if _PLACEHOLDER.search(word) or isinstance(parameter.type, click.Path | click.File):
        return
    (Duration() if parameter.metavar == "TIME" else parameter.type).convert(word, parameter, context)
    if "KEY=VALUE" in (parameter.metavar or "") and "=" not in word:
        raise Invalid(f"{word!r} is not of the form KEY=VALUE")


def _check_supervisorctl(arguments: list[str]) -> None:
    known = ClientOptions()
    _, action = getopt.getopt(arguments, "".join(known.short_options), known.long_options)
    if action and not hasattr(DefaultControllerPlugin, f"do_{action[0]}"):
        raise Invalid(f"supervisorctl has no action {action[0]!r}")
    if action in (["start"], ["stop"], ["restart"], ["tail"]):
        raise Invalid(f"{action[0]} needs the name of a worker")


@cache
def _parser(program: str) -> argparse.ArgumentParser:
    parser = importlib.import_module(PARSERS.get(program, f"ha.cli.compat.{program}")).parser()
    if isinstance(parser, Parser):
        parser._refuses_surplus = True  # the tool would ignore such a word, and do something else than intended
    return parser


def _check_argparse(program: str, arguments: list[str], kind: Kind) -> None:
    parser, errors = _parser(program), io.StringIO()
    try:
        with contextlib.redirect_stderr(errors):
            options = parser.parse_args([_PLACEHOLDER.sub("1", word) for word in arguments])
    except SystemExit as ended:
        reason = errors.getvalue().strip().rpartition("\n")[2]
        if ended.code and (kind == "instruction" or not re.search("are required|expected one argument", reason)):
            raise Invalid(reason) from None
        return
    if program == "crm_resource" and not all("=" in word for word in options.overrides):
        raise Invalid("surplus arguments: an operand of crm_resource has the form NAME=VALUE")
    if kind != "instruction":
        return
    if program == "cibsecret" and options.command != "sync" and options.parameter is None:
        raise Invalid("Missing argument: RESOURCE or PARAMETER")
    used = {word.partition("=")[0] for word in arguments}
    given = {name for action in parser._actions if used & {*action.option_strings} for name in action.option_strings}
    for option in given:
        _check_demands(f"{program} {option}", given)


def _check_demands(command: str, given: set[str]) -> None:
    if (needed := NEEDS_ONE_OF.get(command, "").split()) and given.isdisjoint(needed):
        raise Invalid(f"{command} needs {' or '.join(needed)}")
