# SPDX-License-Identifier: GPL-2.0-or-later
"""Serves the requests of a move on one node.

A node protects its resources itself, whatever the coordinator sends: it stops or starts a manager only while the
cib.xml that both managers load is current and in maintenance mode.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
import time
from collections.abc import Iterator
from pathlib import Path

import msgspec
from msgspec.structs import replace

from ha import __version__, whole_file
from ha.admin import command_names, lifecycle
from ha.admin.adoption import leftovers, maintenance, model, node_check
from ha.admin.adoption.carried import epochs_of
from ha.admin.adoption.model import Epochs, Manager, NodeState, Record, Request
from ha.admin.adoption.tools import TIMEOUT_S, Tools, parsed, run, view
from ha.admin.command_names import Installation
from ha.admin.kit.peers import reply_to
from ha.cib.io import history
from ha.cib.io.pacemaker_folder import FOLDER
from ha.client import remote_nodes
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.process.clock import Clock
from ha.environment.files import read_environment
from ha.environment.settings import START_STATE, value_of
from ha.pe.model.cluster import Resource
from ha.rmd.io.pacemaker import running_pacemaker
from ha.root import Root

UNIT = "pacemaker.service"
UNITS = (UNIT, lifecycle.UNIT)
WRITE_TIMEOUT_S = 30
"""How long a manager may take to write its CIB to the disk."""
POLL_S = 0.2


class _Stored(msgspec.Struct, frozen=True):
    boot_id: str
    record: Record


class Machine:
    """Everything of the node's machine that is not a file. The methods raise ClientError."""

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

    def systemctl(self, *arguments: str, timeout_s: float | None = TIMEOUT_S) -> bytes:
        return run("systemctl", *arguments, timeout_s=timeout_s)

    def is_enabled(self, unit: str) -> bool:
        return node_check.unit_file_state(unit) == "enabled"

    def stop_heartbeat(self) -> None:
        """Stop a Heartbeat that was started without systemd."""
        lifecycle.stop_local(self._root)

    def check_connection(self, connection: Resource) -> None:
        remote_nodes.check_connection(self._root, connection)


def answer(root: Root, machine: Machine, data: bytes) -> str:
    """Serve a request in JSON, and return the reply. Raises ClientError for an invalid call."""

    def serve(request: Request) -> object:
        machine.require_own()
        with _one_at_a_time(root, machine):
            return _serve(root, machine, request)

    return reply_to(data, Request, serve)


def require_own_machine(root: Root) -> None:
    """Raise ClientError unless this process may stop and start the machine's services for this node."""
    if root.prefix:
        raise ClientError(Exit.USAGE, f"only a machine's own node can change its cluster manager, not {root.prefix}")
    if os.geteuid() != 0:
        raise ClientError(Exit.NO_PRIVILEGE, "only root can check or change the cluster manager: run this as root")


@contextlib.contextmanager
def _one_at_a_time(root: Root, machine: Machine) -> Iterator[None]:
    """Wait for the request of an interrupted move, which may still run, and for a stop that it has left to systemd."""
    root.run_dir.mkdir(mode=0o751, exist_ok=True)
    descriptor = os.open(root.run_dir, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        deadline = machine.clock.monotonic() + TIMEOUT_S
        while node_check.has_systemd(root) and _is_stopping(machine):
            if machine.clock.monotonic() > deadline:
                raise ClientError(Exit.TRY_AGAIN, "the cluster is still stopping; see: systemctl list-jobs")
            machine.clock.sleep(POLL_S)
        yield
    finally:
        os.close(descriptor)


def _is_stopping(machine: Machine) -> bool:
    return b"stop" in machine.systemctl("list-jobs", "--no-legend", *UNITS).split()


def _serve(root: Root, machine: Machine, request: Request) -> object:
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
        case model.Store(record):
            _store(root, record)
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
    path = _record_file(root)
    if not whole_file.exists(path):
        return None
    try:
        stored = msgspec.json.decode(path.read_bytes(), type=_Stored)
    except msgspec.MsgspecError as error:
        raise ClientError(Exit.DATA_ERROR, f"{path} is damaged: {error}. Remove it; every node has a copy") from error
    return stored.record if stored.boot_id == root.boot_id() else replace(stored.record, carried=None)


def _store(root: Root, record: Record | None) -> None:
    if record is None:
        _record_file(root).unlink(missing_ok=True)
    else:
        root.state_dir.mkdir(mode=0o750, exist_ok=True)
        whole_file.replace(_record_file(root), msgspec.json.encode(_Stored(root.boot_id(), record)))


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
        raise ClientError(Exit.ERROR, f"{manager} runs outside {UNIT}: stop it as it was started")


def _switch(root: Root, machine: Machine, manager: Manager) -> None:
    if manager == "Heartbeat":
        command_names.switch(Installation.running(root))
        return
    leftovers.leave_units_to_pacemaker(root)
    command_names.restore(Installation.running(root))
    if machine.is_enabled(lifecycle.UNIT):
        machine.systemctl("enable", UNIT)
        machine.systemctl("disable", lifecycle.UNIT)
    machine.systemctl("daemon-reload")


def _start(root: Root, machine: Machine, manager: Manager) -> None:
    if machine.manager() == manager:
        return
    _await_maintenance_on_disk(root, machine.clock)
    try:
        machine.systemctl("start", UNIT, timeout_s=None)
    except ClientError:
        machine.systemctl("stop", UNIT, timeout_s=None)  # systemd's retries could succeed during the way back
        raise


def _await_maintenance_on_disk(root: Root, clock: Clock) -> None:
    path, record = root.path(FOLDER) / "cib.xml", _record(root)
    if record is None:
        raise ClientError(Exit.ERROR, f"no move has begun on this node: {_record_file(root)} is missing")
    deadline = clock.monotonic() + WRITE_TIMEOUT_S
    while clock.monotonic() < deadline:
        if whole_file.exists(path):
            cib = parsed(path.read_bytes())
            if epochs_of(cib) >= record.epochs and maintenance.is_on(cib, int(clock.time())):
                return
        clock.sleep(POLL_S)
    raise ClientError(
        Exit.ERROR,
        f"{path} does not have the current configuration with maintenance-mode=true. "
        "Check that the disk has space, and that hacluster may write to the folder",
    )
