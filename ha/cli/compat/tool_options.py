# SPDX-License-Identifier: GPL-2.0-or-later
"""Command-line conventions that Pacemaker's tools share: the last command wins, and bad usage exits with 64."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Sequence
from typing import Any, NoReturn

from ha.cli.render.help import Help, Parser
from ha.client.exit_codes import Exit
from ha.escaping import printable

HIDDEN = argparse.SUPPRESS


class ToolParser(Parser):
    """The argument parser of a compatible tool. Each NAME in `help_groups` adds a --help-NAME that prints all help."""

    def __init__(
        self, program: str, description: str, help_groups: Sequence[str] = (), usage_code: int = Exit.USAGE,
        **more: Any,
    ) -> None:  # fmt: skip
        super().__init__(prog=program, description=description, formatter_class=Help, **more)
        self._usage_code = usage_code
        self.add_argument("-?", *(f"--help-{name}" for name in ("all", *help_groups)), action="help", help=HIDDEN)
        self.set_defaults(command=None, operand=None)

    def add_command(self, command: str, *spellings: str, **more: Any) -> None:
        """Add an option that sets `command`, and `operand` to its value. It takes a value if it has a metavar."""
        more.setdefault("nargs", None if "metavar" in more else 0)
        self.add_argument(*spellings, action=_Command, dest=command, default=argparse.SUPPRESS, **more)

    def add_root(self) -> None:
        self.add_argument("--root", help="the node's root directory (default: HA_ROOT, else this machine's own)")

    def add_output(self) -> None:
        """Add --output-as and --output-to. The hidden switches change nothing in the output of the small tools."""
        self.add_argument("--output-as", choices=("text", "xml", "none"), default="text", help="default: text")
        self.add_argument("--output-to", metavar="FILE", default="-", help='"-" is standard output')
        self.add_argument("--text-fancy", "--xml-simple-list", "--xml-substitute", action="store_true", help=HIDDEN)

    def error(self, message: str) -> NoReturn:
        self.print_usage(sys.stderr)
        self.exit(self._usage_code, f"{self.prog}: error: {printable(message)}\n")

    def _get_option_tuples(self, option_string: str) -> Any:
        """Keep an abbreviation unambiguous when it also fits an alias or a hidden spelling."""
        matches = list({match[0]: match for match in super()._get_option_tuples(option_string)}.values())
        return [match for match in matches if match[0].help != HIDDEN] or matches


class _Command(argparse.Action):
    def __call__(
        self, parser: argparse.ArgumentParser, namespace: argparse.Namespace, values: Any, option: str | None = None
    ) -> None:
        namespace.command, namespace.operand = self.dest, None if self.nargs == 0 else values


def exit_code_of(ended: SystemExit) -> int:
    """Return the code with which a parser ended: 0 after --help or --version."""
    return ended.code if isinstance(ended.code, int) else Exit.OK


def for_terminal(line: str) -> str:
    """Escape control characters if a person reads the line. Scripts parse the same line and need the exact value."""
    return printable(line) if sys.stdout.isatty() else line
