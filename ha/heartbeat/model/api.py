# SPDX-License-Identifier: GPL-2.0-or-later
"""Heartbeat's client protocol at the register socket (/run/heartbeat/register).

Each message in the stream is preceded by its length and a magic number, both 32 bits in host order. A request has
t=hbapi-req, reqtype, pid, uid, gid and from_id, which is the client's name, or its pid for an unnamed ("casual")
client. The response has t=hbapi-resp, the same reqtype, and result: OK; ok/more if more messages follow; or badreq or
fail, with failreason.

Any other message of a signed-on client goes to the clients of the same name on all nodes, or on the node `dest`.
Clients receive status, ifstat and hbapi-clstat as events.

Source: the API of Heartbeat 3.0.6, as observed.
"""

from __future__ import annotations

import struct
from collections.abc import Mapping

from msgspec import Struct

from ha.heartbeat.model.ha_cf import ApiAuth
from ha.heartbeat.model.wire import MAX_PACKET_BYTES

HEADER = struct.Struct("=II")
MAGIC = 0xABCD
MAX_API_MESSAGE_BYTES = MAX_PACKET_BYTES
MAX_API_CLIENTS = 100
MAX_API_QUEUED_BYTES = 4 * 1024 * 1024  # unsent; a client that falls further behind is disconnected

REQUEST, RESPONSE = "hbapi-req", "hbapi-resp"
OK, MORE, BAD_REQUEST, FAILED = "OK", "ok/more", "badreq", "fail"

PREFIX = "api-"
"""Prefixed to a client's name wherever it is used as a module name. No worker's name has this prefix."""

CASUAL = "anon"
"""The name of the apiauth rule for unnamed clients."""

ANYBODY = "default"
"""The name of the apiauth rule for named clients without a rule of their own."""

DEFAULT_APIAUTH: Mapping[str, ApiAuth] = {
    "ipfail": ApiAuth(uids=("hacluster",)),
    "ccm": ApiAuth(uids=("hacluster",)),
    "ping": ApiAuth(gids=("haclient",)),
    "lha-snmpagent": ApiAuth(uids=("root",)),
    CASUAL: ApiAuth(uids=("root",), gids=("haclient",)),
    ANYBODY: ApiAuth(uids=("root",)),
}


class ApiSend(Struct, frozen=True):
    """A request to the shell to send a message to the API client with this serial. It finishes without a result."""

    serial: int
    data: bytes


class ApiHangUp(Struct, frozen=True):
    """A request to the shell to close an API client's connection, after sending what is queued for it."""

    serial: int
