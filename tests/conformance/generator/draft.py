# SPDX-License-Identifier: GPL-2.0-or-later
"""The state and constants that all parts of the CIB generator share."""

from __future__ import annotations

import random
import xml.etree.ElementTree as ET

NOW = 1700000000  # execution date written into every CIB
SCHEMA = "pacemaker-3.7"  # accepted by 2.1.x and upgraded by 3.x
FEATURE_SET = "3.16.1"
FEATURES = (
    "groups",
    "clones",
    "promotable",
    "locations",
    "rules",
    "colocations",
    "orders",
    "sets",
    "tickets",
    "utilization",
    "fencing",
    "failures",
    "maintenance",
    "standby",
    "offline",
    "pending",
    "migration",
    "templates",
    "remote",
    "orphans",
    "defaults",
    "bundles",
    "guests",
    "extras",
)
INFINITY = "INFINITY"


MONITOR_MS = 10000


def op_attrs(
    rsc: str,
    task: str,
    interval: int,
    rc: int,
    call: int,
    node: str,
    *,
    expect: int = 0,
    status: int | None = None,
    when: int = NOW - 3600,
    extra: dict | None = None,
    name: str | None = None,
) -> dict[str, str]:
    """Attributes of one lrm_rsc_op."""
    magic_status = (0 if rc == expect else 4) if status is None else status
    key = f"{call}:0:{expect}:00000000-0000-4000-8000-000000000001"
    return {
        "id": name or f"{rsc}_{task}_{interval}",
        "operation_key": f"{rsc}_{task}_{interval}",
        "operation": task,
        "crm-debug-origin": "generated",
        "crm_feature_set": FEATURE_SET,
        "transition-key": key,
        "transition-magic": f"{magic_status}:{rc};{key}",
        "exit-reason": "",
        "on_node": node,
        "call-id": str(call),
        "rc-code": str(rc),
        "op-status": str(magic_status),
        "interval": str(interval),
        "last-rc-change": str(when),
        "exec-time": "10",
        "queue-time": "0",
        **(extra or {}),
    }


class Draft:
    """A random CIB under construction. All choices come from one seeded generator."""

    def __init__(self, seed: str, nodes: int, features: set[str], vocabulary: str = "2.1"):
        self.r = random.Random(seed)
        self.features = features
        self.node_names = [f"node{i + 1}" for i in range(nodes)]
        self.fence_word = "stonith" if vocabulary == "2.1" else "fencing"
        self.calls = 10
        self.remotes: dict[str, tuple[str, str]] = {}  # remote node -> connection, VM ("" if none)
        self.bundles: list[dict] = []  # facts used by status
        self.prims: dict[str, dict] = {}  # id -> facts used by status
        self.tops: list[tuple[str, str]] = []  # (kind, id) of top-level resources
        self.tickets: list[str] = []
        self._id = 0
        root = self.root = ET.Element(
            "cib",
            {
                "crm_feature_set": FEATURE_SET,
                "validate-with": SCHEMA,
                "epoch": "1",
                "num_updates": "1",
                "admin_epoch": "0",
                "dc-uuid": "1",
                "have-quorum": "1" if self.chance(0.92) else "0",
                "execution-date": str(NOW),
            },
        )
        conf = ET.SubElement(root, "configuration")
        self.crm_config = ET.SubElement(conf, "crm_config")
        self.nodes_el = ET.SubElement(conf, "nodes")
        self.res_el = ET.SubElement(conf, "resources")
        self.con_el = ET.SubElement(conf, "constraints")
        self.conf = conf

    def has(self, feature: str, p: float = 1.0) -> bool:
        return feature in self.features and self.chance(p)

    def chance(self, p: float) -> bool:
        return self.r.random() < p

    def fresh(self, stem: str) -> str:
        self._id += 1
        return f"{stem}-{self._id}"

    def nvset(self, parent: ET.Element, tag: str, pairs: dict[str, str]) -> ET.Element | None:
        if not pairs:
            return None
        el = ET.SubElement(parent, tag, {"id": self.fresh(tag)})
        for k, v in pairs.items():
            ET.SubElement(el, "nvpair", {"id": self.fresh("nv"), "name": k, "value": str(v)})
        return el

    def score(self) -> str:
        return self.r.choice([INFINITY, "-INFINITY", "100", "200", "50", "-100", "1000", "10"])
