# SPDX-License-Identifier: GPL-2.0-or-later
"""One request of a tool on a remote host, and the messages that go back to the host."""

from __future__ import annotations

from collections.abc import Callable

from lxml import etree
from msgspec import Struct

from ha.cib.language.values import integer

Element = etree._Element
SendToHost = Callable[[str, Element], None]

MAX_NAME_LENGTH = 256
"""The longest name of a session, node, resource or operation."""
_AWAITS_RESPONSE = 0x200


class Refused(Exception):
    """A request cannot be served, and its protocol has no reply for that. The tool is disconnected, so it fails."""


class Session:
    """One connection of a tool to one of Pacemaker's daemons, its `server`."""

    def __init__(self, node: str, identity: str, server: str, send: SendToHost) -> None:
        self.node, self.identity, self.server = node, identity, server
        self._send = send
        self.is_open = True
        self.follows_cib = False

    def send(self, operation: str, message: Element | None = None, message_id: int | None = None) -> None:
        """Send the daemon an operation for this session, unless the session has ended."""
        if not self.is_open:
            return
        envelope = etree.Element(
            "lrmd_ipc_proxy", lrmd_op="ipc_fwd", lrmd_ipc_op=operation, lrmd_ipc_session=self.identity
        )
        if message_id is not None:
            envelope.set("lrmd_ipc_msg_id", str(message_id))
        if message is not None:
            etree.SubElement(envelope, "lrmd_ipc_msg").append(message)
        self._send(self.node, envelope)

    def disconnect(self) -> None:
        self.send("destroy")
        self.is_open = False


class Call(Struct):
    """A tool's request. `size` is its length in bytes."""

    session: Session
    request: Element
    message_id: int
    awaits_response: bool
    """The tool is blocked until it gets a response. Otherwise it reads events."""
    size: int

    @property
    def node(self) -> str:
        return self.session.node

    def reply(self, message: Element) -> None:
        """Send the result, as a response if the tool waits for one and as an event otherwise."""
        if self.awaits_response:
            self.awaits_response = False
            self.session.send("response", message, self.message_id)
        else:
            self.session.send("event", message)

    def acknowledge(self) -> None:
        """Release the tool if it waits for a response."""
        if self.awaits_response:
            self.reply(etree.Element("ack", status="0"))


def read_call(session: Session, envelope: Element) -> Call:
    """Return the request in the daemon's message. Raises Refused if there is none."""
    request = envelope.find("lrmd_ipc_msg/*")
    if request is None:
        raise Refused("the request is empty")
    awaits_response = bool(number_in(envelope, "lrmd_ipc_msg_flags") & _AWAITS_RESPONSE)
    size = len(etree.tostring(request, encoding="utf-8"))
    return Call(session, request, number_in(envelope, "lrmd_ipc_msg_id"), awaits_response, size)


def name_in(element: Element, attribute: str) -> str:
    """Return a short attribute, or "" if it is missing. Raises Refused if it is too long."""
    name = element.get(attribute, "")
    if len(name) > MAX_NAME_LENGTH:
        raise Refused(f"{attribute} has {len(name)} characters; the limit is {MAX_NAME_LENGTH}")
    return name


def number_in(element: Element, attribute: str) -> int:
    """Return an integer attribute, or 0 if it is missing or invalid. Raises Refused if it is too long."""
    return integer(name_in(element, attribute)) or 0


def wrapped(message: Element, tag: str, content: Element) -> Element:
    """Add `content` to a message inside a new child `tag`, and return the message."""
    etree.SubElement(message, tag).append(content)
    return message
