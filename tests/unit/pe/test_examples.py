# SPDX-License-Identifier: GPL-2.0-or-later
"""Scheduler decisions for the database examples, in situations that are easy to get wrong."""

from __future__ import annotations

import re

import pytest
from lxml import etree

from tests.examples import configuration_of
from tests.unit.pe.small_cib import DUMMY, cib, operation, plan, running


@pytest.mark.parametrize(
    ("example", "address"),
    [("postgresql", "postgresql-address"), ("postgresql-paf", "postgresql-address"), ("mariadb", "mariadb-address")],
)
def test_the_address_follows_when_the_primary_was_demoted_by_an_earlier_decision(example: str, address: str) -> None:
    """A change of promotion scores, or a failure, may have aborted the earlier transition."""
    text = configuration_of(example)
    root = etree.fromstring(re.sub(r'class="ocf" provider="heartbeat" type="\w+"', DUMMY, text))
    resources, constraints = (
        "".join(etree.tostring(child, encoding="unicode") for child in root.iterfind(f"{section}/*"))
        for section in ("resources", "constraints")
    )
    server = example.removesuffix("-paf")
    demoted = operation(server, "start", "n1") + operation(server, "demote", "n1", call=5, name=f"{server}_last_0")
    decided = plan(cib(
        resources=resources, constraints=constraints,
        history=[
            running(address, "n1"), {"n1": {server: demoted}}, {"n2": {server: operation(server, "start", "n2")}},
        ],
        transient={"n1": {f"master-{server}": "-1"}, "n2": {f"master-{server}": "1000"}},
    ))  # fmt: skip
    assert {f"{server}_promote_0@n2", f"{address}_start_0@n2"} <= decided.names
