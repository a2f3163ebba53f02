# SPDX-License-Identifier: GPL-2.0-or-later
"""A fake of `ha.ccm.io`: one compare-and-swap register for all nodes."""

from __future__ import annotations

from ha.ccm.model.register import Contents, Failed, Outdated, ReadRegister, WriteRegister, Written
from ha.sim.agenda import SECOND
from ha.sim.process import Process
from ha.sim.register import Register
from ha.sim.world import Service, World

URL = "http://192.0.2.253/ha/grant"
TIMEOUT_US = 2 * SECOND
"""The timeout of a request. The real adapter takes it from ha.cf."""


def serve(world: World, process: Process, operation: str, request: object) -> None:
    """Carry out the request after half of the round trip, even if the requesting process has died by then."""
    assert isinstance(request, (ReadRegister, WriteRegister))
    register = world.register
    if register.is_dead or process.host.name in register.unreachable:
        _answer(process, operation, Failed(f"{URL}: timed out"), TIMEOUT_US)
        return
    is_lost = world.chance("register").random() < register.lost_answers
    way_us = register.delay_us // 2

    def arrived() -> None:
        outcome = _carried_out(world.register, process, request)
        if is_lost:
            _answer(process, operation, Failed(f"{URL}: timed out"), TIMEOUT_US - way_us)
        else:
            _answer(process, operation, outcome, way_us)

    world.agenda.after(way_us, arrived)


def _carried_out(
    register: Register, process: Process, request: ReadRegister | WriteRegister
) -> Contents | Written | Outdated:
    if isinstance(request, ReadRegister):
        return Contents(str(register.version) if register.version else "", register.data)
    if request.version != (str(register.version) if register.version else ""):
        return Outdated()
    register.version += 1
    register.data = request.data
    process.env.log("register", "register", f"granted to {process.host.name}: {request.data.decode()}")
    return Written()


def _answer(process: Process, operation: str, outcome: object, delay_us: int) -> None:
    process.env.agenda.after(max(delay_us, 0), lambda: process.finish(operation, outcome))


SERVICES: dict[type, Service] = {ReadRegister: serve, WriteRegister: serve}
