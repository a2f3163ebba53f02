# SPDX-License-Identifier: GPL-2.0-or-later
"""`crm_failcount`: show or clear a resource's fail count on a node."""

from __future__ import annotations

import argparse
import sys

from ha.cib.language.scores import INFINITY, parse, readable
from ha.cli.compat.tool_options import HIDDEN, ToolParser, tool_main
from ha.cli.render.result import add_version
from ha.client.editing import failures
from ha.client.editing.editor import Editor
from ha.client.errors import ClientError, SourceError
from ha.client.exit_codes import Exit, words
from ha.client.source.cib import open_cib
from ha.client.source.durations import DurationError, parse_duration
from ha.client.source.pairs import Pairs
from ha.lib.escaping import printable
from ha.root import Root, RootError

PROGRAM = "crm_failcount"


def parser() -> argparse.ArgumentParser:
    p = ToolParser(PROGRAM, "Show or clear a resource's fail count.")
    add_version(p)
    p.add_root()
    p.add_command("query", "-G", "--query", "--get-value", help="print the fail count")
    p.add_command("delete", "-D", "--delete", "--delete-attr", help="forget the failures")
    p.add_argument("-v", "--update", "--attr-value", help=HIDDEN)
    p.add_argument("-l", "--lifetime", "-i", "--attr-id", help=HIDDEN)
    p.add_argument("-r", "--resource", "--resource-id", metavar="ID", required=True)
    p.add_argument("-N", "--node", "-U", "--uname", metavar="NODE", help="where (default: this node)")
    p.add_argument("-n", "--operation", metavar="NAME", help="of this operation only")
    p.add_argument("-I", "--interval", metavar="DURATION", help="of the operation with this interval only")
    p.add_argument("-q", "--quiet", "-Q", action="store_true", help="print the value alone")
    p.add_argument("-V", "--verbose", action="count", default=0)
    return p


@tool_main(parser)
def main(options: argparse.Namespace) -> int:
    if options.update == "0":
        options.command = "delete"
    elif options.update is not None:
        _warn("a fail count can only be reset to 0; ignoring --attr-value")
    if options.command is None:
        _warn("give a command: --query or --delete")
        return Exit.USAGE
    if "" in (options.resource, options.node):
        _warn("--resource and --node must not be empty")
        return Exit.USAGE
    if not options.operation:
        options.interval = None
    try:
        root = Root.choose(options.root)
        node = options.node or root.node_name()
        if options.command == "query":
            return query(root, node, options)
        return forget(root, node, options)
    except ClientError as error:
        _warn(str(error))
        print(f"Error performing operation: {words(error.code)}", file=sys.stderr)
        return error.code
    except RootError as error:
        _warn(str(error))
        return Exit.DATA_ERROR


def _warn(text: str) -> None:
    print(printable(f"{PROGRAM}: {text}"), file=sys.stderr)


def query(root: Root, node: str, options: argparse.Namespace) -> int:
    """Print one operation's fail count, or the sum over all operations.

    If that is zero, the legacy per-resource attribute is printed instead, where it is set.
    """
    counts = _fail_counts(root, node)
    name = of_resource = f"fail-count-{options.resource}"
    if options.operation:
        try:
            name += f"#{options.operation}_{round(parse_duration(options.interval or '0') * 1000)}"
        except DurationError as error:
            _warn(f"--interval: {error}")
            return Exit.USAGE
        count = counts.get(name, 0)
    else:
        count = sum(value for each, value in counts.items() if each.startswith(f"{of_resource}#"))
    if not count and counts.get(of_resource):
        name, count = of_resource, counts[of_resource]
    shown = readable(min(count, INFINITY))
    print(shown if options.quiet else printable(f"scope=status  name={name} value={shown}"))
    return Exit.OK


def _fail_counts(root: Root, node: str) -> dict[str, int]:
    """Return the node's fail counts by attribute name. An unknown node has none, as in Pacemaker."""
    try:
        pairs = Pairs(open_cib(root, PROGRAM), "status", node).find()
    except SourceError as error:
        if error.code != Exit.NO_SUCH_OBJECT:
            raise
        _warn(str(error))
        return {}
    return {pair.name: parse(pair.value) or 0 for pair in pairs if pair.name.startswith("fail-count-")}


def forget(root: Root, node: str, options: argparse.Namespace) -> int:
    with ClientError.wrapping(DurationError, Exit.INVALID_PARAMETER, "--interval: "):
        interval_ms = int(parse_duration(options.interval or "0") * 1000)
    editor = Editor(open_cib(root, PROGRAM))
    failures.forget(root, editor, options.resource, node, operation=options.operation or "", interval_ms=interval_ms)
    print(printable(f"Cleaned up {options.resource} on {node}"), file=sys.stderr)
    return Exit.OK
