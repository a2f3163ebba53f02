# SPDX-License-Identifier: GPL-2.0-or-later
"""The server side of Heartbeat's client protocol (see `ha.heartbeat.model.api`).

To add a request type, add a line to REQUESTS. A named client is announced to all nodes like a worker, under a prefix
that no worker has. Messages between clients of the same name travel in the ordinary associations.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping

from msgspec import Struct

from ha.heartbeat.core.announcements import RESOURCES, Announcements
from ha.heartbeat.core.context import Context
from ha.heartbeat.core.nodes import Node
from ha.heartbeat.core.peers import Peers
from ha.heartbeat.core.pings import Ping
from ha.heartbeat.core.sender import Sender
from ha.heartbeat.core.sequence import SERVICE
from ha.heartbeat.model.api import (
    ANYBODY,
    BAD_REQUEST,
    CASUAL,
    FAILED,
    MAX_API_CLIENTS,
    MORE,
    OK,
    PREFIX,
    REQUEST,
    RESPONSE,
    ApiHangUp,
    ApiSend,
)
from ha.heartbeat.model.stream import Frame, is_module_name
from ha.heartbeat.model.wire import Fields, Framing, Value, WireError, decode_unsigned, encode_unsigned
from ha.heartbeat.model.wire.packet import ALGORITHM, PAYLOAD
from ha.heartbeat.msg import ModuleStatus
from ha.lib.machine import Client, Execute

VERSION = "3.0.6"  # the Heartbeat version that is reported to clients
DEFAULT_WEIGHT = "100"
_KEEP = 1  # in a filter: events that change something

QUERY_OF_CLIENT, RESPONSE_OF_CLIENT = "query-cstatus", "respond-cstatus"
MAX_LEGACY_MESSAGE_BYTES = 60_000  # before compression: so it is kept for repetitions
SET_BY_US = ("src", "srcuuid", "from_id", "to_id", "seq", "hg", "ts", "ttl", "auth", ALGORITHM, PAYLOAD)
"""Fields that a client may not set. A compressed payload of its own would be taken for a packet from heartbeat."""

OWN_TYPES = (
    *SERVICE, *RESOURCES, QUERY_OF_CLIENT, RESPONSE_OF_CLIENT, "ifstat", "ip-request", "ip-request-resp", "addnode",
    "delnode", "setweight", "setsite",
)  # fmt: skip
OWN_PREFIXES = ("ns_", "hbapi-")
"""Packet types that are reserved for heartbeat. Signed on a client's behalf, they would be commands to other nodes."""

Pairs = list[tuple[str, Value]]


class Session(Struct):
    """One API client's connection. `name` is empty before sign-on, and is the pid for a casual (unnamed) client."""

    client: Client
    name: str = ""
    casual: bool = True
    framing: Framing = "netstring"
    filter: int = _KEEP


class BadRequest(Exception):
    """An API request is invalid or not permitted. The text is sent to the client as the reason."""


class Api:
    def __init__(
        self, context: Context, peers: Peers, sender: Sender, announcements: Announcements, pings: Mapping[str, Ping]
    ) -> None:
        self.context = context
        self.peers = peers
        self.sender = sender
        self.announcements = announcements
        self.pings = pings
        self.sessions: dict[int, Session] = {}
        self.rsc_hold = "none"
        """Which resource groups this node holds, as last reported by the haresources worker."""
        self.sent = 0
        self.signed_on = 0

    def on_resources_held(self, rsc_hold: str) -> None:
        self.rsc_hold = rsc_hold

    # Connections -----------------------------------------------------------------------------------------------------

    def on_message(self, client: Client, data: bytes) -> None:
        session = self.sessions.get(client.serial)
        if session is None:
            if len(self.sessions) >= MAX_API_CLIENTS:
                self._hang_up(client.serial, "too many clients")
                return
            session = self.sessions[client.serial] = Session(client)
        try:
            fields, session.framing = decode_unsigned(data)
            if fields.text("t") == REQUEST:
                self._request(session, fields)
            else:
                self._forward_message(session, fields)
        except WireError as error:
            self._hang_up(client.serial, str(error))
            self.on_disconnected(client)

    def on_disconnected(self, client: Client) -> None:
        session = self.sessions.pop(client.serial, None)
        if session is not None and session.name and not session.casual:
            self._sign_off(session)

    def _hang_up(self, serial: int, why: str) -> None:
        self.context.log_throttled("api", "warning", f"closing the connection of an API client: {why}")
        self._execute(ApiHangUp(serial))

    def _execute(self, request: ApiSend | ApiHangUp) -> None:
        self.sent += 1
        self.context.emit(Execute(f"api:{self.sent}", request))

    def _send(self, session: Session, items: Pairs) -> None:
        self._execute(ApiSend(session.client.serial, encode_unsigned(Fields(items), session.framing)))

    # Requests --------------------------------------------------------------------------------------------------------

    def _request(self, session: Session, fields: Fields) -> None:
        kind = fields.text("reqtype")
        handler = REQUESTS.get(kind)
        try:
            if handler is None:
                raise BadRequest(f"unknown request {kind[:40]!a}")
            if not session.name and kind != "signon":
                raise BadRequest("the client has not signed on")
            answers = handler(self, session, fields)
        except BadRequest as error:
            text = str(error)
            self._respond(session, kind, BAD_REQUEST, [("failreason", text), ("info", text)])
            return
        for number, (result, items) in enumerate(answers, start=1):
            more = result == OK and number < len(answers)
            self._respond(session, kind, MORE if more else result, items)

    def _respond(self, session: Session, kind: str, result: str, items: Pairs) -> None:
        self._send(session, [("t", RESPONSE), ("reqtype", kind), ("result", result), *items])

    def _signon(self, session: Session, fields: Fields) -> list[tuple[str, Pairs]]:
        client, name = session.client, fields.text("from_id")
        if session.name:
            raise BadRequest("the client is already signed on")
        for field, true in (("pid", client.pid), ("uid", client.uid), ("gid", client.gid)):
            if fields.decimal(field) not in (None, true):
                raise BadRequest(f"{field} does not match the credentials of the connection")
        casual = name in ("", str(client.pid))
        if not self._authorized(name, casual, client):
            raise BadRequest(
                f"uid {client.uid} may not sign on as {'a casual client' if casual else name}: see apiauth"
            )
        if not casual and not is_module_name(PREFIX + name):
            raise BadRequest("invalid client name")
        if not casual and PREFIX + name in self.context.modules.programs:
            raise BadRequest(f"{name} is already signed on")
        if not casual:
            self.context.modules.programs[PREFIX + name] = None
            self._announce_client(PREFIX + name, up=True)
        session.name, session.casual = name or str(client.pid), casual
        times = self.context.times
        answer: Pairs = [
            ("deadtime", f"{times.deadtime_ms:x}"),
            ("keepalive", f"{times.keepalive_ms:x}"),
            ("node", self.context.node),
            ("logfacility", self.context.ha_cf.logfacility),
            ("hbversion", VERSION),
            ("pacemaker", self.context.ha_cf.crm),
        ]
        return [(OK, answer)]

    def _authorized(self, name: str, casual: bool, client: Client) -> bool:
        """Return True if apiauth lets the client's uid or gid sign on under this name. root always may."""
        rules = self.context.ha_cf.apiauth
        is_listed = name in rules and name != CASUAL  # a client named "anon" is not a casual one
        rule = rules.get(CASUAL if casual else name if is_listed else ANYBODY)
        if client.uid == 0:
            return True
        return rule is not None and (str(client.uid) in rule.uids or str(client.gid) in rule.gids)

    def _signoff(self, session: Session, _fields: Fields) -> list[tuple[str, Pairs]]:
        self.on_disconnected(session.client)
        return []

    def _sign_off(self, session: Session) -> None:
        name = PREFIX + session.name
        self.context.modules.programs.pop(name, None)
        self._announce_client(name, up=False)

    def _announce_client(self, module: str, up: bool) -> None:
        """Announce to all nodes and local clients that a named client of this node has signed on or off."""
        self.sender.submit_to_all(Frame("up" if up else "down", module))
        self.program_changed(self.context.node, module, up)
        if self.peers.legacy_alive():
            self.signed_on += 1
            self.context.broadcast([*_client_status(module, up), ("client_gen", str(self.signed_on))])

    def _nodelist(self, _session: Session, _fields: Fields) -> list[tuple[str, Pairs]]:
        names = sorted([self.context.node, *self.peers.nodes])
        names += sorted(self.pings)
        return [(OK, [("node", name), ("nodetype", self._type(name)), ("st", self._state(name))]) for name in names]

    def _type(self, name: str) -> str:
        return "ping" if name in self.pings else "normal"

    def _state(self, name: str) -> str:
        """Return a node's state in Heartbeat's terms, in which a node that has left is `dead`."""
        if name in self.pings:
            return self.pings[name].state
        node = self.peers.nodes.get(name)
        state = node.state if node is not None else self.context.state
        return "dead" if state == "left" else state

    def _weight(self, name: str) -> str:
        """Return a node's votes, 0 for a ping node.

        If no node has a weight, return Heartbeat 3.0.6's default of 100.
        """
        votes = self.peers.votes
        if all(count == 1 for count in votes.values()):
            return DEFAULT_WEIGHT
        return "0" if name in self.pings else str(votes.get(name, 1))

    def _node(self, fields: Fields) -> str:
        name = fields.text("node").lower()
        if name != self.context.node and name not in self.peers.nodes and name not in self.pings:
            raise BadRequest(f"unknown node {name!a}")
        return name

    def _links(self, name: str) -> dict[str, bool]:
        if name in self.pings:
            return {name: self.pings[name].state == "ping"}
        node = self.peers.nodes.get(name)
        links = dict.fromkeys(self.context.transmitter.links.values(), node is None)
        if node is not None:
            links.update({link.name: link.up for link in node.links.values()})
        return links

    def _iflist(self, _session: Session, fields: Fields) -> list[tuple[str, Pairs]]:
        links = self._links(self._node(fields))
        if not links:
            return [(FAILED, [("failreason", "no links")])]
        return [(OK, [("ifname", link)]) for link in links]

    def _ifstatus(self, _session: Session, fields: Fields) -> list[tuple[str, Pairs]]:
        link = self._links(self._node(fields)).get(fields.text("ifname"))
        if link is None:
            raise BadRequest(f"unknown link {fields.text('ifname')[:40]!a} for that node")
        return [(OK, [("ifname", fields.text("ifname")), ("st", "up" if link else "dead")])]

    def _clientstatus(self, session: Session, fields: Fields) -> list[tuple[str, Pairs]]:
        """Answer whether a client is signed on at a node, in a separate message instead of an API response.

        Heartbeat 3.0.6 does that only for other nodes. Here it applies to this node too: libhbclient may mistake
        another node's late answer for the response, and would then be one response behind for ever.
        """
        if not self._client_of(session, self._node(fields), fields.text("cn")):
            raise BadRequest("invalid client name")
        return []

    def _client_of(self, session: Session, name: str, client: str) -> bool:
        """Send the session a client's status on a node, or query that node if it runs 3.0.6. Return False if that
        fails.
        """
        node = self.peers.nodes.get(name)
        if node is not None and node.alive and not node.ours:
            query: Pairs = [("t", QUERY_OF_CLIENT), ("dest", name), ("cn", client), ("from_id", session.name)]
            return self._to_legacy(session, query)
        there = list(node.modules) if node is not None else self.context.modules.names()
        online = client in there or PREFIX + client in there
        answer: Pairs = [("t", RESPONSE_OF_CLIENT), ("dest", self.context.node), ("result", OK)]
        self._send(session, [*answer, ("to_id", session.name), *_client_state(name, client, online), ("src", name)])
        return True

    def _getparm(self, _session: Session, fields: Fields) -> list[tuple[str, Pairs]]:
        name, ha_cf = fields.text("pname"), self.context.ha_cf
        times = self.context.times
        computed = {
            "hbversion": VERSION,
            "hopfudge": str(ha_cf.hopfudge),
            "deadping": f"{ha_cf.deadping_ms}ms",
            "baud": "19200",
            "auto_failback": "legacy",
            "hbgenmethod": "file",
            "realtime": "true" if ha_cf.realtime else "false",
            "debug": "0",
            "keepalive": f"{times.keepalive_ms}ms",
            "warntime": f"{times.warntime_ms}ms",
            "deadtime": f"{times.deadtime_ms}ms",
            "initdead": f"{times.initdead_ms}ms",
            "udpport": str(ha_cf.udpport),
            "cluster": ha_cf.cluster,
            "msgfmt": ha_cf.framing,
        }
        value = ha_cf.parameters.get(name, computed.get(name))
        if value is None:
            return [(FAILED, [("failreason", f"{name[:40]} is not set")])]
        return [(OK, [("pname", name), ("pvalue", value)])]

    def _getuuid(self, _session: Session, fields: Fields) -> list[tuple[str, Pairs]]:
        name = fields.text("queryname").lower()
        node = self.peers.nodes.get(name)
        uuid = self.context.transmitter.uuid if name == self.context.node else node.uuid if node else b""
        if not uuid:
            return [(FAILED, [("failreason", "not known")])]
        return [(OK, [("queryname", name), ("queryuuid", uuid)])]

    def _getnodename(self, _session: Session, fields: Fields) -> list[tuple[str, Pairs]]:
        uuid = fields.binary("queryuuid")
        known = {node.uuid: node.name for node in self.peers.nodes.values() if node.uuid}
        known[self.context.transmitter.uuid] = self.context.node
        if uuid not in known:
            return [(FAILED, [("failreason", "not known")])]
        return [(OK, [("queryuuid", uuid), ("queryname", known[uuid])])]

    def _numnodes(self, _session: Session, _fields: Fields) -> list[tuple[str, Pairs]]:
        return [(OK, [("numnodes", str(len(self.peers.nodes) + 1))])]

    def _setfilter(self, session: Session, fields: Fields) -> list[tuple[str, Pairs]]:
        session.filter = fields.hexadecimal("fmask") or 0
        return [(OK, [])]

    def _accept(self, _session: Session, _fields: Fields) -> list[tuple[str, Pairs]]:
        """Accept a request without acting on it: queue lengths are fixed, and events need no signal."""
        return [(OK, [])]

    def _getrsc(self, _session: Session, _fields: Fields) -> list[tuple[str, Pairs]]:
        """Answer which resource groups this node holds. Refuse the request if a CRM manages the resources."""
        if self.context.ha_cf.crm != "off":
            raise BadRequest("Resource is managed by crm. Use crm tool to query resource")  # cl_status knows the text
        return [(OK, [("rsc_hold", self.rsc_hold)])]

    # Between clients -------------------------------------------------------------------------------------------------

    def _forward_message(self, session: Session, fields: Fields) -> None:
        """Forward a client's message to the clients of the same name, or a standby request to haresources."""
        if not session.name or session.casual:
            raise WireError("the client sent a message without signing on by name")
        if any(field.startswith("(") or not field.isprintable() for field, _ in fields):
            raise WireError(
                "invalid field name: it starts with '(' or has an unprintable character"
            )  # in lines, "(0)t" is "t"
        if fields.text("t") == "ask_resources" and fields.text("info") == "me":
            self.announcements.deliver(self.context.node, {"t": "ask_resources", "rsc_hold": fields.text("rsc_hold")})
            return
        name, dest = PREFIX + session.name, fields.text("dest").lower()
        if fields.text("t") == QUERY_OF_CLIENT:
            self._queried(session, fields.text("cn"), dest)
            return
        items = [(field, value) for field, value in fields if field not in SET_BY_US]
        addressed: Pairs = [*items, ("from_id", session.name), ("to_id", session.name)]
        body = encode_unsigned(Fields([*addressed, ("src", self.context.node)]))
        if dest in ("", self.context.node):
            self.deliver(Frame("message", name, name, body))
        for node in self.peers.alive():
            if node.ours and dest in ("", node.name):
                self.sender.submit(node, Frame("message", name, name, body))
        kind = fields.text("t")
        if not _is_type_of_clients(kind):
            self.context.log_throttled(
                "own type", "warning", f"{session.name} may not send {kind[:40]!a} to other nodes"
            )
            return
        addressee = self.peers.nodes.get(dest)
        if self.peers.legacy_alive() and (not dest or (addressee is not None and not addressee.ours)):
            self._to_legacy(session, addressed)

    def _queried(self, session: Session, client: str, dest: str) -> None:
        """Answer a client status query that came as a plain message, for the node `dest` or for all live nodes."""
        for name in [self.context.node, *(node.name for node in self.peers.alive())]:
            if dest in ("", name):
                self._client_of(session, name, client)

    def _to_legacy(self, session: Session, items: Pairs) -> bool:
        """Broadcast a client's message as one numbered packet for Heartbeat 3.0.6 peers. Return False if it is too
        large.
        """
        try:
            if len(encode_unsigned(Fields(items))) > MAX_LEGACY_MESSAGE_BYTES:
                raise WireError(f"limit {MAX_LEGACY_MESSAGE_BYTES} bytes")
            self.context.broadcast(items)
        except WireError as error:
            text = (
                f"cannot send a message of {session.name} to nodes that run Heartbeat 3.0.6: it is too large ({error})"
            )
            self.context.log_throttled("legacy size", "error", text)
            return False
        return True

    def deliver(self, frame: Frame) -> None:
        """Deliver a message to the local client that it names. Without such a client it is dropped, as in Heartbeat."""
        name = frame.to_module.removeprefix(PREFIX)
        for session in self.sessions.values():
            if session.name == name and not session.casual:
                self._execute(ApiSend(session.client.serial, frame.body))

    def legacy_message(self, client: str, fields: Fields) -> None:
        """Deliver a message from a client on a Heartbeat 3.0.6 node to the local client of that name."""
        for session in self.sessions.values():
            if session.name == client and not session.casual:
                self._send(session, list(fields))

    def legacy_response(self, client: str, fields: Fields) -> None:
        """Deliver a Heartbeat 3.0.6's answer to a `clientstatus` request. A casual client is identified by its pid."""
        for session in self.sessions.values():
            if session.name == client:
                self._send(session, list(fields))

    # Events ----------------------------------------------------------------------------------------------------------

    def _event(self, items: Pairs, *, for_casual: bool = True) -> None:
        for session in self.sessions.values():
            if session.name and (for_casual or not session.casual) and session.filter & _KEEP:
                self._send(session, items)

    def node_changed(self, node: str) -> None:
        self._event([("t", "status"), ("src", node), ("st", self._state(node))])

    def ping_changed(self, name: str, state: str) -> None:
        """Send clients a link event and a status event for a ping node, as Heartbeat 3.0.6 does.

        ipfail uses the first.
        """
        lives = state == "ping"
        self._event([("t", "ifstat"), ("node", name), ("ifname", name), ("st", "up" if lives else "dead")])
        self._event([("t", "NS_st" if lives else "status"), ("src", name), ("st", state), ("info", "ping")])

    def link_changed(self, node: Node, link: str, up: bool) -> None:
        self._event([("t", "ifstat"), ("node", node.name), ("ifname", link), ("st", "up" if up else "dead")])

    def module_changed(self, status: ModuleStatus) -> None:
        if status.module.startswith(PREFIX):
            self.program_changed(status.node, status.module, status.up)

    def program_changed(self, node: str, module: str, up: bool) -> None:
        self._event([*_client_status(module, up), ("src", node)], for_casual=False)


def _is_type_of_clients(kind: str) -> bool:
    """Return True if a client may send this packet type to Heartbeat 3.0.6 peers.

    They end a string at a NUL, compare some types without case, and drop a packet without a type, which would leave a
    gap in our sequence numbers.
    """
    lower = kind.lower()
    return bool(kind) and kind.isprintable() and lower not in OWN_TYPES and not lower.startswith(OWN_PREFIXES)


def _client_status(module: str, up: bool) -> Pairs:
    name = module.removeprefix(PREFIX)
    state, why = ("join", "signon") if up else ("leave", "signoff")
    return [("t", "hbapi-clstat"), ("st", state), ("from_id", name), ("to_id", name), ("info", why)]


def _client_state(node: str, client: str, online: bool) -> Pairs:
    return [("node", node), ("cn", client), ("cs", "online" if online else "offline")]


Handler = Callable[[Api, Session, Fields], list[tuple[str, Pairs]]]


def _about_node(field: str, value: Callable[[Api, str], str]) -> Handler:
    """Return a handler that answers a request about one node with `value` in the named field."""

    def handle(api: Api, _session: Session, fields: Fields) -> list[tuple[str, Pairs]]:
        name = api._node(fields)
        return [(OK, [("node", name), (field, value(api, name))])]

    return handle


REQUESTS: dict[str, Handler] = {
    "signon": Api._signon,
    "signoff": Api._signoff,
    "setfilter": Api._setfilter,
    "setsignal": Api._accept,
    "set_sendqlen": Api._accept,
    "nodelist": Api._nodelist,
    "nodestatus": _about_node("st", Api._state),
    "nodeweight": _about_node("weight", Api._weight),
    "nodesite": _about_node("site", lambda _api, _name: ""),
    "nodetype": _about_node("nodetype", Api._type),
    "numnodes": Api._numnodes,
    "iflist": Api._iflist,
    "ifstatus": Api._ifstatus,
    "clientstatus": Api._clientstatus,
    "getparm": Api._getparm,
    "getrsc": Api._getrsc,
    "getuuid": Api._getuuid,
    "getnodename": Api._getnodename,
}
