# SPDX-License-Identifier: GPL-2.0-or-later
"""The cib on the survivor of two nodes: which writes wait for the fencing of the peer, and how that wait ends."""

from __future__ import annotations

import pytest
from lxml import etree

from ha.cib.core import callers
from ha.cib.core.peer_wait import REPORT_TIMEOUT_MS
from ha.cib.msg import PeerFencing, StillWaiting, Write
from ha.lib.machine import Client, Local, Lost
from tests.unit.cib.world import CLIENT, World

RESOURCE = '<primitive id="db" class="ocf" provider="heartbeat" type="Dummy"/>'
CONSTRAINT = '<rsc_location id="ban" rsc="db" node="n2" score="-INFINITY"/>'
STATE = "/cib/status/node_state[@id='n1']"
ATTRIBUTE = (
    '<node_state id="n1"><transient_attributes id="n1"><instance_attributes id="status-n1">'
    '<nvpair id="status-n1-lsn" name="lsn" value="7"/></instance_attributes></transient_attributes></node_state>'
)
TICKET = '<status><tickets><ticket_state id="main" granted="{}"/></tickets></status>'


class Pair(World):
    """n1 and n2 with quorum. The tests are about n1."""

    def __init__(self, writer="n1", fencing="true"):
        super().__init__("n1", "n2")
        self.n1 = self.nodes["n1"]
        self.view("n1", "n2", writer=writer)
        self.settle()
        self.option("n1", "stonith-enabled", fencing)
        self.node_state("n1", "online")
        self.settle(1)

    def split(self):
        self.survivor_view = self.view("n1", is_survivor=True)
        self.settle(1)
        return self

    def report(self, failure=""):
        self.n1.receive(Local("crmd"), PeerFencing(view=self.survivor_view, failure=failure))

    def gain_quorum(self):
        self.view("n1", quorate=True)
        self.settle(1)

    def ask(self, operation, caller=CLIENT, **fields):
        request_id = self.write("n1", Write(request_id="", operation=operation, **fields), caller)
        self.run(1)
        return request_id

    def codes(self, *request_ids):
        """Return the exit code of each write, or None while it waits."""
        return [written and written.rc for written in map(self.n1.written, request_ids)]

    @property
    def text(self):
        return self.n1.disk.shown.decode()

    def value(self):
        return etree.fromstring(self.text).xpath("string(//nvpair[@name='note']/@value)")


@pytest.fixture
def pair():
    return Pair().split()


def test_a_change_waits_for_the_one_that_it_depends_on(pair):
    assert pair.codes(pair.ask("create", scope="constraints", xml=CONSTRAINT)) == [78]
    writes = [pair.ask("create", scope="resources", xml=RESOURCE)]
    writes.append(pair.ask("create", scope="constraints", xml=CONSTRAINT))
    assert pair.codes(*writes, pair.ask("create", scope="resources", xml="<primitive")) == [None, None, 65]
    pair.gain_quorum()
    assert pair.codes(*writes) == [0, 0]


def test_a_change_without_effect_keeps_its_place(pair):
    writes = [pair.option("n1", "note", "1"), pair.ask("delete", xpath="//nvpair[@name='note']")]
    assert pair.codes(*writes) == [None, None]
    pair.gain_quorum()
    assert pair.codes(*writes) == [0, 0] and pair.value() == ""


def versioned(pair, operation, name):
    """Ask for a new resource with a write that names the present version."""
    xml = pair.text.replace("<resources/>", f"<resources>{RESOURCE.replace('db', name)}</resources>")
    if operation == "patch":
        version = " ".join(f'{key}="{value}"' for key, value in etree.fromstring(xml).items() if value.isdigit())
        create = f'<change operation="create" path="/cib/configuration/resources" position="0">{RESOURCE}</change>'
        xml = f'<diff format="2"><version><source {version}/></version>{create.replace("db", name)}</diff>'
    return pair.ask(operation, xml=xml)


@pytest.mark.parametrize("operation", ["replace", "patch"])
def test_a_write_that_names_the_version_outlasts_the_fencing_but_not_another_change(pair, operation):
    writes = [versioned(pair, operation, "first"), versioned(pair, operation, "second")]
    pair.node_state("n1", "offline")
    pair.gain_quorum()
    assert pair.codes(*writes) == [0, 103]
    assert 'id="first"' in pair.text and 'crmd="offline"' in pair.text


@pytest.mark.parametrize("operation", ["replace", "patch"])
@pytest.mark.parametrize("writer", ["n1", "n2"])
def test_a_held_change_is_refused_if_the_peer_returns_with_another_configuration(pair, operation, writer):
    held = versioned(pair, operation, "stale")
    pair.view("n2", quorate=True)
    pair.settle(1)
    pair.option("n2", "note", "newer")
    pair.settle(1)
    assert pair.codes(held) == [None]
    pair.view("n1", "n2", writer=writer)
    pair.settle(1)
    assert pair.codes(held) == [103]
    assert 'id="stale"' not in pair.text and pair.value() == "newer"


def test_nothing_else_queues_behind_a_waiting_change():
    pair = Pair()
    pair.ask("modify", xml=TICKET.format("true"))
    pair.split()
    waiting = pair.option("n1", "note", "1")
    by_dc = pair.option("n1", "dc-version", "1", view=pair.survivor_view)
    others = [pair.ask("modify", xml=TICKET.format(granted)) for granted in ("false", "true")]
    others += [pair.node_state("n1", "offline"), pair.ask("bump", dry_run=True)]
    pair.run(1)
    assert pair.codes(waiting, by_dc, *others) == [None, 106, 0, 106, 0, 0]


def test_a_grant_within_a_change_of_the_configuration_does_not_wait(pair):
    xml = f"<cib><configuration><resources>{RESOURCE}</resources></configuration>{TICKET.format('true')}</cib>"
    assert pair.codes(pair.ask("modify", xml=xml)) == [106]


@pytest.mark.parametrize("fencing", ["true", "false"])
def test_a_program_may_write_transient_attributes_and_no_other_status(fencing):
    pair = Pair(fencing=fencing).split()
    twice = [pair.ask("modify", scope="status", xml=ATTRIBUTE) for _ in range(2)]
    assert pair.codes(*twice) == [0, 0] and 'name="lsn"' in pair.text
    refused = [
        pair.ask("modify", scope="status", xml=ATTRIBUTE.replace('"7"', '"8"').replace(">", ' crmd="offline">', 1)),
        pair.ask("modify", scope="status", xml='<node_state id="n1"><lrm id="n1"/></node_state>'),
        pair.ask("delete", xpath=STATE),
        pair.ask("modify", xml=f'<cib have-quorum="1"><status>{ATTRIBUTE.replace("7", "8")}</status></cib>'),
    ]
    assert pair.codes(*refused) == [106] * 4
    assert pair.codes(pair.ask("delete", xpath=f"{STATE}/transient_attributes")) == [0] and "lsn" not in pair.text


def test_a_node_that_is_no_survivor_refuses_both_at_once():
    pair = Pair()
    pair.view("n1")
    pair.settle(1)
    assert pair.codes(pair.option("n1", "note", "1"), pair.ask("modify", scope="status", xml=ATTRIBUTE)) == [106, 106]


def test_the_wait_lasts_while_the_dc_reports_and_ends_without_that(pair):
    write = pair.option("n1", "note", "1")
    for _ in range(20):
        pair.run(REPORT_TIMEOUT_MS // 2)
        pair.report()
    assert pair.codes(write) == [None]
    assert not any(isinstance(each, StillWaiting) for each in pair.n1.replies), "the caller may not know the message"
    pair.run(REPORT_TIMEOUT_MS + 1_000)
    assert pair.codes(write) == [106] and "the DC has not reported" in pair.n1.written(write).reason
    pair.gain_quorum()
    assert pair.value() == ""


def test_the_wait_ends_although_the_attempt_does_not(pair, monkeypatch):
    monkeypatch.setattr(callers, "MAX_HOLD_MS", 5_000)
    write = pair.option("n1", "note", "1")
    pair.settle(7)
    assert pair.codes(write) == [106]


@pytest.mark.parametrize(("limit", "value"), [("MAX_HELD", 2), ("MAX_HELD_CHARACTERS", 2 * len(RESOURCE))])
def test_a_full_queue_drops_only_a_change_whose_caller_has_gone(pair, monkeypatch, limit, value):
    def create(number):
        return pair.ask(
            "create", Client("agent", number, 0), scope="resources", xml=RESOURCE.replace("db", f"r{number}")
        )

    monkeypatch.setattr(callers, limit, value)
    assert pair.codes(create(1), create(2), create(3)) == [None, None, 106]
    pair.n1.give(Lost(Client("agent", 2, 0)))
    create(4)
    pair.n1.give(Lost(Client("agent", 4, 0)))
    pair.gain_quorum()
    assert etree.fromstring(pair.text).xpath("//primitive/@id") == ["r1", "r4"]


# Changes that were in flight at the split -----------------------------------------------------------------------------


def deliver_until(pair, condition):
    while not condition():
        pair.happen(pair.choices()[0])


def test_a_follower_keeps_a_change_that_its_primary_may_have_acknowledged():
    pair = Pair(writer="n2")
    write = pair.option("n2", "note", "1")
    deliver_until(pair, lambda: pair.nodes["n2"].written(write))
    assert pair.value() == "" and pair.split().value() == "1"


def test_a_primary_keeps_an_acknowledged_change_and_takes_back_the_next():
    pair = Pair()
    write = pair.option("n1", "note", "acknowledged")
    deliver_until(pair, lambda: pair.n1.written(write))
    write = pair.option("n1", "note", "uncommitted")
    assert pair.split().value() == "acknowledged" and pair.codes(write) == [None]
    pair.gain_quorum()
    assert pair.codes(write) == [0] and pair.value() == "uncommitted"


@pytest.mark.parametrize("peer_has_it", [False, True])
def test_a_change_that_was_taken_back_is_made_once_when_the_split_heals(peer_has_it):
    pair = Pair()
    write = pair.write("n1", Write(request_id="", operation="create", scope="resources", xml=RESOURCE))
    if peer_has_it:
        deliver_until(pair, lambda: pair.links["n2", "n1"])
    pair.split().view("n2", is_survivor=True)
    pair.settle(1)
    pair.view("n1", "n2", writer="n2")
    pair.settle(1)
    assert pair.codes(write) == [0] and pair.text.count('id="db"') == 1 and len(pair.digests()) == 1


def test_a_change_that_cannot_be_taken_back_waits_for_its_answer_and_is_never_called_refused():
    pair = Pair(writer="n2")
    writes = [pair.option("n1", "note", "1")]
    deliver_until(pair, lambda: pair.n1.operations)
    pair.split()
    assert pair.value() == "1" and pair.codes(*writes) == [None]
    pair.report("the fencing of n2 has failed")
    assert pair.codes(*writes) == [124]
