# SPDX-License-Identifier: GPL-2.0-or-later
"""List this node's agent classes, providers and agents, and print their metadata. No running cluster is needed."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterable
from pathlib import Path

from ha.cli.compat.crm_resource.session import CommandError, Session
from ha.cli.render import option_lists
from ha.client.exit_codes import Exit
from ha.config.agent_files import CLASSES, AgentFiles
from ha.config.agent_metadata import Agent, AgentError
from ha.lib.fence_packages import with_package
from ha.runner.places import AgentPlaces, find, list_providers

STANDARDS = ("lsb", "ocf", "service", "stonith", "systemd")
"""Pacemaker's classes. The class heartbeat works too but is not listed: pcs looks for a short name such as IPaddr in
every listed class, and would find both the OCF agent and the haresources script of that name."""


def ocf_providers(session: Session) -> list[str]:
    return list_providers(AgentPlaces.choose(session.root).ocf)


def alternatives(session: Session) -> list[str]:
    """Return the providers that have the agent of --list-ocf-alternatives."""
    wanted, ocf = session.options.list_ocf_alternatives, AgentPlaces.choose(session.root).ocf
    found = [provider for provider in list_providers(ocf) if find(ocf, wanted, provider)]
    if not found:
        raise CommandError(Exit.NO_SUCH_OBJECT, f"no provider has an agent {wanted!r}")
    return found


def of_class(session: Session) -> list[str]:
    """Return the names of the installed agents that --list-agents CLASS[:PROVIDER] selects."""
    agent_class, _, provider = session.options.list_agents.partition(":")
    if agent_class not in CLASSES:
        raise CommandError(Exit.ERROR, f"unknown class {agent_class!r}", "see --list-standards")
    installed = AgentFiles(session.root).installed(agent_class)
    found = sorted({each.type for each in installed if not provider or each.provider in ("", provider)})
    if not found:
        raise CommandError(Exit.ERROR, f"no agents of {session.options.list_agents} are installed")
    return found


def show_metadata(session: Session) -> None:
    print(metadata(session), end="")


def metadata(session: Session) -> str:
    """Return the metadata XML of the agent that --show-metadata CLASS[:PROVIDER]:TYPE names."""
    parts = session.options.show_metadata.split(":")
    if len(parts) not in (2, 3):
        raise CommandError(Exit.NO_SUCH_OBJECT, "name the agent as CLASS:TYPE or CLASS:PROVIDER:TYPE")
    agent, files = Agent(parts[0], parts[1] if len(parts) == 3 else "", parts[-1]), AgentFiles(session.root)
    try:
        return files.metadata_xml(agent)
    except AgentError as error:
        raise CommandError(Exit.ERROR if files.has(agent) else Exit.NO_SUCH_OBJECT, str(error)) from error


def agent_path(
    session: Session, agent_class: str, provider: str, agent_type: str, *, code: int = Exit.NOT_INSTALLED
) -> Path:
    """Return the agent's executable. Raises CommandError with `code` if this node has none."""
    agent = Agent(agent_class, provider, agent_type)
    path = AgentFiles(session.root).path(agent)
    if path is None:
        raise CommandError(code, with_package(f"agent {agent} is not installed on this node", agent_type))
    return path


def _one_per_line(find: Callable[[Session], Iterable[str]]) -> Callable[[Session], None]:
    """Return the command that prints the names which `find` returns."""
    return lambda session: sys.stdout.writelines(f"{name}\n" for name in find(session))


list_standards = _one_per_line(lambda _: STANDARDS)
list_ocf_providers = _one_per_line(ocf_providers)
list_alternatives = _one_per_line(alternatives)
list_agents = _one_per_line(of_class)


def list_options(session: Session) -> None:
    """Print the options that a resource has whatever its agent."""
    print(*option_lists.as_lines(session.options.list_options, shows_all=session.options.all), sep="\n")
