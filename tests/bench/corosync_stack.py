# SPDX-License-Identifier: GPL-2.0-or-later
"""Adds our cluster on Debian's corosync to the stacks of the lab, with the corosync.conf of the Pacemaker stack.

python -m tests.bench.corosync_stack failover --stack ours-corosync ...
"""

from __future__ import annotations

import signal
from collections.abc import Mapping, Sequence
from typing import Any

from tests.bench import lab_stack
from tests.lab import stacks
from tests.lab.hosts import wait_until


class OursOnCorosync(lab_stack.Ours):
    """`totem` and `crypto` are those of the Pacemaker stack, so two hosts get `two_node`. `profile`, `fencing` and
    `directives` are those of Ours. With `ha_cf` no, corosync.conf alone selects the cluster layer.
    """

    name = "ours-corosync"
    daemons = ("corosync", "ha-*")

    def __init__(
        self,
        lab: Any,
        profile: str = "default",
        fencing: str = "no",
        directives: Sequence[str] = (),
        *,
        totem: Mapping[str, object] | None = None,
        crypto: bool = False,
        ha_cf: str = "yes",
    ) -> None:
        super().__init__(lab, profile, fencing, directives)
        self.totem = dict(totem or {})
        self.crypto = crypto
        self.has_ha_cf = ha_cf == "yes"
        assert self.has_ha_cf or (profile == "default" and not directives), "these settings need an ha.cf"

    @classmethod
    def from_settings(cls, lab: Any, settings: dict[str, str]) -> Any:
        """Take profile, fencing, ha_cf and crypto. Names with a dash are cluster properties, and the others totem's."""
        totem = dict(settings)
        own: dict[str, Any] = {key: totem.pop(key) for key in ("profile", "fencing", "ha_cf") if key in totem}
        crypto = totem.pop("crypto", "no") == "yes"
        properties = {key: totem.pop(key) for key in settings if "-" in key}
        stack = cls(lab, totem=totem, crypto=crypto, **own)
        stack.properties.update(properties)
        return stack

    def install(self, host: Any) -> None:
        stacks.Pacemaker.install(self, host)
        if self.has_ha_cf:
            lines = ["cluster_layer corosync", f"profile {self.profile}", *self.directives]
            host.write("/etc/ha.d/ha.cf", "\n".join(lines) + "\n")
        self.install_tools(host)

    def start(self, host: Any) -> None:
        self.start_corosync(host)
        self.start_manager(host)

    def start_corosync(self, host: Any) -> None:
        """Start corosync and wait until it answers, as its unit does."""
        super().start_corosync(host)
        ask = ["corosync-cmapctl", "-g", "totem.version"]
        wait_until(lambda: host.run(ask, check=False).returncode == 0, 60, every=0.1, what="corosync answers")

    def start_manager(self, host: Any) -> None:
        super().start(host)

    def stop(self, host: Any) -> None:
        self.stop_manager(host)
        self.stop_corosync(host)

    def stop_manager(self, host: Any) -> None:
        super().stop(host)

    def stop_corosync(self, host: Any) -> None:
        for process in host.processes("corosync"):
            process.signal(signal.SIGTERM)
        wait_until(lambda: not host.processes("corosync"), 30, what="corosync ends")


stacks.STACKS[OursOnCorosync.name] = OursOnCorosync

if __name__ == "__main__":
    lab_stack.main()
