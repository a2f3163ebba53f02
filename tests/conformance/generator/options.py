# SPDX-License-Identifier: GPL-2.0-or-later
"""Adds random nodes and cluster options to a draft CIB."""

from __future__ import annotations

import xml.etree.ElementTree as ET

from tests.conformance.generator.draft import INFINITY, Draft


def add_nodes(cib: Draft) -> None:
    for i, name in enumerate(cib.node_names):
        el = ET.SubElement(cib.nodes_el, "node", {"id": str(i + 1), "uname": name})
        attrs = {"site": cib.r.choice("ab"), "rank": str(cib.r.randint(0, 9))}
        if cib.has("standby", 0.12):
            attrs["standby"] = "on"
        if cib.has("maintenance", 0.06):
            attrs["maintenance"] = "true"
        if cib.has("extras", 0.2):
            attrs["#health-disk"] = cib.r.choice(["red", "yellow", "green", "-50"])
        cib.nvset(el, "instance_attributes", attrs)
        if "utilization" in cib.features:
            cib.nvset(
                el, "utilization", {"cpu": str(cib.r.randint(2, 8)), "memory": str(cib.r.choice([512, 1024, 4096]))}
            )


def add_options(cib: Draft) -> None:
    fencing = "fencing" in cib.features
    opts = {f"{cib.fence_word}-enabled": "true" if fencing else "false", "cluster-infrastructure": "corosync"}
    if cib.chance(0.25):
        opts["no-quorum-policy"] = cib.r.choice(["ignore", "freeze", "stop", "demote"])
    if cib.chance(0.1):
        opts["symmetric-cluster"] = "false"
    if cib.has("maintenance", 0.05):
        opts["maintenance-mode"] = "true"
    if "utilization" in cib.features:
        opts["placement-strategy"] = cib.r.choice(["utilization", "minimal", "balanced", "default"])
    if cib.chance(0.2):
        opts["start-failure-is-fatal"] = cib.r.choice(["true", "false"])
    if cib.chance(0.1):
        opts["stop-orphan-resources"] = "false"
    if cib.chance(0.1):
        opts["cluster-delay"] = cib.r.choice(["90s", "3m"])
    if cib.chance(0.1):
        opts["enable-startup-probes"] = "false"
    if cib.has("fencing", 0.1):
        opts[f"{cib.fence_word}-action"] = "off"
    if cib.has("fencing", 0.2):
        opts["concurrent-fencing"] = "true"
    if cib.has("extras", 0.4):
        opts["node-health-strategy"] = cib.r.choice(["migrate-on-red", "only-green", "progressive", "custom"])
        if cib.chance(0.3):
            opts["node-health-base"] = "20"
    if cib.has("extras", 0.25):
        opts["shutdown-lock"] = "true"
        if cib.chance(0.4):
            opts["shutdown-lock-limit"] = "30min"
    if cib.has("extras", 0.3):
        opts["priority-fencing-delay"] = "15s"
    if cib.has("extras", 0.15):
        opts["have-watchdog"] = "true"
    el = ET.SubElement(cib.crm_config, "cluster_property_set", {"id": "opts"})
    for k, v in opts.items():
        ET.SubElement(el, "nvpair", {"id": f"opt-{k}", "name": k, "value": v})
    if "defaults" in cib.features:
        el = ET.SubElement(cib.conf, "rsc_defaults")
        if cib.chance(0.7):
            cib.nvset(el, "meta_attributes", {"resource-stickiness": cib.r.choice(["0", "1", "100", INFINITY])})
        if cib.has("extras", 0.4):
            cib.nvset(el, "meta_attributes", {"priority": "7", "resource-stickiness": "20"})
            rule = ET.Element("rule", {"id": cib.fresh("rule"), "score": INFINITY})
            el[-1].insert(0, rule)
            ET.SubElement(rule, "rsc_expression", {"id": cib.fresh("expr"), "class": "ocf", "type": "Dummy"})
        el = ET.SubElement(cib.conf, "op_defaults")
        if cib.chance(0.5):
            cib.nvset(el, "meta_attributes", {"timeout": cib.r.choice(["30s", "60", "2min"])})
