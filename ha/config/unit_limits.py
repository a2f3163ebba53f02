# SPDX-License-Identifier: GPL-2.0-or-later
"""Asks systemd for the TimeoutStopSec of a unit and its parts. Source: org.freedesktop.systemd1(5)."""

from __future__ import annotations

from pathlib import PurePosixPath
from typing import Any

from jeepney import DBusAddress, DBusErrorResponse, Properties
from jeepney.io.blocking import DBusConnection, open_dbus_connection
from jeepney.wrappers import unwrap_msg

from ha.config.agent_metadata import AgentError
from ha.lrm.model.stop_limits import DROP_IN_NAME, MIN_EXTENSIBLE_MS
from ha.lrm.model.unit_parts import part_relations, parts_of
from ha.lrm.model.units import unit_path

TIMEOUT_S = 5
_SYSTEMD = "org.freedesktop.systemd1"


class UnitLimits:
    """`address` is the path of the bus's socket, which begins with a null character if it is abstract."""

    def __init__(self, address: str) -> None:
        self._bus = f"unix:abstract={address[1:]}" if address.startswith("\0") else f"unix:path={address}"
        self._failure = ""
        """Why systemd could not be reached. It is not tried again, because each unit would wait for the timeout."""

    def stop_limit_ms(self, unit: str) -> int | None:
        """Return the unit's limit plus the longest of its parts, or None if none is a service. Raises AgentError."""
        if not self._failure:
            try:
                with open_dbus_connection(self._bus, auth_timeout=TIMEOUT_S) as connection:
                    return _Reading(connection).total_limit_ms(unit)
            except DBusErrorResponse as error:
                raise AgentError(f"systemd answers {error.name}") from error
            except (OSError, ValueError) as error:  # the second is a failed authentication
                self._failure = f"systemd does not answer: {error or type(error).__name__}"
        raise AgentError(self._failure)


class _Reading:
    def __init__(self, connection: DBusConnection) -> None:
        self._connection = connection

    def total_limit_ms(self, unit: str) -> int | None:
        if (state := self._get(unit, "Unit", "LoadState")) != "loaded":
            raise AgentError(f"its load state is {state}")
        parts = parts_of(unit, self._related, taken=self._get(unit, "Unit", "Names"))
        services = [each for each in parts if each.endswith(".service") and self._is_loaded(each)]
        own = [self._limit_ms(unit)] if unit.endswith(".service") else []
        return sum(own) + max(map(self._limit_ms, services), default=0) if own or services else None

    def _related(self, unit: str) -> list[str]:
        return [each for relation in part_relations(unit) for each in self._get(unit, "Unit", relation)]

    def _is_loaded(self, unit: str) -> bool:
        return bool(self._get(unit, "Unit", "LoadState") == "loaded")

    def _limit_ms(self, service: str) -> int:
        limit_us = self._get(service, "Service", "TimeoutStopUSec")
        if any(PurePosixPath(each).name == DROP_IN_NAME for each in self._get(service, "Unit", "DropInPaths")):
            raise AgentError("the cluster has lowered it for a stop")
        is_extensible = self._get(service, "Service", "Type").startswith("notify")
        return max(int(limit_us) // 1000, MIN_EXTENSIBLE_MS if is_extensible else 0)

    def _get(self, unit: str, interface: str, name: str) -> Any:
        message = Properties(DBusAddress(unit_path(unit), _SYSTEMD, f"{_SYSTEMD}.{interface}")).get(name)
        return unwrap_msg(self._connection.send_and_get_reply(message, timeout=TIMEOUT_S))[0][1]
