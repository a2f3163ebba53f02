# SPDX-License-Identifier: GPL-2.0-or-later
"""`crm_diff`: print the difference between two CIBs as a patch for `cibadmin --patch`, or apply a patch to a file."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Iterator, Sequence

from lxml import etree
from lxml.etree import _Element as Element

from ha.cib.language.parse import describe
from ha.cib.language.refusal import Rc, Refusal
from ha.cib.model.diff import apply_diff, diff_of
from ha.cib.model.document import Document
from ha.cib.model.edit import Transaction
from ha.cib.model.version import COUNTERS, version_of
from ha.cli.compat.tool_options import ToolParser
from ha.cli.render.result import Result, add_version, document_result
from ha.client.errors import ClientError, SourceError
from ha.client.exit_codes import Exit
from ha.client.source.checksums import versioned_sum
from ha.client.source.xml_input import parsed, read_argument, read_file, read_stream

PROGRAM = "crm_diff"
FRAGMENT_PATH = "/cib/configuration"


def parser() -> ToolParser:
    p = ToolParser(PROGRAM, "Compare two configurations, or apply a patch to one.",
                   ("xml", "operation", "additional", "output"))  # fmt: skip
    add_version(p)
    p.add_argument("-o", "--original", metavar="FILE")
    p.add_argument("-O", "--original-string", metavar="XML")
    p.add_argument("-n", "--new", metavar="FILE")
    p.add_argument("-N", "--new-string", metavar="XML")
    p.add_argument("-p", "--patch", metavar="FILE", help="apply this patch to the original and print the result")
    p.add_argument("-c", "--cib", action="store_true", help="with --patch: refuse a patch for another version")
    p.add_argument(
        "-s", "--stdin", action="store_true", help="read XML that is not given as a string from standard input"
    )
    p.add_argument("-u", "--no-version", action="store_true", help="leave the versions out of the patch")
    p.add_argument("-f", "--filter", action="store_true", help=argparse.SUPPRESS)
    p.add_argument("-V", "--verbose", action="count", default=0)
    p.add_output()
    return p


def main(argv: Sequence[str] | None = None) -> int:
    """Return 0 for equal inputs or an applied patch, 1 for a difference or a patch that does not fit, and 65 for input
    that cannot be read. With --cib, a patch for another version gives 103."""
    return parser().run(_run, argv)


def _run(options: argparse.Namespace) -> Result:
    try:
        original = _input(options.original, options.original_string, "original", from_stdin=options.stdin)
        if options.patch is not None:
            patch = _input(options.patch, None, "patch", from_stdin=options.stdin)
            result = apply_patch(original, patch, check_version=options.cib)
            return result._replace(errors=list(_warnings(options, original, patch)))
        new = _input(options.new, options.new_string, "new", from_stdin=options.stdin)
        return compare(original, new, with_version=not options.no_version)
    except SourceError as error:
        raise ClientError(Exit.DATA_ERROR, str(error)) from error
    except Refusal as refusal:
        code = {Rc.OLD: Exit.OLD, Rc.NO_SUCH: Exit.ERROR, Rc.DIGEST: Exit.ERROR}.get(refusal.rc, Exit.DATA_ERROR)
        raise ClientError(code, str(refusal)) from refusal


def _warnings(options: argparse.Namespace, patched: Element, patch: Element) -> Iterator[str]:
    if options.no_version:
        yield "warning: --no-version has no effect with --patch"
    if "digest" in patch.attrib and patch.get("digest") != versioned_sum(patched):
        yield (
            "warning: the result does not have the patch's digest: the patch was made from another original, or "
            "attributes are in another order"
        )


def _input(file: str | None, text: str | None, name: str, *, from_stdin: bool) -> Element:
    """Parse one input from a string, standard input or a file. `name` is for error messages. Raises SourceError."""
    if text is not None:
        data = read_argument(text)
    elif from_stdin:
        data = read_stream(sys.stdin.buffer)  # at a terminal, each input ends with its own Ctrl-D
    elif file is not None:
        data = read_file(file)
    else:
        raise SourceError(Exit.DATA_ERROR, f"the {name} XML is missing", "see --help")
    return parsed(data, prefix=f"the {name} XML: ")


def _as_document(root: Element) -> Document:
    """Return a CIB as a Document. Any other XML is first placed at FRAGMENT_PATH in an empty CIB."""
    if root.tag == "cib":
        return Document(root)
    cib = etree.Element("cib")
    etree.SubElement(cib, "configuration").append(root)
    return Document(cib)


def compare(original: Element, new: Element, *, with_version: bool) -> Result:
    """Return the patch that turns `original` into `new`, if they differ. Raises Refusal."""
    is_cib = original.tag == "cib"
    if original.tag != new.tag or (not is_cib and original.get("id") != new.get("id")):
        raise Refusal(Rc.DATA, f"cannot compare {describe(original)} with {describe(new)}")
    for name in COUNTERS if is_cib and not with_version else ():
        if (value := original.get(name)) is not None:
            new.set(name, value)
        elif name in new.attrib:
            del new.attrib[name]
    old, other = _as_document(original), _as_document(new)
    patch = diff_of(old, other, with_version and is_cib)
    if patch is None:
        raise Refusal(Rc.DATA, "the documents differ in elements that a patch cannot address: use cibadmin --replace")
    if patch.find("change") is None and old.version == other.version:
        return Result()
    for change in () if is_cib else patch.iterfind("change"):
        change.set("path", change.get("path", "").removeprefix(FRAGMENT_PATH))
    return document_result("patchset", _text(patch), Exit.ERROR)


def apply_patch(original: Element, patch: Element, *, check_version: bool) -> Result:
    """Return `original` with the patch applied. Raises Refusal."""
    document = _as_document(original)
    source = patch.find("version/source")
    if check_version and source is not None and (made_for := version_of(source)) != document.version:
        raise Refusal(Rc.OLD, f"the patch was made for version {made_for}; the CIB has {document.version}")
    for change in () if original.tag == "cib" else patch.iterfind("change"):
        change.set("path", FRAGMENT_PATH + change.get("path", ""))
    apply_diff(Transaction(document), patch)
    return document_result("updated", _text(original))


def _text(root: Element) -> str:
    return etree.tostring(root, encoding="unicode", pretty_print=True)
