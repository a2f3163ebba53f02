# SPDX-License-Identifier: GPL-2.0-or-later
"""Answers cl_status's requests on corosync, where Heartbeat's client protocol is not served."""

from __future__ import annotations

from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.source.cluster_layer import node_settings
from ha.client.source.workers import ask
from ha.heartbeat.io.api_client import ApiError, ApiTimeout, NotRunning, Refused
from ha.heartbeat.model.wire.fields import Fields
from ha.heartbeat.msg import GetNodes, NodeLine, Nodes
from ha.root import Root

_ALTERNATIVES = {
    "clientstatus": "corosync has no Heartbeat clients; for a node's crmd, run: crmadmin -S NODE",
    "getparm": "the parameters are corosync's; run: corosync-cmapctl",
    "getrsc": "haresources mode does not run on corosync; run: ha status",
}


class CorosyncNodes:
    """The nodes and links at one moment, with the `ask` of ApiClient. Raises ApiError."""

    def __init__(self, root: Root, timeout_ms: int) -> None:
        self._root = root
        try:
            answer = ask(root, "heartbeat", Nodes, lambda _: GetNodes(), timeout_ms=timeout_ms, program="cl_status")
        except ClientError as error:
            kind = {Exit.NOT_CONNECTED: NotRunning, Exit.TIMEOUT: ApiTimeout}.get(error.code, ApiError)
            raise kind(str(error)) from error
        self._nodes = {line.node: line for line in answer.nodes}

    def ask(self, reqtype: str, timeout_ms: int = 0, **fields: str) -> list[Fields]:
        if reqtype in _ALTERNATIVES:
            raise Refused(_ALTERNATIVES[reqtype])
        if reqtype == "nodelist":
            return [Fields([("node", name), ("nodetype", "normal")]) for name in self._nodes]
        line = self._nodes.get(fields["node"].lower())
        if line is None:
            raise Refused(f"unknown node {fields['node']!r}")
        if reqtype == "iflist":
            return [Fields([("ifname", link)]) for link in line.links]
        return [Fields([self._property(reqtype, line, fields.get("ifname", ""))])]

    def _property(self, reqtype: str, line: NodeLine, link: str) -> tuple[str, str]:
        match reqtype:
            case "nodestatus":
                return "st", "dead" if line.state == "left" else line.state
            case "nodetype":
                return "nodetype", line.kind
            case "nodesite":
                return "site", ""
            case "nodeweight":
                return "weight", str(self._votes(line.node))
        assert reqtype == "ifstatus", reqtype
        if link not in line.links:
            raise Refused(f"unknown link {link!r} for that node; `cl_status listhblinks {line.node}` lists them")
        return "st", "up" if line.links[link] else "dead"

    def _votes(self, node: str) -> int:
        try:
            weights = node_settings(self._root).weights
        except ClientError as error:
            raise ApiError(str(error)) from error
        return weights.get(node, 1)
