# SPDX-License-Identifier: GPL-2.0-or-later
"""A tie-breaker's register: one record outside the cluster, which is read whole and replaced by compare-and-swap.

It can be a shared folder, an HTTP or S3 object, or an etcd key. `ha.ccm.core.tie_breaker` explains its use.
"""

from __future__ import annotations

from typing import TypeAlias

import msgspec

GRANT_LIMIT_BYTES = 64 << 10
"""A larger record is rejected as invalid. 256 members need 27 KB."""


class Grant(msgspec.Struct, frozen=True, kw_only=True):
    """The record in a tie-breaker's register: the half that was last granted quorum."""

    format: int = 1
    nodes: tuple[str, ...]
    """All nodes of the cluster by version `node_list` of the node list. A register serves one cluster."""
    instance: int
    """The instance of the view that was granted quorum."""
    base: int
    """The instance of the view with quorum that the half came from."""
    life: str
    """The incarnation of the coordinator that made the claim."""
    members: dict[str, str]
    """The incarnation of each node of the half."""
    node_list: int = 0


class GrantError(ValueError):
    """The register's record is not a valid Grant. The text gives the cause."""


_decoder = msgspec.json.Decoder(Grant)


def encode(grant: Grant) -> bytes:
    return msgspec.json.encode(grant)


def decode(data: bytes) -> Grant:
    """Parse a register's record. Raises GrantError if it is too long, malformed or of an unknown format version."""
    if len(data) > GRANT_LIMIT_BYTES:
        raise GrantError(f"over {GRANT_LIMIT_BYTES} bytes")
    try:
        grant = _decoder.decode(data)
    except (msgspec.MsgspecError, UnicodeDecodeError) as error:
        raise GrantError(str(error)) from error
    if grant.format != 1:
        raise GrantError(f"unsupported format {grant.format}: expected 1")
    return grant


class ReadRegister(msgspec.Struct, frozen=True):
    """A request to read the tie-breaker's register. It finishes with Contents or Failed."""


class WriteRegister(msgspec.Struct, frozen=True):
    """A request to write `data` to the register if it still has `version` ("" for an empty register).

    It finishes with Written, with Outdated if another node wrote first, or with Failed. After Failed the outcome is
    unknown, and the register must be read again.
    """

    version: str
    data: bytes


class Contents(msgspec.Struct, frozen=True):
    """The register's data, and the version that identifies it. Both are empty if it was never written."""

    version: str
    data: bytes


class Written(msgspec.Struct, frozen=True):
    pass


class Outdated(msgspec.Struct, frozen=True):
    pass


class Failed(msgspec.Struct, frozen=True):
    """A register operation has failed. `reason` is one line for the operator that names the operation."""

    reason: str


ReadOutcome: TypeAlias = Contents | Failed
WriteOutcome: TypeAlias = Written | Outdated | Failed
