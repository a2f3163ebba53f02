# SPDX-License-Identifier: GPL-2.0-or-later
"""Under ACLs, a restart needs the right to stop the resource, and gives no other right to the status."""

import pytest

from ha.cib.language.refusal import Rc, Refusal
from ha.cib.model.acl import User
from ha.cib.model.document import Document
from ha.cib.model.validated_write import apply_write
from ha.cib.msg import Write
from ha.cib.schema import load

AGENT = 'class="ocf" provider="heartbeat" type="Dummy"'
RESOURCES = f"""<primitive id="alone" {AGENT}/>
<primitive id="enabled" {AGENT}><meta_attributes id="m"><nvpair id="role" name="target-role" value="Started"/>
</meta_attributes></primitive>
<group id="site"><primitive id="member" {AGENT}/></group><clone id="all"><primitive id="cloned" {AGENT}/></clone>
<bundle id="box"><podman image="web"/></bundle>"""
HISTORIES = ("alone", "enabled", "member", "cloned", "box-podman-0")
READ = 'kind="read" xpath="/cib"'


def status(names, attributes, agent=""):
    histories = (
        f'<lrm_resource id="{n}" {agent}><lrm_rsc_op id="{n}_last_0" {attributes}/></lrm_resource>' for n in names
    )
    lrm = f'<lrm id="1"><lrm_resources>{"".join(histories)}</lrm_resources></lrm>'
    return f'<status><node_state id="1" uname="n1">{lrm}</node_state></status>'


def may_write(permissions, name, attributes='restart="requested;key"'):
    role = "".join(f'<acl_permission id="p{number}" {each}/>' for number, each in enumerate(permissions))
    started = status(HISTORIES, 'operation="start" call-id="1" rc-code="0" op-status="0" transition-key="key"', AGENT)
    document = Document.from_bytes(
        '<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config>'
        '<cluster_property_set id="o"><nvpair id="on" name="enable-acl" value="true"/></cluster_property_set>'
        f'</crm_config><nodes/><resources>{RESOURCES}</resources><constraints/><acls><acl_role id="r">{role}'
        f'</acl_role><acl_target id="alice"><role id="r"/></acl_target></acls></configuration>{started}</cib>'
    )
    write = Write(request_id="r", operation="modify", scope="status", xml=status([name], attributes))
    try:
        apply_write(document, write, load(), User("alice"))
    except Refusal as refusal:
        assert refusal.rc in (Rc.PRIVILEGE, Rc.NO_SUCH), refusal
        return False
    return True


@pytest.mark.parametrize(
    ("permissions", "permitted"),
    [
        ([], []),
        (['kind="write" xpath="//crm_config"'], []),
        (['kind="write" xpath="//nvpair[@name=\'is-managed\']"'], []),
        (['kind="write" xpath="//nvpair[@name=\'target-role\']"'], HISTORIES),
        (['kind="write" reference="alone"'], ["alone"]),
        (['kind="write" reference="role"'], ["enabled"]),
        (['kind="write" reference="site"'], ["member"]),
        (['kind="write" reference="box"'], ["box-podman-0"]),
        (['kind="write" xpath="//constraints"'], ["cloned"]),
        (['kind="write" xpath="//resources"', 'kind="deny" xpath="//nvpair[@name=\'target-role\']"'], []),
        (['kind="write" xpath="//resources"', 'kind="deny" xpath="//lrm"'], []),
    ],
)
def test_who_may_stop_a_resource_may_restart_it(permissions, permitted):
    assert [name for name in HISTORIES if may_write([READ, *permissions], name)] == list(permitted)


@pytest.mark.parametrize("attributes", ['rc-code="7"', 'restart="requested;key" rc-code="7"'])
def test_the_history_stays_protected(attributes):
    assert not may_write([READ, 'kind="write" xpath="//resources"'], "alone", attributes)
