# SPDX-License-Identifier: GPL-2.0-or-later
"""Every part of the scheduler reads durations and dates as they are written."""

from __future__ import annotations

import random

import pytest
from lxml import etree

from ha.cib.language.dates import is_date, parse_moment
from ha.cib.language.values import exact_milliseconds, interval_ms, milliseconds
from ha.cib.model.stop_chain import longest_stop_chain_ms
from ha.client.source.durations import parse_duration
from ha.pe.core.engine import schedule
from ha.te.model import parse_graph
from tests.unit.pe.small_cib import NOW, absent, cib, primitive

DURATIONS = {
    "90": 90_000, " 90 ": 90_000, "+90S": 90_000, "0.5s": 500, ".5": 500, "1.5min": 90_000, "1.1h": 3_960_000,
    "2 minutes": 120_000, "250msec": 250, "2500us": 2, "2hr": 7_200_000, "PT5M": 300_000, "PT0.5S": 500,
    "PT1,5M": 90_000, "P1DT1H": 90_000_000, "P1W": 604_800_000, "P30S": 30_000,
}  # fmt: skip


def graph_of(text):
    return parse_graph(schedule(text, NOW).graph_xml.decode())


def with_operation(attributes, **more):
    resource = primitive("A", monitor_s=0).replace("<operations>", f'<operations><op id="o" {attributes}/>')
    assert 'id="o"' in resource
    return cib(resources=resource, history=[absent("A", ["n1", "n2"])], **more)


@pytest.mark.parametrize(("text", "value_ms"), DURATIONS.items())
def test_a_duration_is_the_same_in_operations_options_and_arguments(text, value_ms):
    attributes = f'name="monitor" interval="{text}" timeout="{text}" start-delay="{text}"'
    graph = graph_of(with_operation(attributes, options={"cluster-delay": text}))
    (monitor,) = (action for action in graph.actions.values() if action.task == "monitor")
    assert [monitor.meta[name] for name in ("interval", "timeout", "start_delay")] == [str(value_ms)] * 3
    assert graph.cluster_delay_ms == value_ms
    assert parse_duration(text) == value_ms / 1000


@pytest.mark.parametrize(("text", "value_ms"), [("1month", 60_000), ("10s;", 10_000), ("PT5M x", 300_000)])
def test_text_after_the_unit_is_ignored_but_not_exact(text, value_ms):
    assert milliseconds(text) == value_ms
    assert exact_milliseconds(text) is None


def test_an_exact_duration_is_never_read_differently():
    chance = random.Random(1)
    for _ in range(5_000):
        text = "".join(
            chance.choices(["P", "T", "1", "05", ".", ",", "-", " ", "M", "s", "h", "in"], k=chance.randrange(6))
        )
        assert exact_milliseconds(text) in (None, milliseconds(text))
        assert interval_ms(text) >= 0


def test_a_limit_with_trailing_text_does_not_make_the_graph_invalid():
    assert graph_of(cib(options={"batch-limit": "30x"})).batch_limit == 30


def test_the_stop_chain_includes_the_start_delay_of_a_stop():
    text = with_operation('name="stop" interval="0" timeout="PT5M" start-delay="1.5s"')
    assert longest_stop_chain_ms(etree.fromstring(text).find("configuration")) == 301_500


@pytest.mark.parametrize(
    "text",
    ["1970-01-02 9:30Z", "1970-1-2T09:30:00 UTC", "19700102T093000Z", "1970-002 10:30 +1", "1970-01-02 10:30:00 01:00",
     "1970-W01-5 04:00:00 -05:30", "1970-01-01 24:00:00 -0930"],
)  # fmt: skip
def test_all_date_formats_give_the_same_time(text):
    assert is_date(text)
    assert parse_moment(text) == 86_400 + 9 * 3600 + 1800


def test_a_time_alone_is_on_the_current_day():
    assert abs(parse_moment("12:00:00", NOW) - NOW) < 86_400
    assert parse_moment("T13:00", NOW) - parse_moment("12:00:00", NOW) == 3600


@pytest.mark.parametrize(
    "text",
    ["2019-02-29", "2019-366", "2019-10-01 24:00:01", "2019-10-01 00:61", "2019-10-01 00:00 +25:00", "31.12.2030"],
)
def test_an_impossible_date_is_rejected(text):
    assert parse_moment(text) is None


@pytest.mark.parametrize(("end", "node_count"), [("1999-01-01", 2), ("2999-01-01", 1)])
def test_a_colocation_ends_with_its_lifetime(end, node_count):
    lifetime = f'<lifetime><rule id="r"><date_expression id="d" operation="lt" end="{end}"/></rule></lifetime>'
    colocation = f'<rsc_colocation id="c" rsc="A" with-rsc="B" score="INFINITY">{lifetime}</rsc_colocation>'
    graph = graph_of(cib(resources=primitive("A") + primitive("B"), constraints=colocation))
    assert len({action.node for action in graph.actions.values() if action.task == "start"}) == node_count
