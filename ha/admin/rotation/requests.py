# SPDX-License-Identifier: GPL-2.0-or-later
"""The requests of a key rotation, and their answers. No answer contains a secret."""

from __future__ import annotations

from typing import TypeAlias

from msgspec import Struct

from ha.heartbeat.model.authkeys import Key, Method


class Numbers(Struct, frozen=True):
    signing: int
    accepted: frozenset[int]


class GetKeys(Struct, frozen=True, tag=True):
    """The answer is Keys. It fails while a node is away."""


class Keys(Struct, frozen=True):
    numbers: Numbers
    method: Method
    """That of the signing key."""


class ChangeKeys(Struct, frozen=True, tag=True):
    """Change authkeys if it is still as `before`, and wait until the node uses it."""

    before: Numbers
    after: Numbers
    new: Key


class CheckCorosync(Struct, frozen=True, tag=True):
    """The answer is a digest of corosync's settings. It fails while a node is away, or if a reload cannot work."""


class StoreCorosyncKey(Struct, frozen=True, tag=True):
    key: bytes


class VerifyCorosyncKey(Struct, frozen=True, tag=True):
    key: bytes


class ReloadCorosync(Struct, frozen=True, tag=True):
    """Make corosync read its files again on all nodes."""


Request: TypeAlias = GetKeys | ChangeKeys | CheckCorosync | StoreCorosyncKey | VerifyCorosyncKey | ReloadCorosync
