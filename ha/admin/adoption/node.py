# SPDX-License-Identifier: GPL-2.0-or-later
"""Serves the requests of a move on one node.

A node protects its resources itself, whatever the coordinator sends: it stops or starts a manager only while the
cib.xml that both managers load is current and in maintenance mode.
"""

from __future__ import annotations

import os
import time
from contextlib import AbstractContextManager
from pathlib import Path

import msgspec
from msgspec.structs import replace

from ha import __version__
from ha.admin import command_names, lifecycle
from ha.admin.adoption import leftovers, maintenance, model, node_check
from ha.admin.adoption.carried import epochs_of
from ha.admin.adoption.model import Epochs, Manager, NodeState, Record, Request
from ha.admin.adoption.tools import Tools
from ha.admin.command_names import Installation
from ha.admin.kit import systemd
from ha.admin.kit.cib_text import parsed, view
from ha.admin.kit.programs import TIMEOUT_S
from ha.admin.kit.server import Server, load_record, store_record
from ha.admin.kit.systemd import HEARTBEAT, PACEMAKER
from ha.cib.io import history
from ha.cib.io.pacemaker_folder import FOLDER
from ha.client import remote_nodes
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.process.clock import Clock, wait_while
from ha.lib import whole_file
from ha.lib.environment.files import read_environment
from ha.lib.environment.settings import START_STATE, value_of
from ha.pe.model.cluster import Resource
from ha.rmd.io.pacemaker import running_pacemaker
from ha.root import Root

UNITS = (PACEMAKER, HEARTBEAT)
WRITE_TIMEOUT_S = 30
"""How long a manager may take to write its CIB to the disk."""
POLL_S = 0.2


class _Stored(msgspec.Struct, frozen=True):
    boot_id: str
    record: Record


class Machine:
    """Everything of the node's machine that is not a file. The methods raise ClientError."""

    systemctl = staticmethod(systemd.systemctl)

    def __init__(self, root: Root, clock: Clock = time) -> None:
        self._root, self.clock = root, clock

    def require_own(self) -> None:
        require_own_machine(self._root)

    def manager(self) -> Manager | None:
        """Return the manager that runs."""
        if running_pacemaker() is not None:
            return "Pacemaker"
        return "Heartbeat" if lifecycle.is_running(self._root) else None

    def query(self, manager: Manager) -> bytes:
        return Tools(self._root, manager).query()

    def is_enabled(self, unit: str) -> bool:
        return systemd.show(unit, "UnitFileState") == "enabled"

    def stop_heartbeat(self) -> None:
        """Stop a Heartbeat that was started without systemd."""
        lifecycle.stop_local(self._root)

    def check_connection(self, connection: Resource) -> None:
        remote_nodes.check_connection(self._root, connection)


def require_own_machine(root: Root) -> None:
    """Raise ClientError unless this process may stop and start the machine's services for this node."""
    if root.prefix:
        raise ClientError(Exit.USAGE, f"only a machine's own node can change its cluster manager, not {root.prefix}")
    if os.geteuid() != 0:
        raise ClientError(Exit.NO_PRIVILEGE, "only root can check or change the cluster manager: ", "run this as root")


class Node(Server):
    REQUESTS = Request

    def __init__(self, root: Root, machine: Machine | None = None) -> None:
        super().__init__(root)
        self._machine = machine or Machine(root)

    def admitted(self) -> AbstractContextManager[None]:
        self._machine.require_own()
        return super().admitted()

    def serve(self, request: Request) -> object:
        root, machine = self._root, self._machine
        # An interrupted move may have left a stop to systemd.
        if systemd.is_booted(root) and wait_while(self._is_stopping, TIMEOUT_S, POLL_S, machine.clock):
            raise ClientError(Exit.TRY_AGAIN, "the cluster is still stopping", "see: systemctl list-jobs")
        match request:
            case model.GetState():
                return NodeState(
                    release=__version__, manager=machine.manager(), record=_record(root),
                    stored_epochs=_stored_epochs(root),
                    has_start_state=bool(value_of(read_environment(root).variables, START_STATE)),
                )  # fmt: skip
            case model.GetCib():
                return _cib(machine).decode(errors="replace")
            case model.Check(target, name, cib):
                return node_check.report(root, target, name, cib.encode())
            case model.Store(record) if record is not None:
                store_record(_record_file(root), _Stored(root.boot_id(), record))
            case model.Store():
                _record_file(root).unlink(missing_ok=True)
            case model.Stop(manager):
                _stop(root, machine, manager)
            case model.Switch(manager):
                _switch(root, machine, manager)
            case model.Start(manager):
                _start(root, machine, manager)
            case model.TryConnection(resource):
                if (connection := view(_cib(machine)).find(resource)) is not None and not connection.active:
                    machine.check_connection(connection)
        return None

    def _is_stopping(self) -> bool:
        return "stop" in self._machine.systemctl("list-jobs", "--no-legend", *UNITS).split()


def _cib(machine: Machine) -> bytes:
    if (manager := machine.manager()) is None:
        raise ClientError(Exit.NOT_CONNECTED, "neither Pacemaker nor Heartbeat runs")
    return machine.query(manager)


def _stored_epochs(root: Root) -> Epochs:
    checkpoint = root.cib_dir / "cib.xml"
    found = [epochs_of(parsed(checkpoint.read_bytes()))] if whole_file.exists(checkpoint) else []
    return max([(0, 0), *found, *history.stored(root.cib_dir / history.FOLDER)])


def _record_file(root: Root) -> Path:
    return root.state_dir / "move.json"


def _record(root: Root) -> Record | None:
    """Return the stored record. A site forgets its tickets when it reboots, and so does the record."""
    if (stored := load_record(_record_file(root), _Stored, "Remove it; every node has a copy")) is None:
        return None
    return stored.record if stored.boot_id == root.boot_id() else replace(stored.record, carried=None)


def _stop(root: Root, machine: Machine, manager: Manager) -> None:
    if machine.manager() == manager:
        _await_maintenance_on_disk(root, machine.clock)
        leftovers.copy_secrets(root, manager)
    elif machine.manager() is not None:
        return
    machine.systemctl("stop", *UNITS, timeout_s=None)
    if machine.manager() == "Heartbeat":
        machine.stop_heartbeat()
    if machine.manager() is not None:
        raise ClientError(Exit.ERROR, f"{manager} runs outside {PACEMAKER}: ", "stop it as it was started")


def _switch(root: Root, machine: Machine, manager: Manager) -> None:
    if manager == "Heartbeat":
        command_names.switch(Installation.running(root))
        return
    leftovers.leave_units_to_pacemaker(root)
    command_names.restore(Installation.running(root))
    if machine.is_enabled(HEARTBEAT):
        machine.systemctl("enable", PACEMAKER)
        machine.systemctl("disable", HEARTBEAT)
    machine.systemctl("daemon-reload")


def _start(root: Root, machine: Machine, manager: Manager) -> None:
    if machine.manager() == manager:
        return
    _await_maintenance_on_disk(root, machine.clock)
    try:
        machine.systemctl("start", PACEMAKER, timeout_s=None)
    except ClientError:
        machine.systemctl("stop", PACEMAKER, timeout_s=None)  # systemd's retries could succeed during the way back
        raise


def _await_maintenance_on_disk(root: Root, clock: Clock) -> None:
    path, record = root.path(FOLDER) / "cib.xml", _record(root)
    if record is None:
        raise ClientError(Exit.ERROR, f"no move has begun on this node: {_record_file(root)} is missing")

    def is_outdated() -> bool:
        cib = parsed(path.read_bytes()) if whole_file.exists(path) else None
        return cib is None or epochs_of(cib) < record.epochs or not maintenance.is_on(cib, int(clock.time()))

    if wait_while(is_outdated, WRITE_TIMEOUT_S, POLL_S, clock):
        text = f"{path} does not have the current configuration with maintenance-mode=true. "
        raise ClientError(Exit.ERROR, text, "Check that the disk has space, and that hacluster may write to the folder")
