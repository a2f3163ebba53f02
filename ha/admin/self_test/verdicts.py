# SPDX-License-Identifier: GPL-2.0-or-later
"""Judges what the machines have reported. Each function returns the outcome of one check."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Literal, TypeAlias

from msgspec import Struct

from ha.admin.self_test.requests import Observation, System
from ha.admin.setup.plan import Address
from ha.rmd.io.mode import ClusterLayer

DOMAIN = "cluster_t"
"""Pacemaker's SELinux domain."""
SHOWN_DENIALS = 20
_REAL_TIME = ("apphbd", "heartbeat", "ccm")
_LOCKED: dict[ClusterLayer, tuple[str, ...]] = {"heartbeat": ("apphbd", "heartbeat"), "corosync": ("apphbd",)}

Result: TypeAlias = Literal["passed", "failed", "not checked"]
Systems: TypeAlias = Mapping[str, System]
Observations: TypeAlias = Mapping[str, Observation]


class Outcome(Struct, frozen=True):
    result: Result
    detail: str


def judged(faults: Iterable[str], if_none: str) -> Outcome:
    """Return a failure with a line for each fault, or else a success."""
    found = "\n".join(faults)
    return Outcome("failed", found) if found else Outcome("passed", if_none)


def firewall(systems: Systems, ports: Iterable[int], closed: Iterable[tuple[str, Address, str]]) -> Outcome:
    """`closed` has each node and address at which no packet of the other node has arrived, with the remedy."""
    faults = (
        f"no packet reaches UDP port {address.port} of {node} at {address.host}. {remedy}"
        for node, address, remedy in closed
    )
    active = ", ".join(f"{each.firewall} on {node}" for node, each in systems.items() if each.firewall)
    listed = ", ".join(map(str, dict.fromkeys(ports)))
    return judged(faults, f"UDP port {listed} is open, with {active or 'no firewall service on the machines'}")


def units(seen: Observations) -> Outcome:
    faults = [f"heartbeat.service does not run on {node}" for node, each in seen.items() if each.node is None]
    faults += [f"heartbeat.service is not enabled on {node}" for node, each in seen.items() if not each.starts_at_boot]
    return judged(faults, "both nodes run under systemd, with quorum")


def real_time(seen: Observations, layer: ClusterLayer) -> Outcome:
    faults = []
    for node, each in seen.items():
        real = {name for name, worker in each.workers.items() if worker.is_real_time}
        locked = {name for name, worker in each.workers.items() if worker.has_locked_memory}
        for lacking, wanted, found in (
            ("real-time priority", _REAL_TIME, real),
            ("locked memory", _LOCKED[layer], locked),
        ):
            if names := ", ".join(name for name in wanted if name not in found):
                faults.append(f"no {lacking} on {node} for {names}, so a busy node may be taken for dead")
    return judged(faults, "the workers that detect failures have real-time priority and locked memory")


def fips(systems: Systems) -> Outcome:
    """Judge nodes that run. In FIPS mode, a node starts only with approved keys."""
    ignoring = [node for node, each in systems.items() if each.fips == "kernel only"]
    if not ignoring and (off := ", ".join(node for node, each in systems.items() if each.fips == "off")):
        return Outcome("not checked", f"FIPS mode is off on {off}")
    faults = (
        f"the kernel of {node} is in FIPS mode, but the OpenSSL of Heartbeat's Python is not" for node in ignoring
    )
    return judged(faults, "both nodes run in FIPS mode")


def service(seen: Observations, wanted: str, if_so: str) -> Outcome:
    """Judge whether the service runs on the node `wanted`, and on no other of these."""
    running = [node for node, each in seen.items() if each.service_pid]
    fault = f"the service runs on {' and '.join(running) or 'no node'}, and should run on {wanted}"
    return judged([fault] * (running != [wanted]), if_so)


def selinux(systems: Systems, history: Sequence[Observations]) -> Outcome:
    """Judge all observations of the test, because a fencing can lose the end of a machine's log."""
    seen = [(node, each) for step in history for node, each in step.items() if systems[node].selinux != "off"]
    domains = {(node, each.node.domain): None for node, each in seen if each.node is not None}
    faults = [
        f"rmd runs in the domain {found} on {node}, and not in {DOMAIN}" for node, found in domains if found != DOMAIN
    ]
    denials = list(dict.fromkeys(f"on {node}: {text}" for node, each in seen for text in each.denials))
    faults += denials[:SHOWN_DENIALS]
    faults += [f"and {len(denials) - SHOWN_DENIALS} more denials"] * (len(denials) > SHOWN_DENIALS)
    lenient = ", ".join(f"{each.selinux} on {node}" for node, each in systems.items() if each.selinux != "enforcing")
    if not faults and lenient:
        return Outcome("not checked", f"SELinux is {lenient}")
    if not faults and {node for node, _ in domains} != set(systems):
        return Outcome("not checked", "the nodes have not run")
    return judged(faults, f"the nodes have run in {DOMAIN}, enforced and without a denial")
