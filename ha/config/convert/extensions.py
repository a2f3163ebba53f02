# SPDX-License-Identifier: GPL-2.0-or-later
"""Remarks on the settings and agents that Pacemaker lacks, although its schema accepts them."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from lxml import etree

from ha.cib.language.acceptances import accepted_id, is_acceptance
from ha.cib.language.meta_attribute import MetaAttribute, Topic
from ha.cib.language.meta_attributes import (
    ALL_META,
)
from ha.cib.language.option import Option
from ha.cib.language.options import BY_NAME, ClusterOptions
from ha.cib.language.required_links import REQUIRES_LINK
from ha.cib.language.values import boolean, integer
from ha.config.alert_parameters import FORMAT, FORMATS
from ha.config.convert.model import Remarks
from ha.lib.masking import STORED
from ha.lrm.model.alerts import SHIPPED_NAMES

OUR_OPTIONS: Mapping[Option[Any], str] = {
    ClusterOptions.takeover_grace_ms: "without fencing, Pacemaker recovers at once and risks split brain: configure "
    "fencing",
    ClusterOptions.fencing_mass_limit: "Pacemaker does not limit how many nodes it fences at once",
    ClusterOptions.fence_absent_peer: "",
    ClusterOptions.fencing_mass_hold_ms: "",
    ClusterOptions.fencing_drill_interval_ms: "",
    ClusterOptions.resource_drill_interval_ms: "",
    ClusterOptions.fencing_disarmed_until_s: "Pacemaker cannot suspend fencing: finish the maintenance before you move",
}
"""Our extension options, each with advice for running Pacemaker without it. "" marks one whose loss is harmless."""
_LINK_TO_AGENT = "a link to it in /usr/lib/ocf/resource.d/heartbeat on each node, while Heartbeat stays installed"
_OUR_AGENTS = {
    "Address": "ocf:heartbeat:IPaddr2",
    "MariaDBReplication": _LINK_TO_AGENT,
    "PostgreSQL": _LINK_TO_AGENT,
    "WebPage": "an agent of your own, or ocf:heartbeat:nginx or apache",
}
_META_WITH_LOSS = {row.name: row for row in ALL_META if row.loss is not None}
_IGNORED_IN_DEFAULTS = (Topic.CHECK, Topic.PREFLIGHT, Topic.FENCE_DEVICE)


def remark_on_option(pair: etree._Element, remarks: Remarks) -> bool:
    """Report the nvpair and return True if it sets a cluster option that only we have, or accepts a warning."""
    if is_acceptance(pair.get("name")):
        remarks.changed(pair, f"Pacemaker ignores that the warning {accepted_id(pair.get('value', ''))} is accepted")
        return True
    option = BY_NAME.get(pair.get("name", ""))
    if option is None or option not in OUR_OPTIONS:
        return False
    report = remarks.lost if OUR_OPTIONS[option] else remarks.changed
    report(pair, f"{pair.get('name')}={pair.get('value')}: Pacemaker has no such option", OUR_OPTIONS[option])
    return True


def remark_on_watchdog(pair: etree._Element, remarks: Remarks) -> bool:
    """Report the nvpair and return True if it turns self-fencing on."""
    option, name, value = ClusterOptions.fencing_watchdog_timeout_ms, pair.get("name"), pair.get("value")
    if name not in option.names or not option.value_of(value):
        return False
    remarks.lost(pair, f"{name}={value}: with this option, Pacemaker exits on nodes without sbd",
                 "move without it, set up sbd on every node, then set it again")  # fmt: skip
    return True


def remark_on_agents(root: etree._Element, remarks: Remarks) -> None:
    """Report the resources and alerts that Pacemaker cannot run."""
    for alert in root.iterfind("configuration/alerts/alert"):
        if name := SHIPPED_NAMES.get(alert.get("path", "")):
            pair = alert.find(f"instance_attributes/nvpair[@name='{FORMAT}']")
            form = (
                f", and has no format {pair.get('value')}" if pair is not None and pair.get("value") in FORMATS else ""
            )
            what = f"Pacemaker cannot run the alert agent {name}{form}"
            remarks.lost(alert, what, "use one of its sample alert agents")
        elif alert.find(f".//nvpair[@value='{STORED}']") is not None:
            remarks.lost(alert, "Pacemaker gives an alert agent no stored secrets", "put the value into the CIB")
    for resource in root.iter("primitive", "template"):
        agent_class, agent = resource.get("class"), resource.get("type", "")
        if agent_class == "heartbeat":
            what = f"Pacemaker does not support class heartbeat ({agent})"
            remarks.lost(resource, what, "use the OCF agent of that name")
        elif (agent_class, agent) == ("stonith", "fence_playground"):
            remarks.lost(resource, f"{agent} fences nodes of a playground only", "configure the real device")
        elif (agent_class, resource.get("provider")) == ("ocf", "heartbeat") and agent in _OUR_AGENTS:
            remarks.lost(resource, f"Pacemaker does not include the agent {agent}", f"use {_OUR_AGENTS[agent]}")


def remark_on_meta_attributes(root: etree._Element, remarks: Remarks) -> None:
    """Report the meta attributes that turn on something that Pacemaker lacks."""
    for pair in root.iterfind("configuration//meta_attributes/nvpair"):
        row = _META_WITH_LOSS.get(pair.get("name", ""))
        if row is None or row.loss is None or not _turns_on(row, pair):
            continue
        setting = f"{row.name}={pair.get('value')}" if row.loss.shows_value else row.name
        report = remarks.changed if row.loss.is_harmless else remarks.lost
        report(pair, f"{setting}: {row.loss.effect}", row.loss.advice)


def _turns_on(row: MetaAttribute, pair: etree._Element) -> bool:
    """Return False if the nvpair is empty, leaves a flag or number at its default, or is where nothing reads it."""
    value = pair.get("value", "")
    if row.topic in _IGNORED_IN_DEFAULTS and next(pair.iterancestors("resources"), None) is None:
        return False
    if row.type.name == "boolean":
        return boolean(value) not in (None, boolean(row.default))
    if row.type.name == "integer" and row.type.valid is not None:
        return row.type.valid.accepts(value) and integer(value) != integer(row.default)
    return bool(value) and not (row.name == REQUIRES_LINK and boolean(value) is False)


def remark_on_later_settings(root: etree._Element, remarks: Remarks) -> None:
    """Report the settings that came after Pacemaker 2.1.5, without a change of the schema."""
    timeout = ClusterOptions.node_pending_timeout_ms
    for pair in root.iterfind("configuration/crm_config/cluster_property_set/nvpair"):
        if pair.get("name") in timeout.names and timeout.value_of(pair.get("value")):
            remarks.changed(pair, "Pacemaker before 2.1.7 ignores it, and waits for a pending node without a limit")
    for pair in root.iterfind("configuration/alerts//meta_attributes/nvpair[@name='enabled']"):
        if boolean(pair.get("value")) is False:
            remarks.changed(pair, "Pacemaker before 2.1.6 also sends a disabled alert", "remove the alert or recipient")
