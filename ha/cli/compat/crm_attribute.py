# SPDX-License-Identifier: GPL-2.0-or-later
"""`crm_attribute`: cluster options, node attributes, defaults.

Options and outputs are those of Pacemaker 2.1's, which crmsh, pcs and agents call. Attributes of lifetime `reboot`
belong to attrd; all others are written into the CIB.
"""

from __future__ import annotations

import argparse
import os
import re
import sys
from collections.abc import Sequence

from ha.cib.language.node_names import node_key
from ha.cli.compat.tool_options import HIDDEN, ToolParser, exit_code_of, for_terminal
from ha.cli.render.result import add_version, emit
from ha.client.exit_codes import Exit, words
from ha.client.source.attributes import change
from ha.client.source.cib import SourceError, chosen_file, open_cib
from ha.client.source.nodes import target_node
from ha.client.source.pairs import NODE_SECTIONS, SECTIONS, Pair, Pairs
from ha.escaping import printable
from ha.ipc.client import NotConnected
from ha.ipc.plain import connect, plain
from ha.root import Root, RootError

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ha.attrd.msg import Attributes, QueryAttributes, UpdateAttribute, Updated
    from ha.ipc.client import Connection
else:
    Attributes, QueryAttributes, UpdateAttribute, Updated = plain(
        "attrd", "Attributes", "QueryAttributes", "UpdateAttribute", "Updated"
    )

PROGRAM = "crm_attribute"
ASK_TIMEOUT_MS = 30_000
LIFETIMES = {"reboot": "status", "forever": "nodes"}


class _Utilization(argparse.Action):
    """-z also selects the section, so a later -t or -l overrides that part."""

    def __call__(self, parser: object, namespace: argparse.Namespace, values: object, option: object = None) -> None:
        namespace.utilization, namespace.type = True, "nodes"


def parser(program: str = PROGRAM) -> argparse.ArgumentParser:
    p = ToolParser(program, "Read and set cluster options and node attributes.",
                   ("output", "selections", "command", "additional", "deprecated"))  # fmt: skip
    add_version(p)
    p.add_root()
    p.add_command("query", "-G", "--query", "--get-value", help="print the value (the default)")
    p.add_command("update", "-v", "--update", "--attr-value", metavar="VALUE", help="set the value")
    p.add_command("delete", "-D", "--delete", help="remove the option or attribute")
    p.add_command("delete", "--delete-attr", nargs="?", help=HIDDEN)
    p.add_argument("-n", "--name", "--attr-name", help="the option or attribute; without it, --query prints all")
    p.add_argument("-P", "--pattern", metavar="REGEX", help="instead of --name; changes transient attributes only")
    p.add_argument("-p", "--promotion", nargs="?", const="", metavar="RESOURCE", help="the promotion score")
    p.add_argument("-t", "--type", type=_section, metavar="SECTION", help=", ".join(SECTIONS))
    p.add_argument("-l", "--lifetime", dest="type", type=_section, choices=_Lifetimes(LIFETIMES),
                   help="of a node attribute; the last of -t and -l counts")  # fmt: skip
    p.add_argument("-N", "--node", metavar="NODE", help="of which node (default: this one)")
    p.add_argument("-U", "--node-uname", dest="node", help=HIDDEN)
    p.add_argument("-s", "--set-name", metavar="ID", help="in this set of attributes")
    p.add_argument("-i", "--id", "--attr-id", metavar="ID", help="the nvpair with this id")
    p.add_argument("-z", "--utilization", action=_Utilization, nargs=0, default=False,
                   help="a utilization attribute of the node")  # fmt: skip
    p.add_argument("-d", "--default", metavar="VALUE", help="for --query: what to print when it is not set")
    p.add_argument("-q", "--quiet", "-Q", action="store_true", help="print the value alone")
    p.add_argument("-!", "--inhibit-policy-engine", action="store_true", help=HIDDEN)
    p.add_output()
    p.add_argument("-V", "--verbose", action="count", default=0)
    return p


class _Lifetimes(tuple[str, ...]):
    """Help and completion offer the lifetimes, but -l takes every section, as -t does."""

    __slots__ = ()

    def __contains__(self, section: object) -> bool:
        return section in SECTIONS


def _section(word: str) -> str:
    section = LIFETIMES.get(word.lower(), word.lower())
    if section not in SECTIONS:
        raise argparse.ArgumentTypeError(f"invalid value {word!r}: expected {', '.join([*LIFETIMES, *SECTIONS])}")
    return section


def main(argv: Sequence[str] | None = None, program: str = PROGRAM) -> int:
    arguments = list(sys.argv[1:] if argv is None else argv)
    try:
        options = parser(program).parse_args(arguments)
    except SystemExit as ended:
        return exit_code_of(ended)
    options.request = [program, *arguments]
    try:
        _complete(options)
        return _carry_out(Root.choose(options.root), options)
    except SourceError as error:
        code, text = error.code, str(error)
    except NotConnected as error:
        code, text = Exit.NOT_CONNECTED, str(error)
    except RootError as error:
        code, text = Exit.USAGE, str(error)
    code = emit(options, options.request, [], code=code, errors=[text])
    if options.output_as == "text" and code != Exit.USAGE:
        print(f"Error performing operation: {words(code)}", file=sys.stderr)
    return code


def _complete(options: argparse.Namespace) -> None:
    """Fill in the command, the name and the section that the options imply. Raises SourceError for bad usage."""
    options.command = options.command or "query"
    options.name, options.set_name, options.id = options.name or None, options.set_name or None, options.id or None
    if options.promotion is not None:
        resource = options.promotion or os.environ.get("OCF_RESOURCE_INSTANCE")
        if not resource:
            raise SourceError(Exit.USAGE, "--promotion needs a resource (or OCF_RESOURCE_INSTANCE)")
        options.name, options.type = f"master-{resource}", options.type or "status"
    if options.pattern is not None:
        try:
            options.pattern = re.compile(_as_python_regex(options.pattern))
        except re.error as error:
            raise SourceError(Exit.USAGE, f"invalid --pattern {options.pattern!r}: {error}") from error
        options.name = options.id = None
        if options.command != "query":
            options.type = options.type or ("status" if options.node else None)
            if options.type != "status":
                raise SourceError(Exit.USAGE, "--pattern changes transient attributes only: add --lifetime reboot")
    elif options.command != "query" and not options.name and not options.id:
        raise SourceError(Exit.USAGE, "name the attribute with --name")
    options.type = options.type or ("nodes" if options.node or options.name == "standby" else "crm_config")


def _as_python_regex(pattern: str) -> str:
    """Translate the character classes of POSIX, which Python would read as plain characters."""
    classes = {"alpha": "A-Za-z", "digit": "0-9", "alnum": "A-Za-z0-9", "upper": "A-Z", "lower": "a-z",
               "xdigit": "0-9A-Fa-f", "space": r"\s", "blank": r" \t", "punct": r"!-/:-@\[-`{-~"}  # fmt: skip
    return re.sub(r"\[:(\w+):\]", lambda match: classes.get(match[1], match[0]), pattern)


def _carry_out(root: Root, options: argparse.Namespace) -> int:
    node = (target_node(options.node) or root.node_name()) if options.type in NODE_SECTIONS else ""
    if options.command != "query" and options.type == "status" and chosen_file() is None:
        if options.name is None and options.pattern is None:
            raise SourceError(Exit.USAGE, "attrd knows transient attributes by name only: use --name, not --id")
        with connect(root, "attrd", PROGRAM) as attrd:
            _change_transient(attrd, node_key(node), options)
        return emit(options, options.request, [])
    pairs = Pairs(open_cib(root, options.request[0]), options.type, node, utilization=options.utilization)
    found = pairs.find(options.name, options.set_name, options.id)
    if options.pattern is not None:
        found = [pair for pair in found if options.pattern.search(pair.name)]
    if options.command == "query":
        return _print(found, node, options)
    if options.command == "delete":
        return _delete(pairs, found, options)
    _update(pairs, found, options)
    return emit(options, options.request, [])


def _print(found: Sequence[Pair], node: str, options: argparse.Namespace) -> int:
    values = [(pair.name, pair.value) for pair in found]
    more = {"scope": options.type, **({"id": options.id} if options.id else {})}
    if not values:
        if options.default is None or options.pattern is not None:
            wanted = options.pattern.pattern if options.pattern else options.name or options.id
            where = f"{options.type} of {node}" if node else options.type
            raise SourceError(Exit.NO_SUCH_OBJECT, f"no attribute {f'{wanted!r} ' if wanted else ''}in {where}")
        values = [(options.name or "", options.default)]
        more |= {"host": node} if node else {}
    start = f"scope={options.type} {f'id={options.id}' if options.id else ''}"
    lines = [value if options.quiet else for_terminal(f"{start} name={name} value={value}") for name, value in values]
    items = [("attribute", {"name": name, "value": value, **more}) for name, value in values]
    return emit(options, options.request, lines if options.output_as == "text" else [], items)


def _update(pairs: Pairs, found: Sequence[Pair], options: argparse.Namespace) -> None:
    if options.pattern is None and len(found) > 1:
        raise SourceError(Exit.MULTIPLE, f"{options.name} is set several times ({_listed(found)}); choose with --id")
    if options.pattern is None and not found:
        pairs.create(options.name or options.id, options.operand, options.set_name, options.id)
    for pair in found:
        pairs.update(pair, options.operand)


def _delete(pairs: Pairs, found: Sequence[Pair], options: argparse.Namespace) -> int:
    """Delete the first match of a name, or every match of a pattern. No match is not an error."""
    deleted = found if options.pattern is not None else found[:1]
    for pair in deleted:
        pairs.delete(pair)
    if left := found[len(deleted) :]:
        print(printable(f"{options.request[0]}: {options.name} is still set: {_listed(left)}"), file=sys.stderr)
    kind = "attribute" if options.type in NODE_SECTIONS else "option"
    lines = [printable(f"Deleted {options.type} {kind}: id={pair.id} name={pair.name}") for pair in deleted]
    return emit(options, options.request, lines if options.output_as == "text" and not options.quiet else [])


def _listed(pairs: Sequence[Pair]) -> str:
    return ", ".join(f"id={pair.id} value={pair.value}" for pair in pairs)


def _change_transient(attrd: Connection, node: str, options: argparse.Namespace) -> None:
    """Send the change to attrd, which writes it into the status and clears it when the node leaves."""
    names = [options.name]
    if options.pattern is not None:
        known = attrd.ask_patiently(QueryAttributes(request_id=attrd.new_request_id(), node=node), ASK_TIMEOUT_MS)
        if not isinstance(known, Attributes):
            raise SourceError(Exit.PROTOCOL, f"attrd answered {type(known).__name__}")
        names = [each.name for each in known.attributes if options.pattern.search(each.name)]
    value = options.operand if options.command == "update" else None
    for name in names:
        request = UpdateAttribute(
            request_id=attrd.new_request_id(), name=name, value=value, node=node, set_id=options.set_name or ""
        )
        answer = change(attrd, request, ASK_TIMEOUT_MS)
        if not isinstance(answer, Updated):
            raise SourceError(Exit.PROTOCOL, f"attrd answered {type(answer).__name__}")
        if answer.rc:
            raise SourceError(answer.rc, answer.reason)
