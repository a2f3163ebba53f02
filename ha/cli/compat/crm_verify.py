# SPDX-License-Identifier: GPL-2.0-or-later
"""`crm_verify`: validate a CIB, and show the scheduler's errors and warnings about it."""

from __future__ import annotations

import argparse
import sys
import time
from collections.abc import Sequence

from ha.cib.language.refusal import Refusal
from ha.cli.compat.tool_options import exit_code_of
from ha.cli.option_syntax import Parser
from ha.cli.render.result import add_output_options, add_version, emit
from ha.client.errors import SourceError
from ha.client.exit_codes import Exit
from ha.client.source.cib import read_cib
from ha.client.source.xml_input import read_argument, read_file
from ha.config.cib_findings import Findings, examine
from ha.root import Root, RootError

PROGRAM = "crm_verify"
WARNINGS_FROM = 2
NOTICES_FROM = 3
"""The number of -V options from which warnings, and notices, are shown."""


def parser() -> argparse.ArgumentParser:
    p = Parser(prog=PROGRAM, description="Check a configuration for errors. Exit status 0: it is valid; 78: it is not.")
    p.add_argument("-?", "--help-all", "--help-data", "--help-additional", "--help-output", action="help",
                   help=argparse.SUPPRESS)  # fmt: skip
    add_version(p)
    p.add_root()
    source = p.add_argument_group("the CIB to check (if several are given, the first in this list)")
    source.add_argument("-L", "--live-check", action="store_true", help="the CIB of the running cluster")
    source.add_argument("-x", "--xml-file", metavar="FILE", help='"-" is standard input')
    source.add_argument("-X", "--xml-text", metavar="XML")
    source.add_argument("-p", "--xml-pipe", action="store_true", help="from standard input")
    p.add_argument("-S", "--save-xml", metavar="FILE", help="write the CIB that was checked to FILE")
    p.add_argument(
        "-V",
        "--verbose",
        action="count",
        default=0,
        help="-VV: also show warnings; -VVV: also show what the cluster would do",
    )
    p.add_argument("-q", "--quiet", action="store_true", help="report the result only by the exit code")
    add_output_options(p, "text", "xml", "none")
    return p


def main(argv: Sequence[str] | None = None) -> int:
    arguments = parser()
    try:
        options = arguments.parse_args(argv)
        if not (options.live_check or options.xml_pipe) and options.xml_file is None and options.xml_text is None:
            arguments.error("one of -L, -x, -X and -p is required")
    except SystemExit as ended:
        return Exit.USAGE if ended.code else Exit.OK
    request = [PROGRAM, *(sys.argv[1:] if argv is None else argv)]
    code, trouble, found = check(options)
    if options.output_as == "xml":
        errors = [*trouble, *found.errors, *(f"warning: {text}" for text in _shown_warnings(options, found))]
        return emit(options, request, (), code=code, errors=[*errors, *(f"notice: {text}" for text in found.notices)])
    lines = [] if options.quiet or options.output_as == "none" else list(report(options, found))
    for line in (*(f"{PROGRAM}: {text}" for text in trouble), *lines):
        print(line, file=sys.stderr)
    return emit(options, request, (), code=code)


def check(options: argparse.Namespace) -> tuple[int, list[str], Findings]:
    """Check the CIB, and return (exit code, errors that prevented the check, findings)."""
    try:
        data = read(options)
        found = examine(data, int(time.time()), decide=options.verbose >= NOTICES_FROM)
        if options.save_xml:
            with open(options.save_xml, "wb") as file:
                file.write(data)
    except (SourceError, RootError) as error:
        if isinstance(error.__cause__, Refusal):  # The input was read, and its encoding or compression is invalid.
            return Exit.CONFIGURATION, [], Findings(errors=[str(error)])
        return exit_code_of(error), [str(error)], Findings()
    except OSError as error:
        return Exit.CANNOT_CREATE, [f"{error.filename}: {error.strerror}"], Findings()
    return (Exit.CONFIGURATION if found.errors else Exit.OK), [], found


def report(options: argparse.Namespace, found: Findings) -> Sequence[str]:
    """Return the findings as lines for standard error.

    pcs recognizes the hint to use -V by the words "-V" and "more detail", and filters it out.
    """
    lines = [f"error: {text}" for text in found.errors]
    lines += [f"warning: {text}" for text in _shown_warnings(options, found)]
    lines += [f"notice: {text}" for text in found.notices]
    if found.errors:
        lines.append("Errors found during check: config not valid")
        if found.warnings and options.verbose < WARNINGS_FROM:
            lines.append("-V -V may provide more details")
    return lines


def _shown_warnings(options: argparse.Namespace, found: Findings) -> Sequence[str]:
    return found.warnings if options.verbose >= WARNINGS_FROM else ()


def read(options: argparse.Namespace) -> bytes:
    """Return the CIB that the options select. Raises SourceError, RootError."""
    if options.live_check:
        return read_cib(Root.choose(options.root), PROGRAM)
    if options.xml_file is None and options.xml_text is not None:
        return read_argument(options.xml_text)
    return read_file("-" if options.xml_file is None else options.xml_file)
