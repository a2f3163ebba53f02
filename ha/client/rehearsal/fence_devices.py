# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads what the CIB does not say about fence devices: stonithd's status, and the metadata of their agents."""

from __future__ import annotations

import time

import msgspec
from lxml import etree
from lxml.etree import _Element as Element

from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.fence_state.reading import status as stonithd_status
from ha.config.agent_files import AgentFiles
from ha.config.agent_metadata import Agent, AgentError
from ha.root import Root
from ha.stonith.model.agent_metadata import MetadataError, parse_metadata
from ha.stonith.model.configuration import Configuration, ConfigurationError, parse_configuration
from ha.stonith.model.execution import FenceMetadata
from ha.stonith.model.watchdog_reliance import why_no_peer_relies
from ha.stonith.msg import FencingStatus


def fencing_of(cib: Element) -> Configuration:
    """Return the devices and options as stonithd reads them. Raises ClientError."""
    section = cib.find("configuration")
    with ClientError.wrapping(ConfigurationError, Exit.DATA_ERROR, "the CIB cannot be used: "):
        return parse_configuration(etree.tostring(cib if section is None else section), int(time.time()))


def fencing_status(
    root: Root, rehearsed: Configuration, replaced: Configuration | None
) -> tuple[FencingStatus | None, list[str]]:
    """Return stonithd's status, and the assumptions. `replaced` is the live configuration, if a file is rehearsed."""
    if not rehearsed.options.enabled:
        return None, []
    try:
        status = stonithd_status(root)
    except ClientError as error:
        return None, [f"no test of a fence device has failed, although stonithd could not be asked: {error}"]
    if replaced is not None and _watchdog_settings(replaced) != _watchdog_settings(rehearsed):
        return msgspec.structs.replace(status, nodes=[], watchdogs={}), []  # the nodes report for the old settings
    return status, []


def _watchdog_settings(configuration: Configuration) -> tuple[int, frozenset[str]]:
    """Return the wait, and the nodes that the configuration leaves out of self-fencing."""
    wait_ms = configuration.options.watchdog_wait_ms
    nodes = configuration.targets if wait_ms else ()
    return wait_ms, frozenset(node for node in nodes if why_no_peer_relies(configuration, node, peers_have_quorum=True))


def fence_agents(root: Root, configuration: Configuration) -> dict[str, FenceMetadata]:
    """Return the metadata of each device's agent. Like stonithd, the rehearsal goes on without unreadable metadata."""
    agents = {device.agent for device in configuration.devices.values() if configuration.options.enabled}
    files = AgentFiles(root)
    return {name: _metadata(files, Agent("stonith", "", name)) for name in sorted(agents)}


def _metadata(files: AgentFiles, agent: Agent) -> FenceMetadata:
    if files.path(agent) is None:
        return FenceMetadata(reason="the agent is a plug-in, or is not installed")
    try:
        found = parse_metadata(files.metadata_xml(agent).encode())
    except (AgentError, MetadataError) as error:
        return FenceMetadata(reason=str(error))
    return FenceMetadata(
        parameters=found.parameters, actions=found.actions, unfences=found.unfences, on_target=found.on_target
    )
