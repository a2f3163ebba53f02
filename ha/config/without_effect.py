# SPDX-License-Identifier: GPL-2.0-or-later
"""The attributes that Pacemaker knows and that nothing here acts on, and the names that need no warning.

`ha config check` names each one that is set, and docs/reference/options.md lists them. Remove a row when its attribute
gets an effect. For cluster options, the mark is `has_effect=False` in `ha.cib.language.options`.
"""

from __future__ import annotations

from collections.abc import Mapping

CIB_ATTRIBUTES: Mapping[str, str] = dict.fromkeys(
    ("remote-tls-port", "remote-clear-port"), "administer the cluster through ssh or the HTTP API"
)
"""Attributes of <cib>. They open Pacemaker's port for commands with CIB_server."""
RESOURCE_META: Mapping[str, str] = {
    "restart-type": "order constraints alone decide what restarts with a resource",
}
OPERATION: Mapping[str, str] = {
    "allow-migrate": "set it as a meta attribute of the resource",
    "requires": "set it as a meta attribute of the resource",
}
"""Operation attributes, whether they are XML attributes of <op>, its meta attributes, or operation defaults."""
OPERATION_META: Mapping[str, str] = dict.fromkeys(
    ("enabled", "interval", "role"), "it counts only as an attribute of the operation itself"
)
"""Operation attributes that have no effect among meta attributes and operation defaults."""
ALERT_META: Mapping[str, str] = {}
FENCE_DEVICE: Mapping[str, str] = {
    "detect-power-off": "set it as a meta attribute of the device",
    "priority": "use fencing levels to order devices",
    "provides": "set it as a meta attribute of the device",
    "stonith-timeout": "set pcmk_reboot_timeout or pcmk_off_timeout, or the cluster option",
}
"""Parameters of fence devices."""

ONLY_FOR_CLONES = frozenset((
    "clone-max", "clone-min", "clone-node-max", "globally-unique", "interleave", "master-max", "master-node-max",
    "notify", "promotable", "promoted-max", "promoted-node-max",
))  # fmt: skip
"""Meta attributes that have no effect on a primitive or group, because only a clone reads them."""
ONLY_FOR_GROUPS = frozenset(("collocated", "ordered"))
"""Meta attributes that have no effect on a primitive. A clone reads `ordered` too."""
SET_THEIR_UTILIZATION = ("VirtualDomain", "Xen")
"""Agents that write their resource's utilization themselves, whatever the placement strategy."""
ONLY_FOR_GUESTS = frozenset(("remote-addr", "remote-allow-migrate", "remote-connect-timeout", "remote-port"))
"""Meta attributes that have no effect without `remote-node`."""
ONLY_FOR_FENCE_DEVICES = frozenset(("detect-power-off",))
"""Meta attributes that have no effect on any other resource, or among the resource defaults."""

OPTIONS_OF_AGENTS = ("*_REPL_INFO", "*_globalPullState", "hana_*")
"""Patterns of the names under which agents keep their state among the cluster options."""
