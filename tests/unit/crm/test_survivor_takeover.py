# SPDX-License-Identifier: GPL-2.0-or-later
"""Which record of a survivor a new crmd takes over from the CIB."""

import pytest

from ha.ccm.msg import Member, MembershipEvent, View, ViewId
from tests.unit.crm.lone_dc import FENCING, TWO, LoneDc
from tests.unit.pe.small_cib import cib, primitive


class RestartedSurvivor(LoneDc):
    def __init__(self, record):
        self.record = record
        super().__init__(nodes=TWO, members=("n1",))

    def change_view(self, *members):
        own = Member(node="n1", born_on=1)
        self.view = View(ViewId(7, "c"), (own,), False, lost=("n2",), votes=dict.fromkeys(TWO, 1), is_survivor=True)
        self.give("ccm", MembershipEvent(event="INVALID", view=self.view))

    def load(self, text=None):
        xml = cib(lost=("n2",), options=FENCING, resources=primitive("web")).decode()
        super().load(xml.replace("<node_state ", f'<node_state peer-fence-result="{self.record}" ', 1))


@pytest.mark.parametrize(("view", "started"), [("@7/c", {"web"}), ("@5/c", set()), ("@7/d", set()), ("", set())])
def test_only_a_record_of_the_current_view_is_taken_over(view, started):
    dc = RestartedSurvivor(f"pending web {view}")
    dc.become_primary()
    assert dc.dc.status.copy.nodes["n1"].survivor.started == started
