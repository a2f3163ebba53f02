# SPDX-License-Identifier: GPL-2.0-or-later
"""Seeded random configurations: groups, clones, promotable clones, constraints, stickiness and utilization."""

from __future__ import annotations

import random


def random_form(seed, nodes):
    """Return the sections of a YAML file without fencing. Resource ids contain the seed."""
    rng = random.Random(seed)
    has_capacity = rng.random() < 0.35

    def primitive():
        needs = {"utilization": {"cpu": rng.randint(1, 3)}} if has_capacity else {}
        return {"agent": "ocf:heartbeat:Dummy", "monitor": "10s", **needs}

    resources, plain = {}, []
    for number in range(rng.randint(4, 7)):
        kind = rng.choice(("primitive", "primitive", "group", "group", "clone", "promotable"))
        name = f"{kind}{number}s{seed}"
        if kind == "group":
            resources[name] = {"group": {f"{name}m{n}": primitive() for n in range(rng.randint(2, 3))}}
        elif kind == "clone":
            resources[name] = {**primitive(), "clone": {"clone-max": rng.randint(2, len(nodes)), "interleave": True}}
        elif kind == "promotable":
            resources[name] = {"agent": "ocf:test:promotable", "promotable": {}}
        else:
            resources[name] = primitive()
        if kind in ("primitive", "group"):
            plain.append(name)
    strategy = rng.choice(("utilization", "balanced", "minimal")) if has_capacity else "default"
    return {
        "options": {"stonith-action": "off", "placement-strategy": strategy},
        "defaults": {"resource": {"resource-stickiness": rng.choice((0, 1, 100, 1000))}},
        "nodes": {node: {"utilization": {"cpu": rng.randint(4, 9)}} for node in nodes},
        "resources": resources,
        "constraints": list(_constraints(rng, list(resources), plain, nodes)),
    }


def _constraints(rng, names, plain, nodes):
    for position, name in enumerate(names):
        for node in rng.sample(nodes, rng.choice((0, 1, 1, 2))):
            yield {
                "location": {"resource": name, "node": node, "score": rng.choice((50, 200, "INFINITY", "-INFINITY"))}
            }
        if position and name in plain and rng.random() < 0.6:
            other = rng.choice(names[:position])
            role = {"with-role": "Promoted"} if other.startswith("promotable") else {}
            score = rng.choice(("INFINITY", "INFINITY", 100, -100, "-INFINITY"))
            yield {"colocation": {"resource": name, "with": other, "score": score, **role}}
            if rng.random() < 0.5:
                first_action = "promote" if role else "start"
                yield {"order": {"first": other, "first-action": first_action, "then": name, "then-action": "start"}}
