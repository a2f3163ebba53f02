# SPDX-License-Identifier: GPL-2.0-or-later
"""Keeps the table and the CIB in agreement about the attributes of remote nodes.

Problem. A remote node has no attrd that would restore or clear its attributes. The table may lack attributes that only
the CIB still has, after all attrds that knew them were restarted or lost. The CIB may hold attributes that were
cleared, after a merge of partitions or the loss of the owner.

Rule. At these moments the owner reads the attributes of all remote nodes from the CIB. One that the table lacks is
adopted, unless its node has been cleared. In that case it is removed from the CIB.
"""

from __future__ import annotations

from ha.attrd import model
from ha.attrd.core.cib_writer import CIB, NO_SUCH
from ha.attrd.core.context import Context
from ha.attrd.core.owner import Owner
from ha.attrd.core.table import AttributeTable, spreads
from ha.attrd.msg import Entry, Stamp
from ha.cib.msg import Answer, Query


class RemoteAttributes:
    def __init__(self, context: Context, table: AttributeTable, owner: Owner) -> None:
        self._context = context
        self._table = table
        self._owner = owner
        self._is_due = False
        self._has_compared = False
        self._is_connected = False
        self._serial = 0
        self.query_id = ""
        """The id of the unanswered query, or ""."""

    @property
    def is_restoring(self) -> bool:
        """True while the first query is unanswered. An increment would start from 0 until then."""
        return bool(self.query_id) and not self._has_compared

    def set_connected(self, connected: bool) -> None:
        """Record whether the cib is connected. A query that it has not answered is lost."""
        self._is_connected = connected
        self._is_due |= bool(self.query_id)
        self.query_id = ""

    def request_comparison(self) -> None:
        """Compare the table with the CIB as soon as this attrd owns the remote nodes."""
        self._is_due = True

    def on_view(self) -> None:
        """Request a comparison if any remote node has or had attributes."""
        nodes = {*self._table.nodes(), *self._table.cleared}
        self._is_due |= any(self._context.may_be_remote(node) for node in nodes)

    def send_due(self) -> None:
        """Query the CIB if a comparison is due."""
        if self._is_due and self._is_connected and not self.query_id and self._context.owns_remote_nodes:
            self._is_due = False
            self._serial += 1
            self.query_id = f"attrd-{self._context.incarnation}-remote-{self._serial}"
            self._context.send(CIB, Query(request_id=self.query_id, xpath=model.REMOTE_SETS_PATH))

    def on_answer(self, message: Answer) -> None:
        """Adopt or remove the attributes that only the CIB has."""
        self.query_id, self._has_compared = "", True
        unknown = [entry for entry in self._read(message) if (entry.node, entry.name) not in self._table.entries]
        adopted = [entry for entry in unknown if entry.node not in self._table.cleared]
        self._table.merge(adopted, {})
        for spread in spreads(adopted):
            self._context.multicast(spread)
        cleared = [(entry.node, entry.name) for entry in unknown if entry.node in self._table.cleared]
        for node, name in cleared:
            self._table.add_if_absent(Entry(node, name, None, Stamp()))
        self._owner.write_owned(cleared, self._context.now)

    def _read(self, message: Answer) -> list[Entry]:
        """Return the attributes in the answer, with the lowest stamp so that any update wins."""
        if message.rc == NO_SUCH:
            return []
        reason = message.reason
        if message.rc == 0:
            try:
                return [
                    Entry(node, name, value, Stamp(), set_id)
                    for node, pairs in model.read_remote_sets(message.xml).items()
                    for name, (set_id, value) in pairs.items()
                ]
            except ValueError as error:
                reason = str(error)
        self._context.log("error", f"cannot read the attributes of remote nodes from the CIB: {reason}")
        return []
