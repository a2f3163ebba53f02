# SPDX-License-Identifier: GPL-2.0-or-later
"""Records on which node each systemd unit runs, or has last run. Its guard yields there while it is unmanaged.

The history cannot tell that after a reboot or a cleanup, so the record is beside those of `ha.crm.model.first_starts`.
"""

from __future__ import annotations

from collections.abc import Callable

from ha.cib.language.history import FIRST_STARTS
from ha.crm.core.dc.status_writer import StatusWriter
from ha.crm.model.first_starts import has_last_run, last_runs_in, with_last_run
from ha.crm.model.history import is_held
from ha.lrm.model.units import UNIT_CLASSES
from ha.lrm.msg import Resource


class LastRuns:
    def __init__(self, status: StatusWriter) -> None:
        self._status = status

    def review(self, resource: Resource) -> None:
        """Update the record after a change of the resource's history. It stays as it is while no node runs it."""
        if resource.agent_class not in UNIT_CLASSES:
            return
        status, name = self._status.copy, resource.id.partition(":")[0]
        records = {node: status.find(node, resource.id) for node in status.nodes}
        running = {node for node, record in records.items() if record and is_held(record.operations.values())}
        for node in status.nodes if running else ():
            text = status.nodes[node].attributes.get(FIRST_STARTS, "")
            if has_last_run(text, name) != (node in running):
                status.set_state(node, {FIRST_STARTS: with_last_run(text, name, is_here=node in running)})

    def on(self, node: str) -> set[str]:
        """Return the primitives that have last run on the node."""
        record = self._status.copy.nodes.get(node)
        return last_runs_in(record.attributes.get(FIRST_STARTS, "")) if record is not None else set()

    def keep_only(self, is_configured: Callable[[str], bool]) -> None:
        """Forget the deleted resources, so that a new one of the same name does not inherit the record."""
        status = self._status.copy
        for node, record in status.nodes.items():
            for name in sorted(name for name in self.on(node) if not is_configured(name)):
                text = with_last_run(record.attributes[FIRST_STARTS], name, is_here=False)
                status.set_state(node, {FIRST_STARTS: text})
