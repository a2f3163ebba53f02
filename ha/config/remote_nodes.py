# SPDX-License-Identifier: GPL-2.0-or-later
"""The remote and guest nodes that a configuration defines, by the scheduler's rules."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Literal, NamedTuple

from ha.cib.language.element import Element, children
from ha.cib.language.references import References
from ha.config.agent_metadata import Agent

REMOTE = Agent("ocf", "pacemaker", "remote")


class DefinedNode(NamedTuple):
    """A node that exists because of a resource: its connection, or the resource that runs the guest."""

    name: str
    kind: Literal["remote", "guest"]
    resource: Element


def is_connection(element: Element) -> bool:
    """Return True for a primitive that names the agent ocf:pacemaker:remote itself, and not by a template."""
    agent = Agent(*(element.get(name) or "" for name in ("class", "provider", "type")))
    return element.tag == "primitive" and agent == REMOTE


def defined_nodes(configuration: Element) -> Iterator[DefinedNode]:
    """Yield the nodes in the order of their resources. Those of bundles are left out."""
    resolve = References(configuration).resolve
    for resource in configuration.findall("resources/*"):
        if is_connection(resource):
            yield DefinedNode(resource.get("id") or "", "remote", resource)
            continue
        members = children(resource, "primitive") if resource.tag == "group" else [resource]
        for primitive in (each for each in members if each.tag == "primitive"):
            pairs = map(resolve, primitive.findall("meta_attributes/nvpair"))
            names = [pair.get("value") for pair in pairs if pair is not None and pair.get("name") == "remote-node"]
            if names and names[-1]:
                yield DefinedNode(names[-1], "guest", primitive)


def bare_host(address: str) -> str:
    """Return a remote node's address without the brackets that people put around IPv6, which no resolver takes."""
    return address[1:-1] if address.startswith("[") and address.endswith("]") else address
