# SPDX-License-Identifier: GPL-2.0-or-later
"""`attrd_updater`: set and query transient node attributes through attrd.

Options and output are those of Pacemaker 2.1. Agents parse the lines `name="x" host="n" value="v"` with sed.
"""

from __future__ import annotations

import argparse
import sys
from collections.abc import Sequence

from ha import __version__
from ha.attrd.msg import Attribute, Attributes, QueryAttributes, Refresh, UpdateAttribute, Updated
from ha.cib.language.node_names import node_key
from ha.cli.compat.tool_options import HIDDEN, ToolParser, exit_code_of, for_terminal
from ha.cli.render.result import emit
from ha.client.exit_codes import Exit
from ha.client.source.attributes import change
from ha.client.source.durations import DurationError, parse_duration
from ha.client.source.nodes import target_node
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


class Failed(Exception):
    """The command failed. `code` is the exit code."""

    def __init__(self, code: int, text: str) -> None:
        super().__init__(text)
        self.code = code


def main(argv: Sequence[str] | None = None) -> int:
    arguments = list(sys.argv[1:] if argv is None else argv)
    try:
        options = parser().parse_args(arguments)
    except SystemExit as ended:
        return exit_code_of(ended)
    request = [PROGRAM, *arguments]
    try:
        found = _run(options)
    except Failed as failure:
        return emit(options, request, [], code=failure.code, errors=[str(failure)])
    lines = [for_terminal(f'name="{each.name}" host="{each.node}" value="{each.value}"') for each in found]
    items = [("attribute", {"name": each.name, "value": each.value, "host": each.node}) for each in found]
    return emit(options, request, lines if options.output_as == "text" else [], items)


def _run(options: argparse.Namespace) -> list[Attribute]:
    """Run the command, and return the queried attributes, if any. Raises Failed."""
    if options.command is None and not options.refresh:
        options.command = "query"
    options.node = node_key(target_node(options.node) or "")
    delay_ms = _delay_ms(options)
    try:
        with Connection.open(Root.choose(options.root), "attrd", program=PROGRAM) as attrd:
            if options.refresh:
                _refresh(attrd)
            if options.command == "query":
                return _query(attrd, options)
            if options.command is not None and options.name:
                _update(attrd, options, delay_ms)
    except RootError as error:
        raise Failed(Exit.USAGE, str(error)) from error
    except TimedOut as error:
        raise Failed(Exit.TIMEOUT, str(error)) from error
    except NotConnected as error:
        raise Failed(Exit.NOT_CONNECTED, str(error)) from error
    return []


def _delay_ms(options: argparse.Namespace) -> int:
    """Check that the required options are present, and return the dampening delay in ms. Raises Failed."""
    if not options.name and not options.refresh and not (options.command == "query" and options.all):
        raise Failed(Exit.USAGE, "name the attribute with -n NAME")
    if options.command in ("both", "delay-only") and options.delay is None:
        raise Failed(Exit.USAGE, "-B and -Y need the dampening: -d TIME")
    if options.delay is None:
        return 0
    try:
        return round(parse_duration(options.delay) * 1000)
    except DurationError as error:
        raise Failed(Exit.USAGE, f"-d {options.delay}: {error}") from error


def _refresh(attrd: Connection) -> None:
    _expect_updated(attrd, attrd.ask_with_retry(Refresh(request_id=attrd.new_request_id()), TIMEOUT_MS))


def _query(attrd: Connection, options: argparse.Namespace) -> list[Attribute]:
    node = "" if options.all else (options.node or attrd.node)
    found = _known(attrd, options.name or "", node)
    if not found:
        who = "no node has the" if options.all else f"{node} has no"
        raise Failed(Exit.NO_SUCH_OBJECT, f"{who} attribute {options.name or ''}".rstrip())
    return found


def _known(attrd: Connection, name: str, node: str) -> list[Attribute]:
    answer = attrd.ask_with_retry(QueryAttributes(request_id=attrd.new_request_id(), name=name, node=node), TIMEOUT_MS)
    if not isinstance(answer, Attributes):
        raise Failed(
            Exit.PROTOCOL, f"unexpected reply {type(answer).__name__} from attrd: it may belong to another release"
        )
    return answer.attributes


def _update(attrd: Connection, options: argparse.Namespace, delay_ms: int) -> None:
    value: str | None = options.operand
    if options.command == "delay-only":
        found = _known(attrd, options.name, options.node or attrd.node)
        if not found:
            raise Failed(Exit.NO_SUCH_OBJECT, f"{options.node or attrd.node} has no attribute {options.name}")
        value = found[0].value
    request = UpdateAttribute(
        request_id=attrd.new_request_id(),
        name=options.name,
        value=value,
        node=options.node,
        set_id=options.set,
        private=options.private,
        dampen_ms=delay_ms,
        keep_dampening=options.command not in ("both", "delay-only"),
    )
    _expect_updated(attrd, change(attrd, request, TIMEOUT_MS))


def _expect_updated(attrd: Connection, answer: object) -> None:
    if not isinstance(answer, Updated):
        raise Failed(
            Exit.PROTOCOL, f"unexpected reply {type(answer).__name__} from attrd: it may belong to another release"
        )
    if answer.rc:
        raise Failed(answer.rc, answer.reason)
