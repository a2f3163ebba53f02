# SPDX-License-Identifier: GPL-2.0-or-later
"""`cibadmin`: read and change the cluster information base (CIB).

Options, output and exit codes are those of Pacemaker, which crmsh, pcs and Hawk rely on.
"""

from __future__ import annotations

import argparse
import contextlib
import os
import re
import sys
import time
from collections.abc import Iterator, Sequence

from lxml import etree

from ha import __version__
from ha.cib.io.users import named_user
from ha.cib.language.parse import parse_own
from ha.cib.language.refusal import Refusal
from ha.cib.language.xml_text import as_xml, quoteattr
from ha.cib.model.document import Document
from ha.cib.model.query import section, select
from ha.cib.msg import Operation, Written
from ha.cli.compat.pacemaker_version import COMPATIBLE_VERSION, FEATURES
from ha.cli.compat.tool_options import HIDDEN, ToolParser, duration_or_none
from ha.cli.render.api_form import installed_form
from ha.cli.render.result import Result, add_version, document_result, text_element
from ha.client.errors import ClientError, SourceError
from ha.client.exit_codes import Exit, words
from ha.client.source.access import marked_lines
from ha.client.source.checksums import on_disk_sum, versioned_sum
from ha.client.source.cib import CibSource, open_cib, places
from ha.client.source.cib_choice import chosen_file
from ha.client.source.crmd_state import crmd_state
from ha.client.source.xml_input import STANDARD_INPUT, parsed, read_argument, read_file
from ha.lib.escaping import printable
from ha.pe.model.document import CibError
from ha.root import Root

PROGRAM = "cibadmin"
LONE_ATTRIBUTE_API = 42
STALE = (
    "this node is starting and has no quorum, so its CIB may lack changes that other nodes have, and its status dates "
    "from before the start. Start the other nodes, and query again"
)

OPERATIONS: dict[str, Operation] = {
    "create": "create",
    "modify": "modify",
    "replace": "replace",
    "delete": "delete",
    "delete_all": "delete-all",
    "erase": "erase",
    "patch": "patch",
    "bump": "bump",
    "upgrade": "upgrade",
}
NEEDS_XML = {"create", "modify", "replace", "patch"}


def parser() -> ToolParser:
    p = ToolParser(PROGRAM, "Read and change the cluster information base (CIB).",
                   ("commands", "data", "additional", "output"), add_help=False, refuses_surplus=True)  # fmt: skip
    p.add_argument("--help", action="help", help="show this help")
    add_version(p)
    p.add_argument("-!", "--feature-set", dest="features", action="store_true", help=HIDDEN)
    p.add_root()
    for short, name, text in (
        ("-Q", "query", "print the CIB, a section, or what --xpath selects (the default)"),
        ("-C", "create", "add the XML to its section; exit 108 if it already exists"),
        ("-M", "modify", "merge the XML into the element with the same tag and id; exit 105 if there is none"),
        ("-R", "replace", "replace the matching element with the XML; exit 103 if the given CIB is older"),
        ("-D", "delete", "remove the first match of the XML or of --xpath"),
        ("-d", "delete-all", "remove every match of the XML or of --xpath"),
        ("-E", "erase", "empty the whole configuration; needs --force"),
        ("-P", "patch", "apply a patch made by crm_diff"),
        ("-B", "bump", "increment the epoch"),
        ("-u", "upgrade", "upgrade to the newest schema"),
        ("-5", "md5-sum", "print the digest of the XML given, or of the whole CIB"),
        ("-6", "md5-sum-versioned", "print the digest, ignoring who wrote the XML and when"),
    ):
        p.add_command(name.replace("-", "_"), short, f"--{name}", help=text)
    p.add_command("empty", "-a", "--empty", metavar="SCHEMA", nargs="?", help="print an empty CIB")
    what = p.add_argument_group("data")
    what.add_argument("-o", "--scope", "--obj_type", default="", metavar="SECTION", help="nodes, resources, status ...")
    what.add_argument("-A", "--xpath", metavar="XPATH")
    what.add_argument("-X", "--xml-text", metavar="XML")
    what.add_argument("-x", "--xml-file", metavar="FILE")
    what.add_argument("-p", "--xml-pipe", action="store_true", help="XML from standard input")
    how = p.add_argument_group("additional options")
    how.add_argument(
        "-c", "--allow-create", action="store_true", help="with --modify: create the element if it does not exist"
    )
    how.add_argument("--score", action="store_true", help="with --modify: NAME++ and NAME+=N add (always the case)")
    how.add_argument("--update-status", action="store_true",
                     help="do not refresh the status after a change of it (always the case)")  # fmt: skip
    how.add_argument("-n", "--no-children", action="store_true", help="print elements without their children")
    how.add_argument(
        "-e", "--node-path", action="store_true", help="with --query --xpath: print the paths of the matches"
    )
    how.add_argument("-f", "--force", action="store_true")
    how.add_argument("-l", "--local", action="store_true", help="do not warn that this node's copy may be old")
    how.add_argument("-s", "--sync-call", "--blank", action="store_true", help=HIDDEN)
    how.add_argument("-t", "--timeout", type=_seconds, metavar="SECONDS")
    how.add_argument("-b", "--no-bcast", action="store_true", help=HIDDEN)
    how.add_argument("-N", "--node", "--host", help=HIDDEN)
    how.add_argument("-h", dest="host", nargs="?", const="", help=HIDDEN)
    how.add_argument("-S", "--show-access", nargs="?", const="auto", choices=("auto", "color", "text", "namespace"),
                     help="with --query and --user: mark what the user may read and write")  # fmt: skip
    how.add_argument("-U", "--user", default="", help="act with this user's permissions")
    how.add_argument("-V", "--verbose", action="count", default=0)
    p.add_output()
    return p


def _seconds(text: str) -> int | None:
    """Parse --timeout into seconds. As in Pacemaker, an invalid value or a number below 1 means the default."""
    return round(duration_or_none(text) or 0) or None


def main(argv: Sequence[str] | None = None) -> int:
    return parser().run(_run, argv)


def _run(options: argparse.Namespace) -> Result:
    if options.host == "":  # -h without a host
        return document_result("output", parser().format_help())
    if options.features:
        return document_result(
            "output", f"Pacemaker {COMPATIBLE_VERSION} (Build: heartbeat-{__version__}): {' '.join(FEATURES)}"
        )
    if options.command is None and (options.xml_text is not None or options.xml_file or options.xml_pipe):
        # A query would exit with 0, and a script would take its change for done.
        raise ClientError(Exit.USAGE, "XML needs a command, such as --create or --modify", "see --help")
    if options.xpath == "":  # it must not select the whole CIB
        raise ClientError(Exit.NO_SUCH_OBJECT, "--xpath is empty, so no element matches")
    options.xpath = options.xpath or ""
    order = options.command or "query"
    try:
        return run_command(order, options)
    except SourceError as error:
        return Result(code=error.code, errors=[f"{printable(str(error))}\n{_call_failed(order, error.code)}"])


def _call_failed(order: str, code: int) -> str:
    return f"Call cib_{order} failed ({code}): {words(code)}"


def run_command(order: str, options: argparse.Namespace) -> Result:
    if order == "empty":
        return empty_cib(options.operand)
    if options.no_bcast and not options.force:
        raise SourceError(Exit.UNSAFE, "--no-bcast needs --force")
    if options.no_bcast and order in OPERATIONS:
        raise SourceError(Exit.UNIMPLEMENTED, "--no-bcast is not supported: every change reaches all members")
    xml = read_xml(options)
    if (order in NEEDS_XML and xml is None) or (order.startswith("delete") and xml is None and not options.xpath):
        raise ClientError(Exit.USAGE, f"--{order} needs XML: --xml-text, --xml-file or --xml-pipe")
    if order.startswith("md5_sum") and xml is not None:
        return checksum(order, xml)
    root = Root.choose(options.root)
    cib = open_cib(root, PROGRAM, options.timeout and options.timeout * 1000)
    # pcs passes --local, and would read the warning as a part of the XML.
    if order == "query" and not options.local and _may_be_stale(root, cib):
        print(f"{PROGRAM}: warning: {STALE}", file=sys.stderr)
    if order == "query" and options.show_access:
        return show_access(cib, options)
    if order == "query":
        with _as_user(options.user):
            return query(cib, options)
    if order.startswith("md5_sum"):
        return checksum(order, cib.read())
    return write(cib, order, xml or "", options)


def _may_be_stale(root: Root, cib: CibSource) -> bool:
    """Return True while this node starts without quorum, and other nodes may have outlived its stored CIB."""
    if chosen_file() is not None:
        return False
    state = crmd_state(root)
    if state is not None and (state.startup is None or state.startup.has_quorum):
        return False
    from ha.client.status.startup import ask_for_start  # with the scheduler, which no other query needs
    from ha.pe.view import view_of

    try:
        return ask_for_start(root, view_of(cib.read(), int(time.time()))) is not None
    except CibError:
        return state is not None  # the query must still show a CIB that the scheduler cannot read


def checksum(order: str, xml: bytes | str) -> Result:
    digest = (on_disk_sum if order == "md5_sum" else versioned_sum)(parsed(xml))
    return Result([digest], [("md5-sum", {"digest": digest})])


def empty_cib(schema: str | None) -> Result:
    root = Document.empty().root
    root.set("epoch", "1")
    if schema:
        root.set("validate-with", as_xml(schema))
    return document_result("output", etree.tostring(root, encoding="unicode", pretty_print=True))


@contextlib.contextmanager
def _as_user(name: str) -> Iterator[None]:
    """Run the enclosed queries with this user's ACL rights, by setting CIB_user, which every CIB source reads."""
    before = os.environ.get("CIB_user", "")
    os.environ["CIB_user"] = name or before
    try:
        yield
    finally:
        if before:
            os.environ["CIB_user"] = before
        else:
            del os.environ["CIB_user"]


def query(cib: CibSource, options: argparse.Namespace) -> Result:
    if options.node_path and options.xpath:
        found = places(cib.read(), options.xpath)
        if not found:
            raise SourceError(Exit.NO_SUCH_OBJECT, f"no element matches {options.xpath}")
        paths = "".join(f"<xpath-query-path id={quoteattr(path)}/>" for path in found)
        return Result(found, [text_element("output", pretty(f"<xpath-query>{paths}</xpath-query>"))])
    xml = cib.query(scope=options.scope, xpath=options.xpath, no_children=options.no_children)
    return document_result("output", pretty(_lone_attribute(options.xpath, xml) or xml))


def _lone_attribute(xpath: str, found: str) -> str | None:
    """Return the one attribute that `xpath` matches in Pacemaker 3.0.2's form, if that is installed, or else None.

    `found` is the attribute's element. Several matches stay elements, because that form holds only the last value.
    """
    match = re.fullmatch(r"[^|]*/@([\w.-]+)", xpath)
    if match is None or installed_form().minor < LONE_ATTRIBUTE_API:
        return None
    value = parse_own(found, comments=False).get(match[1])
    return None if value is None else f"<xpath-query {match[1]}={quoteattr(value)}/>"


def show_access(cib: CibSource, options: argparse.Namespace) -> Result:
    if not options.user:
        raise SourceError(Exit.USAGE, "--show-access needs --user")
    form = options.show_access if options.show_access != "auto" else "color" if sys.stdout.isatty() else "text"
    root = parsed(cib.read())
    with SourceError.wrapping(Refusal):
        parts = select(root, options.xpath) if options.xpath else [section(root, options.scope)]
    user = named_user(options.user)
    lines = [line for part in parts if part is not None for line in marked_lines(root, part, user, form)]
    if not lines:
        raise SourceError(Exit.NO_SUCH_OBJECT, f"no element matches {options.xpath or options.scope}")
    heading = printable(f"<!-- ACLs as evaluated for user {options.user} -->")
    return document_result("output", "\n".join((heading, *lines)))


def write(cib: CibSource, order: str, xml: str, options: argparse.Namespace) -> Result:
    if order == "replace" and "<status" not in xml and xml.rstrip().endswith("</cib>"):
        xml = f"{xml.rstrip().removesuffix('</cib>')}<status/></cib>"  # a saved configuration often lacks it
    written = cib.write(
        OPERATIONS[order], scope=options.scope, xpath=options.xpath, xml=xml, allow_create=options.allow_create,
        force=options.force, user=options.user,
    )  # fmt: skip
    if written.outcome == "committed":
        for text in written.reason.splitlines():
            print(f"cibadmin: warning: {printable(text)}", file=sys.stderr)
        return document_result("output", pretty(written.xml)) if written.xml else Result()
    return report_failure(written, order, options)


def report_failure(written: Written, order: str, options: argparse.Namespace) -> Result:
    """Report a failed write. The text form has the reason on standard error, and <failed> on standard output."""
    code = written.rc or Exit.ERROR
    reasons = [_call_failed(order, code), printable(written.reason)]
    if written.outcome == "unknown":
        reasons.append("the change may or may not have been applied: query the CIB before trying again")
    if options.output_as == "xml":
        return Result(code=code, errors=reasons)
    print(*reasons, sep="\n  ", file=sys.stderr)  # without the program's name, as in Pacemaker 2.1
    failed = (
        f'<failed>\n  <failed_update object_type={quoteattr(as_xml(options.scope or "cib"))} operation="cib_{order}" '
        f"reason={quoteattr(as_xml(written.reason))}/>\n</failed>"
    )
    return Result([failed], code=code)


def read_xml(options: argparse.Namespace) -> str | None:
    """Return the XML given as an argument, a file or standard input, or None if there is none. Raises SourceError."""
    if options.xml_text is not None:
        return read_argument(options.xml_text).decode()
    if options.xml_file is not None:
        return read_file(options.xml_file).decode()
    return read_file(STANDARD_INPUT).decode() if options.xml_pipe else None


def pretty(xml: str) -> str:
    """Return the XML indented, with one element per line."""
    return etree.tostring(parse_own(xml, comments=True), encoding="unicode", pretty_print=True)
