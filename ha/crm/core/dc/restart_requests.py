# SPDX-License-Identifier: GPL-2.0-or-later
"""Follows the operators' restart requests (`ha.cib.language.restart_requests`), which the scheduler carries out.

Problem. The scheduler cannot restart a resource that is unmanaged, or whose stop is blocked. The request would wait,
and cause an outage when the obstacle is removed, perhaps days later.

Rule. A request that is still open when the DC is idle is withdrawn. So is every request when a member has an earlier
release, which is about to become the DC and would leave the request until its upgrade.
"""

from __future__ import annotations

from ha.cib.language.history import LAST
from ha.cib.language.restart_requests import RESTART, WITHDRAWN, restart_mark
from ha.cib.language.values import compare_versions
from ha.crm.core.dc.restarts import Restarts
from ha.crm.core.dc.shared_parts import SharedParts
from ha.crm.core.member.local_state import LocalState
from ha.crm.model.restart_requests import RESTARTS_SINCE


class RestartRequests:
    def __init__(self, local: LocalState, shared: SharedParts, restarts: Restarts) -> None:
        self._context, self._membership, self._feature_sets = local.context, local.membership, local.feature_sets
        self._status, self._triggers, self._restarts = shared.status, shared.triggers, restarts
        self._open: set[tuple[str, str]] = set()
        """The node and resource of each request that was open at the last review."""

    def review(self, *, is_idle: bool) -> None:
        """Log new requests, and withdraw the open ones if the DC has nothing left to do."""
        requested = self._status.copy.restart_requests()
        for node, name in sorted(requested - self._open):
            self._context.log("notice", f"the restart of {name} on {node} is requested")
        if requested != self._open:
            self._restarts.excuse()
        self._open = requested
        if requested and (reason := self._obstacle(is_idle=is_idle)):
            for node, name in sorted(requested):
                self._withdraw(node, name, reason)
            self._triggers.request_run("a restart is withdrawn")  # resources that depend on it may have stopped already

    def _obstacle(self, *, is_idle: bool) -> str:
        """Return why the open requests will not be carried out, or ""."""
        for node in self._membership.members:
            if compare_versions(self._feature_sets.of(node), RESTARTS_SINCE) < 0:
                return f"{node} runs an earlier release"
        return "the cluster cannot stop and start it now" if is_idle else ""

    def _withdraw(self, node: str, name: str, reason: str) -> None:
        record = self._status.copy.nodes[node].resources[name]
        entry = record.operations[name + LAST]
        self._status.copy.put(node, record.resource, [{**entry, RESTART: restart_mark(WITHDRAWN, entry)}])
        self._status.make_durable()
        self._context.log("warning", f"withdrew the restart of {name} on {node}: {reason}")
