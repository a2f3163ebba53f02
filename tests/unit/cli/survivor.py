# SPDX-License-Identifier: GPL-2.0-or-later
"""The CIB of n1, which has lost its peer n2. `kept` runs on n1, and `theirs` was last seen on n2."""

from tests.unit.cli.two_nodes import history, pairs, primitive

SWITCH = (
    '<primitive id="switch" class="stonith" type="fence_ipmilan">'
    f"{pairs('instance_attributes', 'switch', {'pcmk_host_list': 'n1 n2'})}</primitive>"
)
MEMBER = 'in_ccm="true" crmd="online" join="member" expected="member"'
LOST = 'in_ccm="false" crmd="offline" join="down" expected="member"'
AWAITED = f'{MEMBER} awaited="no-quorum-policy=freeze"'
NO_FENCING = {"stonith-enabled": "false"}


def survivor_cib(options=None, *, peer=LOST, keeps=True):
    """With `keeps`, the DC has written the record of a survivor. Otherwise n1 simply has no quorum."""
    record = 'peer-fence-result="pending kept"' if keeps else ""

    def state(number, attributes, resource):
        return (
            f'<node_state id="{number}" uname="n{number}" {attributes}><lrm id="{number}"><lrm_resources>'
            f"{history(resource, 'start')}</lrm_resources></lrm></node_state>"
        )

    devices = "" if (options or {}).get("stonith-enabled") == "false" else SWITCH
    return (
        f'<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0" have-quorum="{int(keeps)}" '
        f'dc-uuid="1"><configuration><crm_config>{pairs("cluster_property_set", "c", options or {})}</crm_config>'
        '<nodes><node id="1" uname="n1"/><node id="2" uname="n2"/></nodes>'
        f"<resources>{devices}{primitive('kept')}{primitive('theirs')}</resources><constraints/></configuration>"
        f"<status>{state(1, f'{MEMBER} {record}', 'kept')}{state(2, peer, 'theirs')}</status></cib>"
    )
