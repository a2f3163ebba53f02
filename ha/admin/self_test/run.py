# SPDX-License-Identifier: GPL-2.0-or-later
"""The checks of a self-test, in their order. One that depends on a check that has not passed is not made."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

import msgspec

from ha.admin import starting
from ha.admin.nodes.cluster import LiveCluster
from ha.admin.nodes.port_test import links_of
from ha.admin.self_test import verdicts
from ha.admin.self_test.pair import Pair
from ha.admin.self_test.requests import CLUSTER, UNIT
from ha.admin.self_test.verdicts import Observations, Outcome, Result
from ha.client.errors import ClientError
from ha.client.process.clock import wait_while
from ha.client.status.reading import read_status
from ha.heartbeat.model.ha_cf import DEFAULT_PORT
from ha.lib.errors import Error
from ha.lib.masking import mask
from ha.rmd.io.mode import ClusterLayer
from ha.root import Root

GROUP = "self-test"
SERVICE = f"""
options:
  stonith-enabled: false
resources:
  {GROUP}:
    group:
      - ocf-agent:
          agent: ocf:heartbeat:Dummy
      - systemd-unit:
          agent: systemd:{UNIT}
    meta:
      resource-stickiness: 100
constraints:
  - location:
      resource: {GROUP}
      node: "{{node}}"
      score: 1
"""
"""It starts on `node`, and stays where it is moved."""
SETTLE_S = 30
"""How long the status may take to show the result of its last checks."""
POLL_S = 2


class Settings(msgspec.Struct, frozen=True):
    layer: ClusterLayer
    profile: str | None
    """None lets `ha cluster init` choose the times."""
    fencing: Path | None
    """The YAML file with the fence devices."""
    boot_timeout_s: float


class Check(msgspec.Struct, frozen=True):
    name: str
    result: Result
    detail: str


class SelfTest:
    def __init__(
        self, root: Root, pair: Pair, settings: Settings,
        on_begin: Callable[[str], None], on_end: Callable[[Check], None],
    ) -> None:  # fmt: skip
        self._root, self._pair, self._settings, self._on_begin, self._on_end = root, pair, settings, on_begin, on_end
        self._history: list[Observations] = []
        self._results: dict[str, Result] = {}

    def run(self) -> None:
        """Make all checks. The cluster is removed also after Ctrl-C. Raises ClientError only before the first check."""
        for node in self._pair.with_remains:
            self._pair.empty(node)
        try:
            self._check("firewall", self._firewall)
            self._check("start", self._start, needs="firewall")
            self._check("real-time", self._real_time, needs="start")
            self._check("fips", lambda: verdicts.fips(self._pair.systems), needs="start")
            self._check("service", self._service, needs="start")
            self._check("move", self._move, needs="service")
            self._check("reload", self._reload, needs="move")
            self._check("fence-device", self._fence_device, needs="start")
            self._check("failover", self._failover, needs="fence-device move")
            self._check("return", self._return, needs="failover")
            self._check("status", self._status, needs="start")
            self._check("selinux", self._selinux)
        finally:
            self._check("removal", self._removal)

    def _check(self, name: str, make: Callable[[], Outcome], needs: str = "") -> None:
        self._on_begin(name)
        if lacking := [each for each in needs.split() if self._results[each] != "passed"]:
            outcome = Outcome("not checked", f"needs the check {lacking[0]}")
        else:
            try:
                outcome = make()
            except Error as error:  # also that of a node which has ended
                outcome = Outcome("failed", str(error))
        self._results[name] = outcome.result
        self._on_end(Check(name, outcome.result, mask(outcome.detail)))

    def _observe(self, *nodes: str) -> Observations:
        self._history.append(self._pair.observe(*nodes))
        return self._history[-1]

    def _firewall(self) -> Outcome:
        pair, ports, closed = self._pair, [], []
        for link in links_of(pair.members, self._settings.layer, DEFAULT_PORT):
            own, other = link[pair.own], link[pair.other]
            ports += [own.port, other.port]
            closed += pair.closed_ports(own, other)
        return verdicts.firewall(pair.systems, ports, closed)

    def _start(self) -> Outcome:
        settings = self._settings
        nodes = (f"--node={each.name}={','.join(map(str, each.addresses))}" for each in self._pair.members)
        self._pair.prepare()
        profile = ["--profile", settings.profile] if settings.profile else []
        self._pair.ha("cluster", "init", CLUSTER, "--all", *nodes, "--layer", settings.layer, *profile)
        return verdicts.units(self._observe())

    def _real_time(self) -> Outcome:
        return verdicts.real_time(self._history[-1], self._settings.layer)

    def _service(self) -> Outcome:
        own = self._pair.own
        self._pair.ha("apply", "--merge", "--yes", "-", data=SERVICE.format(node=own).encode())
        return verdicts.service(self._observe(), own, f"an OCF agent and a systemd unit run on {own}")

    def _move(self) -> Outcome:
        other = self._pair.other
        self._pair.ha("resource", "move", GROUP, other)
        return verdicts.service(self._observe(), other, f"the service has moved to {other}")

    def _reload(self) -> Outcome:
        other = self._pair.other
        before = self._history[-1][other].service_pid
        self._pair.reload(other)
        self._await_both()
        fault = f"the reload of {other} has interrupted the service"
        is_interrupted = self._observe(other)[other].service_pid != before
        return verdicts.judged([fault] * is_interrupted, f"{other} was reloaded under the running service")

    def _fence_device(self) -> Outcome:
        if self._settings.fencing is None:
            return Outcome("not checked", "no fence device was given with --fencing")
        self._pair.ha("apply", "--merge", "--yes", str(self._settings.fencing.absolute()))
        self._pair.ha("option", "set", "stonith-enabled=true")
        faults = LiveCluster(self._root, self._pair.timeout_s).findings(self._pair.other)
        return verdicts.judged(faults, "both nodes can be fenced, as far as a test without switching can show")

    def _failover(self) -> Outcome:
        own, other = self._pair.names
        if (before := verdicts.service(self._observe(other), other, "")).result == "failed":
            return before
        self._pair.ha("fencing", "fence", other, "--action", "reboot")
        return verdicts.service(self._observe(own), own, f"{other} was fenced, and the service runs on {own}")

    def _return(self) -> Outcome:
        own, other = self._pair.names
        former_boot = self._history[0][other].boot_id

        def obstacle() -> str:
            try:
                has_booted = self._pair.observe(other)[other].boot_id != former_boot
            except ClientError as error:
                return f"{other} has not returned within {self._settings.boot_timeout_s:g} s: {error}"
            return "" if has_booted else f"{other} has not rebooted, although its fence device has reported success"

        if text := wait_while(obstacle, self._settings.boot_timeout_s, POLL_S):
            return Outcome("failed", text)
        self._await_both()
        return verdicts.service(self._observe(), own, f"{other} has rebooted, and has joined by itself")

    def _await_both(self) -> None:
        starting.await_online(self._root, self._pair.names, self._pair.timeout_s)

    def _status(self) -> Outcome:
        wait_while(lambda: not read_status(self._root).passes_check, SETTLE_S, POLL_S)
        status = read_status(self._root)
        problems = [f"{each.severity} {each.code}: {each.text}" for each in status.problems]
        if not status.passes_check:
            return Outcome("failed", "\n".join(problems) or "a node is lost, or a resource does not run")
        return Outcome("passed", "\n".join(("the cluster reports no error", *problems)))

    def _selinux(self) -> Outcome:
        if any(each.selinux != "off" for each in self._pair.systems.values()):
            for node in self._pair.names:
                try:
                    self._observe(node)
                except ClientError as error:
                    found = verdicts.selinux(self._pair.systems, self._history)
                    return found if found.result == "failed" else Outcome("not checked", str(error))
        return verdicts.selinux(self._pair.systems, self._history)

    def _removal(self) -> Outcome:
        faults = []
        for node in (self._pair.other, self._pair.own):
            try:
                self._pair.empty(node)
            except ClientError as error:
                faults.append(f"{node} keeps the test's cluster until you run the same command again: {error}")
        return verdicts.judged(faults, "the cluster is removed from both machines; their logs stay")
