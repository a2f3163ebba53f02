# SPDX-License-Identifier: GPL-2.0-or-later
"""Helpers that feed CIB changes to the incremental scheduler, and compare its results with full scheduler runs."""

from __future__ import annotations

import copy
import random

from lxml import etree
from lxml.etree import _Element as Element

from ha.cib.language.parse import parse
from ha.cib.model.diff import apply_diff, diff_of
from ha.cib.model.document import Document
from ha.cib.model.edit import Transaction
from ha.cli.compat.crm_simulate.scores import ScoreLines
from ha.pe.core.engine import Decision, schedule
from ha.pe.incremental.scheduler import IncrementalScheduler
from tests.unit.pe.small_cib import operation


class Follower:
    """A CIB tree updated only by diffs, with two incremental schedulers. The reporting one evaluates every resource."""

    def __init__(self, text: bytes) -> None:
        self.document = Document.from_bytes(text)
        self.model = IncrementalScheduler(self.document.root)
        self.reporting = IncrementalScheduler(self.document.root)
        self.decisions = 0

    def text(self) -> bytes:
        return self.document.snapshot().to_bytes()

    def follow(self, text: bytes) -> None:
        """Update the tree to another version, using the diff that the cib would publish."""
        diff = diff_of(Document.from_bytes(self.text()), Document.from_bytes(text))
        if diff is None:
            return
        transaction = Transaction(self.document)
        apply_diff(transaction, parse(etree.tostring(diff)))
        self.model.touch(transaction.parts(), transaction.altered())
        self.reporting.touch(transaction.parts(), transaction.altered())

    def check_graph(self, now_s: int) -> None:
        """Check that the incremental scheduler produces the same graph as a full run."""
        fast, new = self.model.schedule(now_s), schedule(self.text(), now_s)
        assert fast.graph_xml == new.graph_xml
        assert fast.recheck_at_s == new.recheck_at_s
        self.decisions += 1

    def check(self, now_s: int) -> None:
        """Check like `check_graph`, also comparing scores and reports, and that the CIB tree is left unchanged."""
        before = etree.tostring(self.document.root)
        kept_lines, new_lines = (ScoreLines(scores=True, utilization=True) for _ in range(2))
        fast = self.model.schedule(now_s)
        kept = self.reporting.schedule(now_s, kept_lines)
        new = schedule(self.text(), now_s, new_lines)
        assert fast.graph_xml == kept.graph_xml == new.graph_xml
        assert fast.recheck_at_s == new.recheck_at_s
        assert kept.recheck_at_s == new.recheck_at_s
        assert [line.text for line in kept_lines.lines] == [line.text for line in new_lines.lines]
        assert tables(kept) == tables(new)
        assert set(map(repr, tables(fast))) <= set(map(repr, tables(new)))
        self.decisions += 1
        assert etree.tostring(self.document.root) == before


def tables(decision: Decision) -> list[tuple[str, list[tuple[str, int]], str, str]]:
    """Return each resource's node scores, current role and next role."""
    found = []
    stack = list(decision.cluster.resources)
    while stack:
        resource = stack.pop()
        stack.extend(resource.children)
        table = [(name, entry.score) for name, entry in resource.allowed.items()]
        found.append((resource.id, table, resource.orig_role.name, resource.next_role.name))
    return found


# Changes -----------------------------------------------------------------------------------------------------------


def disturb(root: Element, chance: random.Random) -> None:
    """Make one random change of any kind: a result, failure, node state, history, option or definition."""
    changes = (_result, _result, _fail, _move_node, _forget, _recall, _transient, _option, _definition)
    chance.choice(changes)(root, chance)


def disturb_status(root: Element, chance: random.Random) -> None:
    """Make one random change to resource status: a result, failure, fail count or history entry."""
    chance.choice((_result, _fail, _recall, _counts, _forget_one))(root, chance)


def disturb_nodes(root: Element, chance: random.Random) -> None:
    """Make one random change to a node (loss, return, boot, probes, standby, maintenance, shutdown) or a result."""
    chance.choice((_move_node, _boot, _boot, _answer, _answer, _set_aside, _set_aside, _result))(root, chance)


def disturb_definitions(root: Element, chance: random.Random) -> None:
    """Make one random administrative change: to parameters, resources, constraints, attributes or options."""
    changes = (
        _parameter, _meta, _new_resource, _constrain, _constrain, _release, _ask, _attribute, _harmless_option,
        _remove_resource, _remove_resource, _forget_one,
    )  # fmt: skip
    chance.choice(changes)(root, chance)


def disturb_upkeep(root: Element, chance: random.Random) -> None:
    """Make one random change that is typical of maintenance work.

    Resources become unmanaged or managed, their monitors stop or start, administrators move them, and nodes boot.
    """
    others = (
        _set_aside, _boot, _answer, _recall, _result, _move_node, _constrain, _release, _meta, _ask, _attribute,
        _forget_one, _counts,
    )  # fmt: skip
    chance.choice((_leave_alone, _leave_alone, _watch, chance.choice(others)))(root, chance)


def _some(chance: random.Random, elements: list[Element]) -> Element | None:
    return chance.choice(elements) if elements else None


def _operations(root: Element) -> list[Element]:
    return list(root.iterfind("status/node_state/lrm/lrm_resources/lrm_resource/lrm_rsc_op"))


def _result(root: Element, chance: random.Random) -> None:
    operation = _some(chance, _operations(root))
    if operation is not None:
        call = str(chance.randint(1, 20))
        operation.set("call-id", call)
        operation.set("rc-code", chance.choice(("0", "7")))
        operation.set("operation", chance.choice(("monitor", "start", "stop")))


def _fail(root: Element, chance: random.Random) -> None:
    operation = _some(chance, _operations(root))
    if operation is not None:
        operation.set("rc-code", chance.choice(("1", "5", "6", "8", "193", "x")))
        operation.set("op-status", chance.choice(("0", "2", "4", "-1", "7", "1")))
        operation.set("last-rc-change", str(1_700_000_000 - chance.randint(0, 100)))


def _move_node(root: Element, chance: random.Random) -> None:
    state = _some(chance, list(root.iterfind("status/node_state")))
    if state is not None:
        up = chance.random() < 0.5
        state.set("in_ccm", "true" if up else "false")
        state.set("crmd", "online" if up else "offline")
        state.set("join", "member" if up else "down")
        state.set("expected", chance.choice(("member", "down")))


def _boot(root: Element, chance: random.Random) -> None:
    """Bring a node online with an empty history."""
    state = _some(chance, list(root.iterfind("status/node_state")))
    if state is not None:
        state.attrib.update({"in_ccm": "true", "crmd": "online", "join": "member", "expected": "member"})
        for entry in state.findall("lrm/lrm_resources/lrm_resource"):
            entry.getparent().remove(entry)  # type: ignore[union-attr]


def _answer(root: Element, chance: random.Random) -> None:
    """Add probe results for some resources on one node. A probe rarely finds its resource active."""
    place = _some(chance, list(root.iterfind("status/node_state/lrm/lrm_resources")))
    if place is None:
        return
    node = next(place.iterancestors("node_state")).get("uname") or ""
    known = {entry.get("id") for entry in place}
    share = chance.choice((0.5, 1.0, 1.0))
    for primitive in root.iterfind("configuration/resources//primitive"):
        id = primitive.get("id") or ""
        if id not in known and chance.random() < share:
            agent = {name: primitive.get(name) or "" for name in ("class", "provider", "type") if primitive.get(name)}
            entry = etree.SubElement(place, "lrm_resource", {"id": id, **agent})
            found = 0 if chance.random() < 0.05 else 7
            entry.append(etree.fromstring(operation(id, "monitor", node, rc=found, wanted=7)))


def _set_aside(root: Element, chance: random.Random) -> None:
    state = _some(chance, list(root.iterfind("status/node_state")))
    if state is not None:
        owner = state.find("transient_attributes")
        if owner is None:
            owner = etree.SubElement(state, "transient_attributes", id=state.get("id") or "")
        name = chance.choice(("standby", "standby", "standby", "maintenance", "shutdown", "terminate"))
        _set_pair(owner, "instance_attributes", name, chance.choice(("true", "1", "0")))


def _leave_alone(root: Element, chance: random.Random) -> None:
    """Switch management off or on: mostly by maintenance-mode, else by rsc_defaults or for one node."""
    kind, value = chance.random(), chance.choice(("true", "false"))
    config, states = root.find("configuration/crm_config"), root.findall("status/node_state/transient_attributes")
    if kind < 0.7 and config is not None:
        now = config.find("cluster_property_set/nvpair[@name='maintenance-mode']")
        other = "true" if now is None or now.get("value") != "true" else "false"
        _set_pair(config, "cluster_property_set", "maintenance-mode", other)
    elif kind < 0.8:
        configuration = root.find("configuration")
        assert configuration is not None
        defaults = configuration.find("rsc_defaults")
        if defaults is None:
            defaults = etree.SubElement(configuration, "rsc_defaults")
        _set_pair(defaults, "meta_attributes", "is-managed", value)
    elif states:
        _set_pair(chance.choice(states), "instance_attributes", "maintenance", value)


def _watch(root: Element, chance: random.Random) -> None:
    """Record that monitors were cancelled (in maintenance mode) or started for active resources (otherwise)."""
    mode = root.find("configuration/crm_config/cluster_property_set/nvpair[@name='maintenance-mode']")
    ends = mode is not None and mode.get("value") == "true"
    share = chance.choice((0.3, 1.0, 1.0))
    for entry in root.iterfind("status/node_state/lrm/lrm_resources/lrm_resource"):
        if chance.random() > share:
            continue
        monitors = [operation for operation in entry if operation.get("interval") not in (None, "0")]
        id, node = entry.get("id") or "", next(entry.iterancestors("node_state")).get("uname") or ""
        if ends:
            for monitor in monitors:
                entry.remove(monitor)
        elif len(entry) and not monitors and entry[-1].get("rc-code") == "0" and entry[-1].get("operation") != "stop":
            entry.append(etree.fromstring(operation(id, "monitor", node, interval_ms=10_000, call=2)))


def _forget(root: Element, chance: random.Random) -> None:
    wanted = chance.choice(("lrm/lrm_resources/lrm_resource", "lrm/lrm_resources/lrm_resource/lrm_rsc_op", "lrm", "."))
    gone = _some(chance, list(root.iterfind(f"status/node_state/{wanted}")))
    if gone is not None:
        parent = gone.getparent()
        assert parent is not None
        parent.remove(gone)


def _forget_one(root: Element, chance: random.Random) -> None:
    gone = _some(chance, list(root.iterfind("status/node_state/lrm/lrm_resources/lrm_resource")))
    if gone is not None:
        parent = gone.getparent()
        assert parent is not None
        parent.remove(gone)


def _counts(root: Element, chance: random.Random) -> None:
    """Set or clear a resource's fail count on a node."""
    entry = _some(chance, list(root.iterfind("status/node_state/lrm/lrm_resources/lrm_resource")))
    if entry is None:
        return
    state = next(entry.iterancestors("node_state"))
    block = state.find("transient_attributes/instance_attributes")
    if block is None:
        outer = etree.SubElement(state, "transient_attributes", id=state.get("id") or "")
        block = etree.SubElement(outer, "instance_attributes", id=f"status-{state.get('id')}")
    for kind, value in (("fail-count", chance.choice(("1", "2", "INFINITY"))), ("last-failure", "1699999990")):
        name = f"{kind}-{entry.get('id')}#monitor_10000"
        known = next((pair for pair in block if pair.get("name") == name), None)
        if known is not None and chance.random() < 0.5:
            block.remove(known)
        elif known is None:
            id = f"{block.get('id')}-{name}".replace("#", ".").replace(":", ".")
            etree.SubElement(block, "nvpair", id=id, name=name, value=value)
        else:
            known.set("value", value)


def _recall(root: Element, chance: random.Random) -> None:
    """Copy a resource's history from one node to another."""
    entries = list(root.iterfind("status/node_state/lrm/lrm_resources/lrm_resource"))
    place = _some(chance, list(root.iterfind("status/node_state/lrm/lrm_resources")))
    source = _some(chance, entries)
    if source is not None and place is not None and all(e.get("id") != source.get("id") for e in place):
        place.insert(chance.randint(0, len(place)), copy.deepcopy(source))


def _transient(root: Element, chance: random.Random) -> None:
    block = _some(chance, list(root.iterfind("status/node_state/transient_attributes/instance_attributes")))
    if block is not None:
        name = chance.choice(("standby", "fail-count-B#monitor_10000", "last-failure-B#monitor_10000", "shutdown"))
        known = next((pair for pair in block if pair.get("name") == name), None)
        if known is None:
            known = etree.SubElement(block, "nvpair", {"id": f"{block.get('id')}-{len(block)}-{name}", "name": name})
        known.set("value", chance.choice(("true", "0", "1", "INFINITY", "1699999990")))


def _option(root: Element, chance: random.Random) -> None:
    for block in root.iterfind("configuration/crm_config/cluster_property_set"):
        name = chance.choice(("maintenance-mode", "symmetric-cluster", "stop-all-resources", "shutdown-lock"))
        known = next((pair for pair in block if pair.get("name") == name), None)
        if known is None:
            known = etree.SubElement(block, "nvpair", {"id": f"{block.get('id')}-{name}", "name": name})
        known.set("value", chance.choice(("true", "false")))


def _definition(root: Element, chance: random.Random) -> None:
    found = _some(chance, list(root.iterfind("configuration/resources//primitive")))
    if found is not None:
        parent = found.getparent()
        assert parent is not None
        if chance.random() < 0.3 and (parent.tag == "resources" or len(parent) > 1):
            parent.remove(found)
        else:
            found.set("type", chance.choice(("Dummy", "Stateful")))


# Definitions -------------------------------------------------------------------------------------------------------


def _set_pair(owner: Element, tag: str, name: str, value: str) -> None:
    block = owner.find(tag)
    if block is None:
        block = etree.SubElement(owner, tag, id=f"{owner.get('id')}-{tag}")
    known = next((pair for pair in block if pair.get("name") == name), None)
    if known is None:
        known = etree.SubElement(block, "nvpair", id=f"{block.get('id')}-{name.strip('#')}", name=name)
    known.set("value", value)


def _parameter(root: Element, chance: random.Random) -> None:
    found = _some(chance, list(root.iterfind("configuration/resources//primitive")))
    if found is not None:
        _set_pair(found, "instance_attributes", "state", str(chance.randint(1, 9)))


def _meta(root: Element, chance: random.Random) -> None:
    section = root.find("configuration/resources")
    found = _some(chance, [] if section is None else list(section))
    if found is not None:
        name, values = chance.choice((
            ("priority", ("0", "5", "10")), ("target-role", ("Stopped", "Started")), ("is-managed", ("true", "false")),
            ("resource-stickiness", ("0", "200")), ("migration-threshold", ("1", "3")), ("allow-migrate", ("true",)),
        ))  # fmt: skip
        _set_pair(found, "meta_attributes", name, chance.choice(values))


def _new_resource(root: Element, chance: random.Random) -> None:
    section = root.find("configuration/resources")
    if section is None:
        return
    id = f"new{chance.randint(1, 10_000)}"
    element = etree.Element("primitive", {"id": id, "class": "ocf", "provider": "pacemaker", "type": "Dummy"})
    if chance.random() < 0.3:
        outer = etree.Element(chance.choice(("group", "clone")), id=f"{id}-outer")
        outer.append(element)
        element = outer
    section.insert(chance.randint(0, len(section)), element)
    if chance.random() < 0.6:
        _prefer(root, chance, element.get("id") or "")


def _remove_resource(root: Element, chance: random.Random) -> None:
    """Remove a resource, usually with its constraints. Its history stays."""
    found = _some(chance, list(root.iterfind("configuration/resources/*")))
    section = root.find("configuration/constraints")
    if found is None:
        return
    parent = found.getparent()
    assert parent is not None
    parent.remove(found)
    if section is not None and chance.random() < 0.8:
        names = {part.get("id") for part in found.iter("*")}
        for constraint in list(section):
            if any(value in names for element in constraint.iter("*") for _, value in element.items()):
                section.remove(constraint)


def _prefer(root: Element, chance: random.Random, id: str) -> None:
    section, node = (
        root.find("configuration/constraints"),
        _some(chance, list(root.iterfind("configuration/nodes/node"))),
    )
    if section is not None and node is not None:
        name = f"prefer-{id}-{chance.randint(1, 10_000)}"
        score = chance.choice(("10", "1000", "INFINITY", "-INFINITY"))
        etree.SubElement(section, "rsc_location", id=name, rsc=id, node=node.get("uname") or "", score=score)


def _constrain(root: Element, chance: random.Random) -> None:
    section, resources = root.find("configuration/constraints"), root.find("configuration/resources")
    if section is None or resources is None or len(resources) < 2:
        return
    first, second = (element.get("id") or "" for element in chance.sample(list(resources), 2))
    id = f"new-{chance.randint(1, 10_000)}"
    kind = chance.choice(("location", "order", "colocation"))
    if kind == "location":
        _prefer(root, chance, first)
    elif kind == "order":
        etree.SubElement(section, "rsc_order", {"id": id, "first": first, "then": second})
    else:
        score = chance.choice(("100", "INFINITY", "-INFINITY"))
        etree.SubElement(section, "rsc_colocation", {"id": id, "rsc": first, "with-rsc": second, "score": score})


def _release(root: Element, chance: random.Random) -> None:
    """Remove a constraint or change its score."""
    found = _some(chance, list(root.iterfind("configuration/constraints/*")))
    if found is not None and found.get("score") is not None and chance.random() < 0.5:
        found.set("score", chance.choice(("1", "500", "INFINITY")))
    elif found is not None:
        section = found.getparent()
        assert section is not None
        section.remove(found)


def _ask(root: Element, chance: random.Random) -> None:
    """Add a location rule that depends on a node attribute."""
    section = root.find("configuration/constraints")
    resource = _some(chance, list(root.iterfind("configuration/resources/*")))
    if section is not None and resource is not None:
        id = f"ask-{chance.randint(1, 10_000)}"
        outer = etree.SubElement(section, "rsc_location", id=id, rsc=resource.get("id") or "")
        rule = etree.SubElement(outer, "rule", id=f"{id}-rule", score=chance.choice(("200", "-INFINITY")))
        operation = chance.choice(("defined", "not_defined"))
        etree.SubElement(rule, "expression", id=f"{id}-e", attribute="pingd", operation=operation)


def _attribute(root: Element, chance: random.Random) -> None:
    """Set a transient or permanent node attribute, which location rules may use."""
    name, value = chance.choice(("pingd", "pingd", "colour", "#health-disk")), chance.choice(("0", "1", "red"))
    if chance.random() < 0.3:
        node = _some(chance, list(root.iterfind("configuration/nodes/node")))
        if node is not None:
            _set_pair(node, "instance_attributes", name, value)
        return
    state = _some(chance, list(root.iterfind("status/node_state")))
    if state is not None:
        owner = state.find("transient_attributes")
        if owner is None:
            owner = etree.SubElement(state, "transient_attributes", id=state.get("id") or "")
        _set_pair(owner, "instance_attributes", name, value)


def _harmless_option(root: Element, chance: random.Random) -> None:
    config = root.find("configuration/crm_config")
    if config is not None:
        name, values = chance.choice((
            ("batch-limit", ("0", "5")), ("last-lrm-refresh", ("1", "2")), ("migration-limit", ("1", "2")),
            ("stop-all-resources", ("true", "false")), ("no-quorum-policy", ("stop", "freeze", "ignore", "demote")),
            ("stonith-action", ("reboot", "off")), ("concurrent-fencing", ("true", "false")),
            ("startup-fencing", ("true", "false")), ("priority-fencing-delay", ("0", "5s")),
            ("start-failure-is-fatal", ("true", "false")), ("stop-orphan-resources", ("true", "false")),
            ("stop-orphan-actions", ("true", "false")), ("node-health-red", ("-5", "-INFINITY")),
            ("node-health-strategy", ("none", "only-green", "progressive")), ("node-pending-timeout", ("0", "1h")),
        ))  # fmt: skip
        _set_pair(config, "cluster_property_set", name, chance.choice(values))
