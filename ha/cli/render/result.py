# SPDX-License-Identifier: GPL-2.0-or-later
"""Print a small tool's result as text or XML, following --output-as and --output-to."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Mapping, Sequence

from lxml import etree

from ha import __version__
from ha.cli.render.xml_result import XmlResult
from ha.client.exit_codes import Exit, words
from ha.escaping import printable_lines

Item = tuple[str, Mapping[str, str]] | etree._Element
"""An element of the XML result, either as (tag, attributes) or already built."""


def add_version(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("-$", "--version", action="version", version=f"{parser.prog} (Heartbeat) {__version__}")


def add_output_options(parser: argparse.ArgumentParser, *forms: str) -> None:
    """Add --output-as, with the choices `forms` of which the first is the default, and --output-to."""
    group = parser.add_argument_group("output")
    group.add_argument("--output-as", choices=forms, default=forms[0], help=f"default: {forms[0]}")
    group.add_argument("--output-to", metavar="FILE", default="-", help='"-" is standard output')


def emit(
    options: argparse.Namespace,
    request: Sequence[str],
    lines: Sequence[str],
    items: Sequence[Item] = (),
    code: int = Exit.OK,
    errors: Sequence[str] = (),
) -> int:
    """Print a result: `lines` as text, or `items` as XML. In the text form, `errors` go to standard error.

    Return `code`, or CANNOT_CREATE if the file of --output-to cannot be written.
    """
    if options.output_as == "xml":
        result = XmlResult(request)
        for item in items:
            if isinstance(item, tuple):
                etree.SubElement(result.root, item[0], dict(item[1]))
            else:
                result.root.append(item)
        text = result.finish(code, words(code), errors)
    else:
        for error in errors:
            print(f"{request[0]}: {printable_lines(error)}", file=sys.stderr)
        text = "".join(f"{line}\n" for line in lines)
    return _deliver(text, options.output_to, request[0]) or code


def _deliver(text: str, target: str, program: str) -> int:
    if target == "-":
        sys.stdout.write(text)
        return Exit.OK
    try:
        with open(target, "w") as file:
            file.write(text)
    except OSError as error:
        print(f"{program}: {target}: {error.strerror}", file=sys.stderr)
        return Exit.CANNOT_CREATE
    return Exit.OK
