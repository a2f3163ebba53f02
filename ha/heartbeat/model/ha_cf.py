# SPDX-License-Identifier: GPL-2.0-or-later
"""The validated content of ha.cf: the nodes, the media between them, and the timings of failure detection.

Syntax and meaning are Heartbeat's, with these extensions:

* Timings that the file does not set come from `PROFILES`, chosen by `profile default|fast|vm`. An explicit value always
  wins, wherever it stands.
* initdead ends as soon as every configured node has responded.
* `node_weight NODE NUMBER` sets a node's votes, which default to 1.
* `tie_breaker KIND TARGET [TIME] [OPTION...]` names the arbiter for an even split.
* `detector fixed|adaptive [TIME]` lets nodes whose packets arrive regularly be declared dead before deadtime.
* `unfenced_takeover TIME`, without a CRM, starts a lost node's resources after that time even without fencing.
* `bindaddr ADDRESS[:PORT]` sets the local address of the media below it.
* `fragment_size BYTES` sets how much of a large message one packet carries.
* `cluster_layer corosync` runs the node on corosync, whose own file then has the nodes, the networks and the timings.
* A ucast line may give a port, as `ADDRESS:PORT`.

A directive that is accepted but has no effect is listed in `HaCf.warnings`.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Literal, TypeAlias

from msgspec import Struct

from ha.heartbeat.model.medium import Medium
from ha.heartbeat.model.tie_breaker import TieBreakerConfig
from ha.heartbeat.model.wire import Framing
from ha.lib.errors import Mistakes

MAX_NODES = 128  # Heartbeat 3.0.6 takes 100
MAX_MEDIA = 64  # as in Heartbeat 3.0.6
MAX_NAME_LENGTH = 100  # as in Heartbeat 3.0.6
MAX_HA_CF_BYTES = 1024 * 1024
DEFAULT_PORT = 694  # ha-cluster/udp, registered with IANA

Autojoin: TypeAlias = Literal["none", "other", "any"]
ClusterLayer: TypeAlias = Literal["heartbeat", "corosync"]
CrmMode: TypeAlias = Literal["off", "on", "respawn", "minimal", "manual", "ccm-only", "valgrind"]
Profile: TypeAlias = Literal["default", "fast", "vm"]


class Times(Struct, frozen=True):
    """The timings of failure detection, in milliseconds."""

    keepalive_ms: int
    warntime_ms: int
    deadtime_ms: int
    initdead_ms: int
    least_deadtime_ms: int = 0
    """For the adaptive detector, the shortest silence that can mean death. 0 if deadtime is fixed."""

    @property
    def shortest_ms(self) -> int:
        """Return the shortest silence after which a node may be declared dead."""
        return self.least_deadtime_ms or self.deadtime_ms


PROFILES: Mapping[Profile, Times] = {
    "default": Times(keepalive_ms=200, warntime_ms=500, deadtime_ms=1000, initdead_ms=10_000),
    "fast": Times(keepalive_ms=25, warntime_ms=75, deadtime_ms=150, initdead_ms=10_000),
    "vm": Times(keepalive_ms=1000, warntime_ms=5000, deadtime_ms=15_000, initdead_ms=60_000),
}
"""`vm` is for guests that a snapshot, a live migration or host maintenance pauses. It tolerates a pause of 14 s, and
of 8 s even if heartbeat hangs right afterwards (1 s + 5 s + 150 ms). Its initdead covers guests that boot unevenly."""


class ApiAuth(Struct, frozen=True):
    """The users and groups that may sign on as an API client, as names or numbers."""

    uids: tuple[str, ...] = ()
    gids: tuple[str, ...] = ()


class Respawn(Struct, frozen=True):
    """A supervised child of the cluster manager; `failfast` reboots the node when it dies."""

    user: str
    command: tuple[str, ...]
    failfast: bool = False


class StonithHost(Struct, frozen=True):
    """A fence device from `stonith_host HOST PLUGIN PARAMETERS` or `stonith PLUGIN FILE`.

    `host` is the node that can use it, or "*" for any. With `is_file`, `parameters` is the path of a file that has
    them.
    """

    host: str
    plugin: str
    parameters: str
    is_file: bool = False


PING = "ping"


class PingNode(Struct, frozen=True):
    """A ping node: one address from a `ping` line, or several from a `ping_group` line, of which any may reply."""

    name: str
    addresses: tuple[str, ...]

    @property
    def medium(self) -> str:
        """Return the ping node's name as a medium, as used in `ha.lib.machine.Wire.medium`."""
        return f"{PING} {self.name}"

    def media(self) -> list[Medium]:
        return [Medium("ping", self.name, address=address) for address in self.addresses]


class HaCf(Struct, frozen=True):
    """The validated content of ha.cf. Node names are in lower case, in the file's order."""

    nodes: tuple[str, ...]
    media: tuple[Medium, ...]
    times: Times
    profile: Profile = "default"
    deadping_ms: int = 0
    autojoin: Autojoin = "none"
    weights: Mapping[str, int] = {}
    tie_breaker: TieBreakerConfig | None = None
    framing: Framing = "netstring"
    fragment_bytes: int = 0
    compression: Literal["zlib", "bz2"] = "zlib"
    compression_threshold_kib: int = 2
    traditional_compression: bool = False
    udpport: int = DEFAULT_PORT
    hopfudge: int = 1
    max_rexmit_delay_ms: int = 250
    realtime: bool = True
    rtprio: int = 0
    crm: CrmMode = "off"
    cluster: str = "linux-ha"
    watchdog: str = ""
    log_badpack: bool = True
    use_logd: bool = True
    logfacility: str = ""
    apiauth: Mapping[str, ApiAuth] = {}
    respawn: tuple[Respawn, ...] = ()
    auto_failback: Literal["on", "off", "legacy"] = "legacy"
    stonith_hosts: tuple[StonithHost, ...] = ()
    unfenced_takeover_ms: int = -1
    ping: tuple[PingNode, ...] = ()
    environment: Mapping[str, str] = {}
    parameters: Mapping[str, str] = {}
    warnings: tuple[str, ...] = ()
    cluster_layer: ClusterLayer = "heartbeat"
    """With "corosync", `ha.node_config` fills in the nodes, their weights, the timings and the fields below."""
    node_ids: Mapping[str, int] = {}
    quorum_device_wait_ms: int | None = None
    """How long a partition may wait for the vote of corosync's quorum device. None without such a device."""

    @property
    def has_tie_breaker(self) -> bool:
        return self.tie_breaker is not None or self.quorum_device_wait_ms is not None

    @property
    def tie_breaker_wait_ms(self) -> int:
        """Return how long half of a split cluster waits for its tie-breaker.

        For a ping node, this is how much later than a lost peer it would be found dead.
        """
        if self.quorum_device_wait_ms is not None:
            return self.quorum_device_wait_ms
        if self.tie_breaker is None or self.tie_breaker.kind != "ping":
            return 0 if self.tie_breaker is None else self.tie_breaker.timeout_ms
        return max(self.deadping_ms - self.deadtime_ms, 0) + 3 * self.keepalive_ms

    @property
    def keepalive_ms(self) -> int:
        return self.times.keepalive_ms

    @property
    def warntime_ms(self) -> int:
        return self.times.warntime_ms

    @property
    def deadtime_ms(self) -> int:
        return self.times.deadtime_ms

    @property
    def initdead_ms(self) -> int:
        return self.times.initdead_ms


class WatchHaCf(Struct, frozen=True):
    """A request to the shell that finishes with the new HaCf when the operator triggers a reload.

    An invalid file is logged, and the request keeps waiting.
    """


class HaCfError(Mistakes):
    """The file cannot be used. `problems` lists every mistake as "FILE:LINE: TEXT"."""
