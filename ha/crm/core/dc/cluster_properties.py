# SPDX-License-Identifier: GPL-2.0-or-later
"""Writes what the DC maintains outside the status: quorum, the DC's id, the node list and some cluster options."""

from __future__ import annotations

from typing import Any

from lxml import etree

import ha
from ha.cib.language.option import Option
from ha.cib.language.option_sets import BOOTSTRAP_SET
from ha.cib.language.options import ClusterOptions
from ha.cib.language.xml_text import quoteattr
from ha.crm.core.dc.shared_parts import SharedParts
from ha.crm.core.dc.survivor import Survival
from ha.crm.core.member.local_state import LocalState
from ha.crm.core.member.watchdog_lease import WatchdogLease
from ha.crm.model import COMPATIBLE_WITH

DC_VERSION = f"{COMPATIBLE_WITH}-heartbeat{ha.__version__}"
PANIC = "no-quorum-panic"
"""The scheduler treats no-quorum-policy=fence as stop unless this attribute of <cib> is 1."""


class ClusterProperties:
    def __init__(self, local: LocalState, shared: SharedParts, lease: WatchdogLease, survival: Survival) -> None:
        self._context, self._membership, self._configuration = local.context, local.membership, local.configuration
        self._cib, self._status, self._triggers = shared.cib, shared.status, shared.triggers
        self._lease, self._survival = lease, survival
        self._root_attributes: dict[str, str] = {}
        self.is_quorum_ending = False
        """Shutdowns are about to end quorum, and the scheduler must already do without it (`last_quorum`)."""

    def set_quorum_ending(self, is_ending: bool) -> None:
        was_ending, self.is_quorum_ending = self.is_quorum_ending, is_ending
        if is_ending != was_ending and self._cib.is_ready:
            self.write()

    def load(self, cib: etree._Element) -> None:
        self._root_attributes = {name: cib.get(name, "") for name in ("have-quorum", "dc-uuid")}
        if cib.get(PANIC) is not None:
            self._root_attributes[PANIC] = cib.get(PANIC, "")

    def write(self) -> None:
        """Write the values that differ from the CIB. Without quorum the configuration cannot be changed."""
        view = self._membership.required_view()
        self._survival.review()
        if self._survival.reports_quorum:
            self._status.flush()  # have-quorum alone would mean real quorum
        has_quorum = (view.quorate and not self.is_quorum_ending) or self._survival.reports_quorum
        wanted = {"have-quorum": "1" if has_quorum else "0", "dc-uuid": self._status.node_id(self._context.node)}
        if self._must_fence_own_nodes() or PANIC in self._root_attributes:
            wanted[PANIC] = "1" if self._must_fence_own_nodes() else "0"
        if wanted != self._root_attributes:
            self._root_attributes = wanted
            text = "".join(f" {name}={quoteattr(value)}" for name, value in wanted.items())
            self._cib.write("modify", xpath="/cib", xml=f"<cib{text}/>")
            self._triggers.request_run(f"have-quorum={wanted['have-quorum']}")
        if view.quorate:
            self._add_missing_nodes()
            self._write_options()

    def _must_fence_own_nodes(self) -> bool:
        """Return True if no-quorum-policy=fence applies, because this partition has lost its quorum by a failure.

        One of two nodes, or a partition with a tie-breaker, may be about to regain quorum, and only stops.
        """
        return (
            self._configuration.current.options.no_quorum_policy == "fence"
            and self._membership.has_lost_quorum_by_failure
            and len(self._membership.nodes) > 2
            and not self._context.settings.has_tie_breaker
        )

    def _add_missing_nodes(self) -> None:
        missing = [node for node in self._membership.members if node not in self._configuration.current.node_ids]
        nodes = "".join(f"<node id={quoteattr(self._status.node_id(n))} uname={quoteattr(n)}/>" for n in missing)
        if nodes:
            self._cib.write("modify", scope="nodes", xml=f"<nodes>{nodes}</nodes>")

    def _write_options(self) -> None:
        """Write the options that describe the cluster to clients, and have-watchdog for the scheduler."""
        options, uses_watchdog = self._configuration.current.options, self._lease.is_used_in_cluster
        settings = self._context.settings
        wanted: dict[Option[Any], str] = {
            ClusterOptions.dc_version: DC_VERSION,
            ClusterOptions.cluster_infrastructure: settings.layer,
        }
        if settings.cluster and options.given(ClusterOptions.cluster_name) is None:
            wanted[ClusterOptions.cluster_name] = settings.cluster
        if uses_watchdog or (uses_watchdog is False and options.given(ClusterOptions.have_watchdog) is not None):
            wanted[ClusterOptions.have_watchdog] = "true" if uses_watchdog else "false"
        pairs = "".join(
            f'<nvpair id="{BOOTSTRAP_SET}-{option.name}" name="{option.name}" value={quoteattr(value)}/>'
            for option, value in wanted.items()
            if options.given(option) != value
        )
        if pairs:
            property_set = f'<cluster_property_set id="{BOOTSTRAP_SET}">{pairs}</cluster_property_set>'
            self._cib.write("modify", scope="crm_config", xml=f"<crm_config>{property_set}</crm_config>")
