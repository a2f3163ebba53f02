# SPDX-License-Identifier: GPL-2.0-or-later
"""`crm_node`: show this node's name and id, the cluster's members and quorum, or remove a node.

Options and output are those of Pacemaker. crmsh parses `-l` as `ID NAME STATE` with a numeric ID, so a node whose
configured id is not a number is shown with the lowest unused number. On corosync the ids are corosync's, and nodes are
listed by name. Like Pacemaker with `two_node`, `-q` reports quorum on the survivor of two nodes
(`ha.cib.language.survivor`).
"""

from __future__ import annotations

import argparse
import os
import re
import sys
from collections.abc import Mapping, Sequence

from lxml import etree

from ha import __version__
from ha.ccm.msg import GetMembership, MembershipEvent
from ha.cib.language.node_names import node_key, numeric_ids
from ha.cib.language.values import is_true
from ha.cib.language.xml_text import yes_no
from ha.cli.compat.tool_options import HIDDEN, ToolParser
from ha.cli.render.result import Item, Result
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.source import cluster_layer
from ha.client.source.cib import open_cib
from ha.client.source.nodes import node_entries, query_elements
from ha.client.source.workers import connected, require_running_cluster
from ha.crm.msg import Done, RemoveNode
from ha.ipc.client import READ_ONLY_VARIABLE, NotConnected
from ha.root import Root

PROGRAM = "crm_node"
TIMEOUT_MS = 10_000
UNKNOWN_ID = "0"


def parser() -> ToolParser:
    parser = ToolParser(PROGRAM, "Show the nodes and the membership of the cluster.",
                        ("commands", "additional", "output"))  # fmt: skip
    parser.add_root()
    parser.add_argument("--version", "-$", action="version", version=f"Heartbeat {__version__}")
    parser.add_argument("-Q", "--quiet", action="store_true", help="print only the requested value")
    parser.add_argument("-V", "--verbose", action="count", default=0, help=HIDDEN)
    parser.add_argument("-C", "--corosync", action="store_true", help=HIDDEN)
    parser.add_argument("-f", "--force", action="store_true", help="with --remove: do not ask for confirmation")
    parser.add_command("name", "-n", "--name", help="the name of this node")
    parser.add_command("id", "-i", "--cluster-id", help="the id of this node")
    parser.add_command("name-for-id", "-N", "--name-for-id", metavar="ID", help="the name of the node with this id")
    parser.add_command("list", "-l", "--list", help="all nodes: id, name, member or lost")
    parser.add_command("partition", "-p", "--partition", help="the members of this node's partition")
    parser.add_command("quorum", "-q", "--quorum", help="1 if this partition has quorum, else 0 (exit code 106)")
    parser.add_command("remove", "-R", "--remove", metavar="NODE", help="remove a node that has left or was fenced")
    parser.add_output()
    return parser


def main(argv: Sequence[str] | None = None) -> int:
    return parser().run(_run, argv)


def _run(options: argparse.Namespace) -> Result:
    if options.command is None:
        raise ClientError(Exit.USAGE, "give a command, such as --list or --name", "see --help")
    root = Root.choose(options.root)
    if options.command == "remove":
        return _remove(root, _removable(root, node_key(options.operand)), options.force)
    return _query(root, options)


def _query(root: Root, options: argparse.Namespace) -> Result:
    if options.command == "name" and (in_agent := os.environ.get("OCF_RESKEY_CRM_meta_on_node")):
        return _named(in_agent, {})
    name, members, quorum = _planned_membership(root) if READ_ONLY_VARIABLE in os.environ else _membership(root)
    if options.command == "quorum":
        is_quorate = _cib_reports_quorum(root) if quorum is None else quorum
        item = ("cluster-info", {"quorum": yes_no(is_quorate)})
        return Result([str(int(is_quorate))], [item], Exit.OK if is_quorate else Exit.QUORUM)
    command = "name" if options.command == "name-for-id" and options.operand in ("", "0") else options.command
    # Agents ask for names often, and must get them even while the CIB cannot be read.
    numbers = {} if command in ("name", "partition") and options.output_as != "xml" else _numbers(root, members)
    match command:
        case "name":
            return _named(name, numbers)
        case "partition":
            nodes = sorted(members, key=_by_name) if cluster_layer.is_corosync(root) else members
            return Result([" ".join(nodes)], _node_list(dict.fromkeys(nodes, "member"), numbers))
        case "list":
            return _listing(root, members, numbers)
        case "id":
            if name not in numbers:
                raise ClientError(Exit.NO_SUCH_OBJECT, f"this node, {name}, is not in the configuration yet")
            return Result([numbers[name]], [("node-info", {"nodeid": numbers[name]})])
    found = next((node for node, number in numbers.items() if number == options.operand), None)
    if found is None:
        raise ClientError(Exit.NO_HOST, f"no node has the id {options.operand} (crm_node -l lists them)")
    return _named(found, numbers)


def _named(name: str, numbers: Mapping[str, str]) -> Result:
    return Result([name], [("node-info", {"nodeid": numbers.get(name, UNKNOWN_ID), "uname": name})])


def _listing(root: Root, members: Sequence[str], numbers: Mapping[str, str]) -> Result:
    by_number = sorted(numbers, key=lambda node: (int(numbers[node]), node))
    nodes = sorted(numbers, key=_by_name) if cluster_layer.is_corosync(root) else by_number
    states = {node: "member" if node in members else "lost" for node in nodes}
    return Result([f"{numbers[node]} {node} {state}" for node, state in states.items()], _node_list(states, numbers))


def _node_list(states: Mapping[str, str], numbers: Mapping[str, str]) -> list[Item]:
    """Return the <nodes> of the XML form. The schema forbids an empty one."""
    listed = etree.Element("nodes")
    for node, state in states.items():
        etree.SubElement(listed, "node", id=numbers.get(node, UNKNOWN_ID), name=node, state=state)
    return [listed] if states else []


def _by_name(name: str) -> list[str | int]:
    """Return a sort key by which n2 comes before n10, as in Pacemaker."""
    return [int(part) if index % 2 else part for index, part in enumerate(re.split(r"([0-9]+)", name))]


def _membership(root: Root) -> tuple[str, list[str], bool | None]:
    """Return the name of this node, the members of its partition, and whether they have quorum.

    The last is None if the CIB has the answer: on the survivor of two nodes, the DC decides what is reported.
    """
    with connected(root, "ccm", PROGRAM) as ccm:
        answer = ccm.ask(GetMembership(), TIMEOUT_MS)
        if not isinstance(answer, MembershipEvent):
            raise NotConnected(f"unexpected reply {type(answer).__name__} from ccm: it may belong to another release")
        if (view := answer.view) is None:
            return ccm.node, [], False
        return ccm.node, [member.node for member in view.members], None if view.is_survivor else view.quorate


def _planned_membership(root: Root) -> tuple[str, list[str], None]:
    """Return the result of `_membership` from the CIB. Under `ha plan`, ccm is not reachable."""
    cib = open_cib(root, PROGRAM)
    members = [
        node_key(state.get("uname", ""))
        for _, state in query_elements(cib, xpath="/cib/status/node_state", no_children=True)
        if is_true(state.get("in_ccm")) and not is_true(state.get("remote_node"))
    ]
    return root.node_name(), members, None


def _cib_reports_quorum(root: Root) -> bool:
    [(_, top)] = query_elements(open_cib(root, PROGRAM), no_children=True)
    return is_true(top.get("have-quorum"))


def _numbers(root: Root, members: Sequence[str]) -> dict[str, str]:
    """Return each node's numeric id by name. A node without one gets the lowest unused number."""
    if cluster_layer.is_corosync(root):
        return {node: str(number) for node, number in _corosync_ids(root).items()}
    ids = {node_key(node.name): node.id for node in node_entries(open_cib(root, PROGRAM)) if node.kind == "cluster"}
    for node in members:
        ids.setdefault(node, "")
    return numeric_ids(ids)


def _corosync_ids(root: Root) -> dict[str, int]:
    if READ_ONLY_VARIABLE in os.environ:  # under `ha plan`, heartbeat is not reachable
        return dict(cluster_layer.node_settings(root).node_ids)
    return cluster_layer.node_ids(root, PROGRAM)


def _removable(root: Root, given: str) -> str:
    """Return the name of the node to remove. On corosync it may be given by id, and must have left the node list."""
    if not cluster_layer.is_corosync(root):
        return given
    listed = _corosync_ids(root)
    entries = {node.id: node_key(node.name) for node in node_entries(open_cib(root, PROGRAM)) if node.kind == "cluster"}
    by_id = entries | {str(number): node for node, number in listed.items()}
    name = given if given in (*listed, *entries.values()) else by_id.get(given, given)
    if name in listed:
        raise cluster_layer.deleting_node(name)
    return name


def _remove(root: Root, node: str, force: bool) -> Result:
    require_running_cluster("removing a node")
    if not force and sys.stdin.isatty():
        print(f"Remove node {node} with its history and attributes? [y/N] ", end="", file=sys.stderr, flush=True)
        if sys.stdin.readline().strip().lower() not in ("y", "yes"):
            raise ClientError(Exit.ERROR, "nothing was changed")
    with connected(root, "crmd", PROGRAM) as crmd:
        answer = crmd.ask(RemoveNode(request_id=crmd.new_request_id(), node=node), TIMEOUT_MS)
        if not isinstance(answer, Done):
            raise NotConnected(f"unexpected reply {type(answer).__name__} from crmd: it may belong to another release")
    if answer.rc:
        raise ClientError(answer.rc, answer.reason)
    return Result()
