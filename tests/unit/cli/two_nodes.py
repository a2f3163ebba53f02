# SPDX-License-Identifier: GPL-2.0-or-later
"""A CIB file of two online nodes, N1 and n2, for tests of crm_mon and crm_resource."""

from xml.sax.saxutils import quoteattr


def pairs(tag, owner, values):
    listed = "".join(
        f'<nvpair id="{owner}-{tag}-{index}" name={quoteattr(name)} value={quoteattr(value)}/>'
        for index, (name, value) in enumerate(values.items())
    )
    return f'<{tag} id="{owner}-{tag}">{listed}</{tag}>' if values else ""


def primitive(name, agent="Dummy", parameters=None, meta=None):
    inner = pairs("instance_attributes", name, parameters or {}) + pairs("meta_attributes", name, meta or {})
    return f'<primitive id="{name}" class="ocf" provider="test" type="{agent}">{inner}</primitive>'


def history(name, *tasks, agent="Dummy", rc=0, reason=None):
    """Return the history of a resource. Its last operation has `rc` and `reason`."""
    operations = ""
    for call, task in enumerate(tasks, 1):
        is_last = call == len(tasks)
        why = f"exit-reason={quoteattr(reason)}" if reason and is_last else ""
        operations += (
            f'<lrm_rsc_op id="{name}_{task}_0" operation_key="{name}_{task}_0" operation="{task}" call-id="{call}" '
            f'rc-code="{rc if is_last else 0}" op-status="0" interval="0" transition-key="1:1:0:x" {why}/>'
        )
    return f'<lrm_resource id="{name}" class="ocf" provider="test" type="{agent}">{operations}</lrm_resource>'


def cib(resources, *, on_n1="", on_n2="", attributes=None, constraints="", n2_state=""):
    """`attributes` are transient attributes of N1."""

    def state(number, name, histories, inner, more):
        return (
            f'<node_state id="{number}" uname="{name}" in_ccm="true" crmd="online" join="member" expected="member" '
            f'{more}>{inner}<lrm id="{number}"><lrm_resources>{histories}</lrm_resources></lrm></node_state>'
        )

    transient = f'<transient_attributes id="1">{pairs("instance_attributes", "status", attributes or {})}'
    return (
        '<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0" have-quorum="1" dc-uuid="1">'
        f"<configuration><crm_config>{pairs('cluster_property_set', 'c', {'stonith-enabled': 'false'})}</crm_config>"
        '<nodes><node id="1" uname="N1"/><node id="2" uname="n2"/></nodes>'
        f"<resources>{resources}</resources><constraints>{constraints}</constraints></configuration><status>"
        f"{state(1, 'N1', on_n1, f'{transient}</transient_attributes>', '')}{state(2, 'n2', on_n2, '', n2_state)}"
        "</status></cib>"
    )
