# SPDX-License-Identifier: GPL-2.0-or-later
"""The effect of each cibadmin operation on a document, with Pacemaker's exit codes."""

from __future__ import annotations

import pytest
from lxml import etree

from ha.cib.language.refusal import Rc, Refusal
from ha.cib.model.acl import User
from ha.cib.model.document import Document
from ha.cib.model.operations import perform
from ha.cib.model.schema import RNG, UNITS
from ha.cib.model.validated_write import apply_write
from ha.cib.msg import Version, Write
from ha.cib.schema import load

CIB = """<cib admin_epoch="0" epoch="5" num_updates="3" validate-with="pacemaker-3.9">
  <configuration>
    <crm_config><cluster_property_set id="opts"><nvpair id="opts-a" name="a" value="1"/></cluster_property_set>
    </crm_config>
    <nodes><node id="1" uname="n1"/><node id="2" uname="n2"/></nodes>
    <resources>
      <group id="g"><primitive id="p1" class="ocf" provider="heartbeat" type="Dummy"/>
        <primitive id="p2" class="ocf" provider="heartbeat" type="Dummy"/></group>
    </resources>
    <constraints><rsc_location id="l1" rsc="p1" node="n1" score="1"/></constraints>
  </configuration>
  <status><node_state id="1" uname="n1" crmd="online"/></status>
</cib>"""

CONFIGURED = Version(0, 6, 0)
STATUS = Version(0, 5, 4)
SAME = Version(0, 5, 3)
NEW = '<primitive id="new" class="ocf" type="Dummy"/>'


def write(operation: str, xml: str = "", **fields: object) -> Write:
    return Write(request_id="r", operation=operation, xml=xml, **fields)  # type: ignore[arg-type]


def document(**root: str) -> Document:
    found = Document.from_bytes(CIB)
    for name, value in root.items():
        found.root.set(name, value)
    return found


DONE = [
    # the write, version after, XPath that finds something after, XPath that finds nothing
    (write("create", NEW, scope="resources"), CONFIGURED, "//resources/primitive[@id='new']", ""),
    (write("create", f"<resources>{NEW}</resources>"), CONFIGURED, "//resources/primitive[@id='new']", ""),
    (write("create", "<tags/>", scope="configuration"), CONFIGURED, "//tags", ""),
    (write("create", '<tag id="t"><obj_ref id="p1"/></tag>', scope="tags"), CONFIGURED, "//tags/tag", ""),
    (write("create", '<tag id="t"><obj_ref id="1"/></tag>', scope="tags"), CONFIGURED, "//tags/tag", ""),
    (write("create", '<nvpair id="opts-b" name="b"/>', xpath="//cluster_property_set"), CONFIGURED,
     "//nvpair[@id='opts-b']", ""),
    (write("modify", '<nvpair id="opts-a" name="a" value="2"/>'), CONFIGURED, "//nvpair[@value='2']",
     "//nvpair[@value='1']"),
    (write("modify", '<primitive id="p2"><meta_attributes id="m"/></primitive>'), CONFIGURED,
     "//primitive[@id='p2'][@type='Dummy']/meta_attributes", ""),
    (write("modify", NEW, scope="resources", allow_create=True), CONFIGURED, "//primitive[@id='new']", ""),
    (write("modify", '<nvpair id="opts-a" value="value++"/>'), CONFIGURED, "//nvpair[@value='2']", ""),
    (write("modify", '<nvpair id="opts-a" value="value+=41"/>'), CONFIGURED, "//nvpair[@value='42']", ""),
    (write("modify", '<node_state id="1" crmd="offline"/>', scope="status"), STATUS, "//node_state[@crmd='offline']",
     ""),
    (write("modify", '<node_state id="1" crmd="online"/>'), SAME, "//node_state", ""),
    (write("modify", '<cib have-quorum="1"/>'), STATUS, "/cib[@have-quorum='1']", ""),
    (write("modify", '<cib admin_epoch="7"/>'), Version(7, 0, 0), "/cib[@admin_epoch='7']", ""),
    (write("modify", "<crm_config><cluster_property_set id='opts'><nvpair id='opts-b' name='b' value='x'/>"
           "</cluster_property_set></crm_config>"), CONFIGURED, "//nvpair[@id='opts-a']/../nvpair[@id='opts-b']", ""),
    (write("replace", '<crm_config/>'), CONFIGURED, "//crm_config", "//nvpair"),
    (write("replace", '<constraints/>', scope="constraints"), CONFIGURED, "//constraints", "//rsc_location"),
    (write("replace", CIB, scope="configuration"), SAME, "//group", ""),
    (write("replace", CIB.replace('epoch="5"', 'epoch="9"').replace('score="1"', 'score="2"')), Version(0, 9, 3),
     "//rsc_location[@score='2']", ""),
    (write("replace", CIB.replace('score="1"', 'score="2"')), CONFIGURED, "//rsc_location[@score='2']", ""),
    (write("replace", '<node id="2" uname="other"/>'), CONFIGURED, "//node[@uname='other']", "//node[@uname='n2']"),
    (write("replace", '<rsc_location id="l2" rsc="p2" node="n1" score="1"/>', xpath="//rsc_location"), CONFIGURED,
     "//rsc_location[@id='l2']", "//rsc_location[@id='l1']"),
    (write("delete", '<node uname="n2"/>', scope="nodes"), CONFIGURED, "//node[@uname='n1']", "//node[@uname='n2']"),
    (write("delete", '<rsc_location id="l1"/>'), CONFIGURED, "//constraints", "//rsc_location"),
    (write("delete", '<rsc_location id="none"/>'), SAME, "//rsc_location", ""),
    (write("delete", xpath="//node"), CONFIGURED, "//node[@id='2']", "//node[@id='1']"),
    (write("delete", xpath="//nothing"), SAME, "//node", ""),
    (write("delete-all", xpath="//node"), CONFIGURED, "//nodes", "//node"),
    (write("delete", '<node_state id="1"/>', scope="status"), STATUS, "/cib/status", "//node_state"),
    (write("erase", force=True), Version(1, 5, 0), "//resources", "//primitive"),
    (write("bump"), CONFIGURED, "//group", ""),
    (write("sync"), CONFIGURED, "//group", ""),
    (write("upgrade", force=True), SAME, "//group", ""),
    (write("patch", '<diff format="2"><change operation="delete" path="/cib/configuration/constraints/'
           "rsc_location[@id='l1']\"/></diff>"), CONFIGURED, "//constraints", "//rsc_location"),
    (write("patch", '<diff format="2"><change operation="modify" path="/cib/configuration/nodes/node[@id=\'2\']">'
           '<change-list><change-attr name="type" operation="set" value="member"/></change-list></change></diff>'),
     CONFIGURED, "//node[@type='member'][@uname='n2']", ""),
]  # fmt: skip


@pytest.mark.parametrize(("order", "version", "present", "absent"), DONE)
def test_a_valid_write_is_applied(order: Write, version: Version, present: str, absent: str) -> None:
    cib = document()
    apply_write(cib, order, load())
    assert cib.version == version
    assert cib.root.xpath(present)
    assert not absent or not cib.root.xpath(absent)
    assert load().check(cib) is None


def test_a_remote_node_may_share_the_id_of_its_connection_resource() -> None:
    cib = document()
    apply_write(cib, write("create", '<node id="p1" uname="p1" type="remote"/>', scope="nodes"), load())
    assert load().check(cib) is None


LOCATION = '<rsc_location id="l2" rsc="{}" node="n1" score="1"/>'

REFUSED = [
    (write("create", '<node id="1" uname="n1"/>', scope="nodes"), Rc.EXISTS, 'line 1, <node id="1">: already exists'),
    (write("create", NEW, scope="nowhere"), Rc.NO_SUCH, "invalid CIB section 'nowhere'"),
    (write("create", scope="nodes"), Rc.USAGE, "create needs XML"),
    (write("create", NEW, xpath="//nothing"), Rc.NO_SUCH, "no element matches //nothing"),
    (write("create", f"<resources>\n\n{NEW.replace('new', 'p1')}</resources>"), Rc.CONFIG,
     'line 3, <primitive id="p1">: the id is already used by <primitive id="p1">'),
    (write("create", LOCATION.format("ghost"), scope="constraints"), Rc.CONFIG,
     "line 1, <rsc_location id=\"l2\">: refers to resource 'ghost', which does not exist"),
    (write("modify", NEW), Rc.NO_SUCH, 'line 1, <primitive id="new">: not found'),
    (write("modify", '<primitive\n id="p1" colour="red"/>'), Rc.CONFIG,
     'line 2, <primitive id="p1">: has no attribute'),
    (write("modify", '<cib validate-with="pacemaker-9.9"/>'), Rc.CONFIG, "invalid validate-with"),
    (write("modify", '<node_state id="1"><lrm id="1"><oops/></lrm></node_state>'), Rc.CONFIG,
     "<oops>: is not allowed in"),
    (write("replace", CIB.replace('epoch="5"', 'epoch="4"')), Rc.OLD, "older than the current 0.5.3"),
    (write("replace", "<tag id='x'/>"), Rc.NO_SUCH, "not found"),
    (write("delete", '<group id="g"/>'), Rc.CONFIG, "refers to resource 'p1', which does not exist"),
    (write("erase"), Rc.UNSAFE, "--force"),
    (write("patch", "<cib/>"), Rc.DATA, 'invalid patch: expected <diff format="2">'),
    (write("patch", '<diff format="2"><change operation="delete" path="/cib/x"/></diff>'), Rc.NO_SUCH, "no element at"),
    (write("patch", '<diff format="2"><version><source epoch="1"/></version></diff>'), Rc.OLD,
     "made for version 0.1.0"),
    (write("patch", '<diff format="2"><change operation="create" path="/cib" position="9"><a/></change></diff>'),
     Rc.DIGEST, "invalid position 9: expected at most 2"),
    (write("patch", '<diff format="2"><change operation="explode" path="/cib"/></diff>'), Rc.DATA, "unknown operation"),
    (write("modify", "<node"), Rc.DATA, "line 1: not well-formed XML"),
]  # fmt: skip


@pytest.mark.parametrize(("order", "rc", "reason"), REFUSED)
def test_a_refused_write_leaves_the_document_unchanged(order: Write, rc: Rc, reason: str) -> None:
    cib = document()
    before = cib.snapshot()
    with pytest.raises(Refusal) as caught:
        apply_write(cib, order, load())
    assert (caught.value.rc, reason in str(caught.value)) == (rc, True), str(caught.value)
    assert cib.snapshot() == before
    assert etree.tostring(cib.root) == before.to_bytes()


def test_force_permits_a_dangling_reference() -> None:
    cib = document()
    apply_write(cib, write("create", LOCATION.format("ghost"), scope="constraints", force=True), load())
    assert cib.version == CONFIGURED


def test_an_existing_dangling_reference_does_not_block_other_writes() -> None:
    cib = document()
    apply_write(cib, write("delete", '<group id="g"/>', force=True), load())
    apply_write(cib, write("create", '<node id="3" uname="n3"/>', scope="nodes"), load())
    assert cib.version == Version(0, 7, 0)


def test_without_validation_any_well_formed_xml_is_accepted() -> None:
    cib = document(**{"validate-with": "none"})
    apply_write(cib, write("create", "<anything/>", scope="resources"), load())
    assert cib.version == CONFIGURED


def test_enabling_validation_checks_the_whole_document() -> None:
    cib = document(**{"validate-with": "none"})
    apply_write(cib, write("modify", '<primitive id="p1" colour="red"/>'), load())
    with pytest.raises(Refusal, match="colour"):
        apply_write(cib, write("modify", '<cib validate-with="pacemaker-3.9"/>'), load())


RESULT = '<lrm_rsc_op id="o" operation="monitor" call-id="1" rc-code="7" op-status="0" interval="0"/>'
HISTORY = (
    '<lrm id="1"><lrm_resources><lrm_resource id="p1" class="ocf" type="Dummy">'
    f"{RESULT}</lrm_resource></lrm_resources></lrm>"
)
STATE = f'<node_state id="1">{HISTORY}<transient_attributes id="1"/></node_state>'
RESULT_OF_P1 = "//lrm_resource[@id='p1']"


@pytest.mark.parametrize(
    ("order", "judged"),
    [
        (write("modify", '<primitive id="p1" description="x"/>'), ["primitive"]),
        (write("modify", '<primitive id="p2"><operations/></primitive>'), ["primitive"]),
        (write("create", NEW, scope="resources"), ["resources"]),
        (write("delete", '<primitive id="p2"/>'), ["resources"]),
        (write("modify", RESULT.replace("7", "0"), xpath="//lrm_rsc_op"), ["lrm_resource"]),
        (write("delete", xpath="//lrm_rsc_op"), ["lrm_resource"]),
        (write("delete", xpath=RESULT_OF_P1), []),
        (write("modify", '<node_state id="1" crmd="offline"/>'), []),
        (write("delete", xpath="//transient_attributes"), []),
        (write("replace", f'<node_state id="1">{HISTORY}</node_state>'), []),
        (write("replace", STATE.replace('attributes id="1"', 'attributes id="2"')), ["node_state"]),
    ],
)
def test_only_the_affected_elements_are_validated(order: Write, judged: list[str]) -> None:
    cib = document()
    apply_write(cib, write("modify", STATE), load())
    assert [element.tag for element in load()._concerned(perform(cib, order))] == judged


@pytest.mark.parametrize(
    "order",
    [
        write("modify", RESULT.replace("7", "seven"), xpath="//lrm_rsc_op"),
        write("create", "<oops/>", xpath=RESULT_OF_P1),
        write("create", "<oops/>", xpath="//lrm_resources"),
        write("modify", '<node_state id="1" oops="1"/>'),
        write("modify", '<node_state id="1" crmd="offline"><oops/></node_state>'),
        write("modify", '<node_state id="1" crmd="offline"><lrm id="1" oops="1"/></node_state>'),
        write("create", RESULT, xpath="//transient_attributes"),
        write("create", "<operations><oops/></operations>", xpath="//primitive[@id='p2']"),
        write("create", NEW, xpath="//primitive[@id='p2']"),
    ],
)
def test_a_deeply_nested_schema_violation_is_refused(order: Write) -> None:
    cib = document()
    apply_write(cib, write("modify", STATE), load())
    before = cib.snapshot()
    with pytest.raises(Refusal) as caught:
        apply_write(cib, order, load())
    assert caught.value.rc == Rc.CONFIG
    assert cib.snapshot() == before


def test_each_validation_unit_is_defined_once_in_the_grammar() -> None:
    """Otherwise the validity of a unit could depend on its context, and it could not be checked alone."""
    grammar = load()._grammar
    for unit in UNITS:
        own = grammar.findall(f"{RNG}define[@name='{unit}']/{RNG}element")
        assert len(own) == 1
        assert grammar.findall(f".//{RNG}element[@name='{unit}']") == own


def test_upgrade_sets_the_newest_schema() -> None:
    cib = document(**{"validate-with": "pacemaker-1.2"})
    apply_write(cib, write("upgrade"), load())
    assert cib.root.get("validate-with") == "pacemaker-3.9"
    assert cib.version == CONFIGURED


def test_an_increment_saturates_at_infinity() -> None:
    cib = document()
    apply_write(cib, write("modify", '<nvpair id="opts-a" value="999999"/>'), load())
    apply_write(cib, write("modify", '<nvpair id="opts-a" value="value+=5"/>'), load())
    assert cib.root.xpath("string(//nvpair[@id='opts-a']/@value)") == "INFINITY"


def test_a_patch_changes_descendants_of_a_modified_element_with_many_siblings() -> None:
    cib = document()
    nodes = "".join(f'<node id="m{n}" uname="m{n}"><utilization id="u{n}"/></node>' for n in range(40))
    apply_write(cib, write("replace", f"<nodes>{nodes}</nodes>", force=True), load())
    replica = Document.from_bytes(cib.snapshot().to_bytes())
    new = '<nodes><node id="m7" uname="x"><utilization id="u7"><nvpair id="v" name="v"/></utilization></node></nodes>'
    transaction = apply_write(cib, write("modify", new), load())
    apply_write(cib, write("bump"), load())
    diff = transaction.diff()
    assert diff is not None
    assert [change.get("operation") for change in diff.iterchildren("change")] == ["modify", "modify", "create"]
    apply_write(replica, write("patch", etree.tostring(diff.find("version/..")).decode()), load())
    assert replica.root.xpath("//node[@id='m7'][@uname='x']/utilization/nvpair")


def test_with_acls_enabled_a_user_without_permissions_is_refused() -> None:
    cib = document()
    pair = '<nvpair id="opts-acl" name="enable-acl" value="true"/>'
    apply_write(cib, write("create", pair, xpath="//cluster_property_set"), load(), User("joe"))
    with pytest.raises(Refusal) as caught:
        apply_write(cib, write("bump"), load(), User("joe"))
    assert caught.value.rc == Rc.PRIVILEGE
    apply_write(cib, write("bump"), load())


def test_a_comment_in_a_delete_request_deletes_no_other_comment() -> None:
    document = Document.empty()
    perform(document, Write(request_id="1", operation="modify", xml="<resources><!--ours--></resources>"))
    remark = Write(request_id="2", operation="delete", scope="resources", xml="<resources><!--why--></resources>")
    assert perform(document, remark).is_empty
