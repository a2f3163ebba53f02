# SPDX-License-Identifier: GPL-2.0-or-later
"""`attrd_updater`: set and query transient node attributes through attrd.

Options and output are those of Pacemaker. Agents parse the lines `name="x" host="n" value="v"` with sed.
"""

from __future__ import annotations

import argparse
import os
import sys

from ha import __version__
from ha.attrd.msg import Attribute, Refresh, UpdateAttribute
from ha.cib.language.node_names import node_key
from ha.cli.compat.tool_options import HIDDEN, ToolParser, duration_or_none, exit_code_of, for_terminal, tool_main
from ha.cli.render.result import emit
from ha.client.errors import ClientError, SourceError
from ha.client.exit_codes import Exit
from ha.client.source.attributes import expect_updated, name_pattern, query, update
from ha.client.source.nodes import target_node
from ha.client.source.workers import connected
from ha.ipc.client import Connection
from ha.lib.escaping import printable
from ha.root import Root, RootError

PROGRAM = "attrd_updater"
TIMEOUT_MS = 25_000
"""Slightly longer than attrd's own timeout for a request."""
SETS_DELAY = ("both", "delay-only")
"""The commands that replace the dampening delay, even by 0."""
STOCK_PROVIDERS = ("heartbeat", "pacemaker")
"""Their agents get Pacemaker's answer for an attribute that is deleted, or set only on other nodes: an empty value.
The stop of openstack-floating-ip fails on any other, and its node is then fenced. Other callers get NO_SUCH_OBJECT, on
which programs for our earlier releases may rely."""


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


@tool_main(parser)
def main(options: argparse.Namespace) -> int:
    try:
        found = _run(options)
    except (ClientError, RootError) as failure:
        return emit(options, options.request, [], code=exit_code_of(failure), errors=[str(failure)])
    lines = [for_terminal(f'name="{each.name}" host="{each.node}" value="{each.value}"') for each in found]
    items = [("attribute", {"name": each.name, "value": each.value, "host": each.node}) for each in found]
    return emit(options, options.request, lines, items)


def _run(options: argparse.Namespace) -> list[Attribute]:
    """Run the command, and return the queried attributes, if any. Raises ClientError, RootError."""
    if options.command is None and not options.refresh:
        options.command = "query"
    options.node = node_key(target_node(options.node) or "")
    if options.pattern is not None:
        if options.name or options.command in (None, "query"):
            raise SourceError(Exit.USAGE, "--pattern stands instead of --name, and only with -U, -B, -Y or -D")
        options.pattern = name_pattern(options.pattern)
    if options.name == "" and options.pattern is None and not options.refresh:  # it must not select all attributes
        if options.command == "query":
            raise SourceError(Exit.NO_SUCH_OBJECT, "--name is empty, so no attribute matches")
        if options.command == "delete":
            return []
    if not (options.name or options.pattern or options.refresh or (options.command == "query" and options.all)):
        raise SourceError(Exit.USAGE, "name the attribute with -n NAME")
    with connected(Root.choose(options.root), "attrd", PROGRAM) as attrd:
        if options.refresh:
            expect_updated(attrd.ask_with_retry(Refresh(request_id=attrd.new_request_id()), TIMEOUT_MS))
        if options.command == "query":
            return _query(attrd, options)
        if options.command is not None and (options.name or options.pattern):
            _update(attrd, options)
    return []


def _delay_ms(options: argparse.Namespace) -> int | None:
    """Return the dampening delay in ms, or None if it is missing or invalid.

    Neither is an error, because agents pass an unset parameter as the delay. Such an agent calls at every monitor, so
    the warning goes only to a terminal, unless the command's purpose is to set the delay.
    """
    if (seconds := duration_or_none(options.delay or "")) is not None:
        return round(seconds * 1000)
    if options.command in SETS_DELAY or (options.delay is not None and sys.stderr.isatty()):
        fault = "missing --delay" if options.delay is None else f"invalid --delay {options.delay!r}"
        print(printable(f"{PROGRAM}: {fault}: expected a time such as 5s; the dampening is unchanged"), file=sys.stderr)
    return None


def _query(attrd: Connection, options: argparse.Namespace) -> list[Attribute]:
    node = "" if options.all else (options.node or attrd.node)
    found = query(attrd, node, options.name or "", TIMEOUT_MS, utilization=options.utilization)
    if not found and node and os.environ.get("OCF_RESOURCE_PROVIDER") in STOCK_PROVIDERS:
        is_known = query(attrd, "", options.name, TIMEOUT_MS, utilization=options.utilization, with_deleted=True)
        found = [Attribute(node, options.name, "")] if is_known else []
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


def _update(attrd: Connection, options: argparse.Namespace) -> None:
    delay_ms = _delay_ms(options)
    if delay_ms is None and options.command == "delay-only":
        return
    for name, value in _new_values(attrd, options).items():
        request = UpdateAttribute(
            request_id=attrd.new_request_id(),
            name=name,
            value=value,
            node=options.node,
            set_id=options.set,
            private=options.private,
            dampen_ms=delay_ms or 0,
            keep_dampening=delay_ms is None or options.command not in SETS_DELAY,
            utilization=options.utilization,
        )
        update(attrd, request, TIMEOUT_MS, awaits_members=options.wait == "cluster")
