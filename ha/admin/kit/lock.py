# SPDX-License-Identifier: GPL-2.0-or-later
"""The cluster-wide lock, which keeps the commands that coordinate nodes from running at the same time.

Problem. The lock must work without a running cluster and while nodes reboot, and must end with its command.

Rule. A command takes an flock on its own node, and only then looks at the flocks of the other nodes. So of two commands
at least one sees the other. The later one gives up at once, and the earlier one waits for that. With
`run_in_turn`, the later one then waits without its flock, and begins again.

The file names the holder, after the path in /proc of the descriptor that has the flock. The name counts only while that
descriptor is open, because a roll of release 0.3.0 locks the same file and writes nothing.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
import secrets
import shlex
import subprocess
import threading
import time
from collections.abc import Callable, Collection, Iterator
from functools import partial
from typing import TextIO

import msgspec

from ha.admin.kit.peers import on_each, refuse, require_reachable
from ha.admin.kit.progress import Report
from ha.admin.kit.server import FOLDER, lock_folder
from ha.admin.kit.shell import REACH_TIMEOUT_S, Shell, last_line
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.process.clock import wait_while

LOCK, COMMAND_LOCK, OUTPUT = f"{FOLDER}/roll.lock", f"{FOLDER}/command.lock", f"{FOLDER}/output"
"""The last two belong to the operator's command in a roll, which outlives the roll."""
WAIT_S = 60
"""How long a later command may take to give up, or the request of an interrupted one to end."""
OPTIONAL_TIMEOUT_S = 10
"""For the answer of a node that the command can do without."""
LEASE_S = 60
TURN_POLL_S = 1
PROBES = 8
"""A lock has no name while a command takes or releases it. If so many probes find none, release 0.3.0 holds it."""

_PROBE = f"""
is_held() {{
    [ ! -e "$HA_ROOT$1" ] || flock --shared --nonblock --conflict-exit-code 75 "$HA_ROOT$1" true
    case $? in 0) echo false ;; 75) echo true ;; *) return 1 ;; esac
}}
[ ! -d "$HA_ROOT{FOLDER}" ] || cd "$HA_ROOT{FOLDER}" || exit
lock=$(is_held {LOCK}) && command=$(is_held {COMMAND_LOCK}) && request=$(is_held {FOLDER}) || exit
$lock && read -r descriptor holder <"$HA_ROOT{LOCK}" && [ "$descriptor" -ef "$HA_ROOT{LOCK}" ] || holder=null
printf '\\n[%s, %s, %s, %s]\\n' $lock "$holder" $command $request
"""
"""Prints a _State. It needs no release of Heartbeat on the node."""
_LEASE = f"""
mkdir -p -m 700 "$HA_ROOT{FOLDER}" && exec 9>>"$HA_ROOT{LOCK}" && flock --wait 5 9 || exit
printf '%s\\n' "/proc/$$/fd/9 $1" >"$HA_ROOT{LOCK}" || exit
printf '\\nlocked\\n' && while [ -n "$(timeout {LEASE_S} head --bytes=1)" ]; do :; done; exit
"""
"""Holds the flock for another machine, for as long as input keeps arriving after the script's last line."""


class Holder(msgspec.Struct, frozen=True, order=True):
    since_s: float
    token: str
    """Random. The node that continues a roll keeps it."""
    command: str
    """Without its arguments, which may be secret."""
    node: str
    pid: int

    def __str__(self) -> str:
        since = time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(self.since_s))
        return f"`{self.command}` is running on {self.node} (pid {self.pid}, since {since} UTC)"


class _State(msgspec.Struct, array_like=True):
    is_locked: bool
    holder: Holder | None
    runs_command: bool
    runs_request: bool


class _Busy(ClientError):
    """Another command is at work. `rival` is its entry and the node that shows it, if it has one."""

    def __init__(self, text: str, rival: tuple[Holder, str] | None = None) -> None:
        super().__init__(Exit.TRY_AGAIN, f"{text}. Nothing was changed: ", "wait until it has ended")
        self.rival = rival


class ClusterLock:
    """Made by `cluster_lock`. Ask the nodes before the command's own checks, which could otherwise be outdated."""

    def __init__(self, shell: Shell, holder: Holder, cleanup: contextlib.ExitStack, wait_s: float) -> None:
        self.holder, self._shell, self._cleanup, self._wait_s = holder, shell, cleanup, wait_s
        self._is_held = self._is_on_a_node = False

    def require_free(self, nodes: Collection[str]) -> None:
        """Raise ClientError unless all these nodes answer, and no other command works on one."""
        if failures := self.check(nodes, REACH_TIMEOUT_S):
            require_reachable(self._shell, nodes)
            reasons = [f"cannot read the lock on {node}: {error}" for node, error in failures.items()]
            refuse(Exit.UNAVAILABLE, reasons, "Check that root can run sh and flock there")
        if self._is_held and nodes and not self._is_on_a_node:  # no other command would look at this machine
            self._lease(min(nodes))
            self.require_free(nodes)

    def check(self, nodes: Collection[str], timeout_s: float = OPTIONAL_TIMEOUT_S) -> dict[str, ClientError]:
        """Raise ClientError if another command works on one of these nodes. Return those that have not answered."""
        failures: dict[str, ClientError] = {}

        def obstacle() -> _Busy | None:
            nonlocal failures
            states, failures = on_each(lambda node: _probe(self._shell, node, timeout_s), nodes)
            return self._passing_obstacle(states)

        if self._is_held and (busy := wait_while(obstacle, self._wait_s)):
            raise busy
        return failures

    def _passing_obstacle(self, states: dict[str, _State]) -> _Busy | None:
        """Return what is worth waiting for, or None. Raises ClientError for an obstacle that may last long."""
        others: list[tuple[Holder, str]] = []
        for node, state in states.items():
            is_ours = state.holder is not None and state.holder.token == self.holder.token
            if is_ours or (self._is_held and node == self._shell.own):
                self._is_on_a_node = True
            elif state.holder:
                others.append((state.holder, node))
            elif state.is_locked:
                raise _Busy(f"a roll of release 0.3.0 is running on {node}")
        if others:
            first, node = min(others)
            obstacle = _Busy(str(first), (first, node))
            if first < self.holder:
                raise obstacle
            return obstacle
        if busy := ", ".join(node for node, state in states.items() if state.runs_command):
            raise _Busy(f"the command of an earlier roll still runs on {busy}, and writes to {OUTPUT} there")
        busy = ", ".join(node for node, state in states.items() if state.runs_request)
        return _Busy(f"a request of another command still runs on {busy}") if busy else None

    def take(self) -> None:
        """Take the flock on this machine, which is enough to keep every later command from beginning."""
        root = self._shell.root
        try:
            lock_folder(root)
            file = self._cleanup.enter_context(root.path(LOCK).open("a", encoding="utf-8"))
            if busy := wait_while(lambda: self._try_flock(file), self._wait_s):
                raise busy
            os.ftruncate(file.fileno(), 0)
            name = f"/proc/{os.getpid()}/fd/{file.fileno()} {msgspec.json.encode(self.holder).decode()}\n"
            with contextlib.suppress(OSError):  # a full /run must not prevent a roll or a destroy; the flock counts
                os.write(file.fileno(), name.encode())
        except OSError as error:
            code = Exit.NO_PRIVILEGE if isinstance(error, PermissionError) else Exit.IO_ERROR
            raise ClientError(code, f"{error.filename}: {error.strerror}", "run this as root on a node") from error
        self._is_held = True

    def release(self) -> None:
        """Give up the lock before the command ends, because a node that continues its work has taken it."""
        self._cleanup.close()
        self._is_held = False

    def _try_flock(self, file: TextIO) -> _Busy | None:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:  # also during another node's probe
            own = self._shell.own
            state = _probe(self._shell, own, REACH_TIMEOUT_S)
            return self._passing_obstacle({own: state}) or _Busy(f"{LOCK} is locked on {own}")
        return None

    def _lease(self, node: str) -> None:
        """Hold the flock of a node from here. It ends with the connection, or LEASE_S after this machine's power."""
        script = f"set -- {shlex.quote(msgspec.json.encode(self.holder).decode())}{_LEASE}"
        line = self._shell.command_line(node, ["sh"])  # not `sh -c`: a remote shell may be one that removes no quotes
        process = subprocess.Popen(line, bufsize=0, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert process.stdin is not None and process.stdout is not None
        renewals, released = process.stdin, threading.Event()

        def renew() -> None:
            with contextlib.suppress(BrokenPipeError), renewals:  # the command's next request reports a lost node
                renewals.write(script.encode())
                while not released.wait(LEASE_S / 6):
                    renewals.write(b".")
            try:
                process.wait(REACH_TIMEOUT_S)
            except subprocess.TimeoutExpired:
                process.kill()

        (renewer := threading.Thread(target=renew)).start()
        self._cleanup.callback(renewer.join)
        self._cleanup.callback(released.set)
        (timer := threading.Timer(REACH_TIMEOUT_S, process.kill)).start()
        try:
            with process.stdout:
                self._is_on_a_node = b"locked\n" in process.stdout
        finally:
            timer.cancel()  # or Ctrl-C would wait for it
        if not self._is_on_a_node:
            self.check([node])
            raise _Busy(f"{LOCK} cannot be locked on {node}")


@contextlib.contextmanager
def cluster_lock(
    shell: Shell, command: str, *, dry_run: bool = False, continues: Holder | None = None, wait_s: float = WAIT_S
) -> Iterator[ClusterLock]:
    """Take the lock on this machine. With `dry_run`, it is not taken and refuses nothing.

    `continues` is the command whose work this process takes over, and whose lock therefore is no obstacle.
    """
    since_s, token = (continues.since_s, continues.token) if continues else (time.time(), secrets.token_hex(8))
    with contextlib.ExitStack() as cleanup:
        lock = ClusterLock(shell, Holder(since_s, token, command, shell.own, os.getpid()), cleanup, wait_s)
        if not dry_run:
            lock.take()
        yield lock


def run_in_turn(
    shell: Shell, command: str, work: Callable[[ClusterLock], None], report: Report, *, dry_run: bool, timeout_s: float
) -> None:
    """Call `work` with the lock, after other runs of the same command. Each of those may take `timeout_s`.

    `work` is called again if the lock refuses it, so it must change nothing before its last check of the lock.
    """
    while True:
        try:
            with cluster_lock(shell, command, dry_run=dry_run) as lock:
                return work(lock)
        except _Busy as busy:
            if busy.rival is None or busy.rival[0].command != command:
                raise
            holder, node = busy.rival
            report(f"{holder}; waiting until it has ended")
            if wait_while(partial(_is_held_by, shell, node, holder), timeout_s, TURN_POLL_S):
                raise


def _is_held_by(shell: Shell, node: str, holder: Holder) -> bool:
    try:
        return _probe(shell, node, OPTIONAL_TIMEOUT_S).holder == holder
    except ClientError:  # the command's next check of the lock decides whether it can do without this node
        return False


def _probe(shell: Shell, node: str, timeout_s: float) -> _State:
    for _ in range(PROBES):
        output = shell.run(node, "sh", data=_PROBE.encode(), timeout_s=timeout_s)
        with ClientError.wrapping(msgspec.MsgspecError, Exit.PROTOCOL, f"invalid answer from {node}: "):
            state = msgspec.json.decode(last_line(output), type=_State)
        if state.holder or not state.is_locked:
            break
    return state
