# SPDX-License-Identifier: GPL-2.0-or-later
"""Attributes that outlast a restart of the cluster software on a node whose resources keep running.

Agents set attributes such as promotion scores in their recurring monitors. Without the saved scores, the scheduler
would demote a promoted database before its first monitor had run.
"""

from __future__ import annotations

from collections.abc import Mapping

import msgspec
from msgspec.structs import replace

from ha.attrd import model
from ha.attrd.core.context import Caller, Context
from ha.attrd.core.table import AttributeTable, spreads
from ha.attrd.model import STORAGE_KEY, Saved
from ha.attrd.msg import KeepAttributes
from ha.lib.machine import Persist


class SavedAttributes:
    """Saves this node's attributes when it leaves the cluster, and restores them if it returns without a reboot."""

    def __init__(self, context: Context, table: AttributeTable, boot_id: str) -> None:
        self._context = context
        self._table = table
        self._boot_id = boot_id
        self._saved = Saved()

    def load(self, persisted: Mapping[str, bytes]) -> None:
        """Read the attributes that an earlier attrd saved. Damaged data is logged and ignored."""
        data = persisted.get(STORAGE_KEY, b"")
        try:
            self._saved = msgspec.json.decode(data, type=Saved) if data else Saved()
        except msgspec.MsgspecError as error:
            self._context.log("error", f"cannot read the attributes that were saved before this node left: {error}")

    def on_keep(self, sender: Caller, message: KeepAttributes) -> None:
        """Save the promotion scores of the resources that keep running, or all attributes that agents have set."""
        entries = [
            self._table.entries[key]
            for key in self._table.public(self._table.keys_of(self._context.node))
            if self._table.value(key) is not None
            and model.is_of_agents(key[1])
            and (message.all or model.is_promotion_of(key[1], message.resources))
        ]
        if self._table.value((self._context.node, model.STOPPING)) is not None:
            entries = [entry for entry in entries if entry.name != "standby"]  # it was set only for this stop
        self._context.emit(Persist(STORAGE_KEY, msgspec.json.encode(Saved(self._boot_id, entries))))

    def restore(self) -> None:
        """Set the saved attributes again unless the node has rebooted, and delete the saved copy in either case."""
        saved, self._saved = self._saved, Saved()
        if not saved.entries:
            return
        self._context.emit(Persist(STORAGE_KEY, b""))
        if saved.boot_id == self._boot_id:
            entries = [replace(entry, stamp=self._table.next_stamp()) for entry in saved.entries]
            self._table.merge(entries, {})
            for spread in spreads(entries):
                self._context.multicast(spread)
