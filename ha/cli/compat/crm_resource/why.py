# SPDX-License-Identifier: GPL-2.0-or-later
"""--why: explain a resource's placement, in the words of `ha explain` but without suggesting changes."""

from __future__ import annotations

import time
from collections.abc import Iterator

from ha.cli.compat.crm_resource.session import Session
from ha.cli.render.people import echo
from ha.client.source.waits import dc_waits
from ha.pe.explain.account import circumstances, planned, promotions, verdict, whereabouts
from ha.pe.explain.recorded_run import Judgement, judge, reaches
from ha.pe.model.cluster import Resource


def why(session: Session) -> None:
    """Run --why: explain the placement of --resource, or of all resources. --node limits it to that node."""
    node = session.editor.node(session.options.node) if session.options.node else None
    name = session.resource().id if session.options.resource else None
    judged = judge(session.editor.cib.read(), int(time.time()))
    for resource in judged.cluster.resources if name is None else [judged.cluster.find(name)]:
        assert resource is not None, name
        echo(f"Resource {whereabouts(judged, resource)}")
        for line in reasons(judged, resource, node):
            echo(f"  * {line}" if not line.startswith(" ") else f"    {line}")
    if name is not None:
        echo(f"What would bring it elsewhere: ha explain {name}")
    if waits := dc_waits(session.root):
        for line in ("", "The DC is waiting:", *(f"  - {wait}" for wait in waits)):
            echo(line)


def reasons(judged: Judgement, resource: Resource, node_name: str | None) -> Iterator[str]:
    """Yield the lines that explain a resource's placement: general facts first, then a verdict for each node."""
    yield from circumstances(judged, resource)
    yield from planned(judged, resource)
    yield from promotions(judged, resource)
    for node in sorted(judged.cluster.nodes, key=lambda node: not reaches(resource, node)):
        if not node.is_bundle_node and node_name in (None, node.name):
            yield from verdict(judged, resource, node)
