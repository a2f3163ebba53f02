# SPDX-License-Identifier: GPL-2.0-or-later
"""Examples of the syntax that our grammar accepts and a schema of Pacemaker rejects."""

from __future__ import annotations

from lxml import etree

AGENT = 'class="ocf" provider="pacemaker" type="Stateful"'
SET = '<resource_set id="s"><resource_ref id="a"/><resource_ref id="b"/></resource_set>'


def cib(part: str = "<tags/>", schema: str = "pacemaker-4.0") -> bytes:
    """Return a CIB with two online nodes, the resources a and b, and the content of the section `part`."""
    states = "".join(
        f'<node_state id="{n}" uname="n{n}" in_ccm="true" crmd="online" join="member" expected="member"/>' for n in "12"
    )
    root = etree.fromstring(
        f'<cib validate-with="{schema}" crm_feature_set="3.16.2" admin_epoch="0" epoch="1" num_updates="0" '
        'have-quorum="1"><configuration><crm_config><cluster_property_set id="base">'
        '<nvpair id="off" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>'
        '<nodes><node id="1" uname="n1"/><node id="2" uname="n2"/></nodes>'
        f'<resources><primitive id="a" {AGENT}/><primitive id="b" {AGENT}/></resources><constraints/>'
        f"<rsc_defaults/><op_defaults/><acls/><tags/><alerts/></configuration><status>{states}</status></cib>"
    )
    section = etree.fromstring(part)
    root[0].find(section.tag).extend(section)
    return etree.tostring(root)


def pairs(name: str, value: str = "1", tag: str = "meta_attributes") -> str:
    return f'<{tag} id="m"><nvpair id="m1" name="{name}" value="{value}"/></{tag}>'


def option(name: str, value: str = "1") -> str:
    return f"<crm_config>{pairs(name, value, 'cluster_property_set')}</crm_config>"


def primitive(content: str = "", agent: str = AGENT) -> str:
    return f'<resources><primitive id="p" {agent}>{content}</primitive></resources>'


def parameters(content: str) -> str:
    return primitive(f'<instance_attributes id="i">{content}</instance_attributes>')


def op(attributes: str = "", content: str = "") -> str:
    return primitive(f'<operations><op id="o" name="monitor" interval="10s" {attributes}>{content}</op></operations>')


def bundle(content: str = "", container: str = "podman") -> str:
    return f'<resources><bundle id="u"><{container} image="i"/>{content}</bundle></resources>'


def constraint(kind: str, attributes: str, content: str = "") -> str:
    return f'<constraints><rsc_{kind} id="c" {attributes}>{content}</rsc_{kind}></constraints>'


def prefer(node: str, score: int) -> str:
    condition = f'<expression id="e-{node}" attribute="#uname" operation="eq" value="{node}"/>'
    return f'<rule id="r-{node}" score="{score}">{condition}</rule>'


def until(year: int) -> str:
    return f'<lifetime><rule id="l"><date_expression id="d" operation="lt" end="{year}-01-01"/></rule></lifetime>'


def ban_while(attributes: str, content: str = "") -> str:
    rule = f'<rule id="r" score="-INFINITY"><date_expression id="d" {attributes}>{content}</date_expression></rule>'
    return constraint("location", 'rsc="a"', rule)


def permission(attributes: str) -> str:
    return f'<acls><acl_role id="r"><acl_permission id="q" kind="read" {attributes}/></acl_role></acls>'


REWRITTEN = {
    "master": f'<resources><master id="ms"><primitive id="p" {AGENT}/></master></resources>',
    "poweroff": option("stonith-action", "poweroff"),
    "older-option": option("crmd-transition-delay"),
    "remove-after-stop": option("remove-after-stop", "false"),
    "restart-type": primitive(pairs("restart-type", "ignore")),
    "default-restart-type": f"<rsc_defaults>{pairs('restart-type', 'ignore')}</rsc_defaults>",
    "referenced-restart-type": primitive(
        pairs("restart-type", "ignore") + '<instance_attributes id="i"><nvpair id-ref="m1"/></instance_attributes>'
    ),
    "can-fail": op("", pairs("can_fail", "false")),
    "role-after-failure": f"<op_defaults>{pairs('role_after_failure', 'Stopped')}</op_defaults>",
    "no-value": parameters('<nvpair id="v" name="state"/>'),
    "named-reference": parameters('<nvpair id-ref="off" name="state"/>'),
    "reference-with-value": parameters('<nvpair id-ref="off" value="1"/>'),
    "two-rules-in-a-set": parameters(prefer("n1", 0) + prefer("n2", 0) + '<nvpair id="v" name="state" value="x"/>'),
    "two-rules": constraint("location", 'rsc="a"', prefer("n1", 5) + prefer("n2", 9)),
    "lifetime": constraint("location", 'rsc="a" node="n2" score="9"', until(2999)),
    "past-lifetime": constraint("location", 'rsc="a" node="n2" score="9"', until(2001)),
    "lifetime-of-rules": constraint("location", "", SET + prefer("n1", 5) + prefer("n2", 9) + until(2999)),
    "rule-and-node": constraint("location", 'rsc="a" node="n2" score="1"', prefer("n1", 5)),
    "empty-location": constraint("location", 'rsc="a"'),
    "role-of-sets": constraint("location", 'role="Promoted" node="n2" score="9"', SET),
    "moon": ban_while('operation="date_spec"', '<date_spec id="ds" years="2001" moon="4"/>'),
    "no-operation": ban_while('start="2001-01-01"'),
    "unused-end": ban_while('operation="gt" start="2001-01-01" end="2002-01-01"'),
    "no-start": ban_while('operation="gt"'),
    "boolean": op('enabled="no"'),
    "requires": op('requires="nothing"'),
    "delay-and-origin": op('start-delay="5s" interval-origin="2001-01-01"'),
    "provider": primitive("", 'class="lsb" provider="x" type="y"'),
    "masters": bundle("", 'podman masters="2"'),
    "port-range": bundle('<network><port-mapping id="pm" port="80-89"/></network>'),
    "port-and-range": bundle('<network><port-mapping id="pm" port="80" range="90-99"/></network>'),
    "instance": constraint("colocation", 'rsc="a" with-rsc="b" score="9" rsc-instance="1" symmetrical="true"'),
    "attribute-of-sets": constraint("colocation", 'score="INFINITY" node-attribute="#kind"', SET),
    "score-and-kind": constraint("order", 'first="a" then="b" score="0" kind="Mandatory" symmetrical="yes"'),
    "selectors": permission('reference="a" attribute="type"'),
    "old-acls": '<acls><acl_user id="joe"><read id="q" tag="nodes"/></acl_user></acls>',
    "selections": '<alerts><alert id="t" path="/x"><select><select_attributes/><select_attributes>'
    '<attribute name="x"/></select_attributes></select></alert></alerts>',
}
"""pacemaker-4.0 rejects these, and has another syntax with the same meaning."""
DROPPED = {
    "nagios": primitive("", 'class="nagios" type="check_tcp"'),
    "upstart": primitive("", 'class="upstart" type="x"'),
    "rkt": bundle("", "rkt"),
    "ping": '<nodes><node id="3" uname="n3" type="ping"/></nodes>',
    "lifetime-of-order": constraint("order", "", SET + until(2999)),
}
"""Only the schemas before pacemaker-4.0 can express these."""
REJECTED = {
    "class": primitive("", 'class="other" type="x"'),
    "no-provider": primitive("", 'class="ocf" type="x"'),
    "netmask": bundle('<network host-netmask="255.0.0.0"/>'),
}
"""No schema can express these."""
WRITABLE = {
    "option-of-pacemaker-1": option("default-resource-stickiness"),
    "isolation": primitive(pairs("isolation")),
    "parameter-restart-type": primitive(pairs("restart-type", tag="instance_attributes")),
    "missing-reference": permission('reference="gone"'),
    "missing-resource": constraint("order", 'first="a" then="gone"'),
    "group-name": '<acls><acl_group id="domain users"/></acls>',
    "network-first": '<resources><bundle id="u"><network/><podman image="i"/></bundle></resources>',
    "unique": f'<resources><clone id="k">{pairs("clone-node-max", "2")}<primitive id="p" {AGENT}/></clone></resources>',
}
"""A forced write may add these under any schema, although some need a rewrite for Pacemaker."""
