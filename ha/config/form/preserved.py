# SPDX-License-Identifier: GPL-2.0-or-later
"""What stays in the configuration although the file lacks it: temporary state, and what the cluster itself writes."""

from __future__ import annotations

from lxml import etree

from ha.cib.language.acceptances import is_acceptance
from ha.cib.language.databases import is_replication_attribute, is_replication_option
from ha.cib.language.drbd_bans import DRBD_BAN_PREFIX
from ha.cib.language.options import REFRESH_STAMP, ClusterOptions

_STAMPS = frozenset((ClusterOptions.dc_version.name, ClusterOptions.cluster_infrastructure.name, REFRESH_STAMP))
"""Cluster options that record facts and configure nothing. An export leaves them out, as they would go stale."""
RESOURCE_TAGS = ("primitive", "template", "group", "clone", "master", "bundle")
CLONE_TAGS = ("clone", "master")

_OPTIONS = {
    *ClusterOptions.cluster_name.names, *ClusterOptions.have_watchdog.names, *ClusterOptions.maintenance_mode.names,
    *ClusterOptions.fencing_disarmed_until_s.names, *ClusterOptions.resource_drill_interval_ms.names,
}  # fmt: skip
_NODE_ATTRIBUTES = ("standby", "maintenance")
_META_ATTRIBUTES = ("target-role", "maintenance")
_PROMOTION_SCORE_PREFIX = "master-"
_CONSTRAINT_PREFIXES = ("cli-prefer-", "cli-ban-", DRBD_BAN_PREFIX)
"""Moves, bans, and the constraints with which DRBD keeps outdated data from being promoted."""


def is_record(name: str | None) -> bool:
    """Return True for a pair among the cluster options that configures nothing: a stamp, or an accepted warning."""
    return name in _STAMPS or is_acceptance(name)


def is_preserved_pair(owner_tag: str, set_tag: str, name: str) -> bool:
    if owner_tag == "crm_config":
        return name in _OPTIONS or is_record(name) or is_replication_option(name)
    if owner_tag == "node" and set_tag == "instance_attributes":
        return name in _NODE_ATTRIBUTES or name.startswith(_PROMOTION_SCORE_PREFIX) or is_replication_attribute(name)
    return owner_tag in RESOURCE_TAGS and set_tag == "meta_attributes" and name in _META_ATTRIBUTES


def is_temporary_constraint(element: etree._Element) -> bool:
    return element.tag == "rsc_location" and element.get("id", "").startswith(_CONSTRAINT_PREFIXES)
