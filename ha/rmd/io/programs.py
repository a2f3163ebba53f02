# SPDX-License-Identifier: GPL-2.0-or-later
"""Adds, removes and inspects one program of a running rmd from another process, as supervisorctl does."""

from __future__ import annotations

import http.client
import socket
import xmlrpc.client
from typing import Any

from msgspec import Struct
from supervisor.xmlrpc import Faults

from ha.rmd.model.control import SOCKET
from ha.root import Root

TIMEOUT_S = 30
_CAUSES = {
    Faults.SHUTDOWN_STATE: "rmd is stopping or reloading; try again",
    Faults.BAD_NAME: "the running rmd does not know this program; after an upgrade, first run: rmd --reload",
}


class NotRunning(Exception):
    """The node has no rmd."""


class ControlError(Exception):
    """rmd refused a request or did not answer."""


class Program(Struct, frozen=True):
    """The state of an external program, as rmd reports it."""

    state: str
    """The state's name as supervisorctl prints it, such as RUNNING."""
    pid: int
    log: str


class Programs:
    """A client of supervisorctl's socket. Every method raises NotRunning, ControlError or PermissionError."""

    def __init__(self, root: Root) -> None:
        self._path = root.socket_address(SOCKET)

    def find(self, name: str) -> Program | None:
        """Return the program, or None if rmd does not supervise it."""
        found = self._call("getProcessInfo", name, tolerate=Faults.BAD_NAME)
        return None if found is None else Program(found["statename"], found["pid"], found["stdout_logfile"])

    def reread(self) -> None:
        """Have rmd read the stanzas again. No process starts or stops."""
        self._call("reloadConfig")

    def add(self, name: str) -> None:
        """Start supervising a program whose stanza rmd has read."""
        self._call("addProcessGroup", name, tolerate=Faults.ALREADY_ADDED)

    def remove(self, name: str) -> None:
        """Stop a program and end its supervision, if there is one."""
        self._call("stopProcessGroup", name, tolerate=Faults.BAD_NAME)
        self._call("removeProcessGroup", name, tolerate=Faults.BAD_NAME)

    def _call(self, method: str, *arguments: str, tolerate: int | None = None) -> Any:
        """Return the result, or None for the fault `tolerate`. supervisor's own transport has no timeout."""
        connection = http.client.HTTPConnection("localhost")
        try:
            with socket.socket(socket.AF_UNIX) as link:
                link.settimeout(TIMEOUT_S)
                link.connect(self._path)
                connection.sock = link
                connection.request("POST", "/RPC2", xmlrpc.client.dumps(arguments, f"supervisor.{method}").encode())
                return xmlrpc.client.loads(connection.getresponse().read().decode())[0][0]
        except xmlrpc.client.Fault as fault:
            if fault.faultCode == tolerate:
                return None
            raise ControlError(_CAUSES.get(fault.faultCode, f"rmd refused: {fault.faultString}")) from fault
        except (FileNotFoundError, ConnectionRefusedError) as error:
            raise NotRunning from error
        except PermissionError:
            raise
        except (OSError, http.client.HTTPException) as error:
            raise ControlError(f"rmd does not answer: {error}") from error
