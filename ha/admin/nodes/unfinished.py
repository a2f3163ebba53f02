# SPDX-License-Identifier: GPL-2.0-or-later
"""The commands that have begun on this node, and have not finished.

The machines show which steps remain. The record only tells the last steps of a command from a request that makes no
sense, such as to replace a node that is online.
"""

from __future__ import annotations

from typing import Literal, TypeAlias

from msgspec import Struct

from ha.admin.kit.server import load_record, store_record
from ha.lib import whole_file
from ha.root import Root

Verb: TypeAlias = Literal["init", "add-node", "replace-node", "remove-node"]


class Begun(Struct, frozen=True):
    verb: Verb
    keeps_standby: bool = False
    """The node was in standby before the command."""
    arguments: str = ""


class _Record(Struct, frozen=True):
    by_node: dict[str, Begun]


class Unfinished:
    """The record for one node. Methods raise ClientError and OSError."""

    def __init__(self, root: Root, verb: Verb, node: str) -> None:
        self._path, self._verb, self._node = root.state_dir / "changing-nodes.json", verb, node

    def load(self) -> Begun | None:
        begun = self._all().get(self._node)
        return begun if begun is not None and begun.verb == self._verb else None

    def begin(self, *, keeps_standby: bool = False, arguments: str = "") -> None:
        store_record(self._path, _Record(self._all() | {self._node: Begun(self._verb, keeps_standby, arguments)}))

    def end(self) -> None:
        if others := {node: each for node, each in self._all().items() if node != self._node}:
            store_record(self._path, _Record(others))
        elif self._path.exists():
            self._path.unlink()
            whole_file.sync_folder(self._path.parent)

    def _all(self) -> dict[str, Begun]:
        return record.by_node if (record := load_record(self._path, _Record)) else {}
