# SPDX-License-Identifier: GPL-2.0-or-later
"""Which resources each cause of a restart excuses. A rule that excused too much would hide faults from the swarm."""

from __future__ import annotations

import pytest
from lxml import etree

from ha.sim.causes import Causes
from ha.sim.configuration import to_xml

PLACES = {"ip": ["n1"], "fs": ["n1"], "web": ["n2"], "log": ["n2"], "db": ["n3"]}
CONSTRAINTS = ["group site ip fs", "order after site web", "colocation with inf: log web"]


@pytest.mark.parametrize(
    ("method", "argument", "excused"),
    [
        ("add_nodes", [], ""),
        ("add_restart", "fs", "fs web"),
        ("add_restart", "web", "web"),
        ("add_relocation", "web", "ip fs web log"),
        ("add_nodes", ["n3"], "db"),
        ("add_nodes", ["n1"], "ip fs web log"),
    ],
)
def test_a_cause_excuses_only_the_resources_that_it_can_affect(method, argument, excused):
    lines = [*(f"primitive {name} ocf:heartbeat:Dummy" for name in PLACES), *CONSTRAINTS]
    causes = Causes(etree.fromstring(f"<cib>{to_xml(lines)}</cib>"), PLACES)
    getattr(causes, method)(argument)
    for name, (node,) in PLACES.items():
        causes.on_action(node, name, name)
    assert causes.unexplained() == [name for name in PLACES if name not in excused.split()]
