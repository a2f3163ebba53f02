# SPDX-License-Identifier: GPL-2.0-or-later
"""Encode and decode messages as MessagePack with msgspec, which validates every field against its type.

Unknown fields are ignored and unknown message types are rejected, so a newer release may add fields to a message.
"""

from __future__ import annotations

from collections.abc import Callable
from types import ModuleType

import msgspec

from ha.apphbd import msg as apphbd_msg
from ha.attrd import msg as attrd_msg
from ha.ccm import msg as ccm_msg
from ha.cib import msg as cib_msg
from ha.crm import msg as crm_msg
from ha.haresources import msg as haresources_msg
from ha.heartbeat import msg as heartbeat_msg
from ha.ipc import hello
from ha.lib.machine import Message
from ha.logd import msg as logd_msg
from ha.lrm import msg as lrm_msg
from ha.pe import msg as pe_msg
from ha.remote import msg as remote_msg
from ha.rmd import msg as rmd_msg
from ha.stonith import msg as stonith_msg
from ha.te import msg as te_msg

MESSAGE_MODULES: tuple[ModuleType, ...] = (
    hello, logd_msg, apphbd_msg, rmd_msg, heartbeat_msg, ccm_msg, cib_msg,
    attrd_msg, lrm_msg, stonith_msg, pe_msg, te_msg, crm_msg, haresources_msg, remote_msg,
)  # fmt: skip

Data = bytes | bytearray | memoryview


class CodecError(ValueError):
    """The bytes are not a valid message. The text names the invalid part."""


def messages_of(module: ModuleType) -> tuple[type[Message], ...]:
    """Return the message types that a msg module defines, in source order, without their base class."""
    return tuple(
        value
        for value in vars(module).values()
        if isinstance(value, type)
        and issubclass(value, Message)
        and value.__module__ == module.__name__
        and value.__name__ != "Message"
    )


MESSAGES: tuple[type[Message], ...] = tuple(kind for module in MESSAGE_MODULES for kind in messages_of(module))

_encoder = msgspec.msgpack.Encoder()
_KNOWN = frozenset(MESSAGES)
_BY_TAG = {kind.__struct_config__.tag: kind for kind in MESSAGES}


def encode(message: Message) -> bytes:
    assert type(message) in _KNOWN, f"{type(message).__qualname__} is in no msg module that the codec knows"
    return _encoder.encode(message)


class _Tagged(msgspec.Struct):
    t: str


def _decode_by_tag(data: Data) -> object:
    tag = msgspec.msgpack.decode(data, type=_Tagged).t
    if tag not in _BY_TAG:
        raise msgspec.ValidationError(f"Invalid value {tag!r} - at `$.t`")
    return msgspec.msgpack.decode(data, type=_BY_TAG[tag])


def decode(data: Data, decoder: Callable[[Data], object] = _decode_by_tag) -> Message:
    """Return the message in `data`. Raises CodecError unless it is exactly one valid message.

    The default decoder prepares only the types that arrive, which suits a command. Daemons use `ha.ipc.codec`.
    """
    try:
        message = decoder(data)
    except (msgspec.DecodeError, RecursionError, UnicodeDecodeError) as error:
        raise CodecError(f"invalid message: {error}") from error
    assert isinstance(message, Message), type(message)
    return message
