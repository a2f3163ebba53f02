# SPDX-License-Identifier: GPL-2.0-or-later
"""Converts corosync.conf to ha.cf: nodes, votes, addresses, failure detection time and quorum.

corosync declares a node lost after `token`, plus `token_coefficient` for every node above two. That time becomes
deadtime. Pacemaker's CIB is converted separately.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence

from msgspec import Struct, field

from ha.cib.language.node_names import node_key
from ha.config.convert.model import Conversion, ConversionError, Remarks
from ha.corosync.model.conf import CorosyncConfError, Section, Setting, parse_leniently
from ha.corosync.model.keys import DEFAULT_COEFFICIENT_MS, DEFAULT_TOKEN_MS, is_address, token_in_effect_ms
from ha.heartbeat.model.directives import REPLACED_ON_COROSYNC, is_node_name
from ha.heartbeat.model.ha_cf import MAX_NAME_LENGTH, MAX_NODES, HaCfError
from ha.heartbeat.model.ha_cf_parser import parse as parse_ha_cf
from ha.lib.directives import Directive
from ha.lib.errors import Error
from ha.lib.escaping import printable

DEFAULT_PORT = 5405
MAX_RINGS = 8
MAX_DIGITS = 8
_TIMES = ("token", "token_coefficient")
_NAMED = ("version", "cluster_name", "transport", *_TIMES)
_SECURITY = ("secauth", "crypto_cipher", "crypto_hash", "crypto_model", "keyfile", "key", "crypto_type")
_MEDIA = ("bindnetaddr", "mcastaddr", "mcastport", "ttl", "ringnumber", "broadcast", "linknumber")
_NODE = ("name", "nodeid", "quorum_votes")
_QUORUM = ("provider", "expected_votes", "two_node", "wait_for_all")
_LOGGING = ("to_syslog", "syslog_facility", "timestamp", "to_stderr", "fileline", "function_name")
_LOG_FILE = ("to_logfile", "logfile")
_NEEDED_BY_COROSYNC_ONLY = ("ip_version", "autogenerate", "link_mode", "rrp_mode", "clear_node_high_bit", "nodeid")
_CONVERTED_SECTIONS = ("totem", "nodelist", "quorum", "logging")
_OFF = ("off", "no", "0")
_HARMLESS_SETTINGS = {
    "logging.debug": _OFF, "logging.blackbox": _OFF, "logging.syslog_priority": ("info",),
    "logging.logfile_priority": ("info",), "logger_subsys.subsys": (), "logger_subsys.debug": _OFF,
    "logger_subsys.tags": (), "totem.threads": _OFF, "totem.vsftype": ("none",), ".compatibility": (),
    "amf.mode": ("disabled",), "service.name": ("pacemaker",), "service.ver": (), "aisexec.user": ("root",),
    "aisexec.group": ("root",), "system.allow_knet_handle_fallback": (), "system.sched_rr": (), "system.priority": (),
}  # fmt: skip
"""Settings, as SECTION.KEY, with the values that match our behaviour and need no remark. Empty means any value."""
_WORD = re.compile(r"[^\s#]+")


class Surroundings(Struct, frozen=True):
    """The facts about the machine that corosync.conf does not contain."""

    interfaces: Mapping[int, str] = {}
    """The network interface of each ring."""
    resolve: Callable[[str], str | None] = field(default=lambda _name: None)
    """Returns the address of a host name, or None if it is unknown."""
    directives: Sequence[Directive] = ()
    """The ha.cf of a node that runs Heartbeat on corosync. Its lines that apply on both layers are kept."""


class _Node(Struct, frozen=True):
    name: str
    votes: int
    addresses: Mapping[int, Setting]
    line: int


def convert(corosync_conf: tuple[str, str], surroundings: Surroundings | None = None) -> Conversion:
    """Convert corosync.conf, given as (file name, text), to ha.cf. Raises ConversionError if it is invalid."""
    filename, text = corosync_conf
    try:
        converter = _Converter(parse_leniently(text, filename), filename, surroundings or Surroundings())
    except CorosyncConfError as error:
        raise ConversionError(error.problems) from error
    made = converter.ha_cf()
    if converter.problems:
        raise ConversionError(converter.problems)
    try:
        warnings = parse_ha_cf(made, "").warnings
    except HaCfError as error:
        problems = (": ".join(converter.traced(problem, made)) for problem in error.problems)
        raise ConversionError(dict.fromkeys(problems)) from error
    for warning in warnings:
        converter.remarks.changed(*converter.traced(warning, made))
    return Conversion({"ha.cf": made}, tuple(converter.remarks.made))


class _Converter:
    def __init__(self, root: Section, filename: str, surroundings: Surroundings) -> None:
        self.root, self.filename, self.surroundings = root, filename, surroundings
        self.remarks = Remarks()
        self.problems: list[str | Error] = []
        self.totem = root.merged("totem")
        self.origins: dict[str, int] = {}
        """For a line of ha.cf, the line of corosync.conf that it comes from."""

    def where(self, line: int) -> str:
        return f"{self.filename}:{line}"

    def traced(self, problem: str, ha_cf: str) -> tuple[str, str]:
        """Return the place in corosync.conf and the text of a message ":LINE: TEXT" about the new ha.cf."""
        place, _, text = problem.partition(": ")
        number = place.lstrip(":")
        origin = self.origins.get(ha_cf.split("\n")[int(number) - 1]) if number.isdecimal() else None
        return self.where(origin) if origin else self.filename, text

    def _directive(self, origin: int, *words: object) -> str:
        """Return a line of ha.cf, and record the line of corosync.conf that it comes from."""
        for word in map(str, words):
            if not _WORD.fullmatch(word):
                self.problems.append(f"{self.where(origin)}: invalid value {word!r}: expected a single word")
        line = " ".join(map(str, words))
        self.origins[line] = origin
        return line

    def ha_cf(self) -> str:
        nodes = self._nodes()
        lines = [f"# From {printable(self.filename.rsplit('/', 1)[-1])}.", "crm respawn"]
        lines += self._cluster()
        lines += self._times(len(nodes))
        lines += self._media(nodes)
        lines += [self._directive(node.line, "node", node.name) for node in nodes]
        lines += [self._directive(node.line, "node_weight", node.name, node.votes) for node in nodes if node.votes != 1]
        self._quorum(nodes)
        lines += self._logging()
        self._security()
        self._report_other_settings()
        return "\n".join(self._with_own_directives(lines)) + "\n"

    def _with_own_directives(self, lines: list[str]) -> list[str]:
        """Add the lines of the node's ha.cf that are in effect on corosync. They override converted ones."""
        dropped = {"cluster_layer", *REPLACED_ON_COROSYNC}
        kept = [each for each in self.surroundings.directives if each.name not in dropped]
        names = {each.name for each in kept}
        own = ["# From the former ha.cf.", *(f"{each.name} {each.value}" for each in kept)] if kept else []
        return [*(line for line in lines if line.split()[0] not in names), *own]

    def _cluster(self) -> list[str]:
        given, line = self.totem.get("cluster_name"), self.totem.line_of("cluster_name")
        name = "".join(each if each.isprintable() and each not in " #" else "_" for each in given[:MAX_NAME_LENGTH])
        if name != given:
            self.remarks.changed(
                self.where(line), f"the cluster name {given!r} is not valid in ha.cf: renamed to {name}"
            )
        return [self._directive(line, "cluster", name)] if name else []

    # Nodes -----------------------------------------------------------------------------------------------------------

    def _nodes(self) -> list[_Node]:
        nodelist = self.root.merged("nodelist")
        sections = list(nodelist.all("node"))
        if not sections:
            self.problems.append(
                Error(f"{self.filename}: the nodelist is missing: ", "add one, because ha.cf must list the nodes")
            )
        if len(sections) > MAX_NODES:
            self.problems.append(f"{self.where(sections[MAX_NODES].line)}: more than {MAX_NODES} nodes")
        for key in nodelist.settings:
            self._report_lost(nodelist, key)
        nodes: dict[str, _Node] = {}
        for node in map(self._node, sections[:MAX_NODES]):
            if node.name and node.name in nodes:
                self.problems.append(f"{self.where(node.line)}: node {node.name} is listed twice")
            nodes[node.name] = node
        return [node for node in nodes.values() if node.name]

    def _node(self, section: Section) -> _Node:
        addresses: dict[int, Setting] = {}
        for ring in range(MAX_RINGS):
            key = f"ring{ring}_addr"
            if key in section.settings:
                address = self._address(section.get(key), self.where(section.line_of(key)))
                addresses |= {ring: Setting(address, section.line_of(key))} if address else {}
        name = section.get("name")
        if not name:
            name = section.get("ring0_addr")
            if not name or is_address(name):
                self.problems.append(
                    Error(f"{self.where(section.line)}: a node without a name: ", "add `name: NAME` (uname -n)")
                )
                return _Node("", 1, {}, section.line)
            self.remarks.changed(self.where(section.line), f"this node has no name: using {name}",
                                 "check that `uname -n` prints this name on the node")  # fmt: skip
        line = section.line_of("name" if section.get("name") else "ring0_addr")
        if not is_node_name(node_key(name)):
            self.problems.append(f"{self.where(line)}: invalid node name {name!r}: expected what `uname -n` prints")
            name = ""
        elif name != node_key(name):
            self.remarks.changed(self.where(line), f"node {name} is renamed to {node_key(name)}")
        votes = section.get("quorum_votes", "1")
        if not votes.isdecimal() or len(votes) > MAX_DIGITS:
            self.problems.append(
                f"{self.where(section.line_of('quorum_votes'))}: invalid quorum_votes {votes!r}: expected a number"
            )
            votes = "1"
        for key in section.settings:
            if key not in _NODE and not (key.startswith("ring") and key.endswith("_addr")):
                self._report_lost(section, key)
        return _Node(node_key(name), int(votes), addresses, line)

    def _address(self, word: str, where: str) -> str | None:
        if is_address(word):
            return word
        found = self.surroundings.resolve(word)
        if found is None:
            self.problems.append(Error(f"{where}: cannot resolve {word}: ", "write its IP address instead"))
            return None
        self.remarks.changed(where, f"{word} currently resolves to {found}; ha.cf uses that address")
        return found

    # Media -----------------------------------------------------------------------------------------------------------

    def _media(self, nodes: list[_Node]) -> list[str]:
        transport = self.totem.get("transport", "knet")
        interfaces = {_number(section.get("linknumber", section.get("ringnumber", "0"))): section
                      for section in self.totem.all("interface")}  # fmt: skip
        if transport == "udp":
            return self._multicast(interfaces)
        if transport not in ("knet", "udpu"):
            self.remarks.changed(self.where(self.totem.line_of("transport")), f"transport {transport} becomes ucast")
        rings = sorted({ring for node in nodes for ring in node.addresses})
        ports = {ring: section.get("mcastport") for ring, section in interfaces.items() if section.get("mcastport")}
        lines = [self._port(interfaces[min(ports)])] if ports else []
        if len(set(ports.values())) > 1:
            self.remarks.changed(self.filename, f"all rings use port {ports[min(ports)]}")
        for ring in rings:
            for node in nodes:
                if ring in node.addresses:
                    lines.append(self._ucast(ring, node.addresses[ring]))
        for section in interfaces.values():
            self._report_interface_settings(section)
        self._report_guessed_interfaces(rings)
        return lines

    def _port(self, interface: Section) -> str:
        return self._directive(interface.line_of("mcastport"), "udpport", interface.get("mcastport", str(DEFAULT_PORT)))

    def _ucast(self, ring: int, address: Setting) -> str:
        kind = "ucast6" if ":" in address.value else "ucast"
        return self._directive(address.line, kind, self._interface(ring), address.value)

    def _multicast(self, interfaces: Mapping[int, Section]) -> list[str]:
        lines: list[str] = []
        broadcast_port = ""
        for ring, section in sorted(interfaces.items()):
            port, ttl = section.get("mcastport", str(DEFAULT_PORT)), section.get("ttl", "1")
            if section.get("broadcast") == "yes":
                if not broadcast_port:
                    broadcast_port = port
                    lines.append(self._port(section))
                elif port != broadcast_port:
                    self.remarks.changed(self.where(section.line), f"all rings broadcast on port {broadcast_port}")
                lines.append(self._directive(section.line, "bcast", self._interface(ring)))
            elif not section.get("mcastaddr"):
                self.problems.append(Error(f"{self.where(section.line)}: transport udp without mcastaddr: ", "add it"))
            else:
                kind = "mcast6" if ":" in section.get("mcastaddr") else "mcast"
                words = (kind, self._interface(ring), section.get("mcastaddr"), port, ttl, 0)
                lines.append(self._directive(section.line_of("mcastaddr"), *words))
            self._report_interface_settings(section)
        if not interfaces:
            self.problems.append(f"{self.filename}: transport udp without an interface section")
        self._report_guessed_interfaces(sorted(interfaces))
        return lines

    def _interface(self, ring: int) -> str:
        return self.surroundings.interfaces.get(ring, f"eth{ring}")

    def _report_guessed_interfaces(self, rings: list[int]) -> None:
        for ring in rings:
            if ring not in self.surroundings.interfaces:
                self.remarks.changed(self.filename, f"assuming that ring {ring} is on {self._interface(ring)}",
                                     f"if it is not, use --interface {ring}=NAME")  # fmt: skip

    def _report_interface_settings(self, section: Section) -> None:
        for key in section.settings:
            if key not in _MEDIA:
                self._report_lost(section, key)
        for inner in section.sections:
            self.remarks.changed(self.where(inner.line), f"interface.{inner.name}: the nodelist's addresses are used")

    # Times and quorum ------------------------------------------------------------------------------------------------

    def _times(self, nodes: int) -> list[str]:
        token = self._milliseconds("token", DEFAULT_TOKEN_MS)
        coefficient = self._milliseconds("token_coefficient", DEFAULT_COEFFICIENT_MS)
        deadtime_ms = token_in_effect_ms(token, coefficient, nodes)
        keepalive_ms = max(1, deadtime_ms // 5)
        self.remarks.changed(
            self.where(self.totem.line_of("token")),
            f"the token timeout of {deadtime_ms} ms for {nodes} nodes becomes deadtime; keepalive is a fifth of it, "
            "and warntime half", "remove these lines to detect a lost node within a second",
        )  # fmt: skip
        times = {"keepalive": keepalive_ms, "warntime": deadtime_ms // 2, "deadtime": deadtime_ms,
                 "initdead": max(10_000, deadtime_ms)}  # fmt: skip
        return [self._directive(self.totem.line_of("token"), name, f"{ms}ms") for name, ms in times.items()]

    def _milliseconds(self, key: str, default: int) -> int:
        value = self.totem.get(key, str(default))
        if value.isdecimal() and len(value) <= MAX_DIGITS and (int(value) >= 10 or key != "token"):
            return int(value)
        self.problems.append(f"{self.where(self.totem.line_of(key))}: invalid {key} {value!r}: expected milliseconds")
        return default

    def _quorum(self, nodes: list[_Node]) -> None:
        quorum = self.root.merged("quorum")
        if quorum.get("provider") not in ("", "corosync_votequorum"):
            self._report_lost(quorum, "provider")
        votes = sum(node.votes for node in nodes)
        if quorum.get("expected_votes", str(votes)) != str(votes):
            self.remarks.changed(self.where(quorum.line_of("expected_votes")),
                                 f"expected_votes is ignored: the listed nodes have {votes} votes")  # fmt: skip
        two = len(nodes) == 2
        if quorum.get("two_node") == "1" and two:
            self.remarks.changed(
                self.where(quorum.line_of("two_node")),
                "two nodes: the survivor takes over after fencing its peer, and the first start of the cluster "
                "needs both nodes",
            )
        if quorum.get("wait_for_all") == ("0" if two else "1"):
            self._report_lost(quorum, "wait_for_all")
        for key, setting in quorum.settings.items():
            if key not in _QUORUM and setting.value not in ("0", "no"):
                self._report_lost(quorum, key)
        for section in quorum.sections:
            self.remarks.lost(self.where(section.line), f"quorum.{section.name}: quorum devices are not supported",
                              "use `tie_breaker` in ha.cf, node weights, or an odd number of nodes")  # fmt: skip

    def _logging(self) -> list[str]:
        logging = self.root.merged("logging")
        for key in logging.settings:
            if key in _LOG_FILE:
                self.remarks.changed(
                    self.where(logging.line_of(key)),
                    f"logging.{key} is ignored: logd writes the cluster's log",
                    "see `ha log --help`",
                )
            elif key not in _LOGGING:
                self._report_lost(logging, key, "see `ha log --help` for the log's location and level")
        for section in logging.sections:
            if not all(_changes_nothing(section, key) for key in section.settings):
                self.remarks.lost(self.where(section.line), f"logging.{section.name}")
        if logging.get("to_syslog", "yes") == "yes" and logging.get("syslog_facility"):
            return [self._directive(logging.line_of("syslog_facility"), "logfacility", logging.get("syslog_facility"))]
        return []

    # The rest --------------------------------------------------------------------------------------------------------

    def _security(self) -> None:
        self.remarks.changed(self.where(self.totem.line), "corosync's key is not used",
                             "create a key with `ha keys generate` and copy it to every node")  # fmt: skip

    def _report_other_settings(self) -> None:
        for key in self.totem.settings:
            if key in _NEEDED_BY_COROSYNC_ONLY:
                self.remarks.changed(self.where(self.totem.line_of(key)), f"totem.{key} is not needed")
            elif key not in (*_NAMED, *_SECURITY):
                self._report_lost(self.totem, key)
        for section in self.totem.sections:
            if section.name != "interface":
                self.remarks.lost(self.where(section.line), f"totem.{section.name}")
        for key in self.root.settings:
            if not _changes_nothing(self.root, key):
                self.remarks.lost(self.where(self.root.line_of(key)), f"{key}: {self.root.get(key)}")
        for section in self.root.sections:
            if section.name in _CONVERTED_SECTIONS:
                continue
            if section.settings and all(_changes_nothing(section, key) for key in section.settings):
                self.remarks.changed(self.where(section.line), f"section {section.name} is not needed")
            else:
                self.remarks.lost(self.where(section.line), f"section {section.name}")

    def _report_lost(self, section: Section, key: str, advice: str = "") -> None:
        if _changes_nothing(section, key):
            return
        what = f"{section.name}.{key}: {section.get(key)}"
        self.remarks.lost(self.where(section.line_of(key)), what, advice or "ha.cf has no equivalent")


def _changes_nothing(section: Section, key: str) -> bool:
    """Return True if dropping this setting does not change the cluster's behaviour."""
    values = _HARMLESS_SETTINGS.get(f"{section.name}.{key}")
    return values is not None and (not values or section.get(key).lower() in values)


def _number(word: str) -> int:
    return int(word) if word.isdecimal() and len(word) < 4 else 0
