# SPDX-License-Identifier: GPL-2.0-or-later
"""Which writes of tickets need no quorum, and which tickets a new CIB primary begins with."""

import pytest
from msgspec.structs import replace

from ha.ccm.msg import MembershipEvent
from ha.cib.language.parse import parse
from ha.cib.language.refusal import Rc, Refusal
from ha.cib.language.tickets import SET_ASIDE_PREFIX, visible_state
from ha.cib.model.acl import User
from ha.cib.model.document import Document
from ha.cib.model.ticket_merge import MemberTickets, merge_tickets
from ha.cib.model.ticket_writes import TicketWrite
from ha.cib.model.tickets import states_in
from ha.cib.model.validated_write import apply_write
from ha.cib.msg import Follow, Have, TicketReport, Whole, Write
from ha.cib.schema import load
from ha.lib.machine import Local
from tests.unit.cib.world import Node, World

NODES = ("a", "b", "c")
TOKEN = '<ticket_state id="ha-web-token.x" sha256="0" role="viewer"/>'
GRANTED = {"granted": "true", "owner": "7"}


def state(attributes, name="T"):
    return f'<ticket_state id="{name}" {attributes}/>'


def modify(*states, beside=""):
    xml = f"<status>{beside}<tickets>{''.join(states)}</tickets></status>"
    return Write(request_id="", operation="modify", scope="status", xml=xml)


def of_tickets(operation, xml="", xpath=""):
    return Write(request_id="", operation=operation, scope="" if xpath else "status", xpath=xpath, xml=xml)


def carry_out(world, node, write):
    request_id = world.write(node, write)
    world.settle()
    return world.nodes[node].written(request_id)


def tickets_on(world, node):
    return {name: visible_state(each) for name, each in states_in(parse(world.nodes[node].disk.shown)).items()}


def site(make=Node):
    """Return three nodes with a token, the granted ticket T and the ticket S in standby."""
    world = World(*NODES, make=make)
    world.view(*NODES)
    world.settle()
    carry_out(world, "a", modify(state('granted="true" owner="7"'), state('granted="true" standby="true"', "S")))
    token = of_tickets("modify", f"<tickets>{TOKEN}</tickets>", "/cib/status/tickets")
    carry_out(world, "a", replace(token, durable=True))
    return world


def split(world):
    world.view("a", "b")
    world.view("c")
    world.settle()
    return world


def boot(world, *nodes):
    for node in nodes:
        del world.views[node]
        world.restart(node, power=True)
    world.settle()


@pytest.mark.parametrize(
    "write",
    [
        modify(state('granted="false"')),
        modify(state('granted="no" owner="-1" expires="0" term="2"')),
        modify(state('standby="true"')),
        modify(state('standby="true"', "S")),
        modify(state('granted="false"'), state('granted="false"', "S")),
        modify(state('granted="false"', "unknown")),
        of_tickets("modify", '<ticket_state granted="false"/>', "//ticket_state[@id='T']"),
        of_tickets("replace", state("")),
        of_tickets("replace", state('granted="true" owner="7" standby="true"')),
    ],
)
def test_a_withdrawal_needs_no_quorum_and_is_kept_through_the_merge(write):
    world = split(site())
    assert carry_out(world, "c", write).outcome == "committed"
    withdrawn = tickets_on(world, "c")
    world.view(*NODES)
    world.settle()
    if not withdrawn["T"]:
        withdrawn["T"] = {"granted": "false", "owner": "7"}
    assert tickets_on(world, "a") == withdrawn and len(world.digests()) == 1


@pytest.mark.parametrize(
    "write",
    [
        modify(state('granted="true"')),
        modify(state('granted="true"', "new")),
        modify(state('granted="true" standby="true"', "new")),
        modify(state('expires="4000000000"')),
        modify(state('standby="true" expires="4000000000"')),
        modify(state('standby="false"', "S")),
        modify(state('granted="false" standby="false"', "S")),
        modify(state('granted="false"'), state('standby="false"', "S")),
        modify(state('granted="false"'), state('granted="true"', f"{SET_ASIDE_PREFIX}T")),
        modify(state('granted="false"'), beside='<node_state id="a"/>'),
        of_tickets("modify", '<cib have-quorum="1">' + modify(state('granted="false"')).xml + "</cib>"),
        of_tickets("modify", "<tickets>" + state('granted="0"') + TOKEN.replace(".x", ".y") + "</tickets>",
                   "/cib/status/tickets"),
        of_tickets("replace", "<tickets>" + state('granted="false"') + "</tickets>"),
        of_tickets("delete", state("")),
    ],
)  # fmt: skip
def test_any_other_write_of_tickets_needs_quorum(write):
    world = split(site())
    before = world.digests("c")
    written = carry_out(world, "c", write)
    assert (written.outcome, written.rc) == ("refused", Rc.QUORUM) and world.digests("c") == before


def test_a_revocation_does_not_wait_for_the_dc_of_a_new_view():
    world = site()
    world.view(*NODES, has_dc=False)
    assert carry_out(world, "c", modify(state('granted="false"'))).outcome == "committed"


def end_election(world):
    for name in world.nodes:
        world.introduce(name)
    world.settle()


@pytest.mark.parametrize("dc", ["a", "b"])
@pytest.mark.parametrize("node", ["a", "c"])
@pytest.mark.parametrize(
    ("name", "key", "value"), [("U", "granted", "true"), ("T", "expires", "9"), ("S", "standby", "false")]
)
def test_any_other_write_of_tickets_waits_for_the_dc_of_a_new_view(name, key, value, node, dc):
    world = site()
    world.view(*NODES, writer=dc, has_dc=False)
    request_id = world.write(node, modify(state(f'{key}="{value}"', name)))
    world.settle()
    assert world.nodes[node].written(request_id) is None and tickets_on(world, "a").get(name, {}).get(key) != value
    end_election(world)
    assert world.nodes[node].written(request_id).outcome == "committed"
    assert tickets_on(world, "b")[name][key] == value


@pytest.mark.parametrize("node", ["a", "c"])
@pytest.mark.parametrize(("revoked", "outcome"), [("T", "refused"), ("S", "committed")])
def test_a_grant_that_waits_for_the_dc_does_not_undo_a_later_revocation(revoked, outcome, node):
    world = site()
    world.view(*NODES, has_dc=False)
    grant = world.write(node, modify(state('granted="true"')))
    world.settle()
    assert carry_out(world, "b", modify(state('granted="false"', revoked))).outcome == "committed"
    end_election(world)
    assert world.nodes[node].written(grant).outcome == outcome
    assert tickets_on(world, "b")[revoked]["granted"] == "false"


def test_a_revocation_waits_for_a_cib_primary():
    world = split(site())
    view, node = world.views["c"][0], world.nodes["c"]
    node.receive(Local("ccm"), MembershipEvent(event="INVALID", view=view))
    node.receive(Local("crmd"), Follow(view=view.id, writer=""))
    request_id = world.write("c", modify(state('granted="false"')))
    world.settle()
    world.introduce("c")
    world.settle()
    assert node.written(request_id).outcome == "committed"


def test_a_revocation_that_the_partition_has_interrupted_is_kept():
    world = site()
    world.view(*NODES, writer="c")
    world.settle()
    world.write("c", modify(state('granted="false"')))
    while world.nodes["c"].operations:
        world.nodes["c"].finish_one()
    split(world)
    assert tickets_on(world, "a")["T"]["granted"] == "true"
    world.view(*NODES)
    world.settle()
    assert tickets_on(world, "a")["T"]["granted"] == "false"


def test_a_revocation_survives_a_merge_that_ends_once_its_node_has_the_majoritys_cib():
    world = split(site())
    carry_out(world, "c", modify(state('granted="false"')))
    world.view(*NODES)
    while not (world.links["a", "c"] and isinstance(world.links["a", "c"][0], Whole)):
        world.happen(world.choices()[0])
    world.happen(("a", "c"))
    world.view("a")
    world.view("b", "c")
    world.settle()
    assert tickets_on(world, "b")["T"]["granted"] == "false"


def test_a_standby_of_an_absent_node_does_not_apply_to_a_new_ticket_of_that_name():
    world = split(site())
    carry_out(world, "a", of_tickets("delete", state("", "S")))
    carry_out(world, "a", modify(state('granted="true"', "S")))
    world.view(*NODES)
    world.settle()
    assert tickets_on(world, "c")["S"] == {"granted": "true"}


def test_a_power_cut_removes_the_tickets_and_keeps_the_tokens():
    world = site()
    boot(world, *NODES)
    world.view(*NODES)
    world.settle()
    assert tickets_on(world, "b") == {} and TOKEN.encode() in world.nodes["b"].disk.shown
    assert "ticket T is no longer granted: every member that had it has booted since" in world.nodes["a"].notes


def test_a_node_that_has_been_alone_since_its_boot_does_not_vouch_for_anothers_disk():
    world = site()
    world.view("a", "b")
    world.settle()
    boot(world, *NODES)
    world.view("c")
    world.settle()
    carry_out(world, "c", modify(state('standby="true"')))
    world.view("c", "a")
    world.settle()
    assert tickets_on(world, "a") == {"T": {"standby": "true"}}


def test_a_state_that_was_set_aside_returns_with_a_node_that_holds_it():
    world = site()
    world.view("a")
    boot(world, "b", "c")
    world.view("c")
    world.settle()
    assert "T" not in tickets_on(world, "c")
    world.view("a", "c")
    world.settle()
    assert tickets_on(world, "c") == {"T": GRANTED, "S": {"granted": "true", "standby": "true"}}


def test_a_stale_holder_does_not_restore_a_grant_that_was_revoked_before_the_boot():
    world = split(site())
    carry_out(world, "a", modify(state('granted="false"')))
    boot(world, "a", "b")
    world.view("a")
    world.settle()
    world.view("a", "c")
    world.settle()
    assert tickets_on(world, "c")["T"]["granted"] == "false"


def reporting(tickets):
    """Return a kind of node that receives `tickets` in place of every report."""

    class Altered(Node):
        def receive(self, sender, message):
            super().receive(sender, replace(message, tickets=tickets) if isinstance(message, Have) else message)

    return Altered


def test_an_invalid_report_does_not_count_as_holding_the_tickets():
    world = site(reporting(TicketReport("<tickets", are_held=True)))
    boot(world, "a")
    world.view(*NODES)
    world.settle()
    assert "T" not in tickets_on(world, "a")


@pytest.mark.parametrize(("are_held", "left"), [(True, {"T": GRANTED}), (False, {})])
def test_a_grant_without_a_stamp_lasts_until_the_boot(are_held, left):
    stored = {"T": GRANTED}
    assert merge_tickets(stored, [MemberTickets(stored, are_held)], has_quorum=True).states == left


def test_repeating_a_grant_needs_the_right_to_write_the_ticket():
    document = Document.from_bytes(
        '<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config>'
        '<cluster_property_set id="o"><nvpair id="o-acl" name="enable-acl" value="true"/></cluster_property_set>'
        '</crm_config><nodes/><resources/><constraints/><acls><acl_role id="r"><acl_permission id="p" kind="read" '
        'xpath="/cib"/></acl_role><acl_target id="alice"><role id="r"/></acl_target></acls></configuration>'
        '<status><tickets><ticket_state id="T" granted="true"/></tickets></status></cib>'
    )
    write = modify(state('granted="true"'))
    tickets = TicketWrite(document.root, write, 5, is_read_only=False)
    with pytest.raises(Refusal) as refusal:
        apply_write(document, write, load(), User("alice", ("haclient",)), is_live=True, tickets=tickets)
    assert refusal.value.rc == Rc.PRIVILEGE
