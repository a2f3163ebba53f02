# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the deliberate differences from Pacemaker that can cost this cluster an outage.

docs/reference/compatibility.md lists all differences. A finding's code is the difference's name there, unless it
has none, or release 0.3.0 has reported it under another code.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping

from lxml import etree
from lxml.etree import _Element as Element

from ha.admin.adoption.model import Concern, Membership, difference
from ha.cib.language import scores
from ha.cib.language.options import ClusterOptions
from ha.client.fence_state.prediction import Fencer
from ha.client.proposals import enumerate_names
from ha.crm.model.configuration import read_configuration
from ha.crm.model.recovery import verdict
from ha.crm.model.status import NodeRecord
from ha.crm.model.two_nodes import committed_policy
from ha.pe.core.constraints.section import read_constraints
from ha.pe.model.cluster import Cluster, Resource
from ha.pe.model.enums import Discovery
from ha.pe.view import disabled, primitives, view_of
from ha.stonith.model.device import Device
from ha.stonith.model.execution import FenceMetadata

WRITING_AGENTS = ("podman-etcd", "rabbitmq-cluster")
"""Agents that keep their state in the configuration, as those of most promotable clones do."""
GO_ON = "make sure that the other nodes are off, and run: ha membership go-on-without NODE"
CONFIRM = "make sure that the lost node is off, and run: ha fencing confirm NODE"


def of_cluster(cib: Element, cluster: Cluster, membership: Membership | None) -> Iterator[Concern]:
    """Yield the findings that follow from the CIB and from corosync's quorum, if that is known."""
    if membership is not None:
        if cluster.fencing_enabled:
            yield from _startup_fencing(cluster, membership)
        else:
            yield from _without_fencing(cib, cluster, membership)
        yield from _writes(cluster, membership)
        yield from _quorum_device(cluster, membership)
        yield from _too_few_votes(cluster, membership)
    yield from _dummy_devices(cluster)
    yield from _unprobed_migrations(view_of(etree.tostring(cib), cluster.now))


def of_survivor(name: str, cluster: Cluster, fencer: Fencer) -> Iterator[Concern]:
    """Yield a finding if this node of a pair with fencing stops its resources when it cannot fence its peer."""
    is_kept_by_policy = cluster.options.no_quorum_policy in ("freeze", "ignore")
    if not (is_kept_by_policy or fencer.ends_machine(name)):
        remedy = "add a quorum device, or fence only with devices that switch the power"
        yield difference(
            "quorum-of-two", "this node can be fenced through storage, the network or sbd, so it stops "
            "its resources if it loses its peer and the first attempt to fence that fails. Pacemaker keeps them",
            f"{remedy}. With no-quorum-policy=freeze it keeps them, as before",
        )  # fmt: skip


def of_fence_agents(devices: Iterable[Device], metadata: Mapping[str, FenceMetadata]) -> Iterator[Concern]:
    """Yield a finding for each device whose agent gets the target's id only from Pacemaker 2.1."""
    for device in devices:
        declared = metadata[device.agent].parameters if device.agent in metadata else ()
        if "nodeid" in declared and "nodeid" not in device.parameters:
            yield difference(
                "no-nodeid", f"the agent of {device.id} declares the parameter nodeid, which Heartbeat does not pass",
                "if it needs that, give each node a fence device of its own, and set nodeid there", [device.id],
            )  # fmt: skip


def of_shutdown(cluster: Cluster, leave_timeout_ms: int) -> Iterator[Concern]:
    """Yield a finding if a node with this setting of rmd.cf gives up a shutdown earlier than the operator has asked."""
    option, wanted_ms = ClusterOptions.shutdown_escalation_ms, cluster.options.shutdown_escalation_ms
    if cluster.options.given(option) and wanted_ms > leave_timeout_ms:
        yield difference(
            "stop-before-leaving", f"{option.name} is {wanted_ms / 1000:g} s, but after {leave_timeout_ms / 1000:g} s "
            "of a shutdown the node stops all its resources by itself, even those that have yet to migrate",
            f"add the line `leave_timeout_ms {wanted_ms}` to /etc/ha.d/rmd.cf",
        )  # fmt: skip


def _startup_fencing(cluster: Cluster, membership: Membership) -> Iterator[Concern]:
    is_plain_pair = membership.size == 2 and not (membership.has_quorum_device or membership.starts_with_half)
    needs_all_nodes = membership.waits_for_all or is_plain_pair
    may_start_without_one = cluster.options.no_quorum_policy == "ignore" or not needs_all_nodes
    if membership.size > 1 and may_start_without_one and not cluster.options.startup_fencing:
        yield difference(
            "stored-status", "after all nodes were down, Heartbeat fences an absent node that it last saw as a member, "
            "in spite of startup-fencing=false. Nothing starts until that has worked. Pacemaker starts at once",
            f"if the fence device has no power either, {CONFIRM}",
        )  # fmt: skip


def _without_fencing(cib: Element, cluster: Cluster, membership: Membership) -> Iterator[Concern]:
    configuration = read_configuration(cib.findall("configuration")[0], cluster.now)
    policy = committed_policy(configuration, is_pair=membership.has_two_node)
    settings = verdict.RecoverySettings((configuration,), membership.skew_ms, watchdog_wait_ms=0)
    if policy == "freeze" and configuration.takeover_grace_ms != 0:
        yield difference(
            "no-fencing", "fencing is disabled, and a lost node may keep running its resources, so Heartbeat does not "
            "recover them by itself. Pacemaker recovers them at once", f"configure fencing. Or, each time, {CONFIRM}",
        )  # fmt: skip
    elif grace_ms := verdict.takeover_grace_ms(verdict.Loss(since=0, was_clean=False), NodeRecord(""), settings):
        yield difference(
            "no-fencing", f"fencing is disabled, so Heartbeat waits for a takeover grace of {grace_ms / 1000:g} s "
            "before it recovers the resources of a lost node. Pacemaker recovers them at once",
            "configure fencing, or shorten the timeouts of stops. takeover-grace=0 accepts the risk of split brain",
        )  # fmt: skip
    if membership.has_two_node and configuration.no_quorum_policy != "ignore":
        fate = "stops its own resources" if policy == "stop" else "keeps its own resources"
        risky = ". With no-quorum-policy=ignore it takes over as before, at the risk of split brain"
        yield difference(
            "two-nodes", "with two_node and without fencing, the survivor of two nodes has no quorum under Heartbeat. "
            f"It {fate}, and takes over nothing",
            f"configure fencing or a quorum device{'' if _writers(cluster) else risky}",
        )  # fmt: skip


def _writes(cluster: Cluster, membership: Membership) -> Iterator[Concern]:
    """Yield a finding if agents that change the configuration go on running where that is not possible."""
    if not (writers := _writers(cluster)) or membership.size == 1:
        return
    harm = f"If the agent of {enumerate_names(_ids(writers))} records its state there, it can hang or fail meanwhile"
    if membership.has_two_node and cluster.fencing_enabled:
        remedy = f"add a second fencing level that works when a node has no power. After a failed fencing, {CONFIRM}"
        if any(each.xml.get("type") == "drbd" for each in writers):
            remedy = f"give DRBD's fence-peer handler the option --timeout 86400, so that it waits. Also {remedy}"
        yield difference(
            "change-waits-for-fencing", "on the survivor of two nodes, a change of the configuration waits until the "
            f"peer is fenced, and is refused if that fails. {harm}", remedy, _ids(writers),
        )  # fmt: skip
    elif membership.has_two_node or cluster.options.no_quorum_policy in ("freeze", "ignore"):
        yield difference(
            "no-writes-without-quorum", "under Heartbeat, nodes without quorum cannot change the configuration, even "
            f"while they keep their resources. {harm}",
            f"when that happens, {CONFIRM if membership.has_two_node else GO_ON}", _ids(writers),
        )  # fmt: skip


def _quorum_device(cluster: Cluster, membership: Membership) -> Iterator[Concern]:
    if not membership.has_quorum_device or (cluster.options.fence_absent_peer and membership.size == 2):
        return
    if membership.waits_for_all or cluster.options.no_quorum_policy == "ignore":
        return  # both managers wait, or neither does
    remedy = GO_ON
    if membership.size == 2:
        remedy = f"after the move, run: ha option set {ClusterOptions.fence_absent_peer.name}=true. Or {remedy}"
    yield difference(
        "quorum-device", "if a lone node and the quorum device return after a power cut, that node waits and starts "
        "nothing, because another may have a newer configuration. Pacemaker fences the absent nodes and goes on",
        remedy,
    )  # fmt: skip


def _too_few_votes(cluster: Cluster, membership: Membership) -> Iterator[Concern]:
    """Yield the findings about nodes without a majority, to which corosync gives quorum and Heartbeat does not."""
    if cluster.options.no_quorum_policy == "ignore":
        return
    if membership.keeps_minority:
        yield difference(
            "minority", "corosync.conf lets fewer than half of the nodes keep quorum. Under Heartbeat they lose it, "
            "because they may lack a change of the configuration", f"when that happens, {GO_ON}",
        )  # fmt: skip
    if membership.starts_with_half:
        yield difference(
            "starting-alone", "if only half of the nodes return after a power cut, they wait and start nothing, "
            "because the others may have a newer configuration. Without wait_for_all, Pacemaker goes on",
            f"when that happens, {GO_ON}",
        )  # fmt: skip


def _dummy_devices(cluster: Cluster) -> Iterator[Concern]:
    dummies = (each for each in _enabled(cluster) if each.fence_device and each.xml.get("type") == "fence_dummy")
    if cluster.fencing_enabled and (names := _ids(dummies)):
        yield difference(
            "target-keeps-running", f"fence_dummy ({enumerate_names(names)}) switches nothing off. Heartbeat counts "
            "such a fencing as failed if the node still answers, and does not recover its resources",
            "use a real fence device", names,
        )  # fmt: skip


def _unprobed_migrations(cluster: Cluster) -> Iterator[Concern]:
    """Yield a finding if a probe that is turned off would precede a live migration. Modifies `cluster`."""
    read_constraints(cluster)
    migrating = (each for each in _enabled(cluster) if each.migratable and not each.is_remote_connection)
    if names := _ids(each for each in migrating if not cluster.probe_resources or _has_unprobed_node(each)):
        yield difference(
            "migration-target-is-probed", f"Heartbeat probes the target of a live migration of "
            f"{enumerate_names(names)}, although probes are turned off there. If that probe fails, the resource is "
            "restarted",
            "on each node that may run it and does not, check that this exits with 7: crm_resource --force-check -r ID",
            names,
        )  # fmt: skip


def _has_unprobed_node(resource: Resource) -> bool:
    unprobed = (each for each in (*resource.locations, *resource.top.locations) if each.discovery is Discovery.NEVER)
    return any(place.score > -scores.INFINITY for each in unprobed for place in each.candidates)


def _writers(cluster: Cluster) -> list[Resource]:
    """Return the resources whose agents may change the configuration."""
    return [each for each in _enabled(cluster) if each.promotable or each.xml.get("type") in WRITING_AGENTS]


def _enabled(cluster: Cluster) -> Iterator[Resource]:
    return (each for each in primitives(cluster.resources) if not (each.removed or disabled(each)))


def _ids(resources: Iterable[Resource]) -> list[str]:
    return sorted({each.xml_id for each in resources})
