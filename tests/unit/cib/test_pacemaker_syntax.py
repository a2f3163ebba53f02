# SPDX-License-Identifier: GPL-2.0-or-later
"""What a CIB of pacemaker-4.0 accepts, and what becomes of other syntax on the way back to Pacemaker."""

from __future__ import annotations

from functools import partial
from pathlib import Path

import pytest
from lxml import etree

from ha.cib.io import pacemaker_schemas
from ha.cib.language.refusal import Rc, Refusal
from ha.cib.model.document import Document
from ha.cib.model.pacemaker_copy import adapt, for_pacemaker
from ha.cib.model.pacemaker_syntax import guard
from ha.cib.model.validated_write import apply_write
from ha.cib.msg import Write
from ha.cib.schema import load
from ha.client.check.cib_traps import traps
from ha.config import cib_findings
from ha.config.convert import older_cib, pacemaker, way_back
from ha.config.form.merging import merge
from ha.config.form.mistakes import FormError
from ha.config.form.reading import read_form
from ha.config.validation.alerts import alert_findings
from ha.pe.core.configuration.operations import parameters
from ha.pe.core.engine import schedule
from ha.pe.core.reading import read
from ha.pe.view import primitives
from ha.root import Root
from tests.unit.cib.misfits import AGENT, DROPPED, REJECTED, REWRITTEN, WRITABLE, cib, option, pairs, prefer, primitive

NOW_S = 1_800_000_000
NOT_IN_4 = REWRITTEN | DROPPED | REJECTED
ALL = NOT_IN_4 | WRITABLE
OF_2 = ["pacemaker-1.2", "pacemaker-3.0", "pacemaker-3.9"]
OF_3 = [*OF_2, "pacemaker-3.10", "pacemaker-4.0"]
INSTALLED = pacemaker_schemas.names(Root(""))
violation = partial(pacemaker_schemas.violation, Root(""))
needs_schemas = pytest.mark.skipif("pacemaker-3.9" not in INSTALLED, reason="needs Pacemaker's schemas")


def write(document: Document, operation: str, xml: str, **more) -> None:
    apply_write(document, Write(request_id="t", operation=operation, xml=xml, force=True, **more), load())


def create(document: Document, part: str) -> None:
    write(document, "create", part, scope=etree.fromstring(part).tag)


# Writes --------------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("name", NOT_IN_4)
def test_only_schema_4_refuses_the_syntax(name: str) -> None:
    create(Document.from_bytes(cib(schema="pacemaker-3.10")), ALL[name])
    document = Document.from_bytes(cib())
    with pytest.raises(Refusal, match=r"pacemaker-4\.0, does not allow") as caught:
        create(document, ALL[name])
    with pytest.raises(Refusal, match="does not allow"):
        write(document, "replace", cib(ALL[name]).decode())
    assert (caught.value.rc, document.snapshot().to_bytes()) == (Rc.CONFIG, cib())


@pytest.mark.parametrize("name", WRITABLE)
def test_schema_4_accepts_other_syntax(name: str) -> None:
    document = Document.from_bytes(cib())
    create(document, ALL[name])
    assert document.version.epoch == 2


@pytest.mark.parametrize(
    ("part", "change"),
    [
        (option("stonith-action", "off"), '<nvpair id="m1" value="poweroff"/>'),
        (REWRITTEN["two-rules"].replace(prefer("n2", 9), ""), f'<rsc_location id="c">{prefer("n2", 9)}</rsc_location>'),
        (REWRITTEN["master"], f'<master id="ms">{pairs("restart-type")}</master>'),
    ],
)
def test_a_change_within_an_element_is_refused(part: str, change: str) -> None:
    with pytest.raises(Refusal, match="does not allow"):
        write(Document.from_bytes(cib(part)), "modify", change)


@pytest.mark.parametrize("name", NOT_IN_4)
def test_a_stored_cib_with_the_syntax_stays_usable(name: str) -> None:
    document = Document.from_bytes(cib(ALL[name]))
    many = "".join(f'<primitive id="new{number}" {AGENT}/>' for number in range(30))
    create(document, f"<resources>{many}</resources>")
    found = cib_findings.examine(document.snapshot().to_bytes(), NOW_S)
    assert not found.errors and any("does not allow" in each for each in found.warnings)


def test_a_cib_cannot_claim_schema_4_until_it_fits() -> None:
    document = Document.from_bytes(cib(REWRITTEN["master"], "pacemaker-3.9"))
    with pytest.raises(Refusal, match="To keep it, use validate-with"):
        write(document, "modify", '<cib validate-with="pacemaker-4.0"/>')
    write(document, "delete", '<master id="ms"/>')
    write(document, "modify", '<cib validate-with="pacemaker-4.0"/>')


def test_convert_makes_a_saved_cib_with_the_syntax_loadable() -> None:
    document = Document.empty()
    write(document, "replace", older_cib.convert(("f", cib(REWRITTEN["master"]))).files["cib.xml"])
    assert document.root.find(".//master") is not None


def test_yaml_is_spelt_for_schema_4_and_a_second_merge_changes_nothing() -> None:
    text = b"""constraints:
    - order: {sets: [{resources: [a, b], sequential: no}], symmetrical: yes}
    - location: {resource: a, rule: {score: 5, all: [date: {start: 2030-01-01}]}}
    """
    root = etree.fromstring(cib())
    root[0] = merge(read_form(text, "f"), root).configuration
    assert root.xpath("//@symmetrical | //@sequential | //@operation") == ["true", "false", "in_range"]
    assert etree.tostring(merge(read_form(text, "f"), root).configuration) == etree.tostring(root[0])


def test_yaml_with_dropped_syntax_is_refused_at_its_line() -> None:
    text = b"resources:\n  a:\n    agent: ocf:pacemaker:Dummy\n    meta: {restart-type: ignore}\n"
    with pytest.raises(FormError, match=r"f:4.*does not allow the meta attribute restart-type"):
        merge(read_form(text, "f"), etree.fromstring(cib()))


# The way back --------------------------------------------------------------------------------------------------------


def meaning(root: etree._Element) -> tuple[object, ...]:
    cluster = schedule(root, NOW_S).cluster
    resources = {
        each.id: (each.unique, each.promotable, parameters(each, None)) for each in primitives(cluster.resources)
    }
    return resources, sorted((each.uuid, each.node.name if each.node else "") for each in cluster.actions)


@pytest.mark.parametrize("name", ALL)
def test_the_copy_for_pacemaker_3_has_the_same_meaning_under_a_schema_that_fits(name: str) -> None:
    copy = etree.fromstring(cib(ALL[name]))
    adapt(copy, OF_3, None)
    expected = "none" if name in REJECTED else "pacemaker-3.10" if name in DROPPED else "pacemaker-4.0"
    assert copy.get("validate-with") == expected
    assert load().check(Document(copy)) is None and not guard.breaches(copy)
    assert meaning(copy) == meaning(etree.fromstring(cib(ALL[name])))


@pytest.mark.heavy
@needs_schemas
@pytest.mark.parametrize("name", REWRITTEN | DROPPED | WRITABLE)
def test_the_installed_schemas_accept_the_copy_and_the_conversion(name: str) -> None:
    for schema in ("pacemaker-1.2", "pacemaker-4.0"):
        assert violation(etree.fromstring(for_pacemaker(cib(ALL[name], schema), {}, INSTALLED, violation))) == ""
    if name != "missing-resource":
        assert violation(etree.fromstring(pacemaker.convert(("f", cib(ALL[name]))).files["cib.xml"])) == ""


@pytest.mark.parametrize(
    ("own", "installed", "fault", "expected"),
    [
        ("pacemaker-1.2", OF_2, "", ("pacemaker-1.2", "3.16.1")),
        ("pacemaker-1.2", OF_2, "no alerts yet", ("pacemaker-3.9", "3.16.1")),
        ("pacemaker-3.9", OF_3, "", ("pacemaker-3.9", "3.16.1")),
        ("pacemaker-3.9", ["pacemaker-3.5"], "", ("pacemaker-3.5", "3.1.0")),
        ("", OF_3, "", ("pacemaker-3.9", "3.16.1")),
        ("none", OF_2, "", ("none", "3.16.1")),
    ],
)
def test_the_schema_and_feature_set_of_the_copy(own, installed, fault, expected) -> None:
    copy = etree.fromstring(for_pacemaker(cib(schema=own), {}, installed, lambda _: fault))
    assert (copy.get("validate-with"), copy.get("crm_feature_set")) == expected


def test_an_old_schema_is_raised_if_the_installed_release_needs_a_rewrite() -> None:
    for part, schemas in ((REWRITTEN["masters"], OF_3), (WRITABLE["unique"], OF_2)):
        assert b'"pacemaker-3.9"' in for_pacemaker(cib(part, "pacemaker-1.2"), {}, schemas, lambda _: "")


def test_a_conversion_that_no_schema_accepts_is_incomplete_and_still_loads() -> None:
    made = pacemaker.convert(("f", cib(REJECTED["netmask"])))
    assert not made.complete and 'validate-with="none"' in made.files["cib.xml"]


def test_what_pacemaker_3_dropped_is_lost_only_where_that_is_installed() -> None:
    source = "f", cib(DROPPED["lifetime-of-order"])
    assert [pacemaker.convert(source, {}, schemas).complete for schemas in (OF_2, OF_3)] == [True, False]
    assert 'crm_feature_set="3.16.1"' in pacemaker.convert(source).files["cib.xml"]


@needs_schemas
@pytest.mark.parametrize(
    ("part", "obstacles", "weights"),
    [
        ("<tags/>", [], []),
        (REWRITTEN["boolean"], [], ["changed"]),
        (option("takeover-grace"), [], ["lost"]),
        (primitive(pairs("check-tcp", "127.0.0.1:80")), [], ["lost"]),
        (primitive(pairs("memory-max", "1G")), [], ["lost"]),
        (option("fencing-watchdog-timeout", "10"), ["crm_config stonith-watchdog-timeout"], []),
        (primitive("", 'class="ocf" provider="heartbeat" type="Address"'), ["primitive p"], []),
        (REJECTED["class"], ["primitive p"], []),
        (primitive("<unknown/>"), ["cib"], []),
    ],
)
def test_the_way_back_is_examined(part: str, obstacles: list[str], weights: list[str]) -> None:
    found = way_back.examine(Root(""), cib(part))
    assert ([each.where for each in found.obstacles], [each.weight for each in found.remarks]) == (obstacles, weights)


def test_there_is_no_way_back_without_pacemaker(tmp_path: Path) -> None:
    assert "not installed" in way_back.examine(Root(str(tmp_path)), cib()).obstacles[0].what


# Differences from Pacemaker ------------------------------------------------------------------------------------------


def warnings(data: bytes) -> str:
    return "\n".join(each.text for each in traps(read(etree.fromstring(data), NOW_S)))


@pytest.mark.parametrize("name", ["remote-tls-port", "remote-clear-port"])
def test_a_port_for_remote_administration_is_named(name: str) -> None:
    data = cib().replace(b"<cib ", f'<cib {name}="9999" '.encode())
    assert [name in each.what for each in older_cib.convert(("f", data)).remarks if each.weight == "lost"] == [True]
    assert f"{name} of the CIB has no effect" in warnings(data)


def test_an_implicitly_unique_clone_is_named_in_both_directions() -> None:
    data = cib(WRITABLE["unique"], "pacemaker-3.9")
    for conversion in (older_cib.convert, pacemaker.convert):
        assert any("clone-node-max" in each.what for each in conversion(("f", data)).remarks)
    assert b'name="globally-unique" value="true"' in for_pacemaker(data, {}, OF_2)
    assert "clone-node-max" in warnings(data)
    assert "clone-node-max" not in warnings(data.replace(b"3.16.2", b"3.20.0"))


def test_only_an_ocf_agent_can_be_promotable() -> None:
    data = cib(REWRITTEN["master"].replace(AGENT, 'class="systemd" type="x"'))
    (error,) = cib_findings.examine(data, NOW_S).errors
    assert error.startswith("p is ignored: class systemd cannot be promotable")


def test_a_history_entry_needs_no_interval() -> None:
    entry = '<lrm_rsc_op id="a_last_0" operation="start" call-id="1" rc-code="0" op-status="0"/>'
    root = etree.fromstring(cib())
    history = f'<lrm id="1"><lrm_resources><lrm_resource id="a" {AGENT}>{entry}</lrm_resource></lrm_resources></lrm>'
    root.find("status/node_state").append(etree.fromstring(history))
    assert cib_findings.examine(etree.tostring(root), NOW_S, decide=True).errors == []


def test_a_relative_alert_path_is_stored_and_reported() -> None:
    document = Document.from_bytes(cib())
    create(document, '<alerts><alert id="t" path="page"/><alert id="u" path="/page"/></alerts>')
    assert [each.element for each in alert_findings(document.root[0])] == ["t"]
