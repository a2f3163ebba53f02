# SPDX-License-Identifier: GPL-2.0-or-later
"""Small random changes of a CIB, as operators and faults cause them: one attribute, one option or one failure.

Each function takes the root of a CIB and a random generator, and changes the tree. It returns a description of the
change, or '' if the change does not apply.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Iterator

from lxml import etree
from lxml.etree import _Element as Element

INFINITE = ("INFINITY", "-INFINITY")
SCORES = (*INFINITE, *INFINITE, "0", "1", "-1", "10", "100", "-100", "5000", "999999")
FLAGS = ("true", "false")
RESOURCES = "configuration/resources//*[@id]"
KINDS = frozenset(("primitive", "group", "clone", "master", "bundle"))

OPTIONS = {
    "no-quorum-policy": ("stop", "freeze", "ignore", "demote", "fence", "suicide"),
    "symmetric-cluster": FLAGS,
    "stop-all-resources": ("true",),
    "stop-orphan-resources": ("false",),
    "stop-orphan-actions": ("false",),
    "maintenance-mode": ("true",),
    "enable-startup-probes": ("false",),
    "start-failure-is-fatal": FLAGS,
    "stonith-enabled": FLAGS,
    "stonith-action": ("off", "reboot"),
    "have-watchdog": FLAGS,
    "concurrent-fencing": FLAGS,
    "startup-fencing": FLAGS,
    "priority-fencing-delay": ("30s",),
    "node-pending-timeout": ("10min", "1s"),
    "fence-remote-without-quorum": ("true",),
    "node-health-strategy": ("migrate-on-red", "only-green", "progressive", "custom"),
    "node-health-base": ("10",),
    "node-health-yellow": ("-5",),
    "placement-strategy": ("default", "utilization", "minimal", "balanced"),
    "shutdown-lock": ("true",),
    "shutdown-lock-limit": ("10min",),
    "migration-limit": ("1",),
    "batch-limit": ("3",),
    "cluster-delay": ("90s",),
}
META = {
    "is-managed": FLAGS,
    "maintenance": FLAGS,
    "target-role": ("Started", "Stopped", "Stopped", "Unpromoted", "Promoted"),
    "priority": ("0", "10", "-5", "INFINITY"),
    "resource-stickiness": ("0", "1", "100", "-100", "INFINITY", "-INFINITY"),
    "migration-threshold": ("0", "1", "3", "INFINITY"),
    "failure-timeout": ("0", "10s", "10min", "1000d"),
    "multiple-active": ("block", "stop_only", "stop_start", "stop_unexpected"),
    "allow-migrate": FLAGS,
    "critical": FLAGS,
    "requires": ("nothing", "quorum", "fencing", "unfencing"),
    "allow-unhealthy-nodes": ("true",),
    "resource-discovery": ("never",),
    "remote-node": ("altered-guest",),
}
CLONE_META = {
    "interleave": FLAGS,
    "ordered": FLAGS,
    "notify": FLAGS,
    "globally-unique": FLAGS,
    "promotable": FLAGS,
    "clone-max": ("0", "1", "2", "3", "5"),
    "clone-min": ("1", "2"),
    "clone-node-max": ("1", "2"),
    "promoted-max": ("0", "1", "2", "3"),
    "promoted-node-max": ("1", "2"),
}
BUNDLE = {"replicas": ("1", "2", "3", "4"), "replicas-per-host": ("1", "2"), "promoted-max": ("0", "1", "2")}
EXPRESSION = {
    "operation": ("eq", "ne", "lt", "gte", "defined", "not_defined"),
    "attribute": ("#uname", "site", "#kind"),
}
OPERATION = {
    "on-fail": ("ignore", "block", "stop", "restart", "standby", "fence", "demote", "restart-container"),
    "interval": ("0", "7s", "10s", "1min"),
    "role": ("Started", "Stopped", "Unpromoted", "Promoted"),
    "start-delay": ("10s",),
    "record-pending": FLAGS,
    "enabled": FLAGS,
    "timeout": ("5s", "77s"),
    "interval-origin": ("2024-01-01 00:00:03Z",),
}
ORDER = {
    "kind": ("Optional", "Mandatory", "Serialize"),
    "symmetrical": FLAGS,
    "first-action": ("start", "stop", "promote", "demote"),
    "then-action": ("start", "stop", "promote", "demote"),
    "require-all": FLAGS,
}
COLOCATION = {
    "score": SCORES,
    "rsc-role": ("Started", "Unpromoted", "Promoted", "Stopped"),
    "with-rsc-role": ("Started", "Unpromoted", "Promoted", "Stopped"),
    "influence": FLAGS,
    "node-attribute": ("site", "#uname"),
}
LOCATION = {
    "score": SCORES,
    "role": ("Started", "Unpromoted", "Promoted", "Stopped"),
    "resource-discovery": ("always", "never", "exclusive"),
}
SET = {
    "sequential": FLAGS,
    "require-all": FLAGS,
    "role": ("Started", "Unpromoted", "Promoted", "Stopped"),
    "action": ("start", "stop", "promote", "demote"),
    "score": SCORES,
}
TICKET = {
    "loss-policy": ("stop", "demote", "freeze", "fence"),
    "rsc-role": ("Started", "Unpromoted", "Promoted", "Stopped"),
}


def altered(cib: bytes, chance: random.Random) -> tuple[bytes, list[str]]:
    """Return `cib` with one to three changes, and their descriptions."""
    root = etree.fromstring(cib)
    done: list[str] = []
    wanted = chance.choice((1, 1, 2, 2, 3))
    for _ in range(20):
        told = chance.choice(ALTERATIONS)(root, chance)
        if told:
            done.append(told)
        if len(done) == wanted:
            break
    return etree.tostring(root), done


# Lookups --------------------------------------------------------------------------------------------------------------


def resources(root: Element) -> list[Element]:
    return [found for found in root.iterfind(RESOURCES) if found.tag in KINDS]


def members(root: Element) -> list[Element]:
    """Return the node_state elements of cluster nodes."""
    return [s for s in root.iterfind("status/node_state") if s.get("remote_node") != "true"]


def names(root: Element) -> list[str]:
    return [str(node.get("uname")) for node in root.iterfind("configuration/nodes/node")]


def _of(elements: list[Element], chance: random.Random) -> Element | None:
    return chance.choice(elements) if elements else None


def _set_pair(holder: Element, block: str, name: str, value: str) -> None:
    """Set a name-value pair in the first such block of `holder`, creating the block if needed."""
    pair = next((p for p in holder.iterfind(f"{block}/nvpair") if p.get("name") == name), None)
    if pair is None:
        place = holder.find(block)
        if place is None:
            place = etree.Element(block, id=f"altered-{block}-{holder.get('id')}")
            holder.insert(0, place)
        pair = etree.SubElement(place, "nvpair", id=f"{place.get('id')}-{name.replace('#', '_')}", name=name)
    pair.set("value", value)


def _set_one(element: Element | None, table: dict[str, tuple[str, ...]], chance: random.Random) -> str:
    if element is None:
        return ""
    name = chance.choice(sorted(table))
    value = chance.choice(table[name])
    element.set(name, value)
    return f"{element.tag} {element.get('id')}: {name}={value}"


# Options and nodes ----------------------------------------------------------------------------------------------------


def option(root: Element, chance: random.Random) -> str:
    config = root.find("configuration/crm_config")
    if config is None:
        return ""
    name = chance.choice(sorted(OPTIONS))
    value = chance.choice(OPTIONS[name])
    renamed = {"stonith-enabled": "fencing-enabled", "stonith-action": "fencing-action"}.get(name, name)
    present = {pair.get("name") for pair in config.iter("nvpair")}
    name = renamed if renamed in present else name
    _set_pair(config, "cluster_property_set", name, value)
    return f"{name}={value}"


def quorum(root: Element, chance: random.Random) -> str:
    root.set("have-quorum", "0" if root.get("have-quorum") == "1" else "1")
    return f"have-quorum={root.get('have-quorum')}"


def node_attribute(root: Element, chance: random.Random) -> str:
    node = _of(list(root.iterfind("configuration/nodes/node")), chance)
    if node is None:
        return ""
    name, value = chance.choice(
        (("standby", "on"), ("standby", "off"), ("maintenance", "true"), ("#health-disk", "red"),
         ("#health-disk", "yellow"), ("site", "a"))
    )  # fmt: skip
    _set_pair(node, "instance_attributes", name, value)
    return f"node {node.get('uname')}: {name}={value}"


def utilization(root: Element, chance: random.Random) -> str:
    """Give a node a capacity, or a resource a utilization."""
    primitives = [found for found in resources(root) if found.tag == "primitive"]
    holder = _of([*root.iterfind("configuration/nodes/node"), *primitives], chance)
    if holder is None:
        return ""
    value = str(chance.choice((0, 1, 2, 4, 100)))
    _set_pair(holder, "utilization", chance.choice(("cpu", "memory")), value)
    return f"utilization of {holder.get('id')}: {value}"


STATES: dict[str, dict[str, str]] = {
    "lost": {"in_ccm": "false", "crmd": "offline", "join": "down", "expected": "member"},
    "left": {"in_ccm": "false", "crmd": "offline", "join": "down", "expected": "down"},
    "without its crmd": {"in_ccm": "true", "crmd": "offline", "join": "down", "expected": "member"},
    "pending": {"in_ccm": "true", "crmd": "online", "join": "pending", "expected": "member"},
    "banned": {"in_ccm": "true", "crmd": "online", "join": "banned", "expected": "member"},
    "member": {"in_ccm": "true", "crmd": "online", "join": "member", "expected": "member"},
}


def node_state(root: Element, chance: random.Random) -> str:
    state = _of(members(root), chance)
    if state is None:
        return ""
    name = chance.choice(sorted(STATES))
    state.attrib.update(STATES[name])
    return f"node {state.get('uname')} is {name}"


def state_gone(root: Element, chance: random.Random) -> str:
    """A node that was never seen, or whose history was erased."""
    state = _of(list(root.iterfind("status/node_state")), chance)
    if state is None:
        return ""
    if chance.random() < 0.5:
        state.getparent().remove(state)  # type: ignore[union-attr]
        return f"node {state.get('uname')} has no state"
    for history in state.findall("lrm"):
        state.remove(history)
    return f"node {state.get('uname')} has no history"


def transient(root: Element, chance: random.Random) -> str:
    """Set a transient attribute: a shutdown, a fencing request, a promotion score or node health."""
    state = _of(list(root.iterfind("status/node_state")), chance)
    primitive = _of([found for found in resources(root) if found.tag == "primitive"], chance)
    if state is None or primitive is None:
        return ""
    name, value = chance.choice(
        (("shutdown", "1700000000"), ("terminate", "true"), ("standby", "on"), ("#health-cpu", "red"),
         (f"master-{primitive.get('id')}", chance.choice(SCORES)))
    )  # fmt: skip
    _set_transient(state, name, value)
    return f"node {state.get('uname')}: {name}={value} (transient)"


def _set_transient(state: Element, name: str, value: str) -> None:
    block = state.find("transient_attributes")
    if block is None:
        block = etree.SubElement(state, "transient_attributes", id=str(state.get("id")))
    _set_pair(block, "instance_attributes", name, value)


def remote_node(root: Element, chance: random.Random) -> str:
    state = _of([s for s in root.iterfind("status/node_state") if s.get("remote_node") == "true"], chance)
    if state is None:
        return ""
    name, value = chance.choice(
        (("in_ccm", "false"), ("in_ccm", "true"), ("node_fenced", "1"), ("node_in_maintenance", "1"))
    )
    state.set(name, value)
    return f"remote node {state.get('id')}: {name}={value}"


# Histories ------------------------------------------------------------------------------------------------------------


def _operations(root: Element) -> list[Element]:
    return list(root.iterfind("status/node_state/lrm/lrm_resources/lrm_resource/lrm_rsc_op"))


def _set_result(entry: Element, status: int, rc: int) -> None:
    key = entry.get("transition-key") or str(entry.get("transition-magic", "0:0;1:1:0:u")).partition(";")[2]
    entry.attrib.update({"op-status": str(status), "rc-code": str(rc), "transition-magic": f"{status}:{rc};{key}"})


def result(root: Element, chance: random.Random) -> str:
    """Change an operation's result: failed, timed out, not installed, still running or found elsewhere."""
    entry = _of(_operations(root), chance)
    if entry is None:
        return ""
    status, rc = chance.choice(
        ((0, 0), (0, 7), (0, 8), (0, 9), (0, 1), (4, 1), (4, 5), (4, 2), (2, 1), (2, 198), (-1, 193), (-1, 193), (1, 1),
         (7, 5), (5, 6), (3, 3), (0, 190), (0, 191))
    )  # fmt: skip
    _set_result(entry, status, rc)
    if status == -1:
        entry.set("call-id", "-1")
    return f"{entry.get('operation_key') or entry.get('id')}: op-status={status} rc={rc}"


def failure(root: Element, chance: random.Random) -> str:
    """Add a failure to the history, with its fail count."""
    entry = _of(_operations(root), chance)
    if entry is None:
        return ""
    history = entry.getparent()
    state = next(entry.iterancestors("node_state"))
    assert history is not None
    name = str(history.get("id"))
    task = str(entry.get("operation"))
    interval = str(entry.get("interval") or "0")
    for old in history.findall("lrm_rsc_op"):
        if old.get("id") == f"{name}_last_failure_0":
            history.remove(old)
    failed = etree.SubElement(history, "lrm_rsc_op", dict(entry.attrib))
    calls = [int(op.get("call-id") or 0) for op in _operations(root)]
    failed.attrib.update({"id": f"{name}_last_failure_0", "call-id": str(max(calls) + 1)})
    status, rc = chance.choice(((0, 1), (0, 7), (4, 1), (2, 1), (4, 5), (0, 9)))
    _set_result(failed, status, rc)
    changed = int(entry.get("last-rc-change") or 0) + chance.choice((5, 100))
    failed.set("last-rc-change", str(changed))
    if chance.random() < 0.7:
        count = chance.choice(("1", "3", "INFINITY"))
        _set_transient(state, f"fail-count-{name}#{task}_{interval}", count)
        _set_transient(state, f"last-failure-{name}#{task}_{interval}", str(changed))
    return f"{name}_{task}_{interval} failed on {state.get('uname')}: op-status={status} rc={rc}"


def forgotten(root: Element, chance: random.Random) -> str:
    """Delete an operation, or a resource's whole history on a node."""
    entry = _of(_operations(root), chance)
    if entry is None:
        return ""
    gone = entry if chance.random() < 0.5 else entry.getparent()
    assert gone is not None
    holder = gone.getparent()
    assert holder is not None
    holder.remove(gone)
    return f"{gone.tag} {gone.get('id')} is forgotten"


def doubled(root: Element, chance: random.Random) -> str:
    """Copy a resource's history from one node to another."""
    entry = _of(list(root.iterfind("status/node_state/lrm/lrm_resources/lrm_resource")), chance)
    place = _of(list(root.iterfind("status/node_state/lrm/lrm_resources")), chance)
    if entry is None or place is None:
        return ""
    for old in place.findall("lrm_resource"):
        if old.get("id") == entry.get("id"):
            place.remove(old)
    place.append(etree.fromstring(etree.tostring(entry)))
    state = next(place.iterancestors("node_state"))
    return f"{entry.get('id')} is on {state.get('uname')} as elsewhere"


def digest(root: Element, chance: random.Random) -> str:
    entry = _of([op for op in _operations(root) if op.get("op-digest")], chance)
    if entry is None:
        return ""
    name = chance.choice([n for n in ("op-digest", "op-restart-digest", "op-secure-digest") if entry.get(n)])
    entry.set(name, "0" * 32)
    return f"{entry.get('id')}: another {name}"


# Resources ------------------------------------------------------------------------------------------------------------


def meta(root: Element, chance: random.Random) -> str:
    resource = _of(resources(root), chance)
    if resource is None:
        return ""
    table = META | CLONE_META if resource.tag in ("clone", "master") else META
    name = chance.choice(sorted(table))
    value = chance.choice(table[name])
    _set_pair(resource, "meta_attributes", name, value)
    return f"{resource.tag} {resource.get('id')}: {name}={value}"


def defaults(root: Element, chance: random.Random) -> str:
    """A default of all resources or operations, or of those of one kind."""
    configuration = root.find("configuration")
    if configuration is None:
        return ""
    tag = chance.choice(("rsc_defaults", "rsc_defaults", "op_defaults"))
    holder = configuration.find(tag)
    if holder is None:
        holder = etree.SubElement(configuration, tag)
    if tag == "op_defaults":
        name, value = chance.choice((("timeout", "33s"), ("on-fail", "block"), ("record-pending", "false")))
    else:
        name = chance.choice(sorted(META.keys() - {"remote-node"}))
        value = chance.choice(META[name])
    block = etree.Element("meta_attributes", id=f"altered-{tag}-{len(holder)}", score=chance.choice(("1", "INFINITY")))
    holder.append(block)
    etree.SubElement(block, "nvpair", id=f"{block.get('id')}-pair", name=name, value=value)
    if chance.random() < 0.5:
        rule = etree.Element("rule", id=f"{block.get('id')}-rule", score="INFINITY")
        block.insert(0, rule)
        kind = "rsc_expression" if tag == "rsc_defaults" or chance.random() < 0.5 else "op_expression"
        about = {"type": "Dummy"} if kind == "rsc_expression" else {"name": "monitor"}
        etree.SubElement(rule, kind, {"id": f"{block.get('id')}-expression", **about})
    return f"{tag}: {etree.tostring(block).decode()}"


def clone_meta(root: Element, chance: random.Random) -> str:
    clone = _of([found for found in resources(root) if found.tag in ("clone", "master")], chance)
    if clone is None:
        return ""
    name = chance.choice(sorted(CLONE_META))
    value = chance.choice(CLONE_META[name])
    _set_pair(clone, "meta_attributes", name, value)
    return f"{clone.tag} {clone.get('id')}: {name}={value}"


def bundle(root: Element, chance: random.Random) -> str:
    engines = [found for found in root.iterfind("configuration/resources/bundle/*") if found.get("image")]
    return _set_one(_of(engines, chance), BUNDLE, chance)


def expression(root: Element, chance: random.Random) -> str:
    return _set_one(_of(list(root.iterfind("configuration//expression")), chance), EXPRESSION, chance)


def parameter(root: Element, chance: random.Random) -> str:
    pairs = list(root.iterfind("configuration/resources//primitive/instance_attributes/nvpair"))
    pair = _of([found for found in pairs if found.get("value")], chance)
    if pair is None:
        return ""
    pair.set("value", f"{pair.get('value')}1")
    return f"parameter {pair.get('name')} is {pair.get('value')}"


def operation(root: Element, chance: random.Random) -> str:
    return _set_one(_of(list(root.iterfind("configuration/resources//op")), chance), OPERATION, chance)


def new_operation(root: Element, chance: random.Random) -> str:
    primitive = _of([found for found in resources(root) if found.tag == "primitive"], chance)
    if primitive is None:
        return ""
    place = primitive.find("operations")
    if place is None:
        place = etree.SubElement(primitive, "operations")
    task = chance.choice(("monitor", "monitor", "monitor", "start", "stop", "promote", "demote"))
    interval = chance.choice(("3s", "11s")) if task == "monitor" else "0"
    new = etree.SubElement(place, "op", id=f"altered-{primitive.get('id')}-{len(place)}", name=task, interval=interval)
    if chance.random() < 0.5:
        new.set("on-fail", chance.choice(OPERATION["on-fail"]))
    elif task == "monitor":
        new.set("role", chance.choice(OPERATION["role"]))
    return f"{primitive.get('id')} has {task} every {interval} {dict(new.attrib)}"


def removed(root: Element, chance: random.Random) -> str:
    """A resource leaves the configuration with all that refers to it."""
    resource = _of(resources(root), chance)
    if resource is None:
        return ""
    gone = {str(found.get("id")) for found in resource.iter(etree.Element) if found.get("id")}
    holder = resource.getparent()
    assert holder is not None
    if holder.tag != "resources" and len([found for found in holder if found.tag in KINDS]) < 2:
        return ""
    holder.remove(resource)
    constraints = root.find("configuration/constraints")
    for constraint in list(constraints) if constraints is not None else ():
        if any(value in gone for found in constraint.iter(etree.Element) for value in found.attrib.values()):
            constraint.getparent().remove(constraint)  # type: ignore[union-attr]
    return f"{resource.tag} {resource.get('id')} is removed"


# Constraints ----------------------------------------------------------------------------------------------------------


def constraint(root: Element, chance: random.Random) -> str:
    found = _of(list(root.iterfind("configuration/constraints/*")), chance)
    if found is None:
        return ""
    if chance.random() < 0.15:
        found.getparent().remove(found)  # type: ignore[union-attr]
        return f"{found.tag} {found.get('id')} is removed"
    part = _of(list(found.iterfind("resource_set")), chance)
    if part is not None and chance.random() < 0.7:
        return _set_one(part, SET, chance)
    tables = {"rsc_order": ORDER, "rsc_colocation": COLOCATION, "rsc_location": LOCATION, "rsc_ticket": TICKET}
    table = dict(tables[str(found.tag)])
    if part is not None or found.find("rule") is not None:
        table = {name: table[name] for name in table if name in ("kind", "symmetrical", "score", "resource-discovery")}
        if found.find("rule") is not None:
            found = found.find("rule")
            table = {"score": SCORES}
    return _set_one(found, table, chance) if table else ""


def new_constraint(root: Element, chance: random.Random) -> str:
    place = root.find("configuration/constraints")
    ids = [str(found.get("id")) for found in resources(root)]
    if place is None or len(ids) < 2:
        return ""
    one, other = chance.sample(ids, 2)
    id = f"altered-{len(place)}"
    kind = chance.choice(("order", "order", "colocation", "colocation", "location", "ticket", "sets"))
    if kind == "order":
        new = etree.SubElement(place, "rsc_order", {"id": id, "first": one, "then": other})
        _set_one(new, ORDER, chance)
    elif kind == "colocation":
        score = chance.choice(SCORES)
        new = etree.SubElement(place, "rsc_colocation", {"id": id, "rsc": one, "with-rsc": other, "score": score})
        if chance.random() < 0.5:
            _set_one(new, COLOCATION, chance)
    elif kind == "location":
        node = chance.choice(names(root) or ["nowhere"])
        new = etree.SubElement(
            place, "rsc_location", {"id": id, "rsc": one, "node": node, "score": chance.choice(SCORES)}
        )
        if chance.random() < 0.5:
            _set_one(new, LOCATION, chance)
    elif kind == "ticket":
        new = etree.SubElement(place, "rsc_ticket", {"id": id, "rsc": one, "ticket": "altered"})
        _set_one(new, TICKET, chance)
    else:
        new = _new_sets(place, id, ids, chance)
    return f"new {etree.tostring(new).decode()}"


DATES: tuple[tuple[dict[str, str], str, dict[str, str]], ...] = (
    ({"operation": "gt", "start": "2005-001"}, "", {}),
    ({"operation": "lt", "end": "2040-01-01 12:00:00Z"}, "", {}),
    ({"operation": "in_range", "start": "2001-01-01"}, "duration", {"years": "45"}),
    ({"operation": "in_range", "start": "2001-01-01", "end": "2009-W01-1"}, "", {}),
    ({"operation": "date_spec"}, "date_spec", {"hours": "0-11"}),
    ({"operation": "date_spec"}, "date_spec", {"weekdays": "1-5", "months": "1-6"}),
    ({"operation": "date_spec"}, "date_spec", {"monthdays": "1-15", "years": "2010-2030"}),
)


def dated(root: Element, chance: random.Random) -> str:
    """Add a location preference with a date rule."""
    place = root.find("configuration/constraints")
    resource = _of(resources(root), chance)
    if place is None or resource is None:
        return ""
    id = f"dated-{len(place)}"
    new = etree.SubElement(place, "rsc_location", {"id": id, "rsc": str(resource.get("id"))})
    rule = etree.SubElement(new, "rule", {"id": f"{id}-rule", "score": chance.choice(SCORES)})
    rule.set("boolean-op", chance.choice(("and", "or")))
    for number in range(chance.randint(1, 2)):
        attributes, tag, inner = chance.choice(DATES)
        part = etree.SubElement(rule, "date_expression", {"id": f"{id}-{number}", **attributes})
        if tag:
            etree.SubElement(part, tag, {"id": f"{id}-{number}-spec", **inner})
    if chance.random() < 0.5:
        attributes = {"attribute": "#uname", "operation": "eq", "value": chance.choice(names(root) or ["n"])}
        etree.SubElement(rule, "expression", {"id": f"{id}-node", **attributes})
    return f"new {etree.tostring(new).decode()}"


def _new_sets(place: Element, id: str, ids: list[str], chance: random.Random) -> Element:
    tag = chance.choice(("rsc_order", "rsc_colocation"))
    new = etree.SubElement(place, tag, {"id": id})
    if tag == "rsc_order":
        new.set("kind", chance.choice(ORDER["kind"]))
    else:
        new.set("score", chance.choice(SCORES))
    left = chance.sample(ids, min(len(ids), chance.randint(2, 5)))
    number = 0
    while left:
        number += 1
        size = chance.randint(1, len(left))
        part = etree.SubElement(new, "resource_set", {"id": f"{id}-{number}"})
        for one in left[:size]:
            etree.SubElement(part, "resource_ref", {"id": one})
        left = left[size:]
        if chance.random() < 0.5:
            name = chance.choice(
                ("sequential", "require-all", "role") if tag == "rsc_order" else ("sequential", "role")
            )
            part.set(name, chance.choice(SET[name]))
    return new


def ticket(root: Element, chance: random.Random) -> str:
    tickets = sorted({str(found.get("ticket")) for found in root.iterfind("configuration/constraints/rsc_ticket")})
    status = root.find("status")
    if not tickets or status is None:
        return ""
    place = status.find("tickets")
    if place is None:
        place = etree.SubElement(status, "tickets")
    id = chance.choice(tickets)
    for old in place.findall("ticket_state"):
        if old.get("id") == id:
            place.remove(old)
    new = etree.SubElement(place, "ticket_state", {"id": id, "granted": chance.choice(FLAGS)})
    if chance.random() < 0.3:
        new.set("standby", chance.choice(FLAGS))
    if chance.random() < 0.5:
        new.set("last-granted", "1600000000")
    return f"ticket {dict(new.attrib)}"


def _weighted() -> Iterator[Callable[[Element, random.Random], str]]:
    weights = {
        option: 3, quorum: 1, node_attribute: 2, utilization: 1, node_state: 4, state_gone: 1, transient: 2,
        remote_node: 1, result: 4, failure: 4, forgotten: 2, doubled: 2, digest: 1, meta: 5, clone_meta: 4,
        parameter: 1, operation: 3, new_operation: 1, removed: 1, constraint: 4, new_constraint: 4, ticket: 2,
        bundle: 1, expression: 1, defaults: 2, dated: 1,
    }  # fmt: skip
    for change, weight in weights.items():
        yield from [change] * weight


ALTERATIONS = tuple(_weighted())
