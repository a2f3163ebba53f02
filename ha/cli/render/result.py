# SPDX-License-Identifier: GPL-2.0-or-later
"""Print a small tool's result as text or XML, following --output-as and --output-to."""

from __future__ import annotations

import argparse
import os
import stat
import sys
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from lxml import etree

from ha import __version__
from ha.cib.language.xml_text import as_xml
from ha.cli.render.xml_result import XmlResult
from ha.client.exit_codes import Exit
from ha.lib.escaping import printable_lines

Item = tuple[str, Mapping[str, str]] | etree._Element
"""An element of the XML result, either as (tag, attributes) or already built."""


class Result(NamedTuple):
    """What a tool prints: `lines` in the text form, and `items` in the XML form."""

    lines: Sequence[str] = ()
    items: Sequence[Item] = ()
    code: int = Exit.OK
    errors: Sequence[str] = ()


def text_element(tag: str, text: str) -> etree._Element:
    """Return an element that contains `text`. Markup goes into a CDATA section if it can, so that it stays readable."""
    element = etree.Element(tag)
    text = as_xml(text)
    element.text = etree.CDATA(text) if "<" in text and "]]>" not in text else text
    return element


def document_result(tag: str, document: str, code: int = Exit.OK) -> Result:
    """Return a result that is a document: printed as it is, or in the XML form as the text of the element `tag`."""
    return Result([document.removesuffix("\n")], [text_element(tag, document)], code)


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
                etree.SubElement(result.root, item[0], {name: as_xml(value) for name, value in item[1].items()})
            else:
                result.root.append(item)
        text = result.finish(code, errors)
    else:
        for error in errors:
            print(f"{request[0]}: {printable_lines(error)}", file=sys.stderr)
        text = "" if options.output_as == "none" else "".join(f"{line}\n" for line in lines)
    return _deliver(text, options.output_to, request[0]) or code


def check_target(target: str, program: str) -> int:
    """Return 0 if the file of --output-to can be written. Otherwise print why not, and return CANNOT_CREATE.

    The file keeps its content, because it may also be the input. A pipe is not tried, because its reader would see
    the end of the data.
    """
    is_pipe = os.path.exists(target) and stat.S_ISFIFO(os.stat(target).st_mode)
    return Exit.OK if is_pipe else _deliver("", target, program, "a")


def _deliver(text: str, target: str, program: str, mode: str = "w") -> int:
    if target == "-":
        sys.stdout.write(text)
        return Exit.OK
    try:
        with open(target, mode, encoding="utf-8", errors="surrogateescape") as file:
            file.write(text)
    except OSError as error:
        print(f"{program}: {target}: {error.strerror}", file=sys.stderr)
        return Exit.CANNOT_CREATE
    return Exit.OK
