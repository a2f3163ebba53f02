# SPDX-License-Identifier: GPL-2.0-or-later
"""Adds random constraints to a draft CIB."""

from __future__ import annotations

import xml.etree.ElementTree as ET

from tests.conformance.generator.draft import INFINITY, Draft


def add_constraints(cib: Draft) -> None:
    tops = [t for t in cib.tops if t[1] != "fencer"]
    n = len(tops)
    if "locations" in cib.features:
        for _ in range(cib.r.randint(0, n)):
            kind, rid = cib.r.choice(cib.tops)
            el = ET.SubElement(cib.con_el, "rsc_location", {"id": cib.fresh("loc"), "rsc": rid})
            if cib.has("rules", 0.4):
                add_rule(cib, el, kind)
            else:
                el.set("node", cib.r.choice(cib.node_names))
                el.set("score", cib.score())
                if kind == "promotable" and cib.chance(0.3):
                    el.set("role", "Promoted")
                if cib.chance(0.06):
                    el.set("resource-discovery", cib.r.choice(["never", "exclusive"]))
    pairs = [(a, b) for i, a in enumerate(tops) for b in tops[i + 1 :]]
    cib.r.shuffle(pairs)
    if "colocations" in cib.features:
        for (k1, a), (k2, b) in pairs[: cib.r.randint(0, max(1, n // 2))]:
            el = ET.SubElement(
                cib.con_el, "rsc_colocation", {"id": cib.fresh("col"), "rsc": b, "with-rsc": a, "score": cib.score()}
            )
            if k1 == "promotable" and cib.chance(0.5):
                el.set("with-rsc-role", "Promoted")
            if k2 == "promotable" and cib.chance(0.3):
                el.set("rsc-role", "Promoted")
            if cib.chance(0.08):
                el.set("node-attribute", "site")
            if cib.has("extras", 0.25):
                el.set("influence", cib.r.choice(["true", "false"]))
    cib.r.shuffle(pairs)
    if "orders" in cib.features:
        for (k1, a), (k2, b) in pairs[: cib.r.randint(0, max(1, n // 2))]:
            el = ET.SubElement(
                cib.con_el,
                "rsc_order",
                {
                    "id": cib.fresh("ord"),
                    "first": a,
                    "then": b,
                    "kind": cib.r.choice(["Mandatory", "Mandatory", "Optional", "Serialize"]),
                },
            )
            if k1 == "promotable" and cib.chance(0.5):
                el.set("first-action", "promote")
                el.set("then-action", "start")
            if k2 == "promotable" and cib.chance(0.2):
                el.set("first-action", el.get("first-action", "start"))
                el.set("then-action", "promote")
            if el.get("kind") == "Serialize" or cib.chance(0.15):
                el.set("symmetrical", "false")
    if "sets" in cib.features and n >= 4 and cib.chance(0.6):
        add_sets(cib, [t[1] for t in tops])
    add_tickets(cib, tops)


def add_rule(cib: Draft, parent: ET.Element, kind: str) -> None:
    rule = ET.SubElement(parent, "rule", {"id": cib.fresh("rule")})
    if cib.chance(0.15):
        rule.set("score-attribute", "rank")
    else:
        rule.set("score", cib.score())
    if kind == "promotable" and cib.chance(0.3):
        rule.set("role", "Promoted")
    if cib.chance(0.4):
        rule.set("boolean-op", cib.r.choice(["and", "or"]))
    for _ in range(cib.r.randint(1, 2)):
        pick = cib.r.randint(0, 3)
        if pick == 0:
            at = {"attribute": "#uname", "operation": cib.r.choice(["eq", "ne"]), "value": cib.r.choice(cib.node_names)}
        elif pick == 1:
            at = {"attribute": "site", "operation": "eq", "value": cib.r.choice("ab")}
        elif pick == 2:
            at = {
                "attribute": "rank",
                "operation": cib.r.choice(["gt", "gte", "lt", "lte"]),
                "value": str(cib.r.randint(2, 8)),
                "type": "number",
            }
        else:
            at = {"attribute": cib.r.choice(["site", "nothing"]), "operation": cib.r.choice(["defined", "not_defined"])}
        ET.SubElement(rule, "expression", {"id": cib.fresh("expr"), **at})
    if cib.chance(0.15):
        ET.SubElement(
            rule,
            "date_expression",
            {
                "id": cib.fresh("date"),
                "operation": cib.r.choice(["gt", "lt"]),
                **({"start": "2023-01-01"} if cib.chance(0.5) else {"end": "2023-01-01"}),
            },
        )
        d = rule[-1]
        if d.get("operation") == "gt":
            d.set("start", "2023-01-01")
            d.attrib.pop("end", None)
        else:
            d.set("end", "2030-01-01")
            d.attrib.pop("start", None)


def add_sets(cib: Draft, ids: list[str]) -> None:
    picked = cib.r.sample(ids, min(len(ids), cib.r.randint(3, 6)))
    cut = cib.r.randint(1, len(picked) - 1)
    order = cib.chance(0.5)
    el = ET.SubElement(cib.con_el, "rsc_order" if order else "rsc_colocation", {"id": cib.fresh("set")})
    if order:
        el.set("kind", cib.r.choice(["Mandatory", "Optional"]))
    else:
        el.set("score", cib.r.choice([INFINITY, "100", "-50"]))
    for part in (picked[:cut], picked[cut:]):
        s = ET.SubElement(el, "resource_set", {"id": cib.fresh("rset")})
        if cib.chance(0.4):
            s.set("sequential", "false")
            if order and len(part) > 1 and cib.chance(0.5) and el.get("kind") == "Mandatory":
                s.set("require-all", "false")
        for rid in part:
            ET.SubElement(s, "resource_ref", {"id": rid})


def add_tickets(cib: Draft, tops: list[tuple[str, str]]) -> None:
    if cib.has("tickets", 0.6) and tops:
        cib.tickets = ["ticketA"]
        for kind, rid in cib.r.sample(tops, min(len(tops), cib.r.randint(1, 2))):
            el = ET.SubElement(
                cib.con_el,
                "rsc_ticket",
                {
                    "id": cib.fresh("tick"),
                    "rsc": rid,
                    "ticket": "ticketA",
                    "loss-policy": cib.r.choice(
                        ["stop", "freeze", "demote"] + (["fence"] if "fencing" in cib.features else [])
                    ),
                },
            )
            if kind == "promotable":
                el.set("rsc-role", "Promoted")
