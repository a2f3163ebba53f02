# SPDX-License-Identifier: GPL-2.0-or-later
"""The attributes that Pacemaker knows and that nothing here acts on, and the names that need no warning.

`ha config check` names each one that is set, and docs/reference/options.md lists them. Remove a row when its attribute
gets an effect. For cluster options, the mark is `has_effect=False` in `ha.cib.language.options`. For meta attributes,
it is `no_effect` in `ha.cib.language.meta_attributes`.
"""

from __future__ import annotations

from collections.abc import Mapping

from ha.cib.language import meta_attributes
from ha.cib.language.meta_attribute import Topic
from ha.cib.language.meta_attributes import Table, about
from ha.cib.language.tickets import FORMER_EXPIRY_OPTION


def _reasons(table: Table) -> Mapping[str, str]:
    return {name: row.no_effect for name, row in table.items() if row.no_effect}


CIB_ATTRIBUTES: Mapping[str, str] = dict.fromkeys(
    ("remote-tls-port", "remote-clear-port"), "administer the cluster through ssh or the HTTP API"
)
"""Attributes of <cib>. They open Pacemaker's port for commands with CIB_server."""
RESOURCE_META = _reasons(meta_attributes.RESOURCE_META)
OPERATION = _reasons(meta_attributes.OPERATION_META)
"""Operation attributes, whether they are XML attributes of <op>, its meta attributes, or operation defaults."""
OPERATION_META: Mapping[str, str] = dict.fromkeys(
    ("enabled", "interval", "role"), "it counts only as an attribute of the operation itself"
)
"""Operation attributes that have no effect among meta attributes and operation defaults."""
ALERT_META = _reasons(meta_attributes.ALERT_META)
FENCE_DEVICE: Mapping[str, str] = {
    "detect-power-off": "set it as a meta attribute of the device",
    "priority": "use fencing levels to order devices",
    "provides": "set it as a meta attribute of the device",
    "stonith-timeout": "set pcmk_reboot_timeout or pcmk_off_timeout, or the cluster option",
}
"""Parameters of fence devices."""

ONLY_FOR_CLONES = frozenset(about(Topic.CLONE))
"""Meta attributes that have no effect on a primitive or group, because only a clone reads them."""
ONLY_FOR_GROUPS = frozenset(about(Topic.GROUP))
"""Meta attributes that have no effect on a primitive. A clone reads `ordered` too."""
SET_THEIR_UTILIZATION = ("VirtualDomain", "Xen")
"""Agents that write their resource's utilization themselves, whatever the placement strategy."""
ONLY_FOR_GUESTS = frozenset(about(Topic.GUEST)) - {"remote-node"}
"""Meta attributes that have no effect without `remote-node`."""
ONLY_FOR_FENCE_DEVICES = frozenset(about(Topic.FENCE_DEVICE)) - {"provides"}
"""Meta attributes that have no effect on any other resource, or among the resource defaults."""

FORMER_OPTIONS: Mapping[str, str] = {FORMER_EXPIRY_OPTION: "a ticket always ends at its expiry"}
"""Cluster options that an earlier release had, and that stored configurations may still set."""

OPTIONS_OF_AGENTS = ("*_REPL_INFO", "*_globalPullState", "hana_*")
"""Patterns of the names under which agents keep their state among the cluster options."""
