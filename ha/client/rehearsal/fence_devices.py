# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads what the CIB does not say about fence devices: the metadata of their agents."""

from __future__ import annotations

from ha.config.agent_files import AgentFiles
from ha.config.agent_metadata import Agent, AgentError
from ha.root import Root
from ha.stonith.model.agent_metadata import MetadataError, parse_metadata
from ha.stonith.model.configuration import Configuration
from ha.stonith.model.execution import FenceMetadata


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
