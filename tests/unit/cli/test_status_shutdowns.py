# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha status` names the unmanaged resource that keeps a node from shutting down."""

import pytest

from ha.client.status.from_cib import status_of
from ha.pe.view import view_of

AGENT = 'class="ocf" provider="heartbeat" type="Dummy"'
UNMANAGED = '<meta_attributes id="m"><nvpair id="u" name="is-managed" value="false"/></meta_attributes>'
IP, SERVER = f'<primitive id="ip" {AGENT}/>', f'<primitive id="server" {AGENT}>{UNMANAGED}</primitive>'
ORDER = '<rsc_order id="o" first="ip" then="server"/>'


def problems(resources, constraints="", shutdown="17"):
    history = "".join(
        f'<lrm_resource id="{name}" {AGENT}><lrm_rsc_op id="{name}_last_0" operation="start" call-id="1" rc-code="0" '
        'op-status="0" interval="0" transition-key="1:1:0:x" transition-magic="0:0;1:1:0:x"/></lrm_resource>'
        for name in ("ip", "server")
    )
    cib = (
        '<cib crm_feature_set="3.16.1" epoch="1" validate-with="pacemaker-3.9" have-quorum="1" dc-uuid="n1">'
        '<configuration><crm_config><cluster_property_set id="c"><nvpair id="f" name="stonith-enabled" value="false"/>'
        '</cluster_property_set></crm_config><nodes><node id="n1" uname="n1"/></nodes>'
        f"<resources>{resources}</resources><constraints>{constraints}</constraints></configuration><status>"
        '<node_state id="n1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">'
        f'<transient_attributes id="t"><instance_attributes id="i"><nvpair id="s" name="shutdown" value="{shutdown}"/>'
        f"</instance_attributes></transient_attributes><lrm><lrm_resources>{history}</lrm_resources></lrm>"
        "</node_state></status></cib>"
    )
    return [each for each in status_of(view_of(cib.encode(), 20)).problems if each.code == "shutdown-blocked"]


def texts(*configuration, **options):
    return [each.text for each in problems(*configuration, **options)]


@pytest.mark.parametrize("configuration", [(f'<group id="web">{IP}{SERVER}</group>',), (IP + SERVER, ORDER)])
def test_the_blocking_resource_is_named(configuration):
    assert texts(*configuration) == ["n1 cannot finish its shutdown: ip must stop after server, which is not managed"]
    assert texts(*configuration, shutdown="0") == []


@pytest.mark.parametrize("resources", [IP + SERVER, f'<group id="web">{SERVER}{IP}</group>'])
def test_an_unmanaged_resource_that_blocks_nothing_is_not_blamed(resources):
    assert texts(resources) == []


def test_the_remedy_for_a_resource_in_maintenance_ends_that():
    (found,) = problems(IP + SERVER.replace('"is-managed" value="false"', '"maintenance" value="true"'), ORDER)
    assert found.remedy.endswith(": ha resource set server --meta maintenance=false")
