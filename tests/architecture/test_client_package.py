# SPDX-License-Identifier: GPL-2.0-or-later
"""The names that releases have offered stay where they were, and the map of ha.client is complete."""

import importlib
import pkgutil
import re

import pytest

import ha.client

OFFERED_BY_0_3_0 = {
    "ha.client.status.reading": "read_status",
    "ha.client.explanation": "explain",
    "ha.client.timeline.reading": "read_timeline",
    "ha.client.log": "read_logs follow levels set_level",
    "ha.client.rehearsal.run": "rehearse",
    "ha.client.check": "examine",
    "ha.client.proposals": "Proposal commit",
    "ha.client.resources": "statuses details create set_values start stop restart move ban clear cleanup delete",
    "ha.client.constraints": "configured location colocation order delete",
    "ha.client.alerts.configuration": "configured add delete",
    "ha.client.nodes": "node_list standby maintenance online attributes set_attributes add delete",
    "ha.client.remote_nodes": "create_key check_host add delete forget",
    "ha.client.fencing.devices": "add delete levels set_level delete_levels",
    "ha.client.fencing.requests": "status drill fence confirm history",
    "ha.client.options": "list_options describe get set_options unset_options",
    "ha.client.agents": "list_agents describe",
    "ha.client.tokens": "create_token list_tokens revoke_token",
    "ha.client.configuration": "read plan_form apply",
    "ha.client.exporting": "export_yaml export_data",
    "ha.client.history": "revisions diff plan_restore",
    "ha.client.changes": "current_cib plan_edit write wait",
    "ha.apphbd.client": "Application",
    "ha.root": "Root",
    "ha.client.errors": "ClientError",
}
"""The names in that release's docs/reference/python.md. They are fixed here, because the page can change."""


@pytest.mark.parametrize("module", OFFERED_BY_0_3_0)
def test_the_offered_names_can_be_imported(module):
    loaded = importlib.import_module(module)
    assert [name for name in OFFERED_BY_0_3_0[module].split() if not callable(getattr(loaded, name, None))] == []


def test_the_map_names_exactly_the_entries_of_the_package():
    rows = re.findall(r"(?m)^    (\w+(?: \*)?(?:, \w+(?: \*)?)*)", ha.client.__doc__)
    named = re.findall(r"\w+", " ".join(rows))
    assert sorted(named) == sorted(each.name for each in pkgutil.iter_modules(ha.client.__path__))


def test_the_events_of_the_log_are_where_the_manual_names_them():
    offered, defining = map(importlib.import_module, ("ha.log_events", "ha.lib.log_events"))
    assert offered.LogEvent is defining.LogEvent and offered.fields_of is defining.fields_of
