# SPDX-License-Identifier: GPL-2.0-or-later
"""ACLs: roles, kinds of permission, selectors, filtered reads, and writes checked against the previous CIB."""

from __future__ import annotations

import os

import pytest
from lxml import etree

from ha.cib.io.users import find_user
from ha.cib.language.history import FIRST_STARTS
from ha.cib.language.refusal import Rc, Refusal
from ha.cib.model.acl import WORKER, Permissions, User, acls_apply_to
from ha.cib.model.acl_xpath import MAX_LEGS, selected
from ha.cib.model.document import Document
from ha.cib.model.query import select
from ha.cib.model.store import FindUser
from ha.cib.model.validated_write import apply_write
from ha.cib.msg import Changed, Query, Subscribe, Write, Written
from ha.cib.schema import load
from ha.lib.machine import Client
from tests.unit.cib.world import World

ON = '<nvpair id="o-acl" name="enable-acl" value="true"/>'


def cib(*permissions: str, on: bool = True, acls: str = "") -> Document:
    role = "".join(f'<acl_permission id="p{n}" {text}/>' for n, text in enumerate(permissions))
    whole = acls or f'<acl_role id="r">{role}</acl_role><acl_target id="alice"><role id="r"/></acl_target>'
    document = Document.from_bytes(
        '<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config>'
        f'<cluster_property_set id="o">{ON if on else ""}<nvpair id="o-secret" name="s" value="x"/>'
        "</cluster_property_set></crm_config><nodes/><resources>"
        '<primitive id="a" class="ocf" provider="heartbeat" type="Dummy"><instance_attributes id="a-i">'
        '<nvpair id="a-pw" name="passwd" value="p"/><nvpair id="a-x" name="x" value="1"/></instance_attributes>'
        '</primitive><primitive id="b" class="ocf" provider="heartbeat" type="Dummy"/></resources><constraints/>'
        f"<acls>{whole}</acls></configuration><status/></cib>"
    )
    refusal = load().check(document)
    assert refusal is None, refusal
    return document


ALICE = User("alice")


def seen(document: Document, user: User = ALICE) -> str:
    found = Permissions(document.root, user).visible()
    return "" if found is None else etree.tostring(found).decode()


def attempt(document: Document, operation: str, user: User = ALICE, **fields: object) -> Rc:
    """Apply a write and return its exit code. Check that a refused write leaves the document unchanged."""
    before = document.snapshot().to_bytes()
    write = Write(request_id="r", operation=operation, **fields)  # type: ignore[arg-type]
    try:
        apply_write(document, write, load(), user)
    except Refusal as refusal:
        assert document.snapshot().to_bytes() == before
        return refusal.rc
    return Rc.OK


def test_acls_apply_only_when_enabled_and_never_to_root() -> None:
    assert not acls_apply_to(cib(on=False).root, ALICE)
    assert acls_apply_to(cib().root, ALICE)
    assert not acls_apply_to(cib().root, WORKER)


SPELLINGS = [("true", True), ("TRUE", True), ("on", True), ("1", True), ("no", False)]


@pytest.mark.parametrize(("value", "judged"), SPELLINGS)
def test_enable_acl_accepts_every_boolean_spelling(value: str, judged: bool) -> None:
    document = cib()
    document.root.xpath("//nvpair[@name='enable-acl']")[0].set("value", value)  # type: ignore[index,union-attr]
    assert acls_apply_to(document.root, ALICE) is judged


def test_a_user_without_a_role_cannot_read_or_write() -> None:
    assert seen(cib('kind="write" xpath="/cib"'), User("bob")) == ""
    xml = '<nvpair id="a-x" value="2"/>'
    assert attempt(cib('kind="write" xpath="/cib"'), "modify", User("bob"), scope="resources", xml=xml) == Rc.PRIVILEGE


@pytest.mark.parametrize("way", ["xpath=\"//primitive[@id='a']\"", 'reference="a"', 'object-type="primitive"'])
def test_each_selector_grants_access_to_the_selected_elements(way: str) -> None:
    text = seen(cib(f'kind="read" {way}'))
    assert 'id="a" class="ocf"' in text
    assert "passwd" in text
    assert "o-secret" not in text
    assert "<cib><configuration><resources>" in text, "ancestors show only their tags"


def test_an_attribute_restricts_an_object_type_selector() -> None:
    text = seen(cib('kind="read" object-type="nvpair" attribute="value"'))
    assert 'name="passwd"' in text
    assert "class=" not in text


def test_deny_overrides_read_and_the_nearest_permission_wins() -> None:
    text = seen(cib('kind="read" xpath="/cib"', 'kind="deny" xpath="//nvpair[@name=\'passwd\']"'))
    assert 'name="passwd"' not in text
    assert 'name="x"' in text
    text = seen(cib('kind="deny" xpath="//resources"', 'kind="read" xpath="/cib"', 'kind="read" reference="a-x"'))
    assert 'name="x"' in text
    assert "class=" not in text


@pytest.mark.parametrize("denied", ["", "b", "a-pw"])
def test_the_record_of_first_starts_is_only_for_users_who_see_everything(denied: str) -> None:
    document = cib('kind="read" xpath="/cib"', *([f'kind="deny" reference="{denied}"'] if denied else []))
    etree.SubElement(document.root.find("status"), "node_state", {"id": "1", "uname": "n1", FIRST_STARTS: "b=5d41"})
    assert 'uname="n1"' in seen(document)
    assert ("b=5d41" in seen(document)) == (not denied)


def test_a_change_needs_write_permission_on_its_element() -> None:
    change = {"scope": "resources", "xml": '<nvpair id="a-x" name="x" value="2"/>'}
    assert attempt(cib('kind="write" reference="a"'), "modify", **change) == Rc.OK
    assert attempt(cib('kind="read" xpath="/cib"'), "modify", **change) == Rc.PRIVILEGE
    only_b = cib('kind="read" xpath="/cib"', 'kind="write" reference="b"')
    assert attempt(only_b, "modify", **change) == Rc.PRIVILEGE


def test_create_needs_write_on_the_parent_and_delete_on_the_whole_subtree() -> None:
    new = '<primitive id="c" class="ocf" provider="heartbeat" type="Dummy"/>'
    resources = 'kind="write" xpath="//resources"'
    assert attempt(cib(resources), "create", scope="resources", xml=new) == Rc.OK
    assert attempt(cib('kind="write" reference="a"'), "create", scope="resources", xml=new) == Rc.PRIVILEGE
    assert attempt(cib(resources), "delete", xml='<primitive id="a"/>') == Rc.OK
    kept = cib(resources, 'kind="deny" reference="a-pw"')
    assert attempt(kept, "delete", scope="resources", xml='<primitive id="a"/>') == Rc.PRIVILEGE


def test_a_user_cannot_grant_permissions_without_write_on_the_acls() -> None:
    grant = '<acl_role id="r"><acl_permission id="p9" kind="write" xpath="/cib"/></acl_role>'
    writer = 'kind="write" xpath="//crm_config"'
    assert attempt(cib(writer), "modify", scope="acls", xml=grant) == Rc.PRIVILEGE
    bare = '<acl_target id="mallory"/>'
    assert attempt(cib(writer), "create", scope="acls", xml=bare) == Rc.PRIVILEGE


def test_reordering_and_whole_cib_operations_need_write_permission() -> None:
    document = cib('kind="write" reference="a"', 'kind="write" reference="b"')
    resources = document.root.find("configuration/resources")
    assert resources is not None
    swapped = f"<resources>{etree.tostring(resources[1]).decode()}{etree.tostring(resources[0]).decode()}</resources>"
    assert attempt(document, "replace", scope="resources", xml=swapped) == Rc.PRIVILEGE
    for operation in ("bump", "sync", "upgrade", "erase"):
        assert attempt(document, operation, force=True) == Rc.PRIVILEGE, operation
    assert attempt(cib('kind="write" xpath="/cib"'), "bump") == Rc.OK


def test_roles_apply_to_groups_and_in_the_legacy_syntax() -> None:
    role = '<acl_role id="r"><acl_permission id="p" kind="read" reference="a"/></acl_role>'
    grouped = cib(acls=f'{role}<acl_group id="g" name="ops"><role id="r"/></acl_group>')
    assert "passwd" in seen(grouped, User("bob", ("users", "ops")))
    assert seen(grouped, User("ops")) == "", "a user is not the group of that name"
    older = '<acl_role id="r"><read id="x" tag="primitive"/></acl_role>' \
        '<acl_user id="alice"><role_ref id="r"/><deny id="y" ref="b"/></acl_user>'  # fmt: skip
    text = seen(cib(acls=older))
    assert "passwd" in text
    assert '"b"' not in text


def test_an_invalid_xpath_grants_nothing() -> None:
    assert seen(cib('kind="read" xpath="//["')) == ""
    assert seen(cib('kind="read" xpath="/cib"', 'kind="deny" xpath="//["')) == ""


def test_a_refusal_does_not_name_hidden_elements() -> None:
    with pytest.raises(Refusal) as caught:
        write = Write(request_id="r", operation="delete", xml='<nvpair id="a-pw"/>', scope="resources")
        apply_write(cib('kind="read" reference="b"'), write, load(), ALICE)
    assert "a-pw" not in str(caught.value)


# Through the worker --------------------------------------------------------------------------------------------------


def cluster(*permissions: str) -> World:
    world = World("n1", "n2", "n3")
    world.settle()
    world.view("n1", "n2", "n3")
    world.settle()
    xml = cib(*permissions).snapshot().to_bytes().decode()
    world.write("n1", Write(request_id="load", operation="replace", xml=xml))
    world.settle()
    loaded = world.nodes["n1"].written("load")
    assert loaded is not None
    assert loaded.outcome == "committed", loaded
    return world


@pytest.mark.parametrize("asked", ["n1", "n3"])
def test_the_user_comes_from_the_socket_credentials_not_the_message(asked: str) -> None:
    world = cluster('kind="write" reference="b"')
    node, program = world.nodes[asked], Client("cibadmin", 7, 1007)
    for user in ("", "root", "hacluster", "alice"):
        change = Write(
            request_id=f"w-{user}", operation="modify", scope="resources", user=user,
            xml='<nvpair id="a-x" name="x" value="2"/>',
        )  # fmt: skip
        world.write(asked, change, program)
        world.settle()
        written = node.written(f"w-{user}")
        assert isinstance(written, Written)
        assert (written.outcome, written.rc) == ("refused", Rc.PRIVILEGE), user


def test_queries_through_the_socket_are_filtered() -> None:
    world = cluster('kind="read" reference="a"')
    node, alice, root = world.nodes["n2"], Client("cibadmin", 7, 1007), Client("cibadmin", 8, 0)
    node.receive(alice, Query(request_id="q1"))
    node.receive(alice, Query(request_id="q2", xpath="//nvpair[@id='o-secret']"))
    node.receive(root, Query(request_id="q3", user="alice"))
    node.receive(root, Query(request_id="q4"))
    world.settle()
    answers = {message.request_id: message for message in node.replies if hasattr(message, "rc")}
    assert "passwd" in answers["q1"].xml
    assert "o-secret" not in answers["q1"].xml
    assert answers["q2"].rc == Rc.NO_SUCH
    assert answers["q3"].xml == answers["q1"].xml
    assert "o-secret" in answers["q4"].xml


def test_a_user_restricted_by_acls_cannot_subscribe() -> None:
    world = cluster('kind="read" reference="a"')
    node = world.nodes["n2"]
    node.receive(Client("crm_mon", 7, 1007), Subscribe())
    world.settle()
    assert not any(isinstance(message, Changed) for message in node.replies)
    assert any("may not subscribe: ACLs apply" in note for note in node.notes)


def test_a_uid_resolves_to_its_user_name_and_groups() -> None:
    own = find_user(FindUser(os.geteuid(), os.getegid(), ""))
    assert own.privileged
    as_other = find_user(FindUser(os.geteuid(), os.getegid(), "daemon"))
    assert (as_other.name, as_other.privileged) == ("daemon", False)
    stranger = find_user(FindUser(3_999_999, 3_999_999, "root"))
    assert stranger == User("3999999", ())


@pytest.mark.parametrize("guess", ["p", "q"])
def test_a_write_does_not_reveal_hidden_values(guess: str) -> None:
    document = cib('kind="read" xpath="//nodes"')
    assert attempt(document, "delete", xpath=f"//nvpair[@name='passwd'][starts-with(@value,'{guess}')]") == Rc.OK
    assert attempt(document, "delete", xml=f'<nvpair name="passwd" value="{guess}"/>', scope="resources") == Rc.OK
    wanted = f"//nvpair[@name='passwd' and @value='{guess}']"
    assert attempt(document, "modify", xpath=wanted, xml='<nvpair id="a-pw" value="x"/>') == Rc.NO_SUCH
    assert document.root.find(".//nvpair[@id='a-pw']") is not None


@pytest.mark.parametrize(
    ("xml", "rc"),
    [
        ('<resource_set id="s"><resource_ref id="b"/></resource_set>', Rc.PRIVILEGE),
        ('<status><node_state id="1"/></status>', Rc.PRIVILEGE),
        ("<resources><!-- filling --></resources>", Rc.PRIVILEGE),
        ('<primitive id="b"><meta_attributes id="m"/></primitive>', Rc.OK),
    ],
)
def test_an_element_that_has_effect_by_its_id_alone_needs_write(xml: str, rc: Rc) -> None:
    document = cib()
    members = '<resource_set id="s"><resource_ref id="a"/></resource_set>'
    ban = f'<rsc_location id="l" node="n1" score="-INFINITY">{members}</rsc_location>'
    assert attempt(document, "create", WORKER, scope="constraints", xml=ban) == Rc.OK
    assert attempt(document, "modify", xml=xml) == rc


@pytest.mark.parametrize("guess", ["p", "q"])
def test_an_xpath_predicate_cannot_test_hidden_elements(guess: str) -> None:
    document = cib('kind="read" xpath="/cib"', 'kind="deny" reference="a-pw"')
    pairs = "/cib/configuration/resources/primitive/instance_attributes/nvpair"
    assert attempt(document, "delete", xpath=f"{pairs}[starts-with(@value,'{guess}')]/..") == Rc.OK
    assert attempt(document, "delete", xpath=f"{pairs}[@name='x']/..") == Rc.PRIVILEGE


@pytest.mark.parametrize("tag", ["", "{"])
def test_an_invalid_object_type_selects_nothing(tag: str) -> None:
    assert seen(cib(f'kind="read" object-type="{tag}"')) == ""


@pytest.mark.parametrize("epoch", [2, 1_000])
def test_raising_the_epoch_needs_write_on_the_whole_cib(epoch: int) -> None:
    raised = f'<cib epoch="{epoch}"/>'
    assert attempt(cib('kind="read" xpath="/cib"'), "modify", xml=raised) == Rc.PRIVILEGE
    assert attempt(cib('kind="write" xpath="/cib"'), "modify", xml=raised) == Rc.OK


@pytest.mark.parametrize(
    "xpath",
    [
        "/cib",
        "/*",
        "//*",
        "//cib",
        "//*//*",
        "//*/..",
        "/cib/..//nvpair",
        "configuration/resources",
        ".//primitive",
        "/cib/configuration//nvpair",
        "//crm_config//nvpair[@name='s']",
        "//resources//instance_attributes//nvpair[@name='x' or @name = \"passwd\"]",
        "//primitive[@id='a' and (@type='Dummy' or not(@class))]/instance_attributes/nvpair[@name!='x']",
        "//primitive[instance_attributes/nvpair[@name='x'][@value>0]]",
        "//*[starts-with(@id, 'a-') and not(contains(@name,'] | //'))]",
        "//*[self::nodes or local-name()='status']",
        "//nvpair[../../@id='a'][last()] | //nodes|/cib/status",
        "//nvpair[@name='x']/../..//nvpair[1]",
        "//primitive[count(*)=0]",
    ],
)
def test_common_xpaths_select_the_same_as_libxml2(xpath: str) -> None:
    root = cib().root
    assert selected(root, xpath) == set(select(root, xpath)) != set()


COSTLY = [
    "//*[count(//*[count(//*)>0])>0]",
    "//*/following::*",
    "//nvpair[@value=//nvpair/@name]",
    "//*[*/@id=*/@name]",
    "//*[../*]",
    "//*[/cib]",
    "//*[*|*]",
    "(//*)[1]",
    "//*//..",
    "//@id/..",
    "//*" * (MAX_LEGS + 1),
]


@pytest.mark.parametrize("xpath", [*COSTLY, "//["])
def test_an_expensive_xpath_is_refused_and_grants_nothing_if_already_stored(xpath: str) -> None:
    role = f'<acl_role id="new"><acl_permission id="costly" kind="read" xpath="{xpath}"/></acl_role>'
    write = Write(request_id="r", operation="create", scope="acls", xml=role)
    with pytest.raises(Refusal, match=r"costly.*XPath"):
        apply_write(cib(), write, load())
    brought_along = cib('kind="read" xpath="/cib"', f'kind="deny" xpath="{xpath}"')
    assert seen(brought_along) == seen(cib(f'kind="read" xpath="{xpath}"')) == ""
    assert attempt(brought_along, "create", WORKER, scope="acls", xml='<acl_role id="other"/>') == Rc.OK
