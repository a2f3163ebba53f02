# SPDX-License-Identifier: GPL-2.0-or-later
"""A promotable resource with one monitor gets another for the role that it leaves out."""

import pytest

from tests.unit.form.samples import applied


def monitors(settings):
    cib = applied(f"resources: {{shop: {{agent: IPaddr2, promotable: true, monitor: {{interval: 5s, {settings}}}}}}}\n")
    return [(op.get("role"), op.get("interval"), op.get("on-fail")) for op in cib.iterfind(".//op[@name='monitor']")]


@pytest.mark.parametrize(("given", "added"), [("Promoted", "Unpromoted"), ("Unpromoted", "Promoted")])
def test_both_roles_are_monitored_at_different_intervals(given, added):
    assert monitors(f"role: {given}") == [(given, "5s", None), (added, "4s", None)]


def test_an_unpromoted_instance_cannot_be_demoted():
    assert monitors("role: Promoted, on-fail: demote") == [("Promoted", "5s", "demote"), ("Unpromoted", "4s", None)]
