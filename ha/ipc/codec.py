# SPDX-License-Identifier: GPL-2.0-or-later
"""The codec of `ha.ipc.messages` for daemons, with one decoder for all message types.

That decoder reads a message in one pass. It takes long to prepare, but rmd does that once, for all its workers.
"""

from __future__ import annotations

from typing import Any, Union

import msgspec

from ha.ipc import messages
from ha.ipc.messages import MESSAGES, CodecError, Data, encode
from ha.lib.machine import Message

__all__ = ["MESSAGES", "CodecError", "decode", "encode"]

_decoder: msgspec.msgpack.Decoder[Any] = msgspec.msgpack.Decoder(Union[MESSAGES])  # noqa: UP007 (made from a tuple)


def decode(data: Data) -> Message:
    """Return the message in `data`. Raises CodecError unless it is exactly one valid message."""
    return messages.decode(data, _decoder.decode)
