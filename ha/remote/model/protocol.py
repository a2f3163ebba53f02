# SPDX-License-Identifier: GPL-2.0-or-later
"""Version 1.1 of the protocol of pacemaker-remoted: our requests, and its replies and notifications.

Each message is the XML payload of one frame. A reply repeats the id of its request; notifications come at any time.
Source: lib/lrmd/lrmd_client.c and daemons/execd of Pacemaker 2.1.5.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import TypeAlias

from lxml import etree
from msgspec import Struct

from ha.cib.language.history import Execution
from ha.cib.language.parse import parse
from ha.cib.language.refusal import Rc, Refusal
from ha.cib.language.values import INT_MAX
from ha.lib.escaping import printable
from ha.lrm.msg import ExecutionStatus, Resource
from ha.remote.model.frames import ProtocolError

VERSION = "1.1"
"""A client that announces 1.2 is asked for schema files by newer daemons."""
MAX_TAGS = 200_000
MAX_ATTRIBUTES = 5_000
"""The most attributes of one tag. The sum of the squares for all tags of a message may not exceed its square."""

_NOTIFY_ONLY_THIS_CLIENT = 0x2
_DROP_RECURRING = 0x3
_NOTIFY_ONLY_CHANGES = 0x4

_STATUSES: Mapping[int, ExecutionStatus] = {
    Execution.PENDING: "pending",
    Execution.DONE: "done",
    Execution.CANCELLED: "cancelled",
    Execution.TIMEOUT: "timeout",
    Execution.NOT_SUPPORTED: "not supported",
    Execution.NOT_INSTALLED: "not installed",
    Execution.NO_SECRETS: "no secrets",
}
"""Any other status is an error. That includes those which only a controller may give, such as `not connected`."""

_LONGEST_ID = 256
"""A resource's id is repeated in each Cancel, so a longer one would multiply the size of a reply."""
_WITHOUT_CONTROLS = bytes(code if code >= ord(" ") or code in b"\t\n\r" else ord("?") for code in range(256))
_ATTRIBUTE_NAME = re.compile(r"(?!xml)[A-Za-z_][A-Za-z0-9_.-]*")
_NUMBER = re.compile(r"-?[0-9]{1,10}")
_RESULT_HEAD = re.compile(r'<lrmd_notify(?: (?!lrmd_rsc_exit_reason|lrmd_rsc_output)\w{1,40}="[^"<]{0,1024}"){1,40}')
_EXIT_REASON = re.compile(r' lrmd_rsc_exit_reason="(.{0,1024}?)"(?: lrmd_rsc_output="| lrmd_remote_msg_id=")', re.S)


# Requests ------------------------------------------------------------------------------------------------------------


class Register(Struct, frozen=True):
    """The first request of a connection. It also offers to serve the tools on the remote host."""

    client_name: str


class Poke(Struct, frozen=True):
    """Does nothing but get a reply."""


class RegisterResource(Struct, frozen=True):
    """Makes a resource known, or replaces its agent. Its recurring operations end with the daemon's last connection."""

    resource: Resource


class UnregisterResource(Struct, frozen=True):
    """Cancels the waiting and recurring operations of a resource, and forgets it."""

    resource_id: str


class Exec(Struct, frozen=True, kw_only=True):
    """Queues an operation of a registered resource. The reply's `rc` is the call id, and Executed follows."""

    resource_id: str
    action: str
    interval_ms: int = 0
    timeout_ms: int
    user_data: str = ""
    parameters: Mapping[str, str] = {}
    """The agent gets each with the prefix OCF_RESKEY_."""
    reports_every_run: bool = False
    """Otherwise a recurring operation reports only the changes of its result."""


class Cancel(Struct, frozen=True):
    """Cancels a recurring operation, or one that has not begun."""

    resource_id: str
    action: str
    interval_ms: int


class ListRecurring(Struct, frozen=True):
    """Asks for the recurring operations of all resources and clients."""


class Forward(Struct, frozen=True):
    """Passes an element with `lrmd_ipc_*` attributes to a tool on the remote host, or answers a shutdown request."""

    element: etree._Element


Request: TypeAlias = Register | Poke | RegisterResource | UnregisterResource | Exec | Cancel | ListRecurring | Forward


def encode(request: Request, message_id: int) -> bytes:
    """Return the payload for a request. Raises ValueError for text that XML cannot hold."""
    root = _element_of(request)
    root.set("lrmd_remote_msg_id", str(message_id))
    root.set("lrmd_remote_msg_type", "request")
    return etree.tostring(root, encoding="utf-8")


def _element_of(request: Request) -> etree._Element:
    match request:
        case Register():
            hello = {"lrmd_clientname": request.client_name, "lrmd_protocol_version": VERSION}
            return etree.Element("lrmd_command", hello, t="lrmd", lrmd_op="register", lrmd_is_ipc_provider="true")
        case Poke():
            return _command("lrmd_rsc_poke", 0, {})
        case RegisterResource(resource):
            agent = {"class": resource.agent_class, "type": resource.agent_type}
            provider = {"provider": resource.provider} if resource.provider else {}
            return _command("lrmd_rsc_register", _DROP_RECURRING, {"rsc_id": resource.id, **agent, **provider})
        case UnregisterResource():
            return _command("lrmd_rsc_unregister", 0, {"rsc_id": request.resource_id})
        case Exec():
            return _exec_command(request)
        case Cancel():
            which = {"rsc_id": request.resource_id, "rsc_action": request.action, "rsc_interval": request.interval_ms}
            return _command("lrmd_rsc_cancel", 0, which)
        case ListRecurring():
            return _command("lrmd_get_recurring", 0, {})
        case Forward(element):
            element.set("lrmd_op", "ipc_fwd")
            return element


def _command(operation: str, options: int, arguments: Mapping[str, object]) -> etree._Element:
    root = etree.Element("lrmd_command", t="lrmd", lrmd_op=operation, lrmd_callopt=str(options))
    attributes = {f"lrmd_{name}": str(value) for name, value in arguments.items()}
    etree.SubElement(etree.SubElement(root, "lrmd_calldata"), "lrmd_rsc", attributes)
    return root


def _exec_command(request: Exec) -> etree._Element:
    arguments = {
        "rsc_id": request.resource_id,
        "rsc_action": request.action,
        "rsc_userdata_str": request.user_data,
        "rsc_interval": min(request.interval_ms, INT_MAX),
        "timeout": min(request.timeout_ms, INT_MAX),
        "rsc_start_delay": 0,  # the daemon would hold up all operations of the resource for it
    }
    # A recurring operation that the daemon merges with another client's keeps that client, so it must notify all.
    of_recurring = 0 if request.reports_every_run else _NOTIFY_ONLY_CHANGES
    root = _command("lrmd_rsc_exec", of_recurring if request.interval_ms else _NOTIFY_ONLY_THIS_CLIENT, arguments)
    parameters = etree.SubElement(root[0][0], "attributes")
    for name, value in sorted(request.parameters.items()):
        if _ATTRIBUTE_NAME.fullmatch(name):
            parameters.set(name, value)
        else:
            etree.SubElement(parameters, "param", name=name, value=value)
    return root


# Replies and notifications -------------------------------------------------------------------------------------------


class Reply(Struct, frozen=True):
    message_id: int
    rc: int
    """A negative errno, 0, or the call id of an Exec."""
    call_id: int = 0
    """The number of requests that the daemon has received from all its clients."""
    version: str = ""
    """The daemon's protocol version, in the reply to Register."""
    recurring: tuple[Cancel, ...] = ()
    """The reply to ListRecurring, as the requests that would cancel those operations."""
    start_state: str = ""
    """The daemon's PCMK_node_start_state, in the reply to Register. Pacemaker 2.1.5 does not send it."""


class Executed(Struct, frozen=True, kw_only=True):
    """An operation has finished, or the result of a recurring one has changed. Another client may have requested it."""

    resource_id: str
    interval_ms: int
    call_id: int
    rc: int
    status: ExecutionStatus
    exit_reason: str = ""
    output: str = ""
    exec_ms: int = 0


class NewClient(Struct, frozen=True):
    """Another client has completed its TLS handshake with the daemon."""


class Proxied(Struct, frozen=True):
    """A message from a tool on the remote host, or the daemon's shutdown request."""

    element: etree._Element


class Unreadable(Struct, frozen=True):
    """A payload that is not well-formed XML, or exceeds a limit. The frames that follow it are unaffected."""

    reason: str


Incoming: TypeAlias = Reply | Executed | NewClient | Proxied | Unreadable


def decode(payload: bytes) -> Incoming | None:
    """Return the message in a payload, or None for a notification that connectd does not need.

    Raises ProtocolError for XML that is not a valid message.
    """
    text = payload.translate(_WITHOUT_CONTROLS).decode("utf-8", "replace").replace("\ufffe", "?").replace("\uffff", "?")
    try:
        _check_size(text)
        root = parse(text)
    except Refusal as refusal:
        return _salvage_result(text) or Unreadable(printable(refusal.rule)[:200])
    kind, operation = root.get("lrmd_remote_msg_type"), root.get("lrmd_op")
    if kind == "reply":
        return _reply(root)
    if kind != "notify":
        raise ProtocolError(f"invalid message <{printable(root.tag[:40])}>: expected a reply or a notification")
    if root.get("lrmd_ipc_op") is not None:
        return Proxied(root)
    if operation == "lrmd_rsc_new_client":
        return NewClient()
    return _executed(root) if operation == "lrmd_rsc_exec" else None


def _check_size(text: str) -> None:
    """Raise Refusal for XML whose tree would take too much memory or time to build."""
    if text.count("<") > MAX_TAGS:
        raise Refusal(Rc.DATA, f"a message exceeds the limit of {MAX_TAGS} tags")
    if text.count("=") > MAX_ATTRIBUTES:
        # Older versions of libxml2 compare each attribute of a tag with all others.
        counts = (min(tag.count("="), (tag.count('"') + tag.count("'")) // 2) for tag in text.split("<"))
        if sum(count * count for count in counts) > MAX_ATTRIBUTES**2:
            raise Refusal(Rc.DATA, "a message has too many attributes")


def _reply(root: etree._Element) -> Reply:
    recurring = tuple(
        Cancel(resource.get("lrmd_rsc_id", ""), each.get("lrmd_rsc_action", ""), _number(each, "rsc_interval"))
        for resource in root.iterchildren("lrmd_rsc")
        if len(resource.get("lrmd_rsc_id", "")) <= _LONGEST_ID
        for each in resource.iterchildren("lrmd_rsc_op")
    )
    version = printable(root.get("lrmd_protocol_version", "")[:20])
    start_state = printable(root.get("node_start_state", "")[:20])
    message_id, rc, call_id = _number(root, "remote_msg_id"), _number(root, "rc"), _number(root, "callid", "0")
    return Reply(message_id, rc, call_id, version, recurring, start_state)


def _salvage_result(text: str) -> Executed | None:
    """Return the result in a malformed notification, without the agent's output, or None if there is none.

    Pacemaker 2.1.5 stops escaping a value at its first character outside ASCII. Any agent that prints such a character
    and then a quotation mark would lose its result. The attributes that matter precede those with free text.
    """
    head = _RESULT_HEAD.match(text)
    if head is None:
        return None
    try:
        root = parse(f"{head[0]}/>")
    except Refusal:
        return None
    if reason := _EXIT_REASON.match(text, head.end()):
        root.set("lrmd_rsc_exit_reason", reason[1])
    return _executed(root) if root.get("lrmd_op") == "lrmd_rsc_exec" else None


def _executed(root: etree._Element) -> Executed:
    return Executed(
        resource_id=root.get("lrmd_rsc_id", ""),
        interval_ms=_number(root, "rsc_interval"),
        call_id=_number(root, "callid"),
        rc=_number(root, "exec_rc"),
        status=_STATUSES.get(_number(root, "exec_op_status"), "error"),
        exit_reason=root.get("lrmd_rsc_exit_reason", ""),
        output=root.get("lrmd_rsc_output", "").replace("\\n", "\n"),
        exec_ms=max(0, _number(root, "exec_time", "0")),
    )


def _number(root: etree._Element, name: str, default: str = "") -> int:
    text = root.get(f"lrmd_{name}", default)
    if not _NUMBER.fullmatch(text):
        raise ProtocolError(f"invalid lrmd_{name} '{printable(text[:40])}' in a message: expected a number")
    return int(text)
