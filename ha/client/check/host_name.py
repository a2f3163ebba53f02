# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds a node whose machine has the name of another node, as after two addresses were swapped in `init --all`.

A node's name need not be its host name. But fence devices are configured by the names that the operator knows the
machines by, so with swapped names the cluster switches off a healthy machine, and takes the lost one for fenced.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator

from ha.client.problems import Problem, warning


def swapped_name(node: str, host_name: str, nodes: Collection[str]) -> Iterator[Problem]:
    """Yield a warning if the host name of the node's machine, with or without its domain, is only another node's."""
    names = (host_name.lower(), host_name.lower().partition(".")[0])
    other = next((each for each in names if each in nodes), "")
    if other and node not in names:
        text = (
            f"the machine of node {node} is called {host_name}, like the node {other}: if their addresses are swapped, "
            "fencing hits the wrong machine, and a service can run twice"
        )
        remedy = (
            "if they are, run `ha cluster destroy` on every node, which stops all resources, and create the cluster "
            "again with the right addresses; otherwise rename that machine"
        )
        yield warning("host-name-swapped", [node], text, remedy)
