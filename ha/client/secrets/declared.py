# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the parameters that agents declare secret, from their metadata and from the operation history."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

from lxml.etree import _Element as Element

from ha.config.agent_files import AgentFiles
from ha.config.agents import Agent, AgentError, Catalog, installed_catalog
from ha.root import Root

RETRY_TIMEOUT_S = 5
"""The wait for an agent that did not answer the quick catalog. On a busy node, its secrets would be shown otherwise."""


class DeclaredSecrets:
    """Asks each of a node's agents at most once for its secret parameters. Without `root`, no agent is asked."""

    def __init__(self, root: Root | None) -> None:
        self._catalogs: tuple[Catalog, ...] = ()
        if root is not None:
            self._catalogs = (installed_catalog(root, quick=True), Catalog(AgentFiles(root, RETRY_TIMEOUT_S)))

    def of(self, *parts: Element) -> frozenset[str]:
        """Return the names that are secret for some resource in these parts of CIBs.

        A name then counts for all resources, since groups, clones and templates pass their parameters on.
        """
        recorded = (done.get("op-secure-params", "") for part in parts for done in part.iter("lrm_rsc_op"))
        names = {name for text in recorded for name in text.split()}
        agents = {agent for part in parts for agent in _agents(part)} if self._catalogs else set()
        for catalog in self._catalogs:
            catalog.load(agents)
            for agent in sorted(agents):
                with contextlib.suppress(AgentError):  # validation reports it; here the parameters' names must decide
                    names |= catalog.metadata(agent).secret_parameters
                    agents.remove(agent)
        return frozenset(names)


def declared_secrets(root: Root | None, *parts: Element) -> frozenset[str]:
    """Return `DeclaredSecrets.of` for a single use."""
    return DeclaredSecrets(root).of(*parts)


def _agents(part: Element) -> Iterator[Agent]:
    """Yield the agents that have metadata of their own, of the resources in `part` that may have parameters."""
    for resource in part.iter("primitive", "template"):
        holders = (resource, *resource.iterancestors("group", "clone", "master", "bundle"))
        if resource.tag == "primitive" and not any(each.find(".//instance_attributes") is not None for each in holders):
            continue
        templates = resource.getroottree().iter("template") if resource.get("template") else ()
        named = next((each for each in templates if each.get("id") == resource.get("template")), resource)
        if named.get("class") in ("ocf", "stonith"):
            yield Agent(named.get("class", ""), named.get("provider", ""), named.get("type", ""))
