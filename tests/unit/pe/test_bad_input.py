# SPDX-License-Identifier: GPL-2.0-or-later
"""An invalid CIB gets a clear error, and an unusual but valid one is scheduled."""

from __future__ import annotations

import random

import pytest

from ha.pe.core.engine import schedule
from ha.pe.model.document import CibError
from ha.pe.model.resource import MAX_INSTANCES
from ha.te.model import parse_graph
from tests.unit.pe.small_cib import NOW, absent, cib, primitive, running

GOOD = cib(resources=primitive("A"), history=[running("A", "n1"), absent("A", ["n2"])])


@pytest.mark.parametrize(
    "text",
    [
        b"",
        b"not xml at all",
        GOOD[: len(GOOD) // 2],
        b"<configuration/>",
        b"<cib/>",
        b'<!DOCTYPE cib [<!ENTITY a "aaaa"><!ENTITY b "&a;&a;&a;">]><cib><configuration>&b;</configuration></cib>',
        b'<!DOCTYPE cib SYSTEM "file:///etc/passwd"><cib><configuration/></cib>',
        b"<cib>\x00</cib>",
        b"\xff\xfe\x00garbage",
    ],
)
def test_input_that_is_not_a_cib_is_refused(text: bytes) -> None:
    with pytest.raises(CibError):
        schedule(text, NOW)


def test_a_cib_over_the_limit_is_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("ha.cib.language.saved_xml.MAX_DOCUMENT_BYTES", 100)
    with pytest.raises(CibError, match="the limit is 100"):
        schedule(GOOD, NOW)


def test_an_empty_cib_is_a_cluster_without_resources() -> None:
    assert b"<synapse" not in schedule(b"<cib><configuration/></cib>", NOW).graph_xml


def test_comments_and_processing_instructions_do_not_matter() -> None:
    noisy = GOOD.replace(b"<resources>", b"<!-- x --><?y z?><resources><!-- w -->")
    assert schedule(noisy, NOW).graph_xml == schedule(GOOD, NOW).graph_xml


@pytest.mark.parametrize("seed", range(60))
def test_an_invalid_attribute_never_crashes_the_scheduler(seed: int) -> None:
    """Whatever the values, the result is a decision or a CibError."""
    from lxml import etree

    choice = random.Random(seed)
    root = etree.fromstring(GOOD)
    elements = list(root.iter())
    for _ in range(5):
        element = choice.choice(elements)
        names = list(element.keys())
        if names:
            name = choice.choice(names)
            if choice.random() < 0.3:
                del element.attrib[name]
            else:
                element.set(name, choice.choice(["", "-1", "x" * 300, "INFINITY", "0", "::", "#kind", "A", "n1"]))
            continue
        parent = element.getparent()
        if choice.random() < 0.5 and parent is not None and element.tag != "configuration":
            parent.remove(element)
    try:
        schedule(etree.tostring(root), NOW)
    except CibError as error:
        assert str(error)


def test_an_excessive_clone_max_is_capped() -> None:
    meta = '<meta_attributes id="m"><nvpair id="m1" name="clone-max" value="99999999999999999999"/></meta_attributes>'
    decision = schedule(cib(nodes=["n1"], resources=f'<clone id="C">{meta}{primitive("A")}</clone>'), NOW)
    (clone,) = decision.cluster.resources
    assert len(clone.children) == MAX_INSTANCES


def test_a_parameter_name_invalid_in_xml_survives_in_the_graph() -> None:
    names = ("a" * 60_000, "two words", "7")
    pairs = "".join(f'<nvpair id="p{i}" name="{name}" value="v"/>' for i, name in enumerate(names))
    resource = f'<primitive id="A" class="ocf" provider="p" type="T"><instance_attributes id="i">{pairs}'
    decision = schedule(cib(resources=resource + "</instance_attributes></primitive>"), NOW)
    graph = parse_graph(decision.graph_xml.decode())
    start = next(action for action in graph.actions.values() if action.task == "start")
    assert all(start.attributes[name] == "v" for name in names)


def test_constraints_and_history_of_an_unusable_clone_do_not_matter() -> None:
    rules = '<rsc_order id="o" first="C" then="B"/><rsc_colocation id="c" rsc="B" with-rsc="C" score="INFINITY"/>'
    history = [running("A", "n1"), absent("B", ["n1", "n2"])]
    text = cib(resources='<clone id="C"/>' + primitive("B"), constraints=rules, history=history)
    assert b'operation_key="B_start_0"' in schedule(text, NOW).graph_xml


@pytest.mark.parametrize("homes", [{"vm1": "g1"}, {"vm1": "g2", "vm2": "g1"}], ids=["itself", "each other"])
@pytest.mark.parametrize("fencing", ["true", "false"])
def test_a_guest_recorded_as_running_on_itself_is_scheduled(homes: dict[str, str], fencing: str) -> None:
    """Regression: the search for the host to fence never terminated."""
    guests = {"vm1": "g1", "vm2": "g2"}
    resources = "".join(primitive(vm, meta={"remote-node": guest}) for vm, guest in guests.items())
    text = cib(
        nodes=("n1", "g1", "g2"), resources=resources, options={"stonith-enabled": fencing},
        history=[running(vm, home) for vm, home in homes.items()],
    ).decode()  # fmt: skip
    for guest in guests.values():
        text = text.replace(f'<node id="{guest}" uname="{guest}"/>', "")
        text = text.replace(f'<node_state id="{guest}"', f'<node_state remote_node="true" id="{guest}"')
    assert schedule(text.encode(), NOW).graph_xml


@pytest.mark.parametrize(
    "constraint",
    [
        '<rsc_location id="x" rsc-pattern="A{99999999999}" node="n1" score="1"/>',
        '<rsc_location id="x" rsc="A"><rule id="r" score="1"><date_expression id="d" operation="in_range" '
        'start="9999-12-31T23:59:59-01:00"><duration id="u" years="1"/></date_expression></rule></rsc_location>',
        '<rsc_location id="x" rsc="A"><rule id="r" score="1"><date_expression id="d" operation="in_range" '
        'start="2001-01-01"><duration id="u" weeks="99999999999999999999"/></date_expression></rule></rsc_location>',
    ],
)
def test_out_of_range_dates_and_patterns_give_a_serializable_decision(constraint: str) -> None:
    decision = schedule(cib(resources=primitive("A"), constraints=constraint), NOW)
    assert b"A_start_0" in decision.graph_xml
    assert (decision.recheck_at_s or 0) < 2**63


def test_patterns_support_posix_character_classes() -> None:
    ban = '<rsc_location id="x" rsc-pattern="^vm-[[:digit:]]+$" node="n1" score="-INFINITY"/>'
    decision = schedule(cib(nodes=["n1"], resources=primitive("vm-12"), constraints=ban), NOW)
    assert b"vm-12_start_0" not in decision.graph_xml
