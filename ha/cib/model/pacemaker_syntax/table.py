# SPDX-License-Identifier: GPL-2.0-or-later
"""The misfits, by the schemas that reject them. They are rewritten in the order of the rows.

Source: a comparison of our grammar with the schemas pacemaker-3.9, 3.10 and 4.0. The last two add no syntax.
"""

from __future__ import annotations

from ha.cib.language.options import OPTIONS, ClusterOptions
from ha.cib.model.pacemaker_syntax import rewrites
from ha.cib.model.pacemaker_syntax.misfit import Misfit
from ha.cib.model.pacemaker_syntax.rewrites import keeping, remove, with_value, without

_ALWAYS = "true()"
_NO_EFFECT = "remove it, since it has no effect"
_SETS = "cluster_property_set instance_attributes meta_attributes utilization"
_CONTAINERS = "docker podman rkt"
_AGENTS = "primitive template"
_OPTION = "parent::cluster_property_set"
_RESOURCE_META = "parent::meta_attributes[not(parent::op)][ancestor::resources or parent::rsc_defaults]"
_OPERATION_META = "parent::meta_attributes[parent::op or parent::op_defaults]"
_VALID_DATE = (
    "not(*[2] or *[not(@id)]) and ((@operation='in_range' and (@start or @end) and not(date_spec))"
    " or (@operation='gt' and @start and not(@end or *)) or (@operation='lt' and @end and not(@start or *))"
    " or (@operation='date_spec' and date_spec and not(@start or @end)))"
)
_OPTIONS_OF_PACEMAKER_1 = (
    "cluster_recheck_interval dc_deadtime default-action-timeout default_action_timeout default-migration-threshold "
    "default_migration_threshold default-resource-failure-stickiness default_resource_failure_stickiness "
    "default-resource-stickiness default_resource_stickiness election_timeout expected-quorum-votes "
    "is-managed-default is_managed_default no_quorum_policy notification-agent notification-recipient "
    "remove_after_stop shutdown_escalation startup_fencing stonith_action stonith_enabled stop_orphan_actions "
    "stop_orphan_resources symmetric_cluster transition_idle_timeout"
)


def _among(attribute: str, words: str) -> str:
    return "(" + " or ".join(f"@{attribute}='{word}'" for word in words.split()) + ")"


def _not_a_number(attribute: str) -> str:
    return f"@{attribute}[not(normalize-space()) or translate(normalize-space(), '+0123456789', '')]"


def _ignored(tags: str, names: str) -> list[Misfit]:
    return [Misfit(tags, f"@{name}", f"the attribute {name}", _NO_EFFECT, without(name)) for name in names.split()]


def _ignored_pairs(place: str, names: str, kind: str) -> Misfit:
    return Misfit("nvpair", f"{place} and {_among('name', names)}", f"the {kind} {{name}}", _NO_EFFECT, remove)


# fmt: off
def _booleans(tag: str, names: str) -> list[Misfit]:
    return [
        Misfit(tag, f"@{name} and not{_among(name, 'true false 1 0')}", f"this spelling of {name}",
            "write true or false", rewrites.plain_boolean(name), is_spelling=True)
        for name in names.split()
    ]


def _repeated(tags: str, children: str) -> list[Misfit]:
    return [
        Misfit(tags, f"{child}[2]", f"a second <{child}>", "keep the first, since only that counts", keeping(1, child))
        for child in children.split()
    ]


IN_NO_SCHEMA = (
    *_ignored("cib", "ignore-dtd"),
    *(Misfit("cib", _not_a_number(name), f"a {name} that is not a number", _NO_EFFECT, without(name))
        for name in ("remote-tls-port", "remote-clear-port")),
    Misfit("node", "@type='normal'", "the node type normal", "write member", with_value("type", "member")),

    # Attribute sets and rules
    Misfit("nvpair", "@id-ref and @value", "a value beside id-ref", _NO_EFFECT, without("value")),
    *_repeated(_SETS, "rule"),
    Misfit("date_expression", "not(@operation)", "a date expression without an operation", "add operation=in_range",
        with_value("operation", "in_range"), is_spelling=True),
    Misfit("date_expression", f"@operation and not({_VALID_DATE})", "a date expression with missing or unused parts",
        "give it only what its operation reads, and every element an id", rewrites.trim_date),
    *_ignored("date_spec", "days"),

    # Resources
    Misfit(_AGENTS, f"@class and not{_among('class', 'ocf lsb heartbeat stonith service systemd upstart nagios')}",
        "this class of agents", "use ocf, systemd, service, lsb or stonith, in lower case"),
    Misfit(_AGENTS, "@class='ocf' and not(@provider)", "an OCF agent without a provider", "add the provider"),
    Misfit(_AGENTS, "translate(@class, 'OCF', 'ocf')!='ocf' and @provider", "a provider outside the class ocf",
        _NO_EFFECT, without("provider")),
    *_repeated(_AGENTS, "operations"),
    Misfit("op", "@id-ref", "a reference to one operation", _NO_EFFECT, remove),
    *_ignored("op", "requires prereq"),
    *_booleans("op", "enabled record-pending"),
    Misfit("op", "@start-delay and @interval-origin", "start-delay beside interval-origin",
        "make start-delay a meta attribute", rewrites.start_delay_to_meta),

    # Bundles
    *_repeated("bundle", "network storage primitive"),
    Misfit(_CONTAINERS, "@masters and @promoted-max", "masters beside promoted-max", _NO_EFFECT, without("masters")),
    *_booleans("network", "add-host"),
    *(Misfit("network", _not_a_number(name), f"a {name} that is not a number", "write one number")
        for name in ("control-port", "host-netmask")),
    Misfit("port-mapping", "not(@port or @range)", "a mapping without a port", _NO_EFFECT, remove),
    Misfit("port-mapping", "@range and (@port or @internal-port)", "a range beside a port", "keep only one of them",
        rewrites.port_or_range),
    Misfit("port-mapping", "contains(@port, '-') and not(@internal-port)", "a range as the port", "use range",
        rewrites.port_to_range),
    Misfit("port-mapping", "@internal-port and contains(concat(@port, @internal-port), '-')",
        "a range that is mapped to other ports", "map each port by itself"),
    Misfit("storage-mapping", "not(@source-dir or @source-dir-root)", "a mapping without a source", _NO_EFFECT, remove),
    Misfit("storage-mapping", "@source-dir and @source-dir-root", "source-dir-root beside source-dir", _NO_EFFECT,
        without("source-dir-root")),

    # Constraints
    Misfit("rsc_location", "not(@node or rule)", "a location without a node or a rule", _NO_EFFECT, remove),
    Misfit("rsc_location", "@node and rule", "a rule beside a node", _NO_EFFECT, keeping(0, "rule")),
    Misfit("rsc_location", "@role and resource_set", "a role beside resource sets", "give the role to each set",
        rewrites.role_to_sets),
    *_ignored("rsc_colocation", "score-attribute score-attribute-mangle symmetrical rsc-instance with-rsc-instance"),
    Misfit("rsc_colocation", "@node-attribute and resource_set", "node-attribute beside resource sets", _NO_EFFECT,
        without("node-attribute")),
    *_repeated("rsc_colocation rsc_order", "lifetime"),
    *_ignored("rsc_order", "first-instance then-instance"),
    *_booleans("rsc_order", "symmetrical require-all"),
    *_booleans("resource_set", "sequential require-all"),
    Misfit("rsc_order resource_set", "@score and @kind", "a score beside a kind", "keep only one of them",
        rewrites.score_or_kind),

    # Alerts and access control
    *(Misfit("alert select", f"{tag}[2]", f"a second <{tag}>", "merge them", rewrites.merging(tag))
        for tag in ("select", "select_attributes", "select_fencing", "select_nodes", "select_resources")),
    Misfit("attribute", "not(@id)", "an <attribute> without an id", "add an id", rewrites.add_id),
    Misfit("acl_user read write deny", _ALWAYS, "the ACL syntax of Pacemaker 1",
        "use <acl_target> and <acl_permission>", rewrites.current_acls),
    Misfit("acl_permission", "count(@xpath | @reference | @object-type)!=1 or (@attribute and not(@object-type))",
        "this combination of xpath, reference, object-type and attribute", "use one xpath",
        rewrites.selectors_to_xpath),
)
"""Rejected by every schema from pacemaker-3.0 on."""

NOT_IN_3 = (
    _ignored_pairs(_OPTION, _OPTIONS_OF_PACEMAKER_1, "cluster option"),
    _ignored_pairs("parent::meta_attributes[parent::primitive or parent::template]",
        "isolation isolation-host isolation-instance isolation-wrapper", "meta attribute"),
    _ignored_pairs("parent::meta_attributes/parent::op", "requires", "operation attribute"),
    Misfit("rsc_colocation rsc_order", "resource_set/following-sibling::lifetime", "a <lifetime> after resource sets",
        "put it first", rewrites.lifetime_first),
)
"""Rejected by pacemaker-3.0 to 3.10."""

DROPPED_IN_4 = (
    Misfit("nvpair", "@id-ref and @name", "a name beside id-ref", "repeat the value under that name",
        rewrites.copy_referenced_value),
    Misfit("nvpair", "not(@value or @id-ref)", "an <nvpair> without a value", _NO_EFFECT, remove),
    *(Misfit("nvpair", f"{_OPTION} and @name='{option.older}'", "the cluster option {name}", f"use {option.name}",
        with_value("name", option.name)) for option in OPTIONS if option.older),
    _ignored_pairs(_OPTION, "remove-after-stop", "cluster option"),
    Misfit("nvpair", f"{_OPTION} and @name='{ClusterOptions.fencing_action.name}' and @value='poweroff'",
        "{name}=poweroff", "write off", with_value("value", "off"), is_spelling=True),
    _ignored_pairs(_RESOURCE_META, "restart-type", "meta attribute"),
    _ignored_pairs(_OPERATION_META, "can_fail role_after_failure", "operation attribute"),
    *_ignored("date_spec", "moon"),
    Misfit("node", "@type='ping'", "the node type ping", "make it a member, and keep resources off it by constraints"),
    Misfit("master", _ALWAYS, "<master>", "use a clone with promotable=true", rewrites.master_to_clone),
    Misfit(_AGENTS, "@class='nagios'", "the class nagios", "use an OCF agent that checks the service"),
    Misfit(_AGENTS, "@class='upstart'", "the class upstart", "use a systemd unit"),
    Misfit("bundle", "rkt", "rkt containers", "use podman or docker"),
    Misfit(_CONTAINERS, "@masters", "the attribute masters", "use promoted-max", rewrites.masters_to_promoted_max,
        is_spelling=True),
    Misfit("rsc_location", "rule[2]", "several rules in one location", "use one constraint for each rule",
        rewrites.one_location_per_rule),
    Misfit("rsc_location", "lifetime", "<lifetime>", "make it a condition of the location's rule",
        rewrites.lifetime_to_rule),
    Misfit("rsc_colocation rsc_order", "lifetime", "<lifetime>", "add and remove the constraint when it is due"),
)
"""Accepted by pacemaker-3.10 and rejected by 4.0. Pacemaker 3 converts or discards these when it reads an older CIB."""
# fmt: on
