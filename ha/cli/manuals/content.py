# SPDX-License-Identifier: GPL-2.0-or-later
"""Extract each command's options, operands and subcommands from its argparse or click parser."""

from __future__ import annotations

import argparse
import importlib
import inspect
import re
from collections.abc import Iterator
from importlib.metadata import entry_points

import click
from msgspec import Struct

DAEMON_METADATA = ("pacemaker-based", "pacemaker-controld", "pacemaker-fenced", "pacemaker-schedulerd")
CLICK = {
    "crm_report": ("ha.cli.compat.crm_report", "main"),
    "ha": ("ha.cli.ha.root_group", "main"),
    "haresources2cib": ("ha.cli.compat.haresources2cib", "main"),
}
"""Command -> (module, attribute), for the commands that use click."""
PARSERS = {
    "crm_mon": "ha.cli.compat.crm_mon.command",
    "crm_resource": "ha.cli.compat.crm_resource.command",
    "crm_simulate": "ha.cli.compat.crm_simulate.options",
    "rmd": "ha.rmd.daemon",
}
"""Command -> the module with its `parser` function, where that is not ha.cli.compat.COMMAND."""


class Item(Struct, frozen=True):
    """One option, operand or subcommand in a manual."""

    names: tuple[str, ...]
    value: str
    """The placeholder of its value, or "" if it takes none."""
    text: str
    choices: tuple[str, ...] = ()


class Manual(Struct, frozen=True):
    """The documentation of one command or subcommand."""

    name: str
    summary: str
    text: str
    usage: str
    options: tuple[Item, ...] = ()
    words: tuple[Item, ...] = ()
    """Its operands and subcommand names."""
    parts: tuple[Manual, ...] = ()
    """The manuals of its subcommands."""


def commands() -> list[str]:
    """The names of all commands that the package installs."""
    return sorted(point.name for point in entry_points(group="console_scripts") if point.value.startswith("ha."))


def manual(name: str, *, with_hidden: bool = False) -> Manual:
    """Return the manual of one command. `with_hidden` adds the options that an argparse help omits."""
    if name in CLICK:
        module, attribute = CLICK[name]
        command = getattr(importlib.import_module(module), attribute)
        assert isinstance(command, click.Command), type(command)
        return _of_click(command, name, click.Context(command, info_name=name))
    if name in DAEMON_METADATA:
        text = "Prints the metadata of this daemon's cluster options, for pcs and crmsh. It does not start a daemon."
        words = (Item(("metadata",), "", "the options"), Item(("version",), "", "the version"))
        return Manual(name, "cluster options for shells", text, f"{name} metadata | version", words=words)
    parser = importlib.import_module(PARSERS.get(name, f"ha.cli.compat.{name}")).parser()
    assert isinstance(parser, argparse.ArgumentParser), type(parser)
    return _of_argparse(parser, name, with_hidden)


def _of_argparse(parser: argparse.ArgumentParser, name: str, with_hidden: bool = False) -> Manual:
    options: list[Item] = []
    words: list[Item] = []
    parts: list[Manual] = []
    for action in parser._actions:
        if action.help == argparse.SUPPRESS and not with_hidden:
            continue
        if isinstance(action, argparse._SubParsersAction):
            texts = {choice.dest: choice.help or "" for choice in action._choices_actions}
            words += [Item((each,), "", texts.get(each, "")) for each in action.choices]
            parts += [_of_argparse(sub, f"{name} {each}") for each, sub in action.choices.items()]
            continue
        text = (action.help or "") % {"default": action.default, "prog": name}
        item = Item(tuple(action.option_strings) or (str(action.metavar or action.dest),),
                    _value_of(action), text, tuple(str(choice) for choice in action.choices or ()))  # fmt: skip
        (options if action.option_strings else words).append(item)
    summary, text = _split(parser.description or "")
    usage = " ".join(parser.format_usage().removeprefix("usage: ").split())
    more, between = " ".join((parser.epilog or "").split()), " "
    if parser.formatter_class is argparse.RawDescriptionHelpFormatter:
        more, between = (parser.epilog or "").strip(), "\n\n"
    return Manual(name, summary, f"{text}{between}{more}".strip(), usage, tuple(options), tuple(words), tuple(parts))


def _value_of(action: argparse.Action) -> str:
    if action.nargs == 0 or not action.option_strings:
        return ""
    value = action.metavar if isinstance(action.metavar, str) else action.dest.upper()
    if action.choices and action.metavar is None:
        value = "|".join(str(choice) for choice in action.choices)
    return f"[{value}]" if action.nargs == "?" else value


def _of_click(command: click.Command, name: str, context: click.Context) -> Manual:
    options: list[Item] = []
    words: list[Item] = []
    for parameter in command.get_params(context):
        if isinstance(parameter, click.Option):
            if parameter.hidden:
                continue
            value = "" if parameter.is_flag or parameter.count else _metavar(parameter, context)
            choices = tuple(map(str, parameter.type.choices)) if isinstance(parameter.type, click.Choice) else ()
            names = tuple(sorted((*parameter.opts, *parameter.secondary_opts), key=len))
            default = f" (default: {parameter.default})" if parameter.show_default is True else ""
            options.append(Item(names, value, f"{parameter.help or ''}{default}".strip(), choices))
        else:
            words.append(Item((_metavar(parameter, context),), "", ""))
    parts = [_of_click(sub, f"{name} {each}", inner) for each, sub, inner in _subcommands(command, context)]
    words += [Item((part.name.rsplit(" ", 1)[-1],), "", part.summary) for part in parts]
    summary, text = _split(_unwrap(command.help or ""))
    text = "\n\n".join(filter(None, (text, _unwrap(command.epilog or ""))))
    usage = " ".join([name, *command.collect_usage_pieces(context)])
    return Manual(name, summary, text, usage, tuple(options), tuple(words), tuple(parts))


def _metavar(parameter: click.Parameter, context: click.Context) -> str:
    """Return the placeholder of the parameter's value. click takes the context only since 8.2."""
    arguments = [context] if inspect.signature(parameter.make_metavar).parameters else []
    return parameter.make_metavar(*arguments)


def _subcommands(command: click.Command, context: click.Context) -> Iterator[tuple[str, click.Command, click.Context]]:
    if not isinstance(command, click.Group):
        return
    for name in command.list_commands(context):
        found = command.get_command(context, name)
        assert found is not None, name
        if not found.hidden:
            yield name, found, click.Context(found, info_name=name, parent=context)


def _unwrap(text: str) -> str:
    """Return the text with each paragraph joined into one line, except those that click marks as preformatted."""
    paragraphs = re.split(r"\n\s*\n", text.strip())
    return "\n\n".join(p.replace("\b\n", "") if "\b" in p else " ".join(p.split()) for p in paragraphs)


def _split(text: str) -> tuple[str, str]:
    """Return (first sentence, whole text) of a help text."""
    whole = "\n".join(line.strip() for line in text.strip().splitlines())
    first = whole.split("\n\n", 1)[0].replace("\n", " ")
    return re.split(r"(?<=[a-z)])\.(?: |$)", first, maxsplit=1)[0].rstrip("."), whole
