# SPDX-License-Identifier: GPL-2.0-or-later
"""Starts, stops and enables the cluster software on this machine. A node with a root directory has no units."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Literal, TypeAlias

from ha.admin import lifecycle
from ha.admin.command_names import PACKAGE
from ha.admin.kit import systemd
from ha.admin.kit.programs import reload_corosync, run
from ha.admin.kit.shell import Shell, playground_folder
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.process.clock import wait_while
from ha.client.source.cluster_layer import current_view, node_settings
from ha.ipc.client import listens
from ha.rmd.io.mode import ClusterLayer
from ha.rmd.io.pacemaker import running_pacemaker
from ha.root import Root

Unit: TypeAlias = Literal["heartbeat", "sbd", "corosync", "corosync-qdevice"]
_UNITS: dict[ClusterLayer, tuple[Unit, ...]] = {
    "heartbeat": ("heartbeat", "sbd"),
    "corosync": ("heartbeat", "sbd", "corosync", "corosync-qdevice"),
}
BOOT_WAIT_S = 30
_FOLLOWER = "pacemaker"
"""In an adopted cluster, this unit starts Heartbeat at boot."""


class Services:
    def __init__(self, root: Root) -> None:
        self._root = root
        self._has_units = systemd.has_units(root)

    def require_no_pacemaker(self) -> None:
        if not self._root.prefix and running_pacemaker() is not None:
            remedy = "stop it, or see: ha cluster adopt --check"
            raise ClientError(Exit.UNSAFE, "Pacemaker runs on this machine: ", remedy)

    def is_running(self) -> bool:
        """Return True if rmd runs, or a worker that has outlived it."""
        workers = (self._root.socket_address(name) for name in ("heartbeat", "cib", "lrmd"))
        return any(map(listens, workers)) or lifecycle.is_running(self._root)

    def has_quorum(self) -> bool:
        view = current_view(self._root) if listens(self._root.socket_address("ccm")) else None
        return view is not None and view.quorate

    def enabled_units(self, layer: ClusterLayer) -> tuple[Unit, ...]:
        is_adopted = layer == "corosync" and self._state(_FOLLOWER) == "enabled"
        return tuple(u for u in _UNITS[layer] if self._state(u) == "enabled" or (u == "heartbeat" and is_adopted))

    def obstacles(self, layer: ClusterLayer, units: Iterable[Unit]) -> Iterator[str]:
        """Yield the reasons why `enable` or `start` would fail."""
        for unit in sorted({layer, *units}) if self._has_units else ():
            if (state := self._state(unit)) == "masked":
                yield f"{unit}.service is masked: run `systemctl unmask {unit}`"
            elif not state:
                yield f"{unit}.service is missing: install the package {PACKAGE if unit == 'heartbeat' else unit}"

    def start_obstacles(self, layer: ClusterLayer) -> list[str]:
        """Return the reasons why `start` cannot work on this machine, whatever is installed."""
        is_possible = layer == "heartbeat" or self._has_units
        return [] if is_possible else ["this command starts a node on corosync only with systemd"]

    def check(self, layer: ClusterLayer) -> None:
        """Raise ClientError if this stopped node could not start with its files."""
        if layer == "corosync":  # rmd's check needs a corosync that runs with them
            run("corosync", "-t")
        else:
            lifecycle.check(self._root)

    def await_boot(self) -> None:
        """Wait for a while until systemd has finished the boot, in which it may start the node."""
        if self._has_units:
            wait_while(lambda: systemd.system_state() in ("initializing", "starting"), BOOT_WAIT_S, poll_s=0.3)

    def reload(self, layer: ClusterLayer) -> None:
        """Load ha.cf on this node, or corosync.conf on all, while the resources keep running."""
        if layer == "corosync":
            reload_corosync()
        else:
            lifecycle.reload(self._root)

    def enable(self, units: Iterable[Unit]) -> None:
        self._systemctl("enable", *units)

    def start(self, layer: ClusterLayer, timeout_s: float) -> None:
        if layer == "corosync":  # Debian has started it with its example file
            has_device = node_settings(self._root).quorum_device_wait_ms is not None
            self._systemctl("restart", "corosync", *["corosync-qdevice"] * has_device)
        if playground_folder(self._root) is not None:
            self._cluster_verb("start", "--no-wait", timeout_s=timeout_s)
            return
        with ClientError.wrapping(ClientError, Exit.UNAVAILABLE):
            lifecycle.start_local(self._root, timeout_s)

    def stop(self, timeout_s: float, *, everywhere: bool) -> None:
        if everywhere:
            self._cluster_verb("stop", "--all", "--timeout", f"{timeout_s:.0f}s", timeout_s=timeout_s)
        elif self.is_running():
            lifecycle.stop_local(self._root, timeout_s=timeout_s)
        if self._state("heartbeat"):  # systemd may be about to restart a node that has crashed
            self._systemctl("stop", "heartbeat")

    def disable(self, layer: ClusterLayer) -> None:
        """Keep the cluster from starting at boot, and stop corosync."""
        units = (*_UNITS[layer], *([_FOLLOWER] if layer == "corosync" else []))
        if layer == "corosync":
            self._systemctl("stop", "corosync")
        self._systemctl("disable", *(unit for unit in units if self._state(unit) == "enabled"))

    def _cluster_verb(self, *words: str, timeout_s: float) -> None:
        """Run a verb of `ha cluster`, which also knows how to power a playground's nodes."""
        own = self._root.node_name()
        Shell(self._root, own).run(own, "ha", "cluster", *words, timeout_s=timeout_s)

    def _state(self, unit: str) -> str:
        return systemd.show(f"{unit}.service", "UnitFileState") if self._has_units else ""

    def _systemctl(self, verb: str, *units: str) -> None:
        if self._has_units and units:
            systemd.systemctl(verb, *units, timeout_s=None)
