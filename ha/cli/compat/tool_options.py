# SPDX-License-Identifier: GPL-2.0-or-later
"""Command-line conventions that Pacemaker's tools share: the last command wins, and bad usage exits with 64."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Callable, Sequence
from typing import Any, NoReturn

from ha.cli.option_syntax import Parser
from ha.cli.render.result import Result, check_target, emit
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.source.durations import DurationError, parse_duration
from ha.lib.escaping import printable
from ha.root import RootError

Main = Callable[..., int]
HIDDEN = argparse.SUPPRESS
_LATER_OPTIONS = ("--output-as", "--output-to", "--score", "--update-status", "--xml-simple-list", "--xml-substitute")
"""Options that must not make an abbreviation ambiguous, such as --sco, which scripts for earlier releases may use."""


class ToolParser(Parser):
    """The argument parser of a compatible tool. Each NAME in `help_groups` adds a --help-NAME that prints all help."""

    def __init__(
        self, program: str, description: str, help_groups: Sequence[str] = (), usage_code: int = Exit.USAGE,
        **more: Any,
    ) -> None:  # fmt: skip
        super().__init__(prog=program, description=description, **more)
        self._usage_code = usage_code
        self._request = [program]
        self._parsed = argparse.Namespace()
        self.add_argument("-?", *(f"--help-{name}" for name in ("all", *help_groups)), action="help", help=HIDDEN)
        self.set_defaults(command=None, operand=None)

    def add_command(self, command: str, *spellings: str, **more: Any) -> None:
        """Add an option that sets `command`, and `operand` to its value. It takes a value if it has a metavar."""
        more.setdefault("nargs", None if "metavar" in more else 0)
        self.add_argument(*spellings, action=_Command, dest=command, default=argparse.SUPPRESS, **more)

    def add_output(self) -> None:
        """Add --output-as and --output-to. The hidden switches change nothing in the output of the small tools."""
        self.add_argument("--output-as", choices=("text", "xml", "none"), default="text", help="default: text")
        self.add_argument("--output-to", metavar="FILE", default="-", help='"-" is standard output')
        self.add_argument("--text-fancy", "--xml-simple-list", "--xml-substitute", action="store_true", help=HIDDEN)

    def run(self, work: Callable[[argparse.Namespace], Result], argv: Sequence[str] | None) -> int:
        """Call `work` with the options, print its result or error as add_output() selects, and return the exit code."""
        return _parse_and_call(self, lambda options: self._report(work, options), argv)

    def _report(self, work: Callable[[argparse.Namespace], Result], options: argparse.Namespace) -> int:
        if code := check_target(options.output_to, self.prog):
            return code
        try:
            result = work(options)
        except (ClientError, RootError) as error:
            result = Result(code=exit_code_of(error), errors=[printable(str(error))])
        return emit(options, self._request, *result)

    def parse_known_args(self, args: Any = None, namespace: Any = None) -> Any:
        self._request = [self.prog, *(sys.argv[1:] if args is None else args)]
        self._parsed, unknown = super().parse_known_args(self._request[1:], namespace)
        return self._parsed, unknown

    def error(self, message: str) -> NoReturn:
        """Report bad usage and exit. As in Pacemaker, an option's invalid value is reported as text in every form."""
        if getattr(self._parsed, "output_as", None) == "xml" and "output_to" in self._parsed:
            self.exit(emit(self._parsed, self._request, [], code=self._usage_code, errors=[message]))
        self.print_usage(sys.stderr)
        self.exit(self._usage_code, f"{self.prog}: error: {printable(message)}\n")

    def _get_option_tuples(self, option_string: str) -> Any:
        """Keep an abbreviation unambiguous when it also fits an alias, a hidden spelling or a later option."""
        matches = list({match[0]: match for match in super()._get_option_tuples(option_string)}.values())
        matches = [match for match in matches if match[0].help != HIDDEN] or matches
        return [match for match in matches if match[1] not in _LATER_OPTIONS] or matches


class _Command(argparse.Action):
    def __call__(
        self, parser: argparse.ArgumentParser, namespace: argparse.Namespace, values: Any, option: str | None = None
    ) -> None:
        namespace.command, namespace.operand = self.dest, None if self.nargs == 0 else values


def tool_main(parser: Callable[[], argparse.ArgumentParser]) -> Callable[[Callable[[argparse.Namespace], int]], Main]:
    """Turn a function of the parsed options into `main(argv)`. `options.request` is the whole command line."""
    return lambda work: lambda argv=None: _parse_and_call(parser(), work, argv)


def _parse_and_call(
    parser: argparse.ArgumentParser, work: Callable[[argparse.Namespace], int], argv: Sequence[str] | None
) -> int:
    try:
        options = parser.parse_args(argv)
    except SystemExit as ended:  # after --help or --version, the code is 0
        return Exit.USAGE if ended.code and not isinstance(parser, ToolParser) else int(ended.code or Exit.OK)
    options.request = [parser.prog, *(sys.argv[1:] if argv is None else argv)]
    return work(options)


def exit_code_of(error: ClientError | RootError) -> int:
    """Return the exit code for an error. An invalid root directory is bad usage."""
    return error.code if isinstance(error, ClientError) else Exit.USAGE


def duration_or_none(text: str) -> float | None:
    """Return a duration in seconds, or None if it is invalid. This is for options where Pacemaker ignores that."""
    try:
        return parse_duration(text)
    except DurationError:
        return None


def for_terminal(line: str) -> str:
    """Escape control characters if a person reads the line. Scripts parse the same line and need the exact value."""
    return printable(line) if sys.stdout.isatty() else line
