# SPDX-License-Identifier: GPL-2.0-or-later
"""The dialogues for lowering systemd's limit during a stop. `ha.lrm.model.stop_limits` has the rule."""

from __future__ import annotations

from collections.abc import Generator
from typing import Any

from ha.lrm.core.unit_services import Service
from ha.lrm.core.unit_steps import SERVICE, AwaitReload, ReadHolders, Step, get_property
from ha.lrm.core.units import loaded_path


def services_to_lower(service: Service, limit_ms: int) -> Generator[Step, Any, list[str]]:
    """Return those of the unit and its parts whose limit may be lowered."""
    found = []
    for unit in service.members:
        is_used = unit != service.unit and bool((yield ReadHolders(unit)))  # by another resource, so it is not stopped
        if unit.endswith(".service") and not is_used and (yield from _may_lower(unit, limit_ms)):
            found.append(unit)
    return found


def _may_lower(unit: str, limit_ms: int) -> Generator[Step, Any, bool]:
    """Return True if the service's own limit is longer, and systemd's signals would end the service.

    With RemainAfterExit or KillMode=none, the service often runs outside the unit, as a container does, and only
    ExecStop ends it. If that were cut short, the unit would count as stopped, and the service could run twice.
    """
    path = yield from loaded_path(unit)
    if not path or (yield from get_property(path, SERVICE, "RemainAfterExit", bool)):
        return False
    if (yield from get_property(path, SERVICE, "KillMode", str)) == "none":
        return False
    own_us: int = yield from get_property(path, SERVICE, "TimeoutStopUSec", int)
    return own_us > limit_ms * 1000


def apply_limit() -> Generator[Step, Any, None]:
    """Reload. systemd then measures the running phase against the new limit too, from that phase's beginning."""
    yield AwaitReload()
