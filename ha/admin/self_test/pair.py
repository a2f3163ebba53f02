# SPDX-License-Identifier: GPL-2.0-or-later
"""The two machines of a self-test. Methods raise ClientError."""

from __future__ import annotations

import contextlib
import fcntl
import secrets
from collections.abc import Iterator, Sequence

import msgspec

from ha.admin.kit.peers import Peers, on_all, refuse
from ha.admin.kit.server import lock_folder
from ha.admin.kit.shell import Shell
from ha.admin.nodes import requests as node_requests
from ha.admin.nodes.port_findings import remedy_for
from ha.admin.nodes.port_test import openings_on
from ha.admin.nodes.requests import Machine
from ha.admin.nodes.situation import find_machine, occupied
from ha.admin.self_test.requests import (
    CLUSTER,
    LOCK,
    Describe,
    Description,
    Exchange,
    Observation,
    Observe,
    Prepare,
    Restore,
)
from ha.admin.setup.plan import Address, Node
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.process.remote_shell import TIMEOUT_S
from ha.root import Root

STEPS_OF_A_COMMAND = 4
"""`--timeout` limits each step of a command, so the whole command may take several times as long."""


class _Destroyed(msgspec.Struct):
    backups: tuple[str, ...]
    """Each as NODE:PATH."""


@contextlib.contextmanager
def only_self_test(root: Root) -> Iterator[None]:
    """Keep a second self-test from taking this one's cluster for the remains of an interrupted one."""
    with (lock_folder(root) / LOCK).open("a") as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError as error:
            raise _busy("this machine") from error
        yield


def _busy(machine: str) -> ClientError:
    return ClientError(
        Exit.TRY_AGAIN, f"a self-test runs on {machine}. Nothing was changed: ", "wait until it has ended"
    )


def _is_of_the_test(machine: Machine) -> bool:
    owner = machine.newcomer or (machine.settings.identity if machine.settings else None)
    return owner is not None and owner.cluster == CLUSTER


def require_empty(node: str, machine: Machine, described: Description) -> None:
    """Raise ClientError if the machine belongs to a cluster, unless an earlier self-test has left that one."""
    if _is_of_the_test(machine) and described.is_prepared:
        return
    if machine.files or machine.is_running:
        raise occupied(node, machine)
    reasons = [f"on {node}: {each} belongs to a cluster" for each in described.occupying]
    refuse(Exit.EXISTS, reasons, "Use machines on which no cluster is configured")


class Pair:
    def __init__(self, shell: Shell, members: Sequence[Node], timeout_s: float) -> None:
        """Find the machines, and refuse one that belongs to a cluster. This changes nothing."""
        self._shell, self._peers, self.timeout_s = shell, Peers(shell, "self-test"), timeout_s
        self.members, self.own = members, shell.own
        (self.other,) = (each.name for each in members if each.name != shell.own)
        self.names = (self.own, self.other)
        addresses = {each.name: [(address,) for address in each.addresses] for each in members}
        found = on_all(lambda node: find_machine(shell, node, addresses[node])[0], self.names)
        if found[self.own].boot_id == found[self.other].boot_id:
            raise ClientError(Exit.USAGE, f"{self.own} and {self.other} are the same machine: ", "name two")
        self.kinds = [each.kind for each in found.values()]
        self._described = self._peers.ask_all(dict.fromkeys(self.names, Describe()), Description)
        self.systems = {node: each.system for node, each in self._described.items()}
        if self._described[self.other].is_testing:
            raise _busy(self.other)
        for node in self.names:
            require_empty(node, found[node], self._described[node])
        self.with_remains = [node for node in self.names if self._described[node].is_prepared]
        """The machines from which an earlier self-test could not remove its cluster."""

    def ha(self, *words: str, data: bytes = b"", node: str = "") -> bytes:
        """Run a verb of `ha` that takes --timeout, by default on this machine, and return its output."""
        command = ("ha", *words, "--timeout", f"{self.timeout_s:g}s")
        limit_s = STEPS_OF_A_COMMAND * self.timeout_s + TIMEOUT_S
        return self._shell.run(node or self.own, *command, data=data, timeout_s=limit_s)

    def reload(self, node: str) -> None:
        self._shell.run(node, "systemctl", "reload", "heartbeat", timeout_s=self.timeout_s)

    def closed_ports(self, own: Address, other: Address) -> list[tuple[str, Address, str]]:
        """Return the node, its address and the remedy for each of the two that the other's packets do not reach."""
        token = secrets.token_hex(8)
        exchanges = {self.own: Exchange(own, other, token), self.other: Exchange(other, own, token)}
        arrived = self._peers.ask_all(exchanges, bool)
        closed = ((node, exchanges[node].own) for node in self.names if not arrived[node])
        return [(node, at, remedy_for(node, openings_on(self._shell, node, at, "input"))) for node, at in closed]

    def prepare(self) -> None:
        self._peers.send(Prepare(), self.names)

    def observe(self, *nodes: str) -> dict[str, Observation]:
        """Return the state of these machines, or of both."""
        requests = {node: Observe(self._described[node].time_s) for node in nodes or self.names}
        return self._peers.ask_all(requests, Observation)

    def empty(self, node: str) -> None:
        """Remove the test's cluster from a machine, and give it back its former settings."""
        backups: tuple[str, ...] = ()
        if _is_of_the_test(node_requests.peers_of(self._shell).ask(node, node_requests.Survey(node), Machine)):
            output = self.ha("cluster", "destroy", "--yes", "--force", "--output-as", "json", node=node)
            with ClientError.wrapping(msgspec.MsgspecError, Exit.PROTOCOL, f"invalid answer from {node}: "):
                backups = msgspec.json.decode(output[output.rfind(b"\n{") + 1 :], type=_Destroyed).backups
        self._peers.ask(node, Restore(tuple(each.partition(":")[2] for each in backups)), object)
