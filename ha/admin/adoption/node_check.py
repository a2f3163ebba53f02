# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks one node's files, programs and agents before a move."""

from __future__ import annotations

import os
from collections.abc import Iterator
from typing import get_args

from lxml.etree import _Element as Element

from ha import node_config
from ha.admin import pacemaker_unit
from ha.admin.adoption import dlm, outages
from ha.admin.adoption.differences import of_remarks
from ha.admin.adoption.model import MANUAL, Concern, Manager, Membership, NodeReport, blocker, difference
from ha.admin.adoption.sbd.facts import read_sbd_facts
from ha.admin.kit import systemd
from ha.admin.kit.cib_text import parsed, view
from ha.cib.io.pacemaker_folder import FOLDER
from ha.cib.language.node_names import node_key
from ha.client.check import examination
from ha.client.fence_state.prediction import Fencer
from ha.client.fence_state.reported import fencing_of
from ha.client.rehearsal.fence_devices import fence_agents
from ha.client.source import dlm as dlm_source
from ha.config.agent_files import AgentFiles
from ha.config.agent_metadata import Agent
from ha.config.convert import way_back
from ha.config.validation.finding import Kind
from ha.corosync.io import conf
from ha.corosync.model import votequorum
from ha.crm.model.takeover import detection_skew_ms
from ha.heartbeat.model.ha_cf import HaCfError
from ha.lib.environment.files import read_environment
from ha.lib.environment.settings import value_of
from ha.lib.saved_text import ConfigError
from ha.lib.whole_file import config_text
from ha.pe.core.configuration.operations import parameters
from ha.pe.model.cluster import Cluster, Resource
from ha.pe.view import primitives
from ha.remote.model.channel import DEFAULT_PORT
from ha.rmd.io.configuration import read_settings as read_rmd_settings
from ha.rmd.io.mode import cluster_layer
from ha.root import Root

CERTIFICATES = ("PCMK_ca_file", "PCMK_cert_file", "PCMK_key_file")
_OWN_CODES = {"gnutls", "remote-key", "timing", "environment", "tie-breaker", "worker", "no-fence-device", "check"}
_OWN_CODES |= {"order-cycle", *get_args(Kind)}
"""Release 0.3.0 reports the other findings of `ha config check` as "files" or "cib", and a code never changes."""


def report(root: Root, target: Manager, name: str, data: bytes) -> NodeReport:
    """Check the node that is called `name` in the CIB `data` for a move to `target`."""
    cluster, membership = view(data), _membership(root)
    concerns = [*_system(root, target), *_dlm(root, target, cluster), *_remote_settings(root, cluster)]
    if cluster_layer(root) != "corosync":
        concerns.append(_other_layer(root, target))
    elif target == "Heartbeat":
        concerns += [*_findings(root, data, cluster), *_own_name(root, name), *_agents(root, name, cluster)]
        is_pair = membership is not None and membership.has_two_node
        concerns += [*_fencing(root, name, parsed(data), cluster, is_pair=is_pair), *_shutdown(root, cluster)]
    else:
        concerns += _way_back(root, data)
    return NodeReport(concerns=tuple(concerns), membership=membership, sbd=read_sbd_facts(root))


def _system(root: Root, target: Manager) -> Iterator[Concern]:
    if not systemd.is_booted(root):
        yield blocker("systemd", "systemd does not run", f"move the cluster by hand, as {MANUAL} describes")
    elif systemd.show(systemd.PACEMAKER, "UnitFileState").startswith("masked"):
        yield blocker("systemd", "pacemaker.service is masked", "systemctl unmask pacemaker")
    is_installed = root.path(FOLDER).is_dir() and any(root.path(each).exists() for each in pacemaker_unit.PACKAGED)
    if target == "Pacemaker" and not is_installed:
        yield blocker("pacemaker", "Pacemaker is not installed", "install its daemons and its command-line tools")


def _other_layer(root: Root, target: Manager) -> Concern:
    if target == "Pacemaker":
        return blocker("layer", "the node runs on the built-in cluster layer", f"follow the steps for that in {MANUAL}")
    remedy = f"write the one line `cluster_layer corosync` into {root.ha_cf}"
    return blocker("layer", "Heartbeat would start on its built-in cluster layer, and not on corosync", remedy)


def _findings(root: Root, data: bytes, cluster: Cluster) -> Iterator[Concern]:
    """Yield the findings of `ha config check`. A mistake in the CIB does not block, since Pacemaker has it too."""
    for each in examination.before_start(root, data, cluster):
        concern = blocker if each.severity == "error" else difference
        code = each.code if each.code in _OWN_CODES else "files"
        yield concern(code, each.text, each.remedy or "correct the file", each.subjects)
    for each in examination.cib_findings(root, data, cluster):
        if each.code != "no-fencing":  # `differences` has this with the length of the takeover grace
            yield difference(each.code if each.code in _OWN_CODES else "cib", each.text, each.remedy, each.subjects)


def _own_name(root: Root, name: str) -> Iterator[Concern]:
    try:
        own = node_config.node_name(root)
    except HaCfError:
        return  # `_findings` has the cause
    if own != name:
        remedy = f"add `name: {name}` to its entry in corosync.conf, and check that ssh reaches the right machine"
        yield blocker("node-names", f"Heartbeat would call the node {own}, and Pacemaker calls it {name}", remedy)


def _membership(root: Root) -> Membership | None:
    try:
        ha_cf, settings, keys = node_config.load(root), conf.load(root), conf.keys(root)
    except (HaCfError, ConfigError):
        return None  # `_findings` has the cause
    return Membership(
        size=len(ha_cf.nodes), has_two_node=settings.two_node, has_quorum_device=settings.device is not None,
        skew_ms=detection_skew_ms(ha_cf.deadtime_ms, ha_cf.tie_breaker_wait_ms),
        waits_for_all=votequorum.waits_for_all(keys), starts_with_half=votequorum.starts_with_half(keys, settings),
        keeps_minority=votequorum.keeps_minority(keys, settings),
    )  # fmt: skip


def _fencing(root: Root, name: str, cib: Element, cluster: Cluster, *, is_pair: bool) -> Iterator[Concern]:
    fencing = fencing_of(cib)
    metadata = fence_agents(root, fencing)
    yield from outages.of_fence_agents(fencing.devices.values(), metadata)
    if is_pair and cluster.fencing_enabled:
        yield from outages.of_survivor(name, cluster, Fencer(cib, cluster.now, metadata=metadata, is_pair=True))


def _shutdown(root: Root, cluster: Cluster) -> Iterator[Concern]:
    try:
        leave_timeout_ms = read_rmd_settings(root).leave_timeout_ms
    except ConfigError:
        return  # `_findings` has the cause
    yield from outages.of_shutdown(cluster, leave_timeout_ms)


def _dlm(root: Root, target: Manager, cluster: Cluster) -> Iterator[Concern]:
    paths = (dlm_source.CONF, dlm_source.PID_FILE)
    if dlm_source.dlm_resources(cluster) or any(os.path.exists(root.path(path)) for path in paths):
        try:
            yield from dlm.concerns(config_text(root.path(dlm_source.CONF)), target, dlm_source.own_program())
        except ConfigError as error:
            yield blocker(dlm.CODE, str(error), "correct the file, which names DLM's fence program")


def _remote_settings(root: Root, cluster: Cluster) -> Iterator[Concern]:
    connections = [node.remote for node in cluster.nodes if node.remote is not None]
    variables = read_environment(root).variables
    if connections and (names := [name for name in CERTIFICATES if value_of(variables, name)]):
        yield blocker(
            "remote-certificates", f"Pacemaker connects to remote nodes with certificates ({', '.join(names)}), and "
            "Heartbeat only with the pre-shared key", "give all hosts the key of `ha keys remote`, remove those "
            "settings on all hosts, and restart the daemons that run with them", names,
        )  # fmt: skip
    port = value_of(variables, "PCMK_remote_port")
    for each in connections if port not in ("", str(DEFAULT_PORT)) else ():
        if not parameters(each, None).get("port"):
            text = f"only Pacemaker reads PCMK_remote_port, so the port of the remote node {each.id} would change"
            yield blocker("remote-port", text, "give its connection the parameter `port`", [each.id])


def _way_back(root: Root, data: bytes) -> Iterator[Concern]:
    found = way_back.examine(root, data)
    yield from of_remarks(found.obstacles, "cib", blocks=True)
    yield from of_remarks(found.remarks, "no-effect", blocks=False)


def _agents(root: Root, name: str, cluster: Cluster) -> Iterator[Concern]:
    files = AgentFiles(root)
    for each in primitives(cluster.resources):
        agent, is_here = _agent(each), any(node_key(node.name) == name for node in each.active)
        # A unit can be generated or transient, and then has no file.
        is_checked = agent.agent_class not in ("systemd", "service") and not each.is_remote_connection
        if is_here and is_checked and not files.has(agent):
            text = f"{each.xml_id} is running, and Heartbeat cannot run its agent {agent}"
            yield blocker(
                "agent", text, "install the agent, or replace it by one that `ha agent list` shows", [each.xml_id]
            )


def _agent(primitive: Resource) -> Agent:
    return Agent(*(primitive.xml.get(name) or "" for name in ("class", "provider", "type")))
