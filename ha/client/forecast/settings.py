# SPDX-License-Identifier: GPL-2.0-or-later
"""What a rehearsal needs to know about a cluster apart from its CIB."""

from __future__ import annotations

from msgspec import Struct

from ha import node_config
from ha.apphbd.io.settings import read_settings as read_apphbd_settings
from ha.ccm.msg import GetMembership, MembershipEvent, View
from ha.cib.language.node_names import node_key
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.forecast.record import FailingStart
from ha.client.source.arbiter import Arbiter
from ha.client.source.optional import try_ask
from ha.config.timing_conditions import Timing
from ha.corosync.io import conf
from ha.crm.model import two_nodes
from ha.heartbeat.model.ha_cf import HaCf, HaCfError
from ha.lib.directives import ConfigError
from ha.pe.model.cluster import Cluster
from ha.root import Root
from ha.stonith.model.execution import FenceMetadata
from ha.stonith.msg import FencingStatus


class VoteQuorum(Struct, frozen=True):
    """The options of corosync's quorum, other than a quorum device, which counts as a tie-breaker."""

    two_node: bool = False
    tie_winners: tuple[str, ...] = ()
    """With `auto_tie_breaker`: the half that has the first of these nodes wins a tie."""


class Settings(Struct, frozen=True):
    """What ha.cf or corosync.conf, apphbd.cf, stonithd, the fence agents and the drill add to the CIB."""

    votes: dict[str, int]
    """By `node_key`."""
    timing: Timing
    has_tie_breaker: bool = False
    corosync: VoteQuorum | None = None
    """None on the built-in cluster layer."""
    fencing: FencingStatus | None = None
    """stonithd's device tests, watchdogs and sbd daemons. None without a running cluster."""
    fence_agents: dict[str, FenceMetadata] = {}
    """The metadata of the fence agents that are installed here."""
    tie_votes: Arbiter = Arbiter()
    """What the members know against the vote of the tie-breaker or quorum device."""
    failing_starts: tuple[FailingStart, ...] = ()
    """All other starts are assumed to succeed."""

    @property
    def certain_failures(self) -> tuple[FailingStart, ...]:
        """The failing starts whose warnings are not accepted."""
        return tuple(each for each in self.failing_starts if not each.is_accepted)

    @property
    def arbiter(self) -> str:
        return "the tie-breaker" if self.corosync is None else "the quorum device"

    @property
    def is_pair(self) -> bool:
        """True for two nodes of which neither has quorum while the other may be running."""
        has_rule = self.corosync is None or self.corosync.two_node
        return two_nodes.is_pair(self.votes, has_two_node_rule=has_rule, has_tie_breaker=self.has_tie_breaker)


def live_settings(root: Root, cluster: Cluster) -> Settings:
    """Return the settings in the files of a member of this cluster. Raises ClientError."""
    return read_settings(root, tuple(each.name for each in cluster.nodes if each.online and not each.is_remote_kind))[0]


def read_settings(root: Root | None, nodes: tuple[str, ...]) -> tuple[Settings, list[str]]:
    """Return the settings of the node `root`, or the defaults, and the assumptions."""
    if root is None:
        text = f"ha.cf has its defaults: one vote for each node, no tie-breaker, deadtime {Timing().deadtime_ms} ms"
        return Settings(dict.fromkeys(map(node_key, nodes), 1), Timing()), [text]
    try:
        ha_cf, apphbd = node_config.load(root), read_apphbd_settings(root)
        corosync = _vote_quorum(root, ha_cf) if ha_cf.cluster_layer == "corosync" else None
    except (HaCfError, ConfigError) as error:
        raise ClientError(Exit.CONFIGURATION, f"cannot read this node's votes and times: {error}") from error
    membership = try_ask(root, "ccm", GetMembership(), MembershipEvent)
    view = None if membership is None else membership.view
    settings = settings_of(ha_cf, apphbd.watchdog_timeout_ms, corosync, nodes, view)
    return settings, [f"{settings.arbiter} is reachable"] if settings.has_tie_breaker else []


def settings_of(
    ha_cf: HaCf, watchdog_timeout_ms: int, corosync: VoteQuorum | None, nodes: tuple[str, ...], view: View | None = None
) -> Settings:
    """Return the settings of a node with this ha.cf, in a cluster that also has `nodes`.

    The votes in its `view` count first, because ha.cf does not follow when nodes are added or deleted.
    """
    timing = Timing(
        deadtime_ms=ha_cf.deadtime_ms,
        tie_breaker_wait_ms=ha_cf.tie_breaker_wait_ms,
        watchdog_timeout_ms=watchdog_timeout_ms,
    )
    live = {} if view is None else view.votes
    votes = {name: ha_cf.weights.get(name, 1) for name in (*(live or ha_cf.nodes), *map(node_key, nodes))} | live
    return Settings(votes, timing, ha_cf.has_tie_breaker, corosync)


def _vote_quorum(root: Root, ha_cf: HaCf) -> VoteQuorum:
    """Return the options in corosync.conf. Raises ConfigError. As in corosync, `auto_tie_breaker` ends `two_node`."""
    keys = conf.keys(root)
    if ha_cf.has_tie_breaker or keys.get("quorum.auto_tie_breaker", "0") == "0":
        return VoteQuorum(two_node=conf.load(root).two_node)
    names = {str(node_id): name for name, node_id in sorted(ha_cf.node_ids.items(), key=lambda pair: pair[1])}
    rule = keys.get("quorum.auto_tie_breaker_node", "lowest")
    ids = {"lowest": list(names)[:1], "highest": list(names)[-1:]}.get(rule) or rule.split()
    return VoteQuorum(tie_winners=tuple(names[node_id] for node_id in ids if node_id in names))
