# SPDX-License-Identifier: GPL-2.0-or-later
"""The software that is installed on every simulated node: which workers exist, and how their cores are built."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from msgspec import Struct

from ha.lib.machine import Machine
from ha.sim.host import Host

DEFAULT_DEADLINE_MS = 1000


class Setup(Struct, frozen=True):
    """What the builder of a core may know about its node and cluster."""

    node: str
    nodes: tuple[str, ...]
    boot_id: str = ""
    options: dict[str, str] = {}


class WorkerKind(Struct, frozen=True):
    """One worker that every node runs."""

    name: str
    build: Callable[[Setup], Machine]
    deadline_ms: int = DEFAULT_DEADLINE_MS
    """A worker that is frozen for this long is killed and restarted."""
    on_demand: bool = False
    """The worker does not start with the node, but when another worker asks rmd for it."""


Wrap = Callable[[str, str, Machine], Machine]
"""Takes a node's name, a worker's name and its core, and returns the core to run instead. Tests plant bugs with it."""


class Installation:
    """Builds the cores of the workers, for any node."""

    def __init__(
        self, kinds: Iterable[WorkerKind], nodes: tuple[str, ...], options: dict[str, str], wrap: Wrap | None
    ) -> None:
        self.kinds = {kind.name: kind for kind in kinds}
        """By name, in the order in which the workers start. rmd is not among them."""
        self.options = options
        self._nodes = nodes
        self._wrap = wrap

    def deadline_ms(self, name: str) -> int:
        """Return how long this worker, or rmd, may be frozen before it is killed."""
        return DEFAULT_DEADLINE_MS if name == "rmd" else self.kinds[name].deadline_ms

    def setup(self, host: Host) -> Setup:
        return Setup(host.name, self._nodes, f"{host.name}-boot-{host.boot}", self.options)

    def build(self, host: Host, name: str) -> Machine:
        """Return a new core for the worker of this name on this host."""
        machine = self.kinds[name].build(self.setup(host))
        return machine if self._wrap is None else self._wrap(host.name, name, machine)
