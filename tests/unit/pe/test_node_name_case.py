# SPDX-License-Identifier: GPL-2.0-or-later
"""The scheduler decides the same, whatever the case of a node's name in rules and in the history."""

from __future__ import annotations

from ha.pe.core.engine import schedule
from tests.unit.pe.small_cib import NOW, cib, operation, primitive


def graph(source, target):
    ends = f'migrate_source="{source}" migrate_target="{target}"'
    history = {
        "n1": {"A": operation("A", "migrate_to", "n1", call=2, more=ends)},
        "n2": {"A": operation("A", "migrate_from", "n2", more=ends)},
    }
    expression = f'<expression id="e" attribute="#uname" operation="eq" value="{target}"/>'
    location = f'<rsc_location id="l" rsc="A"><rule id="r" score="100">{expression}</rule></rsc_location>'
    text = cib(resources=primitive("A", meta={"allow-migrate": "true"}), constraints=location, history=[history])
    return schedule(text, NOW).graph_xml


def test_a_finished_migration_is_recognised():
    assert b"A_start_0" not in graph("n1", "n2")
    assert graph("N1", "N2") == graph("n1", "n2")
