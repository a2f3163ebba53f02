# SPDX-License-Identifier: GPL-2.0-or-later
"""Asks systemd for the TimeoutStopSec that is in effect for a service. Source: org.freedesktop.systemd1(5)."""

from __future__ import annotations

from pathlib import PurePosixPath
from typing import Any

from jeepney import DBusAddress, DBusErrorResponse, Message, Properties, new_method_call
from jeepney.io.blocking import DBusConnection, open_dbus_connection
from jeepney.wrappers import unwrap_msg

from ha.config.agent_metadata import AgentError
from ha.lrm.model.stop_limits import DROP_IN_NAME, MIN_EXTENSIBLE_MS

TIMEOUT_S = 5
_SYSTEMD = "org.freedesktop.systemd1"
_MANAGER = DBusAddress("/org/freedesktop/systemd1", _SYSTEMD, f"{_SYSTEMD}.Manager")


class UnitLimits:
    """`address` is the path of the bus's socket, which begins with a null character if it is abstract."""

    def __init__(self, address: str) -> None:
        self._bus = f"unix:abstract={address[1:]}" if address.startswith("\0") else f"unix:path={address}"
        self._failure = ""
        """Why systemd could not be reached. It is not tried again, because each unit would wait for the timeout."""

    def stop_limit_ms(self, service: str) -> int:
        """Return the service's own limit. Raises AgentError."""
        if not self._failure:
            try:
                with open_dbus_connection(self._bus, auth_timeout=TIMEOUT_S) as connection:
                    return _read_limit_ms(connection, service)
            except DBusErrorResponse as error:
                raise AgentError(f"systemd answers {error.name}") from error
            except (OSError, ValueError) as error:  # the second is a failed authentication
                self._failure = f"systemd does not answer: {error or type(error).__name__}"
        raise AgentError(self._failure)


def _read_limit_ms(connection: DBusConnection, service: str) -> int:
    def call(message: Message) -> Any:
        return unwrap_msg(connection.send_and_get_reply(message, timeout=TIMEOUT_S))[0]

    path = call(new_method_call(_MANAGER, "LoadUnit", "s", (service,)))

    def get(interface: str, name: str) -> Any:
        return call(Properties(DBusAddress(path, _SYSTEMD, f"{_SYSTEMD}.{interface}")).get(name))[1]

    if (state := get("Unit", "LoadState")) != "loaded":
        raise AgentError(f"its load state is {state}")
    limit_us = get("Service", "TimeoutStopUSec")
    if any(PurePosixPath(each).name == DROP_IN_NAME for each in get("Unit", "DropInPaths")):
        raise AgentError("the cluster has lowered it for a stop")
    is_extensible = get("Service", "Type").startswith("notify")
    return max(int(limit_us) // 1000, MIN_EXTENSIBLE_MS if is_extensible else 0)
