# SPDX-License-Identifier: GPL-2.0-or-later
"""Which changes get a partial scheduler run and which a full one. The transition graph is the same either way."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import ClassVar

import pytest
from lxml import etree
from lxml.etree import _Element as Element

from ha.pe.core.engine import schedule
from ha.pe.incremental.components import Components, find_components
from ha.pe.model.cluster import Node
from ha.pe.model.relevant_attributes import affects_scheduling, attributes_named
from tests.conformance import checker
from tests.conformance.cases import CASES, NO_CASES
from tests.unit.pe.following import Follower
from tests.unit.pe.small_cib import DUMMY, NOW, absent, cib, operation, primitive, running

NODES = ("n1", "n2")
STICKY = {"resource-stickiness": "10"}
OPERATIONS = (
    '<op id="A-m" name="monitor" interval="10s"/>', '<op id="A-s" name="monitor" interval="20s" role="Stopped"/>',
)  # fmt: skip
STAYS_STOPPED = operation("A", "monitor", "n2", interval_ms=20_000, rc=7, wanted=7, call=2)
COUNTED = "fail-count-A#monitor_10000"


def calm(*, constraints: str = "", meta: dict[str, str] | None = None) -> bytes:
    """Return a CIB with eight stable resources, for which nothing needs to be done."""
    names = "ABCDEFGH"
    history = []
    for number, name in enumerate(names):
        home, other = NODES[number % 2], NODES[1 - number % 2]
        history += [running(name, home), absent(name, (other,))]
    resources = "".join(primitive(name, meta={**STICKY, **(meta or {})}) for name in names)
    return cib(nodes=NODES, resources=resources, constraints=constraints, history=history)


def fail(root: Element) -> None:
    entry = root.find(".//node_state[@id='n1']/lrm/lrm_resources/lrm_resource[@id='A']")
    assert entry is not None
    entry.append(etree.fromstring(operation("A", "monitor", "n1", interval_ms=10_000, rc=1, call=9, name="A_failed")))


def attribute(name: str, value: str, node: str = "n1") -> Callable[[Element], None]:
    """Return a change that sets a transient attribute, as attrd does."""

    def write(root: Element) -> None:
        block = root.find(f".//node_state[@id='{node}']/transient_attributes/instance_attributes")
        assert block is not None
        etree.SubElement(block, "nvpair", id=f"{node}-{len(block)}", name=name, value=value)

    return write


def lose(root: Element) -> None:
    state = root.find(".//node_state[@id='n2']")
    assert state is not None
    state.attrib.update({"in_ccm": "false", "crmd": "offline", "join": "down", "expected": "down"})


def come_back(root: Element) -> None:
    state = root.find(".//node_state[@id='n2']")
    assert state is not None
    state.attrib.update({"in_ccm": "true", "crmd": "online", "join": "member", "expected": "member"})


def forget(root: Element, node: str, names: str) -> None:
    for entry in root.findall(f".//node_state[@id='{node}']/lrm/lrm_resources/lrm_resource"):
        if entry.get("id") in set(names):
            entry.getparent().remove(entry)  # type: ignore[union-attr]


def answer(root: Element, node: str, names: str, *, found: str = "") -> None:
    """Add a node's probe results for these resources. Only those in `found` are active."""
    entries = root.find(f".//node_state[@id='{node}']/lrm/lrm_resources")
    assert entries is not None
    for name in names:
        definition = next(one for one in root.iter("primitive") if one.get("id") == name)
        entry = etree.SubElement(entries, "lrm_resource", dict(definition.items()))
        entry.append(etree.fromstring(operation(name, "monitor", node, rc=0 if name in found else 7, wanted=7)))


def define(root: Element) -> None:
    next(root.iter("primitive")).set("type", "Stateful")


def remove(root: Element) -> None:
    found = root.find("configuration/resources/primitive[@id='C']")
    assert found is not None
    found.getparent().remove(found)  # type: ignore[union-attr]


def set_idle_option(root: Element) -> None:
    block = root.find("configuration/crm_config/cluster_property_set")
    assert block is not None
    etree.SubElement(block, "nvpair", id="q", name="no-quorum-policy", value="freeze")


def alter_mode(text: bytes, value: str) -> bytes:
    root = etree.fromstring(text)
    block = root.find("configuration/crm_config/cluster_property_set")
    assert block is not None
    known = block.find("nvpair[@name='maintenance-mode']")
    if known is None:
        known = etree.SubElement(block, "nvpair", id="mode", name="maintenance-mode")
    known.set("value", value)
    return etree.tostring(root)


def stray(root: Element) -> None:
    entries = root.find(".//node_state[@id='n1']/lrm/lrm_resources")
    assert entries is not None
    entries.append(etree.fromstring(f'<lrm_resource id="gone">{operation("gone", "start", "n1")}</lrm_resource>'))


def lose_quorum(root: Element) -> None:
    root.set("have-quorum", "0")


@pytest.mark.parametrize(
    ("change", "partial"),
    [
        (fail, 1),
        (attribute(COUNTED, "1"), 1),
        (attribute("pingd", "1"), 1),
        (attribute("#feature-set", "3.19.5"), 1),
        (attribute("#health-cpu", "red"), 0),
        (lose, 1),
        (attribute("standby", "on"), 1),
        (define, 1),
        (remove, 1),
        (set_idle_option, 1),
        (stray, 0),
        (lose_quorum, 0),
    ],
)
def test_each_change_gets_a_partial_or_a_full_run(change: Callable[[Element], None], partial: int) -> None:
    follower = Follower(calm())
    follower.check(NOW)
    root = etree.fromstring(follower.text())
    change(root)
    follower.follow(etree.tostring(root))
    follower.check(NOW)
    assert follower.model.partial == partial


def counted(monkeypatch: pytest.MonkeyPatch) -> list[int]:
    """Return a list that collects the number of components evaluated in each run."""
    found: list[int] = []
    settle = Components.record_decision
    monkeypatch.setattr(Components, "record_decision", lambda *given: (found.append(len(given[2])), settle(*given))[1])
    return found


def test_a_booted_node_gets_probes_without_rescheduling(monkeypatch: pytest.MonkeyPatch) -> None:
    """A resource that is stable elsewhere is rescheduled only if a probe finds it active on the booted node."""
    looked_at = counted(monkeypatch)
    follower = Follower(calm())
    follower.model.share = 1.0
    follower.check_graph(NOW)
    probes = []
    steps: tuple[Callable[[Element], None], ...] = (
        lambda root: forget(root, "n2", "ACEG"),
        lambda root: answer(root, "n2", "AC"),
        lambda root: answer(root, "n2", "EG", found="G"),
    )
    for step in steps:
        root = etree.fromstring(follower.text())
        step(root)
        follower.follow(etree.tostring(root))
        follower.check_graph(NOW)
        probes.append(follower.model.schedule(NOW).graph_xml.count(b'operation="monitor" operation_key='))
    assert looked_at[1::2] == [0, 0, 1], looked_at
    assert probes[:2] == [4, 2]


def test_a_probe_is_dropped_after_its_result_and_repeated_when_that_is_deleted() -> None:
    text = cib(
        nodes=NODES,
        resources=f'<group id="G">{primitive("A", meta=STICKY)}{primitive("B", meta=STICKY)}</group>',
        history=[running("A", "n1"), running("B", "n1"), absent("A", ["n2"]), absent("B", ["n2"])],
    )
    follower = Follower(text)
    follower.model.share = 1.0
    follower.check_graph(NOW)
    asked = []
    steps: tuple[Callable[[Element], None], ...] = (
        lambda root: forget(root, "n2", "AB"),
        lambda root: answer(root, "n2", "A"),
        lambda root: forget(root, "n2", "A"),
        lambda root: answer(root, "n2", "BA"),
    )
    for step in steps:
        root = etree.fromstring(follower.text())
        step(root)
        follower.follow(etree.tostring(root))
        follower.check_graph(NOW)
        asked.append(follower.model.schedule(NOW).graph_xml.count(b'operation="monitor" operation_key='))
    assert asked == [2, 1, 2, 0]


def test_a_booted_node_gets_monitors_for_the_stopped_role() -> None:
    sticky = '<meta_attributes id="A-x"><nvpair id="A-y" name="resource-stickiness" value="10"/></meta_attributes>'
    watched = f"{sticky}<operations>{''.join(OPERATIONS)}</operations>"
    text = cib(
        nodes=NODES,
        resources=f'<primitive id="A" {DUMMY}>{watched}</primitive>',
        history=[running("A", "n1"), {"n2": {"A": operation("A", "monitor", "n2", rc=7, wanted=7) + STAYS_STOPPED}}],
    )
    follower = Follower(text)
    follower.model.share = 1.0
    follower.check_graph(NOW)
    root = etree.fromstring(follower.text())
    forget(root, "n2", "A")
    follower.follow(etree.tostring(root))
    follower.check_graph(NOW)
    assert b"A_monitor_20000" in follower.model.schedule(NOW).graph_xml


def test_a_node_that_will_be_fenced_is_not_probed() -> None:
    """The fencing is due to a failed stop in another component than the one that needs the probe."""
    stuck = {"n2": {"B": operation("B", "stop", "n2", rc=1)}}
    device = '<primitive id="F" class="stonith" type="fence_x"/>'
    text = cib(
        nodes=NODES,
        options={"stonith-enabled": "true"},
        resources=primitive("A", meta={"resource-stickiness": "10"}) + primitive("B") + device,
        history=[running("A", "n1"), absent("A", ["n2"]), stuck, absent("B", ["n1"]), absent("F", NODES)],
    )
    follower = Follower(text)
    follower.model.share = 1.0
    follower.check_graph(NOW)
    root = etree.fromstring(follower.text())
    forget(root, "n2", "A")
    follower.follow(etree.tostring(root))
    follower.check_graph(NOW)
    assert b"stonith-n2-reboot" in follower.model.schedule(NOW).graph_xml


def test_pending_actions_of_other_components_stay_in_the_graph() -> None:
    follower = Follower(calm())
    follower.check(NOW)
    graphs = []
    for name in ("A", "D"):
        root = etree.fromstring(follower.text())
        home = "n1" if name == "A" else "n2"
        entry = root.find(f".//node_state[@id='{home}']/lrm/lrm_resources/lrm_resource[@id='{name}']")
        assert entry is not None
        more = operation(name, "monitor", home, interval_ms=10_000, rc=1, call=9, name=f"{name}_failed")
        entry.append(etree.fromstring(more))
        follower.follow(etree.tostring(root))
        follower.check(NOW)
        graphs.append(follower.model.schedule(NOW).graph_xml)
    assert follower.model.partial == 4
    assert b'id="A"' in graphs[0]
    assert b'id="A"' in graphs[1]
    assert b'id="D"' in graphs[1]


def test_a_removed_resource_is_stopped_and_forgotten() -> None:
    follower = Follower(calm())
    follower.check(NOW)
    root = etree.fromstring(follower.text())
    remove(root)
    follower.follow(etree.tostring(root))
    follower.check(NOW)
    assert b"C_stop_0" in follower.model.schedule(NOW).graph_xml
    fail(root)
    follower.follow(etree.tostring(root))
    follower.check(NOW)
    for entry in root.findall(".//lrm_resource[@id='C']"):
        entry.getparent().remove(entry)  # type: ignore[union-attr]
        follower.follow(etree.tostring(root))
        follower.check(NOW)
    assert b"C_stop_0" not in follower.model.schedule(NOW).graph_xml
    assert follower.model.partial == 6


@pytest.mark.parametrize("down", [(), ("n2",)])
def test_a_removed_resource_is_remembered_while_its_node_is_away(down: tuple[str, ...]) -> None:
    history = [running("A", "n1"), absent("A", ("n2",)), running("B", "n2")]
    follower = Follower(cib(nodes=NODES, down=down, resources=primitive("A"), history=history))
    follower.model.share = 1.0
    follower.check(NOW)
    for change in (lose, come_back):
        root = etree.fromstring(follower.text())
        change(root)
        follower.follow(etree.tostring(root))
        follower.check(NOW)
    assert b'operation_key="B_stop_0"' in follower.model.schedule(NOW).graph_xml


def test_a_cluster_with_a_removed_resource_still_gets_partial_runs() -> None:
    """With stop-orphan-resources off, the resource stays in the history indefinitely."""
    root = etree.fromstring(calm())
    remove(root)
    follower = Follower(etree.tostring(root))
    follower.check(NOW)
    fail(root)
    follower.follow(etree.tostring(root))
    follower.check(NOW)
    assert follower.model.partial == 1


def test_a_failed_stop_blocks_the_shutdown_of_its_node() -> None:
    follower = Follower(calm())
    follower.check(NOW)
    root = etree.fromstring(follower.text())
    entry = root.find(".//node_state[@id='n1']/lrm/lrm_resources/lrm_resource[@id='A']")
    assert entry is not None
    entry.append(etree.fromstring(operation("A", "stop", "n1", rc=1, call=9, name="A_last_failure_0")))
    follower.follow(etree.tostring(root))
    follower.check(NOW)
    attribute("shutdown", str(NOW))(root)
    follower.follow(etree.tostring(root))
    follower.check(NOW)
    assert b"do_shutdown" not in follower.model.schedule(NOW).graph_xml
    assert follower.model.partial == 3


def test_on_fail_standby_still_applies_in_a_partial_run() -> None:
    text = calm().replace(b'<op id="A-mon"', b'<op id="A-mon" on-fail="standby"')
    root = etree.fromstring(text)
    fail(root)
    follower = Follower(etree.tostring(root))
    follower.check(NOW)
    section = root.find("configuration/resources")
    assert section is not None
    section.append(etree.fromstring(primitive("I")))
    follower.follow(etree.tostring(root))
    follower.check(NOW)
    assert follower.model.partial == 1


def test_failure_expiry_is_scheduled_without_a_diff() -> None:
    follower = Follower(calm(meta={"failure-timeout": "60s"}))
    follower.check(NOW)
    root = etree.fromstring(follower.text())
    fail(root)
    attribute(COUNTED, "1")(root)
    attribute("last-failure-A#monitor_10000", str(NOW - 5))(root)
    follower.follow(etree.tostring(root))
    for later_s in (0, 10, 1000):
        follower.check(NOW + later_s)
    assert follower.model.partial == 3


@pytest.mark.parametrize(
    ("constraint", "together"),
    [
        ("", 1),
        ('<rsc_order id="x" first="A" then="C"/>', 2),
        ('<rsc_colocation id="x" rsc="A" with-rsc="C" score="10"/>', 2),
        ('<rsc_location id="x" rsc-pattern="." node="n1" score="1"/>', 1),
        ('<rsc_order id="x"><resource_set id="s"><resource_ref id="A"/><resource_ref id="C"/>'
         '<resource_ref id="E"/></resource_set></rsc_order>', 3),
    ],
)  # fmt: skip
def test_constraints_join_resources_into_one_component(constraint: str, together: int) -> None:
    components = find_components(schedule(calm(constraints=constraint), NOW).cluster)
    assert components is not None
    assert len(components.by_number[components.number_of["A"]].resources) == together


@pytest.mark.parametrize(
    "constraint",
    [
        '<rsc_location id="x" rsc="A"><rule id="r" score="1"><date_expression id="d" operation="gt" '
        'start="2030-01-01"/></rule></rsc_location>',
        '<rsc_location id="x" rsc="A"><rule id="r" score="1"><expression id="e" attribute="fail-count-B" '
        'operation="defined"/></rule></rsc_location>',
    ],
)
def test_rules_on_dates_or_fail_counts_disable_components(constraint: str) -> None:
    assert find_components(schedule(calm(constraints=constraint), NOW).cluster) is None


def test_resources_placed_by_resource_count_are_always_rescheduled() -> None:
    text = cib(resources=primitive("A") + primitive("B"), history=[absent(name, NODES) for name in "AB"])
    decided = schedule(text, NOW).cluster
    components = find_components(decided)
    assert components is not None
    both = {components.number_of["A"], components.number_of["B"]}
    components.record_decision(decided, both)
    assert components.always_scheduled == both


class Asked(dict[str, str]):
    """A dict that records the names that are looked up."""

    names: ClassVar[set[str]] = set()

    def get(self, name: str, default: str | None = None) -> str | None:  # type: ignore[override]
        self.names.add(name)
        return super().get(name, default)

    def __getitem__(self, name: str) -> str:
        self.names.add(name)
        return super().__getitem__(name)


@pytest.mark.heavy
@pytest.mark.skipif(not CASES.is_dir(), reason=NO_CASES)
def test_every_node_attribute_that_is_read_is_known_to_affect_scheduling(monkeypatch: pytest.MonkeyPatch) -> None:
    """Otherwise a change of that attribute would be ignored."""
    original = Node.__init__

    def init(self: Node, id: str, name: str, is_remote_kind: bool, score: int) -> None:
        original(self, id, name, is_remote_kind, score)
        self.attributes = Asked()

    monkeypatch.setattr(Node, "__init__", init)
    cases = checker.CaseSet(CASES / "random")
    seen = set()
    try:
        for case in cases.cases[::20]:
            Asked.names.clear()
            decided = schedule(Path(cases.path(case, "xml")).read_bytes(), NOW).cluster
            configuration = decided.document.root.find("configuration")
            assert configuration is not None
            named = attributes_named(configuration)
            for name in Asked.names:
                assert affects_scheduling(name, named), f"{case.name}: {name}"
            seen |= Asked.names
    finally:
        cases.close()
    assert {"standby", "#uname"} <= seen


def test_a_guest_node_forces_a_full_run() -> None:
    """Its connection is an implicit resource, and its node entry makes it look like an ordinary node."""
    text = calm().replace(b"</nodes>", b'<node id="guest1" uname="guest1"/></nodes>')
    meta = (
        b'<meta_attributes id="A-g"><nvpair id="A-r" name="remote-node" value="guest1"/></meta_attributes></primitive>'
    )
    start = text.index(b'<primitive id="A"')
    end = text.index(b"</primitive>", start)
    follower = Follower(text[:end] + meta + text[end + len(b"</primitive>") :])
    follower.check(NOW)
    assert follower.model.partial == 0


def test_resources_move_to_a_preferred_node_when_it_returns() -> None:
    text = calm().replace(b'<node id="n2"', b'<node id="n2" score="1000"')
    root = etree.fromstring(text)
    lose(root)
    follower = Follower(etree.tostring(root))
    follower.model.share = 1.0
    follower.check(NOW)
    come_back(root)
    follower.follow(etree.tostring(root))
    follower.check(NOW)
    assert b"A_start_0" in follower.model.schedule(NOW).graph_xml


def test_toggling_maintenance_cancels_and_restarts_the_monitors() -> None:
    follower = Follower(calm())
    follower.model.share = 1.0
    follower.check_graph(NOW)
    tasks = []
    for value, watched in (("true", True), ("false", True), ("true", True), ("true", False), ("false", False)):
        root = etree.fromstring(alter_mode(follower.text(), value))
        for monitor in root.findall(".//lrm_rsc_op[@interval='10000']"):
            if not watched:
                monitor.getparent().remove(monitor)  # type: ignore[union-attr]
        follower.follow(etree.tostring(root))
        follower.check_graph(NOW)
        tasks.append(follower.model.schedule(NOW).graph_xml.count(b"_monitor_10000"))
    assert [bool(count) for count in tasks] == [True, False, True, False, True]


def test_a_resource_started_manually_in_maintenance_is_rescheduled_afterwards() -> None:
    """A was also started on the other node, so it must be stopped."""
    follower = Follower(alter_mode(calm(), "false"))
    follower.model.share = 1.0
    follower.check(NOW)
    for value in ("true", "true", "false"):
        root = etree.fromstring(alter_mode(follower.text(), value))
        if follower.decisions == 2:
            forget(root, "n2", "A")
            answer(root, "n2", "A", found="A")
        follower.follow(etree.tostring(root))
        follower.check(NOW)
    assert b"A_stop_0" in follower.model.schedule(NOW).graph_xml


def test_resources_joined_by_a_new_constraint_are_scheduled_together() -> None:
    """This also holds during a node shutdown, which waits for the actions of all components."""
    follower = Follower(calm())
    follower.model.share = 1.0
    follower.check(NOW)
    root = etree.fromstring(follower.text())
    section = root.find("configuration/constraints")
    assert section is not None
    attribute("shutdown", str(NOW), "n2")(root)
    follower.follow(etree.tostring(root))
    follower.check(NOW)
    # Both run on n1, and may not do so together: one is stopped.
    section.append(etree.fromstring('<rsc_colocation id="apart" rsc="A" with-rsc="C" score="-INFINITY"/>'))
    follower.follow(etree.tostring(root))
    follower.check(NOW)
    graph = follower.model.schedule(NOW).graph_xml
    assert (b"A_stop_0" in graph) != (b"C_stop_0" in graph)
    root.findall("configuration/resources/primitive")[-1].set("type", "Stateful")
    follower.follow(etree.tostring(root))
    follower.check(NOW)


def test_a_node_state_may_name_a_new_resource_or_belong_to_a_deleted_node() -> None:
    """The new resource and its history arrive in the same diff."""
    follower = Follower(calm())
    follower.model.share = 1.0
    follower.check(NOW)
    root = etree.fromstring(follower.text())
    section = root.find("configuration/resources")
    assert section is not None
    section.append(etree.fromstring(primitive("I")))
    answer(root, "n1", "I")
    follower.follow(etree.tostring(root))
    follower.check(NOW)
    node = root.find("configuration/nodes/node[@id='n2']")
    assert node is not None
    node.getparent().remove(node)  # type: ignore[union-attr]
    follower.follow(etree.tostring(root))
    follower.check(NOW)
    forget(root, "n2", "ACEG")
    follower.follow(etree.tostring(root))
    follower.check(NOW)


def test_instance_history_is_deleted_when_the_resource_is_no_longer_a_clone() -> None:
    """The history names the instance A:1, while the primitive A is stable on another node."""
    follower = Follower(calm())
    follower.model.share = 1.0
    follower.check_graph(NOW)
    root = etree.fromstring(follower.text())
    entries = root.find(".//node_state[@id='n2']/lrm/lrm_resources")
    assert entries is not None
    probe = operation("A:1", "monitor", "n2", rc=7, wanted=7)
    entries.append(etree.fromstring(f'<lrm_resource id="A:1" {DUMMY}>{probe}</lrm_resource>'))
    follower.follow(etree.tostring(root))
    follower.check_graph(NOW)
    assert b"A:1_delete_0" in follower.model.schedule(NOW).graph_xml
