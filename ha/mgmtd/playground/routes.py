# SPDX-License-Identifier: GPL-2.0-or-later
"""/v1/playground: power off, freeze, partition and heal. These routes exist only in a playground."""

from __future__ import annotations

from collections.abc import Callable
from typing import Annotated

from litestar import Router, get, post
from litestar.handlers import HTTPRouteHandler
from litestar.params import FromPath
from msgspec import Meta, Struct

from ha.cib.language.node_names import node_key
from ha.client.tokens import Role
from ha.mgmtd.blocking import Threads
from ha.mgmtd.errors import ApiError
from ha.mgmtd.playground.choice import Chooser
from ha.mgmtd.security.access import needs
from ha.playground import control, faults
from ha.playground.faults import NodeFaults
from ha.playground.layout import MAX_NODES, Layout, PlaygroundError

_ORDERS = {"power-off": "off", "power-on": "on", "freeze": "freeze", "thaw": "thaw"}


class PlaygroundState(Struct, frozen=True):
    """The faults in effect."""

    reading_from: str
    """The node through which mgmtd reads the cluster."""
    nodes: list[NodeFaults]


class Partition(Struct, frozen=True, forbid_unknown_fields=True):
    """The nodes to partition from all others."""

    nodes: Annotated[list[str], Meta(min_length=1, max_length=MAX_NODES)]


def playground_routes(place: Layout, chooser: Chooser) -> Router:
    """Return the routes. Each answers with the state after its change."""
    orders = Threads("playground requests", count=1, max_waiting=8)

    async def state_after(change: Callable[[], object] | None) -> PlaygroundState:
        try:
            if change is not None:
                await orders.run(change)
            nodes = await chooser.review()
        except PlaygroundError as error:
            raise ApiError(503, "unavailable", str(error)) from error
        return PlaygroundState(chooser.current, nodes)

    def known(name: str) -> str:
        if node_key(name) not in place.nodes:
            raise ApiError(404, "not-found", f"there is no node {name!r}: the nodes are {' '.join(place.nodes)}")
        return node_key(name)

    def node_route(verb: str, order: str) -> HTTPRouteHandler:
        @post(f"/nodes/{{name:str}}/{verb}", status_code=200, summary=f"{verb.replace('-', ' ').capitalize()} a node")
        async def change_power(name: FromPath[str]) -> PlaygroundState:
            node = known(name)
            return await state_after(lambda: control.order(place, f"{order} {node}"))

        return change_power

    @get("/", summary="Power and network of each node")
    async def show() -> PlaygroundState:
        return await state_after(None)

    @post("/partition", status_code=200, summary="Cut nodes off from the others")
    async def partition(data: Partition) -> PlaygroundState:
        nodes = set(map(known, data.nodes))
        if len(nodes) == len(place.nodes):
            raise ApiError(400, "invalid", "a partition needs nodes on both sides: leave out at least one node")
        return await state_after(lambda: faults.partition(place, nodes))

    @post("/heal", status_code=200, summary="Restore the network between all nodes")
    async def heal() -> PlaygroundState:
        return await state_after(lambda: control.order(place, "heal"))

    handlers = [show, partition, heal, *(node_route(verb, order) for verb, order in _ORDERS.items())]
    return Router("/v1/playground", route_handlers=handlers, opt=needs(Role.OPERATOR), tags=["playground"])
