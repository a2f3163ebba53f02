# SPDX-License-Identifier: GPL-2.0-or-later
"""Unusual requests: no write crashes the CIB primary or stops the members from accepting the next one."""

from __future__ import annotations

import pytest

from ha.cib.language import parse
from ha.cib.language.refusal import Rc
from ha.cib.model.document import Document
from ha.cib.model.operations import perform
from ha.cib.model.version import COUNTERS, MAX_COUNTER
from ha.cib.msg import Answer, Query, Subscribe, Write, Written
from ha.lib.machine import Client, Lost
from tests.unit.cib.world import CLIENT, World


def three() -> World:
    world = World("n1", "n2", "n3")
    world.view("n1", "n2", "n3")
    world.settle()
    return world


NESTED = (
    '<rsc_location id="l" rsc="p"><rule id="r1" score="1"><rule id="r2"><expression id="e" attribute="a" '
    'operation="defined"/></rule></rule></rsc_location>'
)
RENAME = (
    '<diff format="2"><change operation="modify" path="/cib/configuration/constraints/rsc_location[@id=\'l\']">'
    '<change-list><change-attr name="id" operation="set" value="m"/></change-list></change></diff>'
)


@pytest.mark.parametrize(
    "write",
    [
        Write(request_id="w", operation="delete-all", scope="constraints", xml="<rule/>"),
        Write(request_id="w", operation="patch", xml=RENAME),
    ],
)
def test_an_unusual_write_does_not_stall_replication(write: Write) -> None:
    world = three()
    world.write(
        "n1",
        Write(
            request_id="p",
            operation="create",
            scope="resources",
            xml='<primitive id="p" class="ocf" provider="h" type="D"/>',
        ),
    )
    world.write("n1", Write(request_id="l", operation="create", scope="constraints", xml=NESTED))
    world.settle()
    world.write("n1", write)
    for _ in range(300):  # not settle(): it would never return
        if world.choices():
            world.happen(world.choices()[0])
    assert not world.choices(), "the primary keeps resending a change that a member cannot apply"
    assert world.nodes["n1"].written("w") is not None


@pytest.mark.parametrize(
    "write",
    [
        Write(
            request_id="w",
            operation="modify",
            scope="crm_config",
            allow_create=True,
            xml='<cluster_property_set id="o"/>',
            origin="\x01",
        ),
        Write(request_id="w", operation="modify", xml=f'<cib epoch="{"0" * 4301}"/>'),
        Write(request_id="w", operation="modify", xml=f'<cib epoch="{"0" * 20 + "9" * 22}"/>'),
    ],
)
def test_a_malformed_write_does_not_crash_the_primary(write: Write) -> None:
    world = three()
    world.write("n2", write)
    world.settle()
    assert world.nodes["n2"].written("w") is not None


def test_a_client_that_disconnects_before_its_user_lookup_is_not_subscribed() -> None:
    world = World("n1")
    world.view("n1")
    world.settle()
    node = world.nodes["n1"]
    for serial in range(600):
        program = Client("crm_mon", 100 + serial, 1007)
        node.receive(program, Subscribe())
        node.step(Lost(program))
        world.settle(1)
    before = len(node.replies)
    node.receive(CLIENT, Subscribe())
    assert len(node.replies) == before + 1


def test_the_cib_cannot_grow_beyond_the_load_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    world = three()
    monkeypatch.setattr(parse, "MAX_DOCUMENT_BYTES", 100_000)
    for number in range(12):
        text = f'<primitive id="p{number}" class="ocf" provider="h" type="D" description="{"x" * 9000}"/>'
        world.write("n1", Write(request_id="", operation="create", scope="resources", xml=text))
        world.settle(1)
    world.restart("n2")
    world.settle()
    assert len(world.digests()) == 1


@pytest.mark.parametrize(
    "request_", [Query(request_id="q", xpath="//*//*"), Write(request_id="q", operation="delete", xpath="//*//*")]
)
def test_an_expensive_xpath_is_refused(request_: Query | Write) -> None:
    world = three()
    node = world.nodes["n1"]
    node.receive(CLIENT, request_)
    assert [reply.rc for reply in node.replies[-1:] if isinstance(reply, Answer | Written)] == [Rc.USAGE]


def fill_an_element_on_two_lines(world: World) -> None:
    empty = '<cluster_property_set id="opts">\n</cluster_property_set>'
    world.write("n1", Write(request_id="", operation="create", scope="crm_config", xml=empty))
    world.option("n1", "a", "1")
    world.settle()


def test_an_empty_element_on_two_lines_does_not_block_a_join() -> None:
    world = three()
    world.view("n1", "n2")
    world.settle()
    fill_an_element_on_two_lines(world)
    view = world.view("n1", "n2", "n3")
    world.settle(10)
    assert world.leading("n1")[-1].view == view, world.nodes["n3"].notes[-1]


def test_an_empty_element_on_two_lines_loses_no_later_change() -> None:
    world = three()
    fill_an_element_on_two_lines(world)
    request = world.option("n1", "later", "1")
    world.settle(1)
    assert world.nodes["n1"].written(request).outcome == "committed"  # type: ignore[union-attr]
    for name in world.nodes:
        world.restart(name, power=True)
    world.view("n1", "n2", "n3")
    world.settle()
    assert b"later" in world.nodes["n1"].disk.shown


@pytest.mark.parametrize("counter", COUNTERS)
def test_a_manually_set_version_must_leave_room_for_increments(counter: str) -> None:
    world = three()
    version = " ".join(f'{name}="{MAX_COUNTER if name == counter else 9}"' for name in COUNTERS)
    world.write("n1", Write(request_id="w", operation="modify", xml=f"<cib {version}/>"))
    world.node_state("n1", "online")
    world.settle()
    view = world.view("n2", "n3")
    world.settle()
    assert world.leading("n2")[-1].view == view
    assert world.nodes["n1"].written("w").rc == Rc.CONFIG  # type: ignore[union-attr]


@pytest.mark.parametrize("edited", [b'admin_epoch="0" dc-uuid="1"', b'admin_epoch="1"'])
def test_inapplicable_journal_changes_are_reported_and_saved(edited: bytes) -> None:
    world = three()
    node = world.nodes["n1"]
    world.option("n1", "later", "1")
    world.settle(1)
    node.disk.xml = node.disk.xml.replace(b'admin_epoch="0"', edited)
    world.views.clear()
    world.seen.clear()  # the edit changed the contents without changing the version
    world.restart("n1", power=True)
    world.settle()
    assert any("do not apply" in note for note in node.notes)
    assert parse.parse(node.disk.dropped[0]).find("diff//nvpair[@name='later']") is not None


def goes_on_after(*writes: Write) -> None:
    """Check that after `writes`, accepted or refused, the next change is committed and survives a power cut."""
    world = three()
    for write in writes:
        world.write("n1", write)
    request = world.option("n1", "later", "1")
    for _ in range(300):  # not settle(): it might never return
        if world.choices():
            world.happen(world.choices()[0])
    assert world.nodes["n1"].written(request) is not None
    for _ in ("from the journal", "from cib.xml"):
        for name in world.nodes:
            world.restart(name, power=True)
        world.view("n1", "n2", "n3")
        world.settle()
        assert all(b"later" in node.disk.shown and not node.disk.dropped for node in world.nodes.values())


def create(scope: str, xml: str) -> Write:
    return Write(request_id="", operation="create", scope=scope, xml=xml, force=True)


def test_a_deeply_nested_write_leaves_the_cib_loadable() -> None:
    rules = '<expression id="e" attribute="a" operation="defined"/>'
    for number in range(parse.MAX_DEPTH - 4):
        rules = f'<rule id="r{number}" score="1">{rules}</rule>'
    goes_on_after(create("constraints", f'<rsc_location id="l" rsc="p">{rules}</rsc_location>'))


def test_a_very_long_tag_leaves_the_cib_loadable() -> None:
    goes_on_after(create("nodes", f"""<node id="1" uname="n1" description='{'"' * 1_700_000}'/>"""))


def patch(changes: str) -> Write:
    return Write(request_id="", operation="patch", xml=f'<diff format="2">{changes}</diff>')


def test_a_patch_cannot_create_a_namespace() -> None:
    change = (
        '<change operation="modify" path="/cib/status/tickets/ticket_state"><change-list>'
        '<change-attr name="xmlns" operation="set" value="u"/></change-list></change>'
    )
    goes_on_after(create("status", '<tickets><ticket_state id="t"/></tickets>'), patch(change))


def test_an_unused_namespace_declaration_is_dropped() -> None:
    changes = (
        '<change operation="delete" path="/cib/status"/>'
        '<change operation="create" path="/cib" position="1"><status xmlns:x="u"/></change>'
    )
    document = Document.empty()
    perform(document, patch(changes))
    again = Document.from_bytes(document.snapshot().to_bytes())
    for each in (document, again):
        perform(each, create("status", '<node_state id="1"/>'))
    assert document.snapshot() == again.snapshot()


def test_a_deletion_with_a_comment_is_replicated() -> None:
    resources = '<resources><!-- old --><primitive id="p"/></resources>'
    goes_on_after(
        create(
            "resources", '<primitive id="p" class="lsb" type="D"><utilization id="u"><!----></utilization></primitive>'
        ),
        Write(request_id="", operation="delete", scope="resources", xml=resources),
    )


def test_changes_at_a_very_long_path_are_replicated() -> None:
    goes_on_after(
        create("nodes", f'<node id="{"x" * 17_000}" uname="a"/>'),
        Write(request_id="", operation="modify", xml='<node uname="b"/>'),
        Write(request_id="", operation="delete", xml="<node/>"),
    )


@pytest.mark.parametrize("user", ["a\x01", "a\0", "a\uffff", "a" * 257], ids=["control", "nul", "no XML", "long"])
def test_an_invalid_user_name_is_refused(user: str) -> None:
    world = three()
    world.write("n2", Write(request_id="w", operation="bump", user=user))
    world.settle()
    written = world.nodes["n2"].written("w")
    assert written is not None and (written.outcome, written.rc) == ("refused", Rc.USAGE)
