# SPDX-License-Identifier: GPL-2.0-or-later
"""Undoes what a test has done to a shared playground. The logs and the histories keep their entries."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

from ha.client.source.cib import part_of, read_cib
from tests.real.support.cluster import TestCluster
from tests.real.support.waiting import wait_for


def section(c: TestCluster, scope: str, node: str = "n1") -> str:
    """Return a part of the node's CIB."""
    return part_of(read_cib(c.layout.root(node), "test"), scope, "", False)


def replace_configuration(c: TestCluster, xml: str, node: str = "n1") -> None:
    c.run(node, "cibadmin", "--replace", "--scope", "configuration", "--xml-text", xml)


@contextlib.contextmanager
def left_as_found(c: TestCluster) -> Iterator[None]:
    """Afterwards, restore the configuration, boot each node that is off or frozen, and clean up failures."""
    found = section(c, "configuration")
    yield
    c.order("heal")
    up = [node for node in c.layout.nodes if c.order(f"status {node}") == "on"]
    down = [node for node in c.layout.nodes if node not in up]
    for node in down:
        c.order(f"off {node}")
    if down:  # A node that boots before its fencing is over would be switched off again.
        wait_for(lambda: sorted(c.run(up[0], "crm_node", "-p").stdout.split()) == up, "the loss is noticed")
    c.settle(*up)
    if section(c, "configuration", up[0]) != found:
        replace_configuration(c, found, up[0])
        c.settle(*up)
    if "fail-count-" in section(c, "status", up[0]):
        c.run(up[0], "crm_resource", "--cleanup")
    for node in down:
        c.order(f"on {node}")
    c.settle()
