# SPDX-License-Identifier: GPL-2.0-or-later
"""Arbitrary parameters travel from the scheduler's graph through the controller's history back to the scheduler."""

from __future__ import annotations

import hashlib
from xml.sax.saxutils import quoteattr

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from lxml import etree

from ha.cib.language.digests import operation_digest
from ha.crm.model.history import entries
from ha.crm.msg import AgentTraits
from ha.lrm.msg import OperationResult, Resource
from ha.pe.core.configuration.digests import calculate
from ha.pe.core.engine import schedule
from ha.pe.core.reading import read
from ha.te.model import parse_graph
from tests.unit.pe.small_cib import DUMMY, NOW, cib

SEEDED = settings(max_examples=60, derandomize=True, deadline=None, database=None)
APP = Resource(id="app", agent_class="ocf", provider="heartbeat", agent_type="Dummy")
MONITOR = '<op id="app-monitor" name="monitor" interval="10s" timeout="30s"/>'
RESTART, RELOAD = {"stop", "start", "monitor"}, {"reload-agent", "monitor"}

XML_CHARACTERS = st.characters(min_codepoint=32, exclude_categories=["Cs"], exclude_characters="\ufffe\uffff")
VALUES = st.text(st.sampled_from("\n\t\r\x7f\x85 &<>\"'\\#;") | XML_CHARACTERS, max_size=12)
NAMES = st.sampled_from(["trace_ra", "password", "passwd", "user", "2nd", "a.b", "größe", "x:y"]) | st.text(
    "abc_-", min_size=1, max_size=4
)
KINDS = st.sampled_from(["fixed", "reloadable", "private", "undeclared"])
PARAMETERS = st.dictionaries(NAMES, st.tuples(KINDS, VALUES), min_size=1, max_size=6)
WRITERS = pytest.mark.parametrize("by_0_1_0", [False, True], ids=["written-now", "written-by-0.1.0"])


def traits_of(parameters):
    def named(*kinds):
        return tuple(sorted(name for name, (kind, _) in parameters.items() if kind in kinds))

    return AgentTraits(
        parameters=(*named("fixed", "reloadable", "private"), "unset"),
        reloadable=(*named("reloadable"), "unset"),
        private=named("private"),
        reloads=True,
    )


def cluster(parameters, history=(), operations=MONITOR):
    pairs = "".join(
        f'<nvpair id="p{index}" name={quoteattr(name)} value={quoteattr(value)}/>'
        for index, (name, (_, value)) in enumerate(parameters.items())
    )
    app = (
        f'<primitive id="app" {DUMMY}><instance_attributes id="p">{pairs}</instance_attributes>'
        f"<operations>{operations}</operations></primitive>"
    )
    recorded = "".join(etree.tostring(etree.Element("lrm_rsc_op", entry), encoding="unicode") for entry in history)
    return cib(nodes=["n1"], resources=app, history=[{"n1": {"app": recorded}}] if history else [])


def actions(document):
    graph = parse_graph(schedule(document, NOW).graph_xml.decode())
    return [action for action in graph.actions.values() if action.kind == "rsc_op"]


def tasks(document):
    return {action.task for action in actions(document)}


def digest_of_0_1_0(parameters):
    escapes = {"\n": "&#10;", "\t": "&#9;", "\r": "&#13;", '"': "&quot;"}
    text = "".join(f" {name}={quoteattr(parameters[name], escapes)}" for name in sorted(parameters))
    return hashlib.md5(f" <parameters{text}/>\n".encode()).hexdigest()


def rewrite_as_0_1_0(entry, result, traits):
    given = {name: value for name, value in result.parameters.items() if name != "crm_feature_set"}
    if result.interval_ms:
        given["CRM_meta_timeout"] = result.meta["timeout"]
    for attribute, left_out in (
        ("op-digest", ()),
        ("op-restart-digest", traits.reloadable),
        ("op-secure-digest", entry.get("op-secure-params", "").split()),
    ):
        if attribute in entry:
            entry[attribute] = digest_of_0_1_0({name: value for name, value in given.items() if name not in left_out})


def started(parameters, by_0_1_0=False, operations=MONITOR):
    """Return the history after the start and the monitor that the scheduler has requested."""
    history, traits = [], traits_of(parameters)
    for action in actions(cluster(parameters, operations=operations)):
        interval_ms = int(action.meta.get("interval", "0"))
        if action.task == "start" or interval_ms:
            result = OperationResult(
                resource=APP, operation=action.task, interval_ms=interval_ms, call_id=2 if interval_ms else 1, rc=0,
                status="done", parameters=dict(action.attributes), meta=dict(action.meta), user_data="1:1:0:u",
            )  # fmt: skip
            (entry,) = entries(result, "n1", traits)
            if by_0_1_0:
                rewrite_as_0_1_0(entry, result, traits)
            history.append(entry)
    assert len(history) == 2
    return history


@pytest.mark.heavy_repeats
@WRITERS
@SEEDED
@given(parameters=PARAMETERS)
def test_an_unchanged_resource_is_left_alone(by_0_1_0, parameters):
    assert tasks(cluster(parameters, started(parameters, by_0_1_0))) == set()


@pytest.mark.heavy_repeats
@WRITERS
@SEEDED
@given(parameters=PARAMETERS, suffix=VALUES.filter(bool))
def test_a_changed_parameter_restarts_or_reloads(by_0_1_0, parameters, suffix):
    name, (kind, value) = next(iter(parameters.items()))
    ordered = tasks(cluster({**parameters, name: (kind, value + suffix)}, started(parameters, by_0_1_0)))
    restart_digest_is_unknown = by_0_1_0 and any(each == "undeclared" for each, _ in parameters.values())
    assert ordered == (RESTART if kind in ("fixed", "private") or restart_digest_is_unknown else RELOAD)


@pytest.mark.heavy_repeats
@WRITERS
@SEEDED
@given(parameters=PARAMETERS)
def test_the_secure_digest_covers_everything_but_private_parameters(by_0_1_0, parameters):
    history = started({**parameters, "secret": ("private", "one"), "open": ("fixed", "one")}, by_0_1_0)
    for public, expected in (("one", True), ("two", False)):
        model = read(cluster({**parameters, "secret": ("private", "****"), "open": ("fixed", public)}), NOW)
        for entry in history:
            element = etree.Element("lrm_rsc_op", entry)
            now = calculate(
                model.find("app"), entry["operation"], int(entry["interval"]), model.nodes[0], element, True
            )
            assert now.matches_secure(entry["op-secure-digest"]) is expected
            assert by_0_1_0 or (now.secure == entry["op-secure-digest"]) is expected


@pytest.mark.parametrize(("timeout", "as_0_1_0_read_it"), [("PT5M", "20s"), ("1.5min", "1min"), ("0.5s", "20s")])
def test_a_timeout_that_0_1_0_misread_renews_at_most_the_monitor(timeout, as_0_1_0_read_it):
    parameters = {"text": ("fixed", "a\nb"), "trace_ra": ("undeclared", "1")}
    history = started(parameters, True, MONITOR.replace("30s", as_0_1_0_read_it))
    assert tasks(cluster(parameters, history, MONITOR.replace("30s", timeout))) <= {"monitor"}


def test_a_probe_that_0_1_0_gave_the_parameters_of_a_fast_monitor_restarts_nothing():
    monitor = (
        '<op id="app-monitor" name="monitor" interval="0.5s"><instance_attributes id="deep">'
        '<nvpair id="level" name="OCF_CHECK_LEVEL" value="10"/></instance_attributes></op>'
    )
    probe = OperationResult(
        resource=APP, operation="monitor", interval_ms=0, call_id=1, rc=0, status="done", user_data="1:1:7:u",
        parameters={"text": "a", "OCF_CHECK_LEVEL": "10"},
    )  # fmt: skip
    history = entries(probe, "n1")
    assert tasks(cluster({"text": ("fixed", "a")}, history, monitor)) <= {"monitor"}
    assert "stop" in tasks(cluster({"text": ("fixed", "b")}, history, monitor))


def test_digests_are_written_as_the_scheduler_of_0_1_0_reads_them():
    text = b' <parameters text="a&#x0A;&#x09;&#x0D;&#x7F;&lt;&amp;&quot;\'"/>\n'
    assert operation_digest({"text": "a\n\t\r\x7f<&\"'"}) == hashlib.md5(text).hexdigest()
