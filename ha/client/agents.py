# SPDX-License-Identifier: GPL-2.0-or-later
"""The agents that are installed on this node. No cluster needs to run. All functions raise ClientError."""

from __future__ import annotations

from msgspec import Struct
from msgspec.structs import replace

from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.config.agents import CLASSES, Action, Agent, AgentError, Catalog, Metadata, Parameter, installed_catalog
from ha.config.spelling import did_you_mean, nearest
from ha.lib.fence_packages import install_remedy
from ha.root import Root

USUAL_CLASSES = ("ocf", "stonith", "systemd", "lsb", "heartbeat")
"""Without `service`, which only repeats systemd and lsb."""


class InstalledAgent(Struct, frozen=True):
    name: str
    """The full name, such as ocf:heartbeat:IPaddr2."""
    short_name: str
    """The shortest name that means this agent."""


class AgentDescription(Struct, frozen=True):
    name: str
    summary: str
    description: str
    parameters: tuple[Parameter, ...]
    actions: tuple[Action, ...]


def list_agents(root: Root, wanted: str = "") -> list[InstalledAgent]:
    """Return the installed agents. `wanted` is a class, CLASS:PROVIDER, or part of a name in any case."""
    catalog = installed_catalog(root)
    agent_class, _, rest = wanted.partition(":")
    if agent_class in CLASSES:
        found = [each for each in catalog.agents(agent_class) if str(each).startswith(f"{agent_class}:{rest}")]
    else:
        everything = (each for name in USUAL_CLASSES for each in catalog.agents(name))
        found = [each for each in everything if wanted.lower() in str(each).lower()]
    return [InstalledAgent(str(each), _short_name(each, catalog)) for each in found]


def describe(root: Root, name: str) -> AgentDescription:
    """Return the metadata of the agent with this short or full name."""
    agent, found = metadata_of(root, name)
    return AgentDescription(str(agent), found.summary, found.description, found.parameters, found.actions)


def metadata_of(root: Root, name: str) -> tuple[Agent, Metadata]:
    """Return the installed agent with this short or full name, and all that is known about it."""
    catalog = installed_catalog(root)
    with ClientError.wrapping(AgentError, Exit.USAGE):
        agent = catalog.resolve(name)
    if not catalog.has(agent):
        if remedy := install_remedy(agent.type):
            raise ClientError(Exit.NO_SUCH_OBJECT, f"agent {name!r} is not installed", remedy)
        suggestion = catalog.nearest(agent) or nearest(name, (each.type for each in catalog.agents("stonith")))
        raise ClientError(Exit.NO_SUCH_OBJECT, f"agent {name!r} is not installed", did_you_mean(suggestion))
    with ClientError.wrapping(AgentError, Exit.ERROR):
        return agent, replace(catalog.metadata(agent), actions=catalog.advised_actions(agent))


def _short_name(agent: Agent, catalog: Catalog) -> str:
    try:
        return agent.type if catalog.resolve(agent.type) == agent else str(agent)
    except AgentError:
        return str(agent)  # the bare name is ambiguous
