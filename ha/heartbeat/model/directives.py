# SPDX-License-Identifier: GPL-2.0-or-later
"""The directives of ha.cf, each with its reader function. To add one, add a line to DIRECTIVES.

A reader stores the words after the directive in the Draft, and raises ValueError with a message for the operator if
they are invalid. The file is read from top to bottom: udpport, baud and bindaddr apply to the lines below them. A form
that Heartbeat 3.0.6 accepts has the same meaning here, with a warning if it is probably a mistake.
"""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Callable
from typing import Any, Literal, get_args

from msgspec import Struct

from ha.heartbeat.model.addresses import (
    is_host_name,
    parse_host,
    parse_host_and_port,
    parse_ipv4,
    parse_ipv6,
    parse_port,
)
from ha.heartbeat.model.ha_cf import (
    DEFAULT_PORT,
    MAX_MEDIA,
    MAX_NAME_LENGTH,
    MAX_NODES,
    ApiAuth,
    Autojoin,
    ClusterLayer,
    CrmMode,
    PingNode,
    Profile,
    Respawn,
    StonithHost,
)
from ha.heartbeat.model.medium import Medium, MediumKind
from ha.heartbeat.model.tie_breaker import parse as parse_tie_breaker
from ha.heartbeat.model.time import parse_boolean, parse_number, parse_time_ms
from ha.heartbeat.model.wire import FRAMINGS
from ha.lib.saved_text import ConfigError

_OCTAL = re.compile(r"(^|\.)0+[1-9][0-9]")
DEFAULT_BAUD = 19200
BAUD_RATES = (9600, 19200, 38400, 57600, 115200, 230400, 460800)
MAX_WEIGHT = 1000  # of a node in the quorum
MAX_STONITH_PARAMETERS_BYTES = 1022  # what the program stonith reads of a line, without its end
MIN_FRAGMENT_BYTES, MAX_FRAGMENT_BYTES = 256, 60_000
_NAME = re.compile(r"[A-Za-z0-9_][A-Za-z0-9_.+-]*", re.ASCII)
_ASSIGNMENT = re.compile(r"[A-Za-z_][A-Za-z0-9_]*=")
_INTERFACE = re.compile(r"[A-Za-z0-9_.:@-]{1,15}", re.ASCII)


class Draft(Struct):
    """The part of ha.cf that has been parsed so far. `settings` holds fields of HaCf by name."""

    nodes: list[str] = []
    media: list[Medium] = []
    times: dict[str, int] = {}
    settings: dict[str, Any] = {}
    apiauth: dict[str, ApiAuth] = {}
    respawn: list[Respawn] = []
    stonith_hosts: list[StonithHost] = []
    ping: list[PingNode] = []
    environment: dict[str, str] = {}
    udpport: int = DEFAULT_PORT
    baud: int = DEFAULT_BAUD
    bind: dict[int, tuple[str, int]] = {}
    """By IP version: the address and port (0: udpport) of the last bindaddr line."""
    ports: dict[MediumKind, int] = {}
    """The udpport at the first line of each kind of medium. Heartbeat keeps it for all lines of that kind."""
    warnings: list[str] = []
    """The warnings about the current line."""


Reader = Callable[[Draft, list[str]], None]


class Directive(Struct, frozen=True):
    """How one directive of ha.cf is parsed."""

    read: Reader
    least: int = 1
    most: int | None = 1
    """The most words that may follow it, or None for any number. `least` is the fewest."""
    acted_on: bool | Literal["on", "off"] = True
    """Whether it has an effect: always, never, or only with `crm` "on" or "off". Without one it causes a warning."""
    once: bool = False
    """It may appear only once."""
    words: Literal["each", "text", "fields", "exact"] = "each"
    """How a line is split. "each": at blanks and commas, and each word counts like a line of its own. "text": the same,
    at blanks only. "fields": at blanks, and words after `most` are ignored. "exact": they are an error."""
    is_number: bool = False
    """Text after the digits is ignored, as by atoi(3)."""


def _name(word: str, what: str) -> str:
    if not _NAME.fullmatch(word) or len(word) > MAX_NAME_LENGTH:
        raise ValueError(f"invalid {what} name {word!r}")
    return word


def is_node_name(word: str) -> bool:
    """Return True if `word` is a valid node name in lower case, the form in which node names are stored."""
    return word == word.lower() and _NAME.fullmatch(word) is not None and len(word) <= MAX_NAME_LENGTH


def _interface(word: str) -> str:
    if not _INTERFACE.fullmatch(word):
        raise ValueError(f"invalid network interface name {word!r}")
    return word


def _one_of(word: str, choices: tuple[str, ...]) -> str:
    if word.lower() not in choices:
        raise ValueError(f"invalid value {word!r}: expected one of {', '.join(choices)}")
    return word.lower()


def _warn_of_octal(draft: Draft, word: str, address: str) -> None:
    if ":" not in address and _OCTAL.search(word) and not is_host_name(address):
        draft.warnings.append(f"{word} is read as {address}: a leading zero means octal")


# Readers -------------------------------------------------------------------------------------------------------------


def _read_node(draft: Draft, words: list[str]) -> None:
    for word in words:
        name = _name(word, "node").lower()
        if name in draft.nodes:
            draft.warnings.append(f"node {name} is listed twice")
            continue
        if len(draft.nodes) >= MAX_NODES:
            raise ValueError(f"more than {MAX_NODES} nodes")
        draft.nodes.append(name)


def _read_node_weight(draft: Draft, words: list[str]) -> None:
    name = _name(words[0], "node").lower()
    weights = draft.settings.setdefault("weights", {})
    if name in weights:
        raise ValueError(f"node {name} has a weight already: {weights[name]}")
    weights[name] = parse_number(words[1], 0, MAX_WEIGHT)


def _read_tie_breaker(draft: Draft, words: list[str]) -> None:
    draft.settings["tie_breaker"] = parse_tie_breaker(words)


def _time(name: str) -> Reader:
    def read(draft: Draft, words: list[str]) -> None:
        value = parse_time_ms(words[0])
        if value <= 0:
            raise ValueError(f"{name} must be longer than 0")
        draft.times[name] = value

    return read


def _read_detector(draft: Draft, words: list[str]) -> None:
    if _one_of(words[0], ("fixed", "adaptive")) == "fixed":
        if len(words) > 1:
            raise ConfigError("fixed takes no time: ", "set deadtime instead")
        return
    least_deadtime_ms = parse_time_ms(words[1]) if len(words) > 1 else 0
    if len(words) > 1 and not least_deadtime_ms:
        raise ValueError("the least deadtime must be longer than 0")
    draft.times["least_deadtime_ms"] = least_deadtime_ms  # 0: as follows from deadtime


def _setting(name: str, parse: Callable[[str], object]) -> Reader:
    def read(draft: Draft, words: list[str]) -> None:
        draft.settings[name] = parse(words[0])

    return read


def _checked(parse: Callable[[str], object]) -> Reader:
    """Return a reader that validates a value but keeps it only in `HaCf.parameters`."""

    def read(_draft: Draft, words: list[str]) -> None:
        parse(words[0])

    return read


def _any_words(_draft: Draft, _words: list[str]) -> None:
    """Accept any text. Only the number of words is checked, by the caller."""


def _read_udpport(draft: Draft, words: list[str]) -> None:
    port = parse_port(words[0])
    for kind in (kind for kind, used in draft.ports.items() if used != port):
        draft.warnings.append(
            f"{kind} stays on port {draft.ports[kind]}, as in Heartbeat, because a {kind} line stands above this one"
        )
    draft.udpport = port
    draft.settings["udpport"] = port


def _read_bindaddr(draft: Draft, words: list[str]) -> None:
    address, port = parse_host_and_port(words[0])
    if is_host_name(address):
        raise ValueError(f"invalid IP address {address!r}")
    draft.bind[6 if ":" in address else 4] = (address, port)


def _add_medium(draft: Draft, kind: MediumKind, interface: str, **where: Any) -> None:
    bind_address, bind_port = draft.bind.get(6 if kind in ("ucast6", "mcast6") else 4, ("", 0))
    bind_port = bind_port or draft.ports.get(kind, draft.udpport)
    medium = Medium(kind, interface, bind_address=bind_address, bind_port=bind_port, **where)
    if medium in draft.media:
        draft.warnings.append("this medium is listed twice")
        return
    if len(draft.media) >= MAX_MEDIA:
        raise ValueError(f"more than {MAX_MEDIA} media")
    draft.media.append(medium)


def _read_bcast(draft: Draft, words: list[str]) -> None:
    port = draft.ports.setdefault("bcast", draft.udpport)
    for word in words:
        _add_medium(draft, "bcast", _interface(word), port=port)


def _read_mcast(draft: Draft, words: list[str]) -> None:
    interface, group, port, ttl, loop = words
    group = parse_ipv4(group)
    if not ipaddress.IPv4Address(group).is_multicast:
        raise ValueError(f"{group} is not a multicast address")
    _add_medium(
        draft,
        "mcast",
        _interface(interface),
        address=group,
        port=parse_port(port),
        ttl=parse_number(ttl, 1, 255),
        loop=bool(parse_number(loop, 0, 1)),
    )


def _read_mcast6(draft: Draft, words: list[str]) -> None:
    interface, group, port, hops, loop = words
    group = parse_ipv6(group)
    if not ipaddress.IPv6Address(group).is_multicast:
        raise ValueError(f"{group} is not a multicast address")
    _add_medium(
        draft,
        "mcast6",
        _interface(interface),
        address=group,
        port=parse_port(port),
        ttl=parse_number(hops, 0, 4),
        loop=bool(parse_number(loop, 0, 1)),
    )


def _read_ucast(draft: Draft, words: list[str]) -> None:
    address, port = parse_host_and_port(words[1])
    if ":" in address:
        raise ConfigError(f"invalid IPv4 address {words[1]!r}: ", "write ucast6")
    _warn_of_octal(draft, words[1], address)
    udpport = draft.ports.setdefault("ucast", draft.udpport)
    _add_medium(draft, "ucast", _interface(words[0]), address=address, port=port or udpport)


def _read_ucast6(draft: Draft, words: list[str]) -> None:
    address, port = parse_host_and_port(words[1])
    if ":" not in address and not is_host_name(address):
        raise ValueError(f"invalid IPv6 address {words[1]!r}")
    udpport = draft.ports.setdefault("ucast6", draft.udpport)
    _add_medium(draft, "ucast6", _interface(words[0]), address=address, port=port or udpport)


def _read_serial(draft: Draft, words: list[str]) -> None:
    for word in words:
        if not word.startswith("/"):
            raise ValueError(f"invalid terminal {word!r}: expected an absolute path")
        _add_medium(draft, "serial", word, baud=draft.baud)


def _read_baud(draft: Draft, words: list[str]) -> None:
    if parse_number(words[0], 1, 10**6) not in BAUD_RATES:
        raise ValueError(f"invalid value {words[0]!r}: expected one of {', '.join(map(str, BAUD_RATES))}")
    if not any(medium.kind == "serial" for medium in draft.media):
        draft.baud = int(words[0])
    elif draft.baud != int(words[0]):
        draft.warnings.append(f"the rate stays {draft.baud}, as in Heartbeat, because a serial line stands above")


def _add_ping(draft: Draft, name: str, addresses: tuple[str, ...]) -> None:
    for number, ping in enumerate(draft.ping):
        if ping.name == name:
            draft.warnings.append(f"ping node {name} is listed twice")
            addresses = tuple(dict.fromkeys((*ping.addresses, *addresses)))
            if len(addresses) > MAX_MEDIA:
                raise ValueError(f"more than {MAX_MEDIA} addresses in the lines of ping node {name}")
            del draft.ping[number]
            break
    if len({":" in address for address in addresses}) > 1:
        raise ValueError("a group has addresses of one IP version: make two groups")
    if len(draft.ping) >= MAX_MEDIA:
        raise ValueError(f"more than {MAX_MEDIA} ping nodes")
    draft.ping.append(PingNode(name, addresses))


def _read_ping(draft: Draft, words: list[str]) -> None:
    for word in words:
        address = parse_host(word)
        _warn_of_octal(draft, word, address)
        _add_ping(draft, address, (address,))


def _read_ping6(draft: Draft, words: list[str]) -> None:
    _read_ping(draft, [parse_ipv6(word) for word in words])


def _read_ping_group(draft: Draft, words: list[str]) -> None:
    addresses = tuple(map(parse_host, words[1:]))
    for word, address in zip(words[1:], addresses, strict=True):
        _warn_of_octal(draft, word, address)
    _add_ping(draft, _name(words[0], "ping group"), addresses)


def _read_apiauth(draft: Draft, words: list[str]) -> None:
    name = _name(words[0], "client")
    users: dict[str, tuple[str, ...]] = {"uid": (), "gid": ()}
    for word in words[1:]:
        kind, equals, listed = word.partition("=")
        if kind not in users or not equals or not all(listed.split(",")):
            raise ValueError(f"{word!r} is neither uid=USER[,USER...] nor gid=GROUP[,GROUP...]")
        users[kind] += tuple(listed.split(","))
    if name in draft.apiauth:
        raise ValueError(f"apiauth for {name} is given twice")
    draft.apiauth[name] = ApiAuth(users["uid"], users["gid"])


def _respawn(failfast: bool) -> Reader:
    def read(draft: Draft, words: list[str]) -> None:
        if not words[1].startswith("/"):
            raise ValueError(f"invalid program {words[1]!r}: expected an absolute path")
        draft.respawn.append(Respawn(words[0], tuple(words[1:]), failfast))

    return read


def _read_crm(draft: Draft, words: list[str]) -> None:
    if "crm" in draft.settings:
        raise ValueError("pacemaker (or crm) is given twice")
    mode = words[0].lower()
    if mode not in get_args(CrmMode):
        mode = "on" if parse_boolean(mode) else "off"
    draft.settings["crm"] = mode


def _read_env(draft: Draft, words: list[str]) -> None:
    """Read `env`: one variable per word if all are assignments, as in Heartbeat, else one with the rest of the line."""
    for assignment in words if all(map(_ASSIGNMENT.match, words)) else [" ".join(words)]:
        if not _ASSIGNMENT.match(assignment):
            raise ValueError("env takes NAME=VALUE")
        name, _, value = assignment.partition("=")
        draft.environment[name] = value


def _read_watchdog(draft: Draft, words: list[str]) -> None:
    if not words[0].startswith("/"):
        raise ValueError(f"invalid device {words[0]!r}: expected an absolute path")
    draft.settings["watchdog"] = words[0]


def _read_stonith(draft: Draft, words: list[str]) -> None:
    if not words[1].startswith("/"):
        raise ValueError(f"invalid configuration file {words[1]!r}: expected an absolute path")
    draft.stonith_hosts.append(StonithHost("*", words[0], words[1], is_file=True))


def _read_stonith_host(draft: Draft, words: list[str]) -> None:
    parameters = " ".join(words[2:])
    if len(parameters.encode()) > MAX_STONITH_PARAMETERS_BYTES:
        raise ConfigError(
            f"the parameters have more than {MAX_STONITH_PARAMETERS_BYTES} bytes, of which the program stonith would "
            "lose the rest: ",
            "write a line for each node that is to be fenced",
        )
    draft.stonith_hosts.append(StonithHost(words[0].lower(), words[1], parameters))


def _read_nice_failback(draft: Draft, words: list[str]) -> None:
    """Read `nice_failback` as Heartbeat 3.0.6 does, ignoring its value.

    It means `auto_failback off` below a line `auto_failback on` or `off`, and `auto_failback legacy` elsewhere.
    """
    remedy = "auto_failback off" if parse_boolean(words[0]) else "auto_failback on"
    meaning = "legacy" if draft.settings.get("auto_failback", "legacy") == "legacy" else "off"
    draft.settings["auto_failback"] = meaning
    draft.warnings.append(f"obsolete, and read as `auto_failback {meaning}`: write `{remedy}`")


def _autofailback(word: str) -> str:
    return "legacy" if word.lower() == "legacy" else "on" if parse_boolean(word) else "off"


def _cluster_name(word: str) -> str:
    if not word.isprintable() or len(word) > MAX_NAME_LENGTH:
        raise ValueError(f"invalid cluster name {word!r}: expected at most {MAX_NAME_LENGTH} printable characters")
    return word


def _numbered(least: int, most: int) -> Callable[[str], int]:
    return lambda word: parse_number(word, least, most)


_BOOLEAN = _checked(parse_boolean)

DIRECTIVES: dict[str, Directive] = {
    "cluster_layer": Directive(
        _setting("cluster_layer", lambda word: _one_of(word, get_args(ClusterLayer))), once=True, words="exact"
    ),
    "node": Directive(_read_node, most=None),
    "node_weight": Directive(_read_node_weight, 2, 2, words="exact"),
    "tie_breaker": Directive(_read_tie_breaker, 2, None, once=True, words="exact"),
    "autojoin": Directive(_setting("autojoin", lambda word: _one_of(word, get_args(Autojoin)))),
    "profile": Directive(_setting("profile", lambda word: _one_of(word, get_args(Profile))), once=True, words="exact"),
    "keepalive": Directive(_time("keepalive_ms")),
    "deadtime": Directive(_time("deadtime_ms")),
    "detector": Directive(_read_detector, 1, 2, once=True, words="exact"),
    "warntime": Directive(_time("warntime_ms")),
    "initdead": Directive(_time("initdead_ms")),
    "deadping": Directive(_time("deadping_ms")),
    "udpport": Directive(_read_udpport, is_number=True),
    "bindaddr": Directive(_read_bindaddr, words="exact"),
    "bcast": Directive(_read_bcast, most=None),
    "udp": Directive(_read_bcast, most=None),
    "mcast": Directive(_read_mcast, 5, 5, words="fields"),
    "mcast6": Directive(_read_mcast6, 5, 5, words="fields"),
    "ucast": Directive(_read_ucast, 2, 2, words="fields"),
    "ucast6": Directive(_read_ucast6, 2, 2, words="fields"),
    "serial": Directive(_read_serial, most=None),
    "baud": Directive(_read_baud, is_number=True),
    "ping": Directive(_read_ping, most=None),
    "ping6": Directive(_read_ping6, most=None),
    "ping_group": Directive(_read_ping_group, 2, None, words="exact"),
    "hbaping": Directive(_any_words, most=None, acted_on=False),
    "hopfudge": Directive(_setting("hopfudge", _numbered(0, 255)), is_number=True),
    "auto_failback": Directive(_setting("auto_failback", _autofailback), acted_on="off"),
    "unfenced_takeover": Directive(_setting("unfenced_takeover_ms", parse_time_ms), acted_on="off", words="exact"),
    "nice_failback": Directive(_read_nice_failback),
    "pacemaker": Directive(_read_crm),
    "crm": Directive(_read_crm),
    "crm_daemon_dir": Directive(_any_words, acted_on=False, words="text"),
    "crmd_spawns_pengine": Directive(_BOOLEAN, acted_on=False),
    "respawn": Directive(_respawn(failfast=False), 2, None, acted_on="off", words="exact"),
    "failfast": Directive(_respawn(failfast=True), 2, None, acted_on="off", words="exact"),
    "apiauth": Directive(_read_apiauth, 2, None, words="exact"),
    "stonith": Directive(_read_stonith, 2, 2, acted_on="off", words="exact"),
    "stonith_host": Directive(_read_stonith_host, 2, None, acted_on="off", words="exact"),
    "watchdog": Directive(_read_watchdog, words="text"),
    "cluster": Directive(_setting("cluster", _cluster_name), words="text"),
    "quorum_server": Directive(_any_words, acted_on=False),
    "compression": Directive(_setting("compression", lambda word: _one_of(word, ("zlib", "bz2")))),
    "compression_threshold": Directive(_setting("compression_threshold_kib", _numbered(1, 2048)), is_number=True),
    "traditional_compression": Directive(_setting("traditional_compression", parse_boolean)),
    "msgfmt": Directive(_setting("framing", lambda word: _one_of(word, FRAMINGS))),
    "hbgenmethod": Directive(_checked(lambda word: _one_of(word, ("file", "time"))), acted_on=False),
    "uuidfrom": Directive(_checked(lambda word: _one_of(word, ("file", "nodename"))), acted_on=False),
    "realtime": Directive(_setting("realtime", parse_boolean)),
    "rtprio": Directive(_setting("rtprio", _numbered(1, 99)), is_number=True),
    "memreserve": Directive(_checked(_numbered(0, 1_000_000)), acted_on=False, is_number=True),
    "max_rexmit_delay": Directive(_setting("max_rexmit_delay_ms", _numbered(1, 60_000)), is_number=True),
    "fragment_size": Directive(
        _setting("fragment_bytes", _numbered(MIN_FRAGMENT_BYTES, MAX_FRAGMENT_BYTES)), words="exact"
    ),
    "logfile": Directive(_any_words, words="text"),
    "debugfile": Directive(_any_words, words="text"),
    "logfacility": Directive(_setting("logfacility", lambda word: _name(word, "facility").lower())),
    "use_logd": Directive(_setting("use_logd", parse_boolean)),
    "conn_logd_time": Directive(_checked(parse_time_ms), acted_on=False),
    "syslogmsgfmt": Directive(_BOOLEAN, acted_on=False),
    "log_badpack": Directive(_setting("log_badpack", parse_boolean)),
    "coredumps": Directive(_BOOLEAN, acted_on=False),
    "coreroot": Directive(_any_words, acted_on=False, words="text"),
    "debug": Directive(_checked(_numbered(0, 255)), is_number=True),
    "use_apphbd": Directive(_BOOLEAN, acted_on=False),
    "env": Directive(_read_env, 1, None, acted_on="off", words="exact"),
    "record_config_changes": Directive(_BOOLEAN, acted_on=False),
    "record_pengine_inputs": Directive(_BOOLEAN, acted_on=False),
    "enable_config_writes": Directive(_BOOLEAN, acted_on=False),
}

REPLACED_ON_COROSYNC: dict[str, str] = {
    name: instead
    for names, instead in {
        "node node_weight autojoin": "the nodelist in corosync.conf names the nodes and their votes",
        "keepalive warntime deadtime detector": "token and consensus in corosync.conf set the timings",
        "bcast udp mcast mcast6 ucast ucast6 serial baud udpport bindaddr": "corosync.conf names the networks",
        "ping ping6 ping_group deadping": "use an ocf:pacemaker:ping resource",
        "cluster": "cluster_name in corosync.conf names the cluster",
        "compression compression_threshold traditional_compression msgfmt hopfudge max_rexmit_delay fragment_size "
        "log_badpack rtprio": "corosync carries the messages",
    }.items()
    for name in names.split()
}
"""The directives that have no effect with `cluster_layer corosync`, each with what takes its place."""
