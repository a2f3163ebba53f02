# SPDX-License-Identifier: GPL-2.0-or-later
"""The options and the conventions that all verbs of `ha` share."""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterable
from typing import Any

import click
import msgspec
from click.core import ParameterSource

from ha.cli.ha.failure import exit_on_error
from ha.cli.ha.help_sections import Sections, write_sections
from ha.cli.render import terminal
from ha.cli.render.json_answer import OUTPUT_HELP
from ha.client.source.durations import DurationError, parse_duration
from ha.root import Root

DEFAULT_TIMEOUT = "5min"
ROOT_HELP = "The node's root directory (default: HA_ROOT, else this machine's own)."

Command = Callable[..., Any]


class Duration(click.ParamType):  # type: ignore[type-arg, unused-ignore]
    """A length of time such as 30s or 5min, converted to seconds."""

    name = "duration"

    def convert(self, value: object, param: click.Parameter | None, ctx: click.Context | None) -> float:
        try:
            return parse_duration(str(value))
        except DurationError as error:
            self.fail(f"{value!r} is {error}", param, ctx)


class WholeSummaries(click.Group):
    """A group whose help lists each verb with its whole first sentence, under the headings of `sections` if given."""

    def __init__(self, *arguments: Any, sections: Sections | None = None, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self._sections = sections

    def format_commands(self, context: click.Context, formatter: click.HelpFormatter) -> None:
        verbs = {name: self.get_command(context, name) for name in self.list_commands(context)}
        shown = {name: verb.get_short_help_str(200) for name, verb in verbs.items() if verb and not verb.hidden}
        write_sections(formatter, self._sections or {"Commands": shown}, shown)


class Verbs(WholeSummaries):
    """Such a group that lists its verbs in the order of their definition, and reports errors under its own name."""

    def invoke(self, context: click.Context) -> object:
        with exit_on_error(f"ha {self.name}"):
            return super().invoke(context)

    def list_commands(self, context: click.Context) -> list[str]:
        return list(self.commands)


class Mode(msgspec.Struct, frozen=True):
    """The values of --dry-run, --no-wait, --timeout and --force for a command that changes the cluster."""

    dry_run: bool
    wait: bool
    timeout_s: float
    force: bool = False


force_option = click.option("--force", is_flag=True, help="Go on even if that causes an outage.")


def root_option(command: Command) -> Command:
    """Add --root. The command receives `root: Root`."""

    @functools.wraps(command)
    def with_root(*arguments: object, prefix: str | None, **options: object) -> object:
        return command(*arguments, root=Root.choose(prefix), **options)

    return click.option("--root", "prefix", metavar="DIR", help=ROOT_HELP)(with_root)


def output_option(command: Command) -> Command:
    """Declare --output-as for a command that has a JSON document of its own. It receives `as_json: bool`."""
    return click.option(
        "--output-as", "as_json", type=click.Choice(["text", "json"]), default="text",
        callback=lambda _context, _option, value: value == "json", help=OUTPUT_HELP,
    )(command)  # fmt: skip


def change_options(command: Command) -> Command:
    """Add --dry-run, --no-wait, --timeout and --force. The command receives `mode: Mode`."""

    @functools.wraps(command)
    def with_mode(
        *arguments: object, dry_run: bool, no_wait: bool, timeout: float, force: bool, **options: object
    ) -> object:
        return command(*arguments, mode=Mode(dry_run, not no_wait, timeout, force), **options)

    decorated: Command = with_mode
    for option in (
        force_option,
        click.option("--timeout", type=Duration(), default=DEFAULT_TIMEOUT, show_default=True,
                     help="How long to wait for the outcome."),
        click.option("--no-wait", is_flag=True, help="Do not wait for the outcome."),
        click.option("--dry-run", is_flag=True, help="Print the plan and change nothing."),
    ):  # fmt: skip
        decorated = option(decorated)
    return decorated


def changing_verb(command: Command) -> Command:
    """Add the options of a verb that changes the cluster: `change_options` and `root_option`."""
    return change_options(root_option(command))


def reading_verb(command: Command) -> Command:
    """Add the options of a verb that shows something: `output_option` and `root_option`."""
    return output_option(root_option(command))


def is_given(name: str) -> bool:
    """Return True if the command line of the running command has this option, such as `--timeout`."""
    context = click.get_current_context()
    (option,) = (each for each in context.command.params if name in each.opts)
    return context.get_parameter_source(option.name or "") is ParameterSource.COMMANDLINE


def warn_if_given(*names: str, because: str) -> None:
    """Warn for each of these options of the running command that the user gave, because it has no effect."""
    for name in filter(is_given, names):
        terminal.warn(f"{name} has no effect {because}")


def warn_of_change_options(because: str) -> None:
    """Warn of the `change_options` where a verb that can change something only shows it."""
    warn_if_given("--dry-run", "--no-wait", "--timeout", "--force", because=because)


def examples(*commands: str) -> str:
    """Return a command's `epilog` that shows these command lines unwrapped."""
    return "\n".join(("\b", "Examples:" if len(commands) > 1 else "Example:", *(f"  {each}" for each in commands)))


def key_values(words: Iterable[str], form: str = "KEY=VALUE") -> dict[str, str]:
    """Parse KEY=VALUE arguments. Raises click.UsageError for another form or a repeated key."""
    pairs: dict[str, str] = {}
    for word in words:
        key, equals, value = word.partition("=")
        if not key or not equals:
            raise click.UsageError(f"invalid argument {word!r}: expected {form}")
        if key in pairs:
            raise click.UsageError(f"{key!r} is given twice")
        if not value:
            terminal.warn(f"the value of {key} is empty, as from an unset shell variable; it is used as it is")
        pairs[key] = value
    return pairs


def changed_values(
    words: Iterable[str], removed: Iterable[str], option: str, form: str = "KEY=VALUE"
) -> dict[str, str | None]:
    """Return the values of KEY=VALUE arguments, and None for each key that `option`, such as --unset, removes."""
    values, removals = key_values(words, form), dict.fromkeys(removed)
    for key in removals.keys() & values.keys():
        terminal.warn(f"{option} {key} has no effect, because {key} is also set")
    return {**removals, **values}
