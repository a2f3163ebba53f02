# SPDX-License-Identifier: GPL-2.0-or-later
"""Converts the haresources and ha.cf of a cluster without a CRM to a CIB and an ha.cf that enables the CRM.

auto_failback becomes resource-stickiness, and the fence devices of ha.cf become stonith primitives. Timings that ha.cf
does not set get Heartbeat 3.0.6's defaults, which are longer than ours. Monitor operations are added.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping

from lxml import etree
from msgspec import Struct, field

from ha.cib.language.characters import NOT_XML
from ha.cib.language.node_names import node_key
from ha.cib.language.option_sets import BOOTSTRAP_SET
from ha.cib.language.options import ClusterOptions
from ha.cib.model.upgrade import FreeIds
from ha.config.convert.agent_arguments import ADDRESS_AGENT, ocf_parameters
from ha.config.convert.attribute_sets import Layer, add_layers
from ha.config.convert.cib_text import add_set, check_valid, new_cib, section, supersede, text_of
from ha.config.convert.legacy_ha_cf import HaCfRewrite, rewrite
from ha.config.convert.model import Conversion, ConversionError, Remarks
from ha.config.convert.two_nodes import IGNORES_QUORUM, SPLIT_BRAIN
from ha.haresources.model.haresources import Group, Haresources, HaresourcesError, Resource, parse

HOME_SCORE = "100"
MONITOR = {"interval": "120s", "timeout": "60s"}
ADDRESS_MONITOR = {"interval": "5s", "timeout": "20s"}
STONITH_MONITOR = {"interval": "120s", "timeout": "60s"}
_OLD_CONVERTER_ORDERS = re.compile(r"#\s*(rsc_order|rsc_colocation|clone:|rsc_location)")
_NOT_IN_AN_ID = re.compile(r"[^A-Za-z0-9_.-]+")


class Surroundings(Struct, frozen=True):
    """The facts about the machine that the two files do not contain, and whether to add monitors."""

    scripts: frozenset[str] = frozenset()
    """The names of the scripts in resource.d."""
    stonith_parameters: Callable[[str], tuple[str, ...] | None] = field(default=lambda _plugin: None)
    """Returns the parameter names of a Linux-HA stonith plug-in in order, or None if they are unknown."""
    monitors: bool = True


def convert(
    haresources: tuple[str, str], ha_cf: tuple[str, str], surroundings: Surroundings | None = None
) -> Conversion:
    """Convert haresources and ha.cf, each given as (file name, text). Raises ConversionError if one is invalid."""
    around = surroundings or Surroundings()
    remarks = Remarks()
    old = rewrite(ha_cf[1], ha_cf[0], remarks)
    try:
        parsed = parse(haresources[1], haresources[0], old.nodes)
    except HaresourcesError as error:
        raise ConversionError(error.problems) from error
    _check_characters(parsed, old, haresources[0])
    if not parsed.groups:
        remarks.changed(haresources[0], "the file lists no resources, so the result has none")
    _report_comment_directives(haresources, remarks)
    _check_nodes(parsed, old, haresources[0], remarks)
    builder = _Builder(new_cib(), haresources[0], around, remarks)
    builder.options(old)
    for group in parsed.groups:
        builder.group(group)
    builder.fencing(old)
    supersede(builder.root, remarks)
    check_valid(builder.root, haresources[0])
    return Conversion({"cib.xml": text_of(builder.root), "ha.cf": old.text}, tuple(remarks.made))


def _check_characters(parsed: Haresources, old: HaCfRewrite, filename: str) -> None:
    """Raise ConversionError for text that goes into the CIB and that XML cannot hold."""
    texts = [(filename, group.line, resource.text) for group in parsed.groups for resource in group.resources]
    texts += [(old.filename, each.line, " ".join((each.host, each.plugin, *each.values))) for each in old.stonith]
    problems = [
        f"{name}:{line}: invalid character {found[0]!r}: a CIB cannot hold it; delete it"
        for name, line, text in texts
        if (found := re.search(NOT_XML, text))
    ]
    if problems:
        raise ConversionError(problems)


def _report_comment_directives(haresources: tuple[str, str], remarks: Remarks) -> None:
    """Report as lost the directives that the old haresources2cib read from comments."""
    for number, line in enumerate(haresources[1].split("\n"), start=1):
        if _OLD_CONVERTER_ORDERS.search(line):
            advice = "add the constraint or clone to the result"
            remarks.lost(
                f"{haresources[0]}:{number}", f"a directive in a comment is not converted: {line.strip()[:80]}", advice
            )


def _check_nodes(parsed: Haresources, old: HaCfRewrite, filename: str, remarks: Remarks) -> None:
    for group in parsed.groups:
        if group.node not in old.nodes:
            remarks.changed(
                f"{filename}:{group.line}",
                f"node {group.node} is not listed in ha.cf, which has {', '.join(old.nodes)}",
                "the group prefers a node that does not exist: correct the name in the result",
            )


class _Builder:
    def __init__(self, root: etree._Element, filename: str, around: Surroundings, remarks: Remarks) -> None:
        self.root = root
        self.filename = filename
        self.around = around
        self.remarks = remarks
        self.groups = 0
        self.ids = FreeIds(root)

    def options(self, old: HaCfRewrite) -> None:
        needs_no_quorum = len(old.nodes) == 2 and not old.stonith and not old.has_tie_breaker
        options = {
            ClusterOptions.cluster_name.name: old.cluster,
            ClusterOptions.symmetric_cluster.name: "true",
            ClusterOptions.no_quorum_policy.name: "ignore" if needs_no_quorum else "stop",
            ClusterOptions.fencing_enabled.name: "true" if old.stonith else "false",
        }
        add_set(section(self.root, "crm_config"), "cluster_property_set", BOOTSTRAP_SET, options, self.ids)
        defaults = {"resource-stickiness": old.stickiness}
        add_set(section(self.root, "rsc_defaults"), "meta_attributes", "rsc_defaults-options", defaults, self.ids)
        if needs_no_quorum:
            self.remarks.changed(old.filename, IGNORES_QUORUM, SPLIT_BRAIN)
        if not old.stonith:
            self.remarks.changed(
                old.filename, "there is no stonith line, so the result has stonith-enabled=false",
                "configure fencing: without it a node that hangs may still write to shared data",
            )  # fmt: skip

    def group(self, group: Group) -> None:
        """Add one haresources line as a primitive or a group, with a location constraint for its preferred node."""
        resources = section(self.root, "resources")
        made = [self.primitive(resource, f"{self.filename}:{group.line}") for resource in group.resources]
        primitives = [primitive for primitive in made if primitive is not None]
        if not primitives:
            return
        if len(group.resources) == 1:
            element = primitives[0]
        else:
            self.groups += 1
            element = etree.Element("group", {"id": self.ids.claim(f"group_{self.groups}")})
            element.extend(primitives)
        resources.append(element)
        self.location(element.get("id", ""), group.node)
        if len(primitives) < len(group.resources):
            self._disable_incomplete_group(element, group)

    def _disable_incomplete_group(self, element: etree._Element, group: Group) -> None:
        """Set a partly converted group to Stopped: it could, for example, mount a file system without its lock."""
        identity = element.get("id", "")
        add_layers(element, "meta_attributes", self.ids, stronger=[Layer({"target-role": "Stopped"})])
        self.remarks.changed(
            f"{self.filename}:{group.line}",
            f"{identity} has target-role=Stopped, because one of its resources could not be converted",
            f"complete the group, then run: crm_resource -r {identity} -m -p target-role -v Started",
        )

    def location(self, identity: str, node: str) -> None:
        attributes = {"id": self.ids.claim(f"{identity}_home"), "rsc": identity, "score": HOME_SCORE, "node": node}
        etree.SubElement(section(self.root, "constraints"), "rsc_location", attributes)

    def primitive(self, resource: Resource, where: str) -> etree._Element | None:
        known = ocf_parameters(resource)
        if known is not None:
            agent, parameters = known
            what = {"class": "ocf", "provider": "heartbeat", "type": agent}
        elif resource.script in self.around.scripts:
            what = {"class": "heartbeat", "type": resource.script}
            parameters = {str(number): argument for number, argument in enumerate(resource.arguments, start=1)}
        elif resource.arguments:
            self.remarks.lost(
                where, f"{resource.text}: an init script takes no arguments, and resource.d has no {resource.script}",
                f"write an agent for it, or convert on a machine that has /etc/ha.d/resource.d/{resource.script}",
            )  # fmt: skip
            return None
        else:
            what, parameters = {"class": "lsb", "type": resource.script}, {}
            self.remarks.changed(where, f"assuming that {resource.script} is an init script",
                                 "use class systemd if there is a unit instead")  # fmt: skip
        times = ADDRESS_MONITOR if what["type"] == ADDRESS_AGENT else MONITOR
        return self._element(_name_of(resource, parameters), what, parameters, times if self.around.monitors else None)

    def _element(
        self, name: str, agent: Mapping[str, str], parameters: Mapping[str, str], monitor: Mapping[str, str] | None
    ) -> etree._Element:
        identity = self.ids.claim(name, separator="_")
        element = etree.Element("primitive", {"id": identity, **agent})
        if parameters:
            add_set(element, "instance_attributes", f"{identity}-parameters", parameters, self.ids)
        if monitor is not None:
            op = {"id": self.ids.claim(identity, "monitor"), "name": "monitor", **monitor}
            etree.SubElement(etree.SubElement(element, "operations"), "op", op)
        return element

    def fencing(self, old: HaCfRewrite) -> None:
        for device in old.stonith:
            where = f"{old.filename}:{device.line}"
            names = self.around.stonith_parameters(device.plugin)
            if names is None or not names or len(names) > len(device.values):
                expected = (
                    "parameters cannot be determined on this machine"
                    if names is None
                    else f"plug-in takes {len(names)} parameters, but {len(device.values)} are given"
                )
                self.remarks.lost(where, f"fence device {device.plugin}: its {expected}",
                                  "configure a fence agent: crm_resource --list-agents stonith")  # fmt: skip
                continue
            last = len(names) - 1  # the last parameter takes all remaining values, such as a list of hosts
            values = (*device.values[:last], " ".join(device.values[last:]))
            parameters: Mapping[str, str] = dict(zip(names, values, strict=True))
            self._stonith(device.plugin, parameters, device.host)
            self.remarks.changed(where, f"fence device {device.plugin} is a Linux-HA plug-in",
                                 "try it with stonith_admin before you rely on it")  # fmt: skip

    def _stonith(self, plugin: str, parameters: Mapping[str, str], host: str) -> None:
        name = _NOT_IN_AN_ID.sub("_", f"stonith_{plugin}")
        element = self._element(name, {"class": "stonith", "type": plugin}, parameters, STONITH_MONITOR)
        section(self.root, "resources").append(element)
        if host != "*":
            self.location(element.get("id", ""), node_key(host))


def _name_of(resource: Resource, parameters: Mapping[str, str]) -> str:
    """Return the id for a resource: the script's name, followed by the address if it has one (IPaddr_192_0_2_1)."""
    name = f"{resource.script}_{parameters['ip'].replace('.', '_')}" if "ip" in parameters else resource.script
    name = _NOT_IN_AN_ID.sub("_", name)
    return name if name[0].isalpha() or name[0] == "_" else f"rsc_{name}"
