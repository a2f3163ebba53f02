# SPDX-License-Identifier: GPL-2.0-or-later
"""`attrd_updater`: set and query transient node attributes through attrd.

Options and output are those of Pacemaker. Agents parse the lines `name="x" host="n" value="v"` with sed.
"""

from __future__ import annotations

import argparse
import sys
from collections.abc import Sequence

from ha import __version__
from ha.attrd.msg import Attribute, Refresh, UpdateAttribute
from ha.cib.language.node_names import node_key
from ha.cli.compat.tool_options import HIDDEN, ToolParser, exit_code_of, for_terminal
from ha.cli.render.result import emit
from ha.client.errors import SourceError
from ha.client.exit_codes import Exit
from ha.client.source.attributes import expect_updated, name_pattern, query, update
from ha.client.source.durations import DurationError, parse_duration
from ha.client.source.nodes import target_node
from ha.escaping import printable
from ha.ipc.client import Connection, NotConnected, TimedOut
from ha.root import Root, RootError

PROGRAM = "attrd_updater"
TIMEOUT_MS = 25_000
"""Slightly longer than attrd's own timeout for a request."""


def parser() -> argparse.ArgumentParser:
    parser = ToolParser(PROGRAM, "Set, query and remove transient attributes of nodes.",
                        ("output", "required", "command", "additional", "deprecated"))  # fmt: skip
    parser.add_root()
    parser.add_argument("--version", "-$", action="version", version=f"Heartbeat {__version__}")
    parser.add_argument("-n", "--name", metavar="NAME", help="the attribute")
    parser.add_argument("-P", "--pattern", metavar="REGEX", help="instead of --name: change all attributes that match")
    parser.add_argument("-z", "--utilization", action="store_true", help="a utilization attribute of the node")
    parser.add_argument("-W", "--wait", choices=("no", "local", "cluster"),
                        help="cluster: return when every member has the change, not only this node")  # fmt: skip
    parser.add_argument("-N", "--node", metavar="NODE", default="", type=node_key,
                        help="the node to act on (default: the local node)")  # fmt: skip
    parser.add_command(
        "update", "-U", "-v", "--update", metavar="VALUE", help='set the value; "value++" and "value+=N" increment it'
    )
    parser.add_command("both", "-B", "--update-both", metavar="VALUE", help="set the value and the dampening (-d)")
    parser.add_command("delay-only", "-Y", "--update-delay", help="set the dampening (-d) only")
    parser.add_command("delete", "-D", "--delete", help="remove")
    parser.add_command("query", "-Q", "--query", help="print the value (the default)")
    parser.add_argument("-R", "--refresh", action="store_true", help="write all values to the CIB again")
    parser.add_argument("-A", "--all", action="store_true", help="with -Q: query all nodes")
    parser.add_argument(
        "-d", "--delay", metavar="TIME", help="wait for further changes this long before writing (dampening)"
    )
    parser.add_argument("-s", "--set", metavar="ID", default="", help="the id of the instance_attributes to use")
    parser.add_argument("-p", "--private", action="store_true", help="never write the attribute to the CIB")
    parser.add_argument("-l", "--lifetime", choices=("reboot", "forever", "status", "nodes"), metavar="LIFETIME",
                        help="no effect, as in Pacemaker: the value lasts until the node leaves")  # fmt: skip
    parser.add_argument("-S", "--section", choices=("reboot", "forever", "status", "nodes"), help=HIDDEN)
    parser.add_argument("-q", "--quiet", action="store_true", help=HIDDEN)
    parser.add_argument("-V", "--verbose", action="count", default=0, help=HIDDEN)
    parser.add_output()
    return parser


def main(argv: Sequence[str] | None = None) -> int:
    arguments = list(sys.argv[1:] if argv is None else argv)
    try:
        options = parser().parse_args(arguments)
    except SystemExit as ended:
        return exit_code_of(ended)
    request = [PROGRAM, *arguments]
    try:
        found = _run(options)
    except SourceError as failure:
        return emit(options, request, [], code=failure.code, errors=[str(failure)])
    lines = [for_terminal(f'name="{each.name}" host="{each.node}" value="{each.value}"') for each in found]
    items = [("attribute", {"name": each.name, "value": each.value, "host": each.node}) for each in found]
    return emit(options, request, lines if options.output_as == "text" else [], items)


def _run(options: argparse.Namespace) -> list[Attribute]:
    """Run the command, and return the queried attributes, if any. Raises SourceError."""
    if options.command is None and not options.refresh:
        options.command = "query"
    options.node = node_key(target_node(options.node) or "")
    if options.pattern is not None:
        if options.name or options.command in (None, "query"):
            raise SourceError(Exit.USAGE, "--pattern stands instead of --name, and only with -U, -B, -Y or -D")
        options.pattern = name_pattern(options.pattern)
    delay_ms = _delay_ms(options)
    try:
        with Connection.open(Root.choose(options.root), "attrd", program=PROGRAM) as attrd:
            if options.refresh:
                _refresh(attrd)
            if options.command == "query":
                return _query(attrd, options)
            if options.command is not None and (options.name or options.pattern):
                _update(attrd, options, delay_ms)
    except RootError as error:
        raise SourceError(Exit.USAGE, str(error)) from error
    except TimedOut as error:
        raise SourceError(Exit.TIMEOUT, str(error)) from error
    except NotConnected as error:
        raise SourceError(Exit.NOT_CONNECTED, str(error)) from error
    return []


def _delay_ms(options: argparse.Namespace) -> int:
    """Check that the required options are present, and return the dampening delay in ms. Raises SourceError."""
    if not (options.name or options.pattern or options.refresh or (options.command == "query" and options.all)):
        raise SourceError(Exit.USAGE, "name the attribute with -n NAME")
    if options.command in ("both", "delay-only") and options.delay is None:
        raise SourceError(Exit.USAGE, "-B and -Y need the dampening: -d TIME")
    if options.delay is None:
        return 0
    try:
        return round(parse_duration(options.delay) * 1000)
    except DurationError as error:
        raise SourceError(Exit.USAGE, f"-d {options.delay}: {error}") from error


def _refresh(attrd: Connection) -> None:
    expect_updated(attrd.ask_with_retry(Refresh(request_id=attrd.new_request_id()), TIMEOUT_MS))


def _query(attrd: Connection, options: argparse.Namespace) -> list[Attribute]:
    node = "" if options.all else (options.node or attrd.node)
    found = query(attrd, node, options.name or "", TIMEOUT_MS, utilization=options.utilization)
    if not found:
        who = "no node has the" if options.all else f"{node} has no"
        raise SourceError(Exit.NO_SUCH_OBJECT, f"{who} attribute {options.name or ''}".rstrip())
    return found


def _new_values(attrd: Connection, options: argparse.Namespace) -> dict[str, str | None]:
    """Return the attributes to change, by name, each with its new value."""
    is_delay_only, node = options.command == "delay-only", options.node or attrd.node
    if options.pattern is None and not is_delay_only:
        return {options.name: options.operand}
    found = query(attrd, node, options.pattern or options.name, TIMEOUT_MS, utilization=options.utilization)
    if not found and options.pattern is None:  # not an error in Pacemaker
        print(printable(f"{PROGRAM}: {node} has no attribute {options.name}, so no delay was set"), file=sys.stderr)
    return {each.name: each.value if is_delay_only else options.operand for each in found}


def _update(attrd: Connection, options: argparse.Namespace, delay_ms: int) -> None:
    for name, value in _new_values(attrd, options).items():
        request = UpdateAttribute(
            request_id=attrd.new_request_id(),
            name=name,
            value=value,
            node=options.node,
            set_id=options.set,
            private=options.private,
            dampen_ms=delay_ms,
            keep_dampening=options.command not in ("both", "delay-only"),
            utilization=options.utilization,
        )
        update(attrd, request, TIMEOUT_MS, awaits_members=options.wait == "cluster")
