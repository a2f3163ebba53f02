# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads fence devices, the nodes that may use them, and fencing levels from the CIB's configuration.

A location constraint bans a node from using a device only if it depends on nothing but the node's name: a score of
-INFINITY for the node, or for a rule on #uname. Rules on attributes, dates and roles only move the device's monitor.
"""

from __future__ import annotations

import re

from lxml import etree
from msgspec import Struct

from ha.cib.language.attribute_sets import read_sets, unconditional_values
from ha.cib.language.node_names import node_key
from ha.cib.language.option_sets import cluster_options, next_reading_s
from ha.cib.language.parse import parse_own
from ha.cib.language.references import References
from ha.cib.language.rule_input import RuleInput
from ha.cib.language.scores import INFINITY, parse_or
from ha.cib.language.values import is_true
from ha.stonith.model.device import FENCE_WATCHDOG, Device
from ha.stonith.model.options import DEFAULT_OPTIONS, FencingOptions, fencing_options, invalid_options

MAX_CONFIGURATION_BYTES = 64_000_000
MAX_REGEX_LENGTH = 1_000
MIN_LEVEL, MAX_LEVEL = 1, 9
DETECT_POWER_OFF = "detect-power-off"
ABSENT: frozenset[str] = frozenset()
WATCHDOG = Device("watchdog", FENCE_WATCHDOG)
"""The implicit device for watchdog fencing. Source: Pacemaker 2.1, stonith-watchdog-timeout.

A configured fence_watchdog primitive replaces it, and can limit it to some nodes with pcmk_host_list.
"""


class ConfigurationError(ValueError):
    """The text is not a valid CIB configuration, or is too large."""


class Level(Struct, frozen=True):
    """A fencing level: devices that must all succeed. One of `target`, `pattern` and `attribute` selects its nodes."""

    index: int
    devices: tuple[str, ...]
    target: str = ""
    pattern: str = ""
    attribute: tuple[str, str] | None = None


class Configuration(Struct, frozen=True):
    """The parts of the CIB's configuration that affect fencing."""

    devices: dict[str, Device] = {}
    levels: tuple[Level, ...] = ()
    node_attributes: dict[str, dict[str, str]] = {}
    complaints: tuple[str, ...] = ()
    """Warnings about invalid settings that were ignored."""
    options: FencingOptions = DEFAULT_OPTIONS
    watchdog: Device = WATCHDOG
    """The device for watchdog fencing. It is not in `devices`, because its agent is never called."""
    fence_resources: frozenset[str] = frozenset()
    """The ids of all primitives that may be fence devices, including disabled ones."""
    refers: bool = False
    """True if the configuration contains an id-ref."""
    remote_nodes: frozenset[str] = frozenset()
    """The nodes that a connection resource defines. Guest nodes are not included: no device fences them."""
    targets: frozenset[str] = frozenset()
    """The nodes that need a fence device: cluster nodes and remote nodes."""
    starts_without_quorum: bool = False
    """A resource may have requires=nothing."""
    options_until_s: int | None = None
    """The Unix time at which a rule may change the options or a device, or None if there is no such rule."""

    def levels_of(self, target: str) -> list[tuple[str, ...]]:
        """Return the devices of each of the target's fencing levels, by index. The list is empty if it has no levels.

        Levels that name the target override those with a pattern, which override those with an attribute. Source:
        Pacemaker's fenced.
        """
        for matches in (
            lambda level: level.target == target,
            lambda level: bool(level.pattern) and re.search(level.pattern, target, re.IGNORECASE) is not None,
            lambda level: (
                level.attribute is not None
                and self.node_attributes.get(target, {}).get(level.attribute[0]) == level.attribute[1]
            ),
        ):
            found = [level for level in self.levels if matches(level)]
            if found:
                return [level.devices for level in sorted(found, key=lambda level: level.index)]
        return []


def parse_configuration(text: str | bytes, now_s: int | None = None, node: str = "") -> Configuration:
    """Parse a <cib> or <configuration> document. Raises ConfigurationError for anything else.

    Without the Unix time `now_s`, no option set with a rule counts. Devices get their parameters for `node`.
    """
    data = text.encode() if isinstance(text, str) else text
    if len(data) > MAX_CONFIGURATION_BYTES:
        raise ConfigurationError(f"the configuration is larger than {MAX_CONFIGURATION_BYTES} bytes")
    try:
        root = parse_own(data)
    except etree.XMLSyntaxError as error:
        raise ConfigurationError(f"the configuration is not valid XML: {error}") from error
    configuration = root if root.tag == "configuration" else root.find("configuration")
    if configuration is None:
        raise ConfigurationError(f"<{root.tag}> holds no configuration")
    references = References(configuration)
    nodes = _node_attributes(configuration, references)
    levels, complaints = _levels(configuration)
    given = RuleInput(now_s or 0, references.resolve, {**nodes.get(node, {}), "#uname": node})
    devices = _devices(configuration, references, given)
    changes_s = [] if now_s is None else [next_reading_s(configuration, now_s), given.next_change]
    options = cluster_options(configuration, now_s)
    watchdogs = [devices.pop(name) for name in list(devices) if devices[name].agent == FENCE_WATCHDOG]
    if len(watchdogs) > 1:
        complaints.append(f"{len(watchdogs)} devices use {FENCE_WATCHDOG}; only {watchdogs[0].id} is used")
    remote_nodes = _remote_nodes(configuration)
    listed = (node for node in configuration.iterfind("nodes/node") if node.get("type") != "remote")
    return Configuration(
        devices, levels, nodes, (*complaints, *invalid_options(options)), fencing_options(options),
        (*watchdogs, WATCHDOG)[0],
        fence_resources=frozenset(
            primitive.get("id", "")
            for primitive in configuration.iterfind("resources//primitive")
            if primitive.get("class") == "stonith" or primitive.get("template")
        ),
        options_until_s=min(filter(None, changes_s), default=None),
        starts_without_quorum=any(
            pair.get("value", "").lower() == "nothing" for pair in configuration.iterfind(".//nvpair[@name='requires']")
        ),
        refers=configuration.find(".//*[@id-ref]") is not None,
        remote_nodes=remote_nodes, targets=remote_nodes | {node_key(node.get("uname", "")) for node in listed},
    )  # fmt: skip


def _remote_nodes(configuration: etree._Element) -> frozenset[str]:
    """Return the ids of the primitives whose agent, their own or their template's, is ocf:pacemaker:remote."""
    agents = configuration.iterfind("resources//*[@provider='pacemaker'][@type='remote']")
    connections = {agent.get("id") for agent in agents}
    return frozenset(
        node_key(primitive.get("id", ""))
        for primitive in configuration.iterfind("resources//primitive")
        if primitive.get("template", primitive.get("id")) in connections
    )


def _devices(configuration: etree._Element, references: References, given: RuleInput) -> dict[str, Device]:
    devices: dict[str, Device] = {}
    bans = _bans(configuration)
    templates = {str(template.get("id")): template for template in configuration.iterfind("resources//template")}
    for primitive in configuration.iterfind("resources//primitive"):
        template = templates.get(primitive.get("template", ""))
        sources = [primitive] if template is None else [primitive, template]
        kind = next((source.get("class") for source in sources if source.get("class")), "")
        agent = next((source.get("type") for source in sources if source.get("type")), "")
        device_id = primitive.get("id", "")
        if kind != "stonith" or not agent or not device_id or _meta(references, sources, "target-role") == "stopped":
            continue
        parameters: dict[str, str] = {}
        given.was_asked = False
        for source in sources:
            values: dict[str, str] = {}
            read_sets(source, "instance_attributes", given, values)
            parameters = values | parameters
        text = _parameter_sets_as_text(sources) if given.was_asked else ""
        banned = bans.get(device_id, ABSENT)
        for ancestor in primitive.iterancestors("group", "clone"):
            banned |= bans.get(ancestor.get("id", ""), ABSENT)
        unfences = _meta(references, sources, "provides") == "unfencing"
        devices[device_id] = Device(
            device_id, agent, parameters, banned, provides_unfencing=unfences, sets_with_rules=text,
            detects_power_off=is_true(_meta(references, sources, DETECT_POWER_OFF)),
        )  # fmt: skip
    return dict(sorted(devices.items()))


def _parameter_sets_as_text(sources: list[etree._Element]) -> str:
    """Return the instance attributes with their rules, as a text that is equal on all nodes."""
    sets = (each for source in sources for each in source.iterfind("instance_attributes"))
    return "".join(repr((part.tag, sorted(part.items()))) for each in sets for part in each.iter())


def _meta(references: References, sources: list[etree._Element], name: str) -> str:
    """Return a meta attribute in lower case, from the primitive, else its template, else its nearest parent."""
    holders = [*sources, *sources[0].iterancestors("group", "clone")]
    values = (unconditional_values(holder, "meta_attributes", references.resolve).get(name, "") for holder in holders)
    return next(filter(None, values), "").lower()


def _bans(configuration: etree._Element) -> dict[str, frozenset[str]]:
    """Return the nodes from which each resource is banned, by resource id."""
    names = [node_key(node.get("uname", "")) for node in configuration.iterfind("nodes/node")]
    bans: dict[str, frozenset[str]] = {}
    for constraint in configuration.iterfind("constraints/rsc_location"):
        resource = constraint.get("rsc", "")
        banned = _banned(constraint, names)
        if resource and banned:
            bans[resource] = bans.get(resource, ABSENT) | banned
    return bans


def _banned(constraint: etree._Element, names: list[str]) -> frozenset[str]:
    if constraint.get("node") and parse_or(constraint.get("score")) <= -INFINITY:
        return frozenset({node_key(constraint.get("node", ""))})
    banned: set[str] = set()
    for rule in constraint.iterfind("rule"):
        if parse_or(rule.get("score")) <= -INFINITY:
            banned |= {name for name in names if _matches(rule, name)}
    return frozenset(banned)


def _matches(rule: etree._Element, name: str) -> bool:
    """Return True if the rule matches a node of this name. Expressions other than eq or ne on #uname count as false."""
    verdicts = [
        (node_key(expression.get("value", "")) == name) == (expression.get("operation") == "eq")
        if expression.get("attribute") == "#uname" and expression.get("operation") in ("eq", "ne")
        else False
        for expression in rule.iterfind("expression")
    ]
    if not verdicts or len(verdicts) != len(rule):
        return False
    return any(verdicts) if rule.get("boolean-op") == "or" else all(verdicts)


def _levels(configuration: etree._Element) -> tuple[tuple[Level, ...], list[str]]:
    levels: list[Level] = []
    complaints: list[str] = []
    for element in configuration.iterfind("fencing-topology/fencing-level"):
        label = element.get("id", "?")
        index = element.get("index", "")
        devices = tuple(name for name in re.split(r"[,\s]+", element.get("devices", "")) if name)
        if not index.isascii() or not index.isdigit() or not MIN_LEVEL <= int(index) <= MAX_LEVEL or not devices:
            complaints.append(f"ignoring invalid fencing-level {label}: index {index!r}, {len(devices)} devices")
            continue
        attribute = element.get("target-attribute")
        pattern = element.get("target-pattern", "")
        if not _is_pattern(pattern):
            complaints.append(f"ignoring fencing-level {label}: invalid target-pattern {pattern!r}")
            continue
        levels.append(
            Level(
                int(index),
                devices,
                target=node_key(element.get("target", "")),
                pattern=pattern,
                attribute=(attribute, element.get("target-value", "")) if attribute else None,
            )
        )
    return tuple(levels), complaints


def _is_pattern(text: str) -> bool:
    if len(text) > MAX_REGEX_LENGTH:
        return False
    try:
        re.compile(text)
    except (re.error, OverflowError, RecursionError, ValueError):
        return False
    return True


def _node_attributes(configuration: etree._Element, references: References) -> dict[str, dict[str, str]]:
    return {
        node_key(node.get("uname", "")): unconditional_values(node, "instance_attributes", references.resolve)
        for node in configuration.iterfind("nodes/node")
    }
