# SPDX-License-Identifier: GPL-2.0-or-later
"""A simulated cluster with self-fencing and one service."""

from ha.sim.cluster import Cluster
from ha.sim.configuration import to_xml
from ha.sim.stack import make_world
from ha.sim.world import Watcher
from ha.stonith.msg import FencingStatus, GetFencingStatus

WAIT_S = 35
"""Longer than the peers wait for a watchdog."""


class WithWatchdogs(Cluster, Watcher):
    """n1 is the DC, and web runs on `home`. `calls` are web's later starts and stops."""

    def __init__(self, count, home, *lines, wrap=None, **options):
        names = [f"n{number}" for number in range(1, count + 1)]
        super().__init__(make_world(names, {"watchdog": "15000", **options}, 1, wrap))
        self.calls = []
        self.start(names[: int(options.get("listed", count))])
        self.run_until_idle()
        self.change(
            "property stonith-enabled=true stonith-watchdog-timeout=-1",
            "op_defaults timeout=120s",
            "primitive web ocf:heartbeat:Dummy",
            f"location home web 50: {home}",
        )
        if lines:
            self.change(*lines)
        assert (self.state("n1").dc, self.places()["web"]) == ("n1", [home])
        self.world.watch(self)

    def agent_begins(self, node, call):
        if call.resource_id == "web" and call.operation != "monitor":
            self.calls.append(f"{call.operation} web {node.name}")

    def run(self, seconds):
        self.world.run_for(int(seconds * 1000))

    def change(self, *lines):
        assert self.configure("n1", to_xml(list(lines))).outcome == "committed"
        self.run(2)

    def fencing_status(self, at="n1"):
        return self.ask(at, "stonithd", GetFencingStatus(request_id=self.request_id()), FencingStatus)

    def armed(self, at="n1"):
        return sorted(self.fencing_status(at).watchdogs)

    def logged(self, text):
        return [line.source for line in self.world.trace if text in line.text]

    def resets(self):
        return self.logged("reset by its watchdog")
