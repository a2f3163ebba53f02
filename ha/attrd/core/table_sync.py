# SPDX-License-Identifier: GPL-2.0-or-later
"""Loading the attribute table after a start, and repairing it when multicasts may have been missed.

Problem. attrd keeps its table in memory. A restart of attrd alone must lose no attribute, but a new incarnation of the
node, after a boot or a clean shutdown, must start without any.

Rule. attrd stores the node's incarnation on disk, to tell the two cases apart. It asks the other members for their
tables before it serves requests. After a restart without other members, it reads its attributes from the CIB.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from ha.attrd import model
from ha.attrd.core.cib_writer import CIB
from ha.attrd.core.context import Context
from ha.attrd.core.owner import Owner
from ha.attrd.core.remote_attributes import RemoteAttributes
from ha.attrd.core.saved_attributes import SavedAttributes
from ha.attrd.core.table import AttributeTable, spreads
from ha.attrd.msg import AskTable, Entry, Excerpt, Spread, Stamp, Table
from ha.ccm.msg import View, lives
from ha.cib.msg import Answer, Query
from ha.ipc.cluster_size import size_factor
from ha.lib.machine import Persist, Remote

LOAD_TIMEOUT_MS = 2_000
"""How long a starting attrd waits for the other members' tables, or for the CIB, before it continues without them."""

INCARNATION_KEY = "life"
"""The name under which the node incarnation that the attributes belong to is stored on disk."""


class TableSync:
    """Exchanges attribute tables with the other members, and decides when this attrd may serve requests."""

    def __init__(
        self, context: Context, table: AttributeTable, owner: Owner, saved: SavedAttributes, remote: RemoteAttributes
    ) -> None:
        self._context = context
        self._table = table
        self._owner = owner
        self._saved = saved
        self._remote = remote
        self.is_ready = False
        """The table has been loaded since attrd started, so requests can be served."""
        self._node_incarnation = self._stored_incarnation = ""
        self._is_restart = False
        """Only attrd has restarted: the node is still in the same incarnation."""
        self._awaited: dict[str, AskTable] = {}
        """The unanswered requests for tables, by member. They are resent when a worker on their way restarts."""
        self._awaits_cib = False

    @property
    def is_loading(self) -> bool:
        """True while the initial load waits for a member's table or for the CIB."""
        return bool(self._awaited and not self.is_ready) or self._awaits_cib

    @property
    def awaits_tables(self) -> bool:
        return bool(self._awaited)

    @property
    def query_id(self) -> str:
        """The request id of the query for this node's attributes in the CIB."""
        return f"attrd-{self._context.incarnation}-own"

    def load(self, persisted: Mapping[str, bytes]) -> None:
        """Read the node incarnation that the previous attrd stored."""
        self._stored_incarnation = persisted.get(INCARNATION_KEY, b"").decode("utf-8", "replace")

    # The initial load ------------------------------------------------------------------------------------------------

    def begin_loading(self, view: View) -> None:
        """Ask the members of `view` for their tables. After a restart without other members, ask the CIB."""
        if not self._awaited and not self._awaits_cib:
            self._context.arm_in("gather", LOAD_TIMEOUT_MS * size_factor(len(view.members)))
        self._node_incarnation = lives(view.members).get(self._context.node, "")
        self._is_restart = bool(self._node_incarnation) and self._node_incarnation == self._stored_incarnation
        if self._is_restart or any(node not in view.names() for node in self._awaited):
            self._remote.request_comparison()  # no remaining member may know the attributes of remote nodes
        self._awaited = dict.fromkeys(self._context.other_members(), AskTable())
        self._awaits_cib = self._is_restart and not self._awaited
        self.request_tables()
        self.query_cib()
        self._finish_loading_if_complete()

    def query_cib(self) -> None:
        """Ask the cib for this node's attributes, if the initial load still needs them."""
        if self._awaits_cib:
            self._context.send(CIB, Query(request_id=self.query_id, xpath=model.state_path(self._context.node)))

    def on_cib_answer(self, message: Answer) -> None:
        """Add this node's attributes from the CIB to the table, with the lowest stamp so that any update wins."""
        if not self._awaits_cib:
            return
        self._awaits_cib = False
        if message.rc == 0:
            try:
                pairs = model.read_state(message.xml)
            except ValueError as error:
                self._context.log("error", f"cannot read this node's attributes from the CIB: {error}")
                pairs = {}
            for name, (set_id, value) in pairs.items():
                self._table.add_if_absent(Entry(self._context.node, name, value, Stamp(), set_id))
        self._finish_loading_if_complete()

    def on_load_timeout(self) -> None:
        """Start serving requests although some answers are still missing."""
        if not self.is_ready:
            absent = sorted(self._awaited) + (["the CIB"] if self._awaits_cib else [])
            self._context.log(
                "warning",
                f"no answer from {', '.join(absent)} in time; continuing with node attributes that may be incomplete",
            )
            self._remote.request_comparison()
            self._finish_loading()

    def _finish_loading_if_complete(self) -> None:
        if not self.is_ready and self._context.view is not None and not self._awaited and not self._awaits_cib:
            self._finish_loading()

    def _finish_loading(self) -> None:
        """Become ready: drop the attributes of an earlier node incarnation, and write the owned ones to the CIB."""
        assert not self.is_ready
        self.is_ready = True
        self._awaits_cib = False
        self._context.disarm("gather")
        self._remote.send_due()
        if self._is_restart:
            # If ccm exited together with the previous attrd, only some members have that attrd's last multicasts.
            self.exchange_tables(self._context.other_members())
        else:
            # Transient attributes end with the node incarnation, even if other members still hold them.
            self._owner.clear(self._context.node)
            self._saved.restore()
            self._context.emit(Persist(INCARNATION_KEY, self._node_incarnation.encode()))
        self._owner.write_all()

    # Exchanging tables -----------------------------------------------------------------------------------------------

    def request_tables(self, only: str = "") -> None:
        """Send the unanswered requests for tables, to all members concerned or to the member `only`."""
        awaited = {node: request for node, request in sorted(self._awaited.items()) if only in ("", node)}
        if awaited and self._is_restart and not self.is_ready:
            self._context.multicast(AskTable())  # a multicast is delivered after all those of the previous attrd
        else:
            for node, request in awaited.items():
                self._context.send_to_attrd(node, request)

    def exchange_tables(self, nodes: Iterable[str], *, mutual: bool = True) -> None:
        """Request the tables of members that may have received other multicasts. If `mutual`, they request ours too."""
        for node in nodes:
            if mutual or node not in self._awaited:
                self._awaited[node] = AskTable(mutual=mutual)
                self.request_tables(node)

    def forget_departed(self) -> None:
        """Stop waiting for the tables of nodes that are not members of the current view."""
        members = self._context.other_members()
        self._awaited = {node: request for node, request in self._awaited.items() if node in members}

    def on_ask_table(self, sender: Remote, message: AskTable) -> None:
        """Send the table to the member that asks for it, and request that member's table if it wants an exchange."""
        if message.mutual and sender.node in self._context.other_members():
            self.exchange_tables([sender.node], mutual=False)
        if sender.node == self._context.node:
            return
        cleared = dict(sorted(self._table.cleared.items()))
        if message.only:
            entries = list(filter(None, map(self._table.entries.get, message.only)))
            self._context.send_to_attrd(sender.node, Excerpt(entries=entries, cleared=cleared))
        else:
            table = Table(entries=self._table.sorted_entries(), cleared=cleared, knows_utilization=True)
            self._context.send_to_attrd(sender.node, table)

    def on_table(self, sender: Remote, message: Table) -> None:
        """Merge a member's table, overriding values that it still holds from an earlier incarnation of this node."""
        if self.is_ready and not self._is_restart and (newer := self._table.override_stale(message.entries)):
            self._merge(Spread(entries=newer))  # the sender was unreachable when this incarnation began
            for spread in spreads(newer):
                self._context.multicast(spread)
        self._merge(message)
        self._context.knows_utilization[sender.node] = message.knows_utilization
        self._awaited.pop(sender.node, None)
        self._finish_loading_if_complete()

    def on_spread(self, sender: Remote, message: Spread) -> None:
        self._merge(message)

    def _merge(self, message: Spread | Table) -> None:
        """Merge received values into the table, and write those that have changed to the CIB if this node owns them."""
        changed = self._table.merge(message.entries, message.cleared)
        if self.is_ready:
            self._owner.restart_delays(changed)
            self._owner.write_owned(changed, self._context.now)
