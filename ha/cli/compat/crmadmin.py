# SPDX-License-Identifier: GPL-2.0-or-later
"""`crmadmin`: show the state of a node's crmd, the DC, or the cluster's nodes.

Options and output are those of Pacemaker 2.1, which crmsh and agents parse: `crmadmin -S NODE` matches `S_IDLE.*ok`
when the DC is idle, and the last word of `crmadmin -D` is the DC's name.
"""

from __future__ import annotations

import argparse
import time

from lxml import etree

from ha import __version__
from ha.cib.language.node_names import node_key
from ha.cli.compat.tool_options import HIDDEN, ToolParser, exit_code_of, tool_main
from ha.cli.render.result import Item, emit
from ha.client.errors import ClientError, SourceError
from ha.client.exit_codes import Exit
from ha.client.source.cib import open_cib
from ha.client.source.durations import MAX_SECONDS, DurationError, parse_duration
from ha.client.source.nodes import guest_nodes, node_entries, remote_nodes
from ha.client.source.workers import connected
from ha.crm.msg import GetState, State
from ha.ipc.client import NotConnected
from ha.lib.escaping import printable
from ha.rmd.msg import GetWorkers, Workers
from ha.root import Root, RootError

Report = tuple[list[str], list[Item]]
"""The lines of the text form, and the elements of the XML form."""

PROGRAM = "crmadmin"
NODE_KINDS = ("cluster", "ping", "guest", "remote")


def parser() -> argparse.ArgumentParser:
    parser = ToolParser(PROGRAM, "Query the cluster's controllers (crmd).", ("output", "command", "additional"))
    parser.add_root()
    parser.add_argument("--version", "-$", action="version", version=f"Heartbeat {__version__}")
    parser.add_argument("-q", "--quiet", action="store_true", help="print only the value that was asked for")
    parser.add_argument("-V", "--verbose", action="count", default=0, help=HIDDEN)
    parser.add_argument(
        "-t", "--timeout", metavar="TIME", default="30", help="seconds to wait for an answer (default: 30; 0: no limit)"
    )
    parser.add_argument("-B", "--bash-export", action="store_true", help="print nodes as shell exports (with -N)")
    parser.add_argument("-i", "--ipc-name", help=HIDDEN)
    parser.add_command("status", "-S", "--status", metavar="NODE", help="the state of the crmd on NODE")
    parser.add_command("dc", "-D", "--dc_lookup", help="the name of the DC")
    parser.add_command("nodes", "-N", "--nodes", metavar="TYPES", nargs="?", const="all",
                       help="the configured nodes: all, or a list such as cluster,guest,remote")  # fmt: skip
    parser.add_command("running", "-P", "--pacemakerd", help="whether the cluster manager is running on this node")
    parser.add_output()
    return parser


@tool_main(parser)
def main(options: argparse.Namespace) -> int:
    try:
        lines, items = _report(Root.choose(options.root), options)
    except (ClientError, RootError) as error:
        return emit(options, options.request, [], code=exit_code_of(error), errors=[str(error)])
    return emit(options, options.request, lines, items)


def _report(root: Root, options: argparse.Namespace) -> Report:
    timeout_ms = _timeout_ms(options.timeout)
    match options.command:
        case "status":
            return _status(root, options.operand, timeout_ms, options.quiet)
        case "dc":
            return _dc(root, timeout_ms, options.quiet)
        case "nodes":
            return _nodes(root, options)
        case "running":
            return _running(root, timeout_ms, options.quiet)
    raise SourceError(Exit.USAGE, "give a command: --status, --dc_lookup, --nodes or --pacemakerd")


def _status(root: Root, node: str, timeout_ms: int, quiet: bool) -> Report:
    state = _ask_state(root, node_key(node), timeout_ms)
    if not state.fsm:
        raise SourceError(
            Exit.NOT_CONNECTED,
            f"the controller on {node} does not answer: is {node} in the cluster? (crm_node -l lists its members)",
        )
    line = state.fsm if quiet else f"Controller on {state.node} in state {state.fsm}: ok"
    return [line], [("crmd", {"node_name": state.node, "state": state.fsm, "result": "ok"})]


def _dc(root: Root, timeout_ms: int, quiet: bool) -> Report:
    dc = _ask_state(root, "", timeout_ms).dc or ""
    line = dc if quiet else f"Designated Controller is: {dc or 'not yet elected'}"
    return [line] if line else [], [("dc", {"node_name": dc})]


def _ask_state(root: Root, node: str, timeout_ms: int) -> State:
    with connected(root, "crmd", PROGRAM) as crmd:
        answer = crmd.ask(GetState(request_id=crmd.new_request_id(), node=node), timeout_ms)
        if not isinstance(answer, State):
            raise NotConnected(f"unexpected reply {type(answer).__name__} from crmd: it may belong to another release")
        return answer


def _nodes(root: Root, options: argparse.Namespace) -> Report:
    kinds = {"cluster" if word == "member" else word for word in (options.operand or "all").split(",")}
    if unknown := kinds - {"all", *NODE_KINDS}:
        raise SourceError(Exit.USAGE, f"invalid node type {min(unknown)!r}: expected all, {', '.join(NODE_KINDS)}")
    cib = open_cib(root, PROGRAM)
    entries, by_resource = list(node_entries(cib)), [*guest_nodes(cib), *remote_nodes(cib)]
    defined = {node_key(node.name) for node in by_resource}
    known = [node for node in entries if node.kind == "cluster" or node_key(node.name) not in defined] + by_resource
    nodes = [node for kind in NODE_KINDS for node in known if node.kind == kind and kinds & {"all", kind}]
    if options.output_as == "xml":
        listed = etree.Element("nodes")
        for node in nodes:
            etree.SubElement(listed, "node", type=node.kind, name=node.name, id=node.id)
        return [], [listed]
    if options.quiet:
        return [node.name for node in nodes], []
    if options.bash_export:
        return [f"export {node.name}={node.id}" for node in nodes], []
    return [printable(f"{node.kind} node: {node.name} ({node.id})") for node in nodes], []


def _running(root: Root, timeout_ms: int, quiet: bool) -> Report:
    with connected(root, "rmd", PROGRAM) as rmd:
        answer = rmd.ask(GetWorkers(), timeout_ms)
    workers = answer.workers if isinstance(answer, Workers) else []
    down = [
        line.worker
        for line in workers
        if line.state not in ("RUNNING", "running") and line.worker not in ("pengine", "tengine") and not line.on_demand
    ]
    state = "starting_daemons" if down else "running"
    text = f"starting or stopping: {', '.join(down)}" if down else "Pacemaker is running"
    found = {"sys_from": "pacemakerd", "state": state, "last_updated": time.strftime("%Y-%m-%d %H:%M:%S %z")}
    return [state if quiet else f"Status of pacemakerd: {text}"], [("pacemakerd", found)]


def _timeout_ms(text: str) -> int:
    """Parse --timeout. As in Pacemaker, a number without a unit is in seconds, and 0 means no limit."""
    with SourceError.wrapping(DurationError, Exit.USAGE, f"invalid --timeout {text!r}: "):
        seconds = min(int(text), MAX_SECONDS) if text.isdecimal() and len(text) < 10 else parse_duration(text)
    return round((seconds or MAX_SECONDS) * 1000)
