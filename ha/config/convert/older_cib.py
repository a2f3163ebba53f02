# SPDX-License-Identifier: GPL-2.0-or-later
"""Converts a CIB of an older schema (pacemaker-0.6, 1.x, 2.x, 3.x) to the current one, and validates the result.

Our schema accepts the syntax of 1.0 to 4.0, so only settings that no longer work under their old names are rewritten.
The status section is dropped, because the cluster probes for running resources.

Source: the documentation of Pacemaker 1.0 to 3.0 on deprecated options.
"""

from __future__ import annotations

import re

from lxml import etree

from ha.cib.language.options import BY_NAME, REFRESH_STAMP, ClusterOptions
from ha.cib.language.values import boolean, compare_versions, milliseconds
from ha.cib.model import unique_clones
from ha.cib.model.document import SCHEMA_DEFAULT, Document
from ha.cib.model.edit import Transaction
from ha.cib.model.operations import schema_number
from ha.cib.model.pacemaker_copy import FEATURE_SET_OF_2_0
from ha.cib.model.pacemaker_syntax import guard
from ha.cib.model.upgrade import FreeIds, upgrade_acls
from ha.config.convert import dtd_cib, node_case, two_nodes
from ha.config.convert.attribute_sets import META_ATTRIBUTES, Layer, add_layers, option_layers, with_underscores
from ha.config.convert.cib_text import check_valid, parent_of, read, remove, section, supersede, take, text_of
from ha.config.convert.model import Conversion, Remarks
from ha.config.convert.node_attributes import remark_on
from ha.config.convert.sbd import remark_on_sbd
from ha.config.without_effect import CIB_ATTRIBUTES

TO_DEFAULTS = {
    "default-action-timeout": ("op_defaults", "timeout"),
    "default-resource-stickiness": ("rsc_defaults", "resource-stickiness"),
    "default-migration-threshold": ("rsc_defaults", "migration-threshold"),
    "default-resource-failure-stickiness": ("rsc_defaults", "resource-failure-stickiness"),
    "is-managed-default": ("rsc_defaults", "is-managed"),
}
OBSOLETE_OPTIONS = {
    ClusterOptions.cluster_infrastructure.name: "the cluster sets it automatically",
    ClusterOptions.dc_version.name: "the cluster sets it automatically",
    "expected-quorum-votes": "the nodes of ha.cf are counted",
    REFRESH_STAMP: "it is only a timestamp",
    "short-resource-names": "resources are always named by their ids",
    "ignore-dtd": "the schema is always checked",
}
_SPELLINGS = with_underscores((*BY_NAME, *TO_DEFAULTS, *OBSOLETE_OPTIONS)) | dict.fromkeys(
    with_underscores(["transition-idle-timeout"]), ClusterOptions.cluster_delay_ms.name
)
"""Today's name for each spelling of a cluster option. Other properties belong to agents, and keep their names."""
_PLAIN_TIME = re.compile(r"[0-9]+(ms|s|m|min|h)?")
_NOTIFICATION = ("notification-agent", "notification-recipient")
_PCMK_COMMANDS = {f"pcmk_{action}_cmd": f"pcmk_{action}_action" for action in
                  ("list", "monitor", "off", "on", "reboot", "status")}  # fmt: skip
_FAILURE_STICKINESS = ("resource-failure-stickiness", "resource_failure_stickiness")
_GONE_CLASSES = {"upstart": "a systemd unit", "nagios": "an OCF agent that checks the service"}


def convert(cib: tuple[str, bytes]) -> Conversion:
    """Convert a CIB, given as (file name, bytes). Raises ConversionError if it or the result is invalid."""
    root = read(cib)
    remarks = Remarks(cib[0])
    _drop_status(root, remarks)
    supersede(root, remarks)
    ids = FreeIds(root)
    modernizer = _Modernizer(root, ids, remarks)
    is_of_the_dtd = dtd_cib.is_before_1_0(root)
    had_fencing_off = is_of_the_dtd and schema_number(root.get("validate-with", "")) < (0, 7)
    had_quorum_alone = is_of_the_dtd or two_nodes.ran_on_heartbeat(root)
    if is_of_the_dtd:
        dtd_cib.rewrite(root, ids, remarks)
    elif _is_of_pacemaker_1(root):
        modernizer.options_among_parameters()
    modernizer.all()
    if had_fencing_off:
        dtd_cib.write_out_fencing_default(root, ids, remarks)
    two_nodes.keep_takeover(root, had_quorum_alone, ids, remarks)
    node_case.fold(root, ids, remarks)
    remark_on_sbd(root, remarks)
    if schema_number(root.get("validate-with", "")) < schema_number(SCHEMA_DEFAULT):
        upgrade_acls(Transaction(Document(root)))
        if root.get("validate-with") != "none":
            root.set("validate-with", SCHEMA_DEFAULT)
    _remark_on_differences(root, remarks)
    if guard.breaches(root):
        remarks.changed(root, f"set validate-with to {SCHEMA_DEFAULT}: the CIB has syntax that its schema rejects")
        root.set("validate-with", SCHEMA_DEFAULT)
    check_valid(root, cib[0])
    return Conversion({"cib.xml": text_of(root)}, tuple(remarks.made))


def _remark_on_differences(root: etree._Element, remarks: Remarks) -> None:
    for name, advice in CIB_ATTRIBUTES.items():
        if (port := take(root, name)) not in (None, "0"):
            remarks.lost(root, f"{name}={port}: the cluster opens no port for commands with CIB_server", advice)
    for clone in unique_clones.anonymous_in_pacemaker_2(root):
        remarks.changed(clone, unique_clones.DIFFERENCE, unique_clones.REMEDY)


def _drop_status(root: etree._Element, remarks: Remarks) -> None:
    remark_on(root, remarks)
    for status in root.findall("status"):
        if len(status):
            remarks.changed(status, "not copied: the cluster probes for running resources")
        status[:] = []


def _is_of_pacemaker_1(root: etree._Element) -> bool:
    """Return True if Pacemaker 1 wrote this CIB. The feature set decides, since Pacemaker 2 also accepts the old
    schemas.
    """
    feature_set = root.get("crm_feature_set")
    if feature_set:
        return compare_versions(feature_set, FEATURE_SET_OF_2_0) < 0
    return (0, 0) < schema_number(root.get("validate-with", "")) < (3, 0)


class _Modernizer:
    def __init__(self, root: etree._Element, ids: FreeIds, remarks: Remarks) -> None:
        self.root, self.ids, self.remarks = root, ids, remarks

    def options_among_parameters(self) -> None:
        """Copy the meta attributes that Pacemaker 1 also found among a resource's parameters."""
        names = {name: name for name in META_ATTRIBUTES}
        for resource in list(self.root.iter("primitive", "group", "clone", "master")):
            if resource.get("class") == "stonith":  # a device's `priority` is a parameter
                continue
            layers = option_layers(resource, "instance_attributes", names)
            if added := add_layers(resource, "meta_attributes", self.ids, weaker=layers):
                listed = ", ".join(sorted(added))
                self.remarks.changed(
                    resource, f"copied parameters that acted as meta attributes to meta_attributes: {listed}"
                )

    def all(self) -> None:
        self._cluster_options()
        for node in self.root.iterfind("configuration/nodes/node"):
            if node.get("type") == "normal":
                node.set("type", "member")
        for element in list(self.root.iter("primitive", "template")):
            self._device_commands(element)
            self._operations(element)
            self._isolation(element)
            self._agent(element)
        for op in self.root.iterfind("configuration/resources//op[@name]"):
            for name in ("interval", "timeout", "start-delay"):
                self._time(op, name)
            op.set("interval", op.get("interval", "0"))
        for holder in list(self.root.iter("meta_attributes")):
            self._failure_stickiness(holder)
        for colocation in self.root.iter("rsc_colocation"):
            for name in ("score-attribute", "score-attribute-mangle"):
                if take(colocation, name) is not None:
                    self.remarks.changed(colocation, f"removed {name}, which never had an effect")
            if boolean(colocation.get("influence", "true")) is None:
                self.remarks.changed(colocation, f"removed the invalid influence={take(colocation, 'influence')!r}")
        for rkt in self.root.iter("rkt"):
            self.remarks.lost(parent_of(rkt), "rkt containers cannot be run", "use podman or docker")

    def _cluster_options(self) -> None:
        options = section(self.root, "crm_config")
        pairs = options.findall("cluster_property_set/nvpair[@name]")
        always_set = {pair.get("name") for pair in pairs if parent_of(pair).find("rule") is None}
        for pair in pairs:
            old = pair.get("name", "")
            name = _SPELLINGS.get(old, old)
            if name != old and name in always_set:
                self.remarks.changed(pair, f"removed: {name} is also set and takes precedence")
                remove(pair)
            else:
                pair.set("name", name)
        added: set[str] = set()
        for tag in ("rsc_defaults", "op_defaults"):
            names = {old: new for old, (target, new) in TO_DEFAULTS.items() if target == tag}
            layers = option_layers(options, "cluster_property_set", names)
            if any(layer.values for layer in layers):
                added |= add_layers(section(self.root, tag), "meta_attributes", self.ids, weaker=layers)
        for pair in options.findall("cluster_property_set/nvpair[@name]"):
            self._option(pair, added)

    def _option(self, pair: etree._Element, added_defaults: set[str]) -> None:
        """Report and remove a cluster option that no longer exists."""
        name, value = pair.get("name", ""), pair.get("value", "")
        if name in TO_DEFAULTS:
            tag, new = TO_DEFAULTS[name]
            if new not in added_defaults:
                self.remarks.changed(pair, f"removed: {new} in {tag} is also set and takes precedence")
            elif new not in _FAILURE_STICKINESS:
                self.remarks.changed(pair, f"moved to {new} in {tag}")
            else:
                self._report_failure_stickiness(pair, value)
        elif name in _NOTIFICATION:
            self.remarks.lost(
                pair, f"{value}: notifications have been replaced by alerts", "configure an alert instead"
            )
        elif name in OBSOLETE_OPTIONS:
            self.remarks.changed(pair, f"removed: {OBSOLETE_OPTIONS[name]}")
        else:
            if name in ClusterOptions.fencing_action.names and value == "poweroff":
                self.remarks.changed(pair, "poweroff is renamed to off")
                pair.set("value", "off")
            return
        remove(pair)

    def _agent(self, element: etree._Element) -> None:
        agent_class, agent = element.get("class", ""), element.get("type", "")
        if agent_class in _GONE_CLASSES:
            self.remarks.lost(element, f"class {agent_class} is not supported", f"use {_GONE_CLASSES[agent_class]}")
        elif agent_class == "lsb" and "/" in agent:
            self.remarks.lost(element, f"{agent}: an init script cannot be named by its path",
                              "link it into /etc/init.d, and set type to its name")  # fmt: skip

    def _device_commands(self, element: etree._Element) -> None:
        for pair in list(element.iterfind("instance_attributes/nvpair")):
            name = pair.get("name") or ""
            if name in _PCMK_COMMANDS:
                pair.set("name", _PCMK_COMMANDS[name])
            elif name == "pcmk_arg_map":
                key, _, value = pair.get("value", "").partition(":")
                if key == "port" and "," not in value:
                    pair.set("name", "pcmk_host_argument")
                    pair.set("value", value)
                else:
                    remove(pair)
                    self.remarks.lost(element, f"pcmk_arg_map={pair.get('value')}", "set pcmk_host_argument")

    def _operations(self, element: etree._Element) -> None:
        for op in element.iterfind("operations/op"):
            requires = take(op, "requires")
            if requires is None:
                continue
            if op.get("name") in ("start", "promote"):
                self._add_meta(element, "requires", requires)
                self.remarks.changed(op, f"moved requires={requires} to the resource's meta attributes")
            else:
                self.remarks.changed(op, f"removed requires={requires}, which had an effect only on start and promote")

    def _time(self, op: etree._Element, name: str) -> None:
        """Write a time in a form that the schema accepts. The DTD and Pacemaker's schema accept any text."""
        text = op.get(name)
        if text is None or _PLAIN_TIME.fullmatch(text):
            return
        value_ms = milliseconds(text)
        if value_ms is None or value_ms < 0:
            take(op, name)
            effect = "the operation does not recur" if name == "interval" else "the default applies"
            self.remarks.changed(op, f"removed the invalid duration {name}={text!r}, so {effect}")
        else:
            op.set(name, f"{value_ms}ms" if value_ms % 1000 else f"{value_ms // 1000}s")

    def _isolation(self, element: etree._Element) -> None:
        for pair in list(element.iterfind("meta_attributes/nvpair")):
            if (pair.get("name") or "").startswith("isolation"):
                remove(pair)
                self._add_meta(element, "target-role", "Stopped")
                self.remarks.lost(
                    element,
                    f"{pair.get('name')}={pair.get('value')} is not supported: the resource is set to Stopped, "
                    "so that it does not run outside its container",
                    "make it a bundle",
                )

    def _failure_stickiness(self, holder: etree._Element) -> None:
        for pair in list(holder.iterchildren("nvpair")):
            if pair.get("name") not in _FAILURE_STICKINESS:
                continue
            if pair.sourceline is not None or parent_of(holder).tag != "rsc_defaults":  # else reported in crm_config
                self._report_failure_stickiness(parent_of(holder), pair.get("value", ""))
            if pair.get("value", "").upper() == "-INFINITY":
                pair.set("name", "migration-threshold")
                pair.set("value", "1")
            else:
                holder.remove(pair)

    def _report_failure_stickiness(self, where: etree._Element, value: str) -> None:
        if value.upper() == "-INFINITY":
            self.remarks.changed(where, "replaced the failure score -INFINITY by migration-threshold=1")
        elif value not in ("0", ""):
            self.remarks.lost(where, f"the failure score {value} is not converted", "set migration-threshold")

    def _add_meta(self, element: etree._Element, name: str, value: str) -> None:
        add_layers(element, "meta_attributes", self.ids, stronger=[Layer({name: value})])
