# SPDX-License-Identifier: GPL-2.0-or-later
"""The catalog of agents: what a short name means, which agents are installed, and their metadata.

The catalog does no I/O itself. It asks its source, at most once for each agent.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from typing import Protocol

from msgspec.structs import replace

from ha.config.agent_cache import CachedAgentFiles
from ha.config.agent_files import CLASSES, METADATA_TIMEOUT_S
from ha.config.agent_metadata import Action, Agent, AgentError, Metadata, Parameter, read_metadata
from ha.config.spelling import did_you_mean, nearest
from ha.lib.fence_packages import with_package
from ha.lrm.model.stop_limits import advised_timeout_s
from ha.lrm.model.units import SUFFIXES as UNIT_SUFFIXES
from ha.lrm.model.units import UNIT_CLASSES
from ha.root import Root

__all__ = ["CLASSES", "Action", "Agent", "AgentError", "Catalog", "Metadata", "Parameter", "installed_catalog"]

FOREIGN_CLASSES = ("upstart", "nagios")
"""Valid in a CIB, although lrmd cannot run them."""
DEFAULT_PROVIDER = "heartbeat"
FENCE_PREFIXES = ("fence_", "external/")
PARALLEL_READS = 8
QUICK_TIMEOUT_S = 2
_VARIABLE = re.compile(r"OCF_RESKEY_(CRM_meta_)?(\w+)")


class AgentSource(Protocol):
    """Where a catalog finds agents. `AgentFiles` documents the methods."""

    def installed(self, agent_class: str) -> list[Agent]: ...
    def has(self, agent: Agent) -> bool: ...
    def script(self, agent: Agent) -> str: ...
    def metadata_xml(self, agent: Agent) -> str: ...
    def command_to_disable(self, agent: Agent) -> str: ...
    def stop_limit_ms(self, agent: Agent) -> int | None: ...


class Catalog:
    def __init__(self, source: AgentSource) -> None:
        self._source = source
        self._by_class: dict[str, list[Agent]] = {}
        self._has: dict[Agent, bool] = {}
        self._nearest: dict[Agent, str] = {}
        self._metadata: dict[Agent, Metadata | AgentError] = {}
        self._stop_limits: dict[Agent, int | AgentError | None] = {}

    def agents(self, agent_class: str) -> list[Agent]:
        """Return the installed agents of one class, sorted."""
        if agent_class not in self._by_class:
            self._by_class[agent_class] = self._source.installed(agent_class)
        return self._by_class[agent_class]

    def has(self, agent: Agent) -> bool:
        """Return True if the agent is installed."""
        if agent not in self._has:
            self._has[agent] = self._source.has(agent)
        return self._has[agent]

    def resolve(self, name: str) -> Agent:
        """Return the agent that TYPE, CLASS:TYPE or ocf:PROVIDER:TYPE means, whether it is installed or not.

        A bare `fence_*` or `external/*` is a fence agent, and a name such as `nginx.service` is a systemd unit. Any
        other bare name is an OCF agent: of the provider heartbeat, unless only another provider has it.
        Raises AgentError for an invalid or ambiguous name.
        """
        agent_class, colon, rest = name.partition(":")
        if not colon and name.endswith(UNIT_SUFFIXES) and not self.has(self._ocf_agent(name)):
            agent_class, rest = "systemd", name
        elif not colon:
            agent_class, rest = "stonith" if name.startswith(FENCE_PREFIXES) else "ocf", name
        if agent_class not in (*CLASSES, *FOREIGN_CLASSES):
            text = f"invalid agent {name!r}: expected one of the classes {', '.join(CLASSES)} before the colon"
            raise AgentError(text, did_you_mean(f"ocf:{name}" if self.has(Agent("ocf", agent_class, rest)) else ""))
        parts = rest.split(":", 1) if agent_class == "ocf" else [rest]
        if not all(parts):
            raise AgentError(
                f"invalid agent {name!r}: expected a name such as IPaddr2, ocf:pacemaker:ping or lsb:nginx"
            )
        if len(parts) == 2:
            return Agent("ocf", *parts)
        return self._ocf_agent(rest) if agent_class == "ocf" else Agent(agent_class, "", rest)

    def metadata(self, agent: Agent) -> Metadata:
        """Return the agent's metadata. Raises AgentError if the agent is missing or its metadata is unusable."""
        self.load([agent])
        found = self._metadata[agent]
        if isinstance(found, AgentError):
            raise AgentError(str(found))
        return found

    def advised_actions(self, agent: Agent) -> tuple[Action, ...]:
        """Return the actions of the agent's metadata, or none if there is no metadata: validation reports why.

        The timeout of a unit's stop follows from systemd's limit, if that is known.
        """
        actions, limit_ms = self.known_metadata(agent).actions, self.stop_limit_ms(agent)
        if not isinstance(limit_ms, int):
            return actions
        timeout = f"{advised_timeout_s(limit_ms)}s"
        return tuple(replace(each, timeout=timeout) if each.name == "stop" else each for each in actions)

    def stop_limit_ms(self, agent: Agent) -> int | AgentError | None:
        """Return the TimeoutStopSec of a service, or why systemd cannot tell it. Any other agent has None."""
        if agent.agent_class in UNIT_CLASSES and agent not in self._stop_limits:
            try:
                self._stop_limits[agent] = self._source.stop_limit_ms(agent)
            except AgentError as error:
                self._stop_limits[agent] = error
        return self._stop_limits.get(agent)

    def known_metadata(self, agent: Agent) -> Metadata:
        """Return the agent's metadata, or empty metadata if there is none: validation reports why."""
        self.load([agent])
        found = self._metadata[agent]
        return found if isinstance(found, Metadata) else Metadata()

    def command_to_disable(self, agent: Agent) -> str:
        """Return the command that keeps the agent's service from starting at boot, or "" if it does not start then."""
        return self._source.command_to_disable(agent)

    def load(self, agents: Iterable[Agent]) -> None:
        """Read the metadata of several agents in parallel, which is faster than asking for one after the other."""
        missing = [agent for agent in dict.fromkeys(agents) if agent not in self._metadata]
        if missing:
            with ThreadPoolExecutor(PARALLEL_READS) as pool:
                self._metadata.update(zip(missing, pool.map(self._read, missing), strict=True))

    def nearest(self, agent: Agent) -> str:
        """Return the name of the installed agent that is most like a missing one, or ""."""
        if agent not in self._nearest:
            same_type = [each for name in CLASSES for each in self.agents(name) if each.type == agent.type]
            same_class = self.agents(agent.agent_class)
            like = nearest(agent.type, {each.type for each in same_class})
            candidates = same_type or [each for each in same_class if each.type == like]
            best = min(candidates, key=lambda each: each.provider != agent.provider, default=None)
            self._nearest[agent] = "" if best is None else str(best)
        return self._nearest[agent]

    def _ocf_agent(self, name: str) -> Agent:
        default = Agent("ocf", DEFAULT_PROVIDER, name)
        others = [] if self.has(default) else [each for each in self.agents("ocf") if each.type == name]
        if len(others) > 1:
            raise AgentError(f"ambiguous agent {name!r}: ", f"write {' or '.join(map(str, others))}")
        return others[0] if others else default

    def _read(self, agent: Agent) -> Metadata | AgentError:
        if not self.has(agent):
            return AgentError(with_package(f"agent {agent} is not installed on this node", agent.type))
        try:
            metadata = read_metadata(self._source.metadata_xml(agent).encode())
            variables = _VARIABLE.findall(self._source.script(agent)) if agent.agent_class == "ocf" else []
        except AgentError as error:
            return AgentError(f"cannot read the metadata of {agent}: {error}")
        declared = {parameter.name for parameter in metadata.parameters}
        return replace(
            metadata,
            undeclared_parameters=frozenset(name for meta, name in variables if not meta) - declared,
            meta_attributes=frozenset(name for meta, name in variables if meta),
        )


def installed_catalog(root: Root, *, quick: bool = False) -> Catalog:
    """Return the catalog of the agents that are installed on this node.

    A `quick` catalog trusts the metadata cache, and waits only briefly for an agent that is not in it. Any other
    catalog asks the agents, and refreshes the cache.
    """
    return Catalog(CachedAgentFiles(root, QUICK_TIMEOUT_S if quick else METADATA_TIMEOUT_S, trusts_cache=quick))


def unattended_catalog(root: Root) -> Catalog:
    """Return the catalog for a check that repeats by itself. It asks only the agents without metadata in the cache."""
    return Catalog(CachedAgentFiles(root, METADATA_TIMEOUT_S, trusts_cache=True, retries=True))
