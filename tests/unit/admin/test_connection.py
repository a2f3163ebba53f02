# SPDX-License-Identifier: GPL-2.0-or-later
"""A command's connection to the node n2, through a remote shell that runs the real `ha` on this machine."""

import contextlib
import os
import signal
import socket
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from ha.admin.kit import connection, serving
from ha.admin.kit.lock import cluster_lock
from ha.admin.kit.peers import Peers
from ha.admin.kit.shell import Shell
from ha.admin.kit.wire import MARK, Answer, Call, Ping, Ready, Wire, encode
from ha.admin.rotation.requests import UsesCorosync
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.lib.ssh import CONNECTION_LOST
from ha.root import Root
from tests.real.support.waiting import wait_for

LIKE_SSH = 'printf "Welcome \\377"; exec sh -c "exec $*"'
COORDINATOR = """
import sys
from ha.admin.kit.shell import Shell
from ha.root import Root
shell = Shell(Root(sys.argv[1]), "n1")
shell.stream("n2", sys.argv[2], lambda line: print(line, flush=True), 60)
input()
"""


class OtherNode:
    def __init__(self, folder):
        self.folder, self.root = folder, Root(str(folder / "n2"))
        self.root.config_dir.mkdir(parents=True)
        self.root.ha_cf.write_text("node n1 n2\n")
        self.log_in_by(LIKE_SSH)

    def install(self, program, script):
        (self.folder / program).write_text(f"#!/bin/sh\n{script}\n")
        (self.folder / program).chmod(0o755)

    def log_in_by(self, script):
        self.install("remote", f"cd {self.folder}; echo $$ >>logins; export HA_ROOT=$PWD/n2; shift; {script}")

    def logins(self):
        """Return the process of each login so far."""
        return [int(word) for word in (self.folder / "logins").read_text().split()]

    def is_connected(self):
        return any(os.path.exists(f"/proc/{pid}/cwd") for pid in self.logins())  # a zombie has none


@pytest.fixture
def n2(short_path, monkeypatch):
    monkeypatch.setenv("HA_SSH", "remote")
    monkeypatch.delenv("HA_SSH_USER", raising=False)
    monkeypatch.setenv("PATH", f"{short_path}:{os.path.dirname(sys.executable)}", prepend=":")
    monkeypatch.setattr(connection, "PING_TIMEOUT_S", 60)
    return OtherNode(short_path)


@pytest.fixture
def shell(n2, short_path):
    with contextlib.closing(Shell(Root(str(short_path / "n1")), "n1")) as made:
        yield made


def uses_corosync(shell):
    return Peers(shell, "rotation").ask("n2", UsesCorosync(), bool)


def test_all_steps_share_one_process_that_keeps_no_state_and_no_lock(shell, n2):
    shell.reach("n2")
    assert not uses_corosync(shell)
    n2.root.ha_cf.write_text("cluster_layer corosync\n")
    assert uses_corosync(shell)
    with cluster_lock(shell, "ha keys rotate", wait_s=0) as lock:
        lock.require_free(["n1", "n2"])
    data = encode(Ready()) + bytes(range(256)) * 10_000
    assert shell.run("n2", "cat", data=data, timeout_s=1e9) == data
    with pytest.raises(ClientError, match=r"'\./missing' on n2: .*not found"):
        shell.run("n2", "./missing")
    parents = []
    assert shell.stream("n2", "echo $PPID", parents.append, 60) == 0
    assert n2.logins() == [int(parents[0])]
    shell.close()
    assert not n2.is_connected()


@pytest.mark.parametrize("fault", [signal.SIGKILL, signal.SIGSTOP], ids=["closed", "silent"])
def test_a_connection_that_is_lost_between_two_steps_is_replaced(shell, n2, monkeypatch, fault):
    monkeypatch.setattr(connection, "PING_TIMEOUT_S", 0.1)
    shell.reach("n2")
    os.kill(n2.logins()[0], fault)
    assert shell.run("n2", "sh", data=b"echo step >>steps; cat steps") == b"step\n"
    shell.close()
    assert len(n2.logins()) == 2 and not n2.is_connected()


def test_a_step_whose_answer_is_lost_fails_and_is_not_repeated(shell):
    with pytest.raises(ClientError, match="on n2") as failure:
        shell.run("n2", "sh", data=b"echo step >>steps; kill -KILL $PPID")
    assert failure.value.code == Exit.UNAVAILABLE
    assert shell.run("n2", "cat", "steps") == b"step\n"


def test_a_step_fails_before_its_timeout_if_the_node_has_rebooted(shell, n2, monkeypatch):
    monkeypatch.setattr(connection, "KEEPALIVE_S", 0.01)
    # A call has two lines. Like ssh, the script learns of the reboot only when it has more to send.
    n2.install("ha", f"printf '{encode(Ready()).decode()}'; read -r _; read -r _; read -r _; exit {CONNECTION_LOST}")
    assert shell.stream("n2", "true", print, 60) == CONNECTION_LOST


def test_keepalives_disturb_neither_a_silent_step_nor_the_next(shell, n2, monkeypatch):
    monkeypatch.setattr(connection, "KEEPALIVE_S", 0.001)
    assert not uses_corosync(shell)
    assert shell.run("n2", "sh", "-c", "sleep 0.2; cat", data=b"step") == b"step"
    assert not uses_corosync(shell)
    assert len(n2.logins()) == 1


def test_a_late_answer_is_not_taken_for_that_of_the_next_step(shell):
    shell.reach("n2")
    late = b'until [ -e go ] || [ ! -d "$PWD" ]; do sleep 0.1; done; echo late'  # it ends with the test's folder too
    with pytest.raises(ClientError, match=r"no answer within 0\.2 s"):
        shell.run("n2", "sh", data=late, timeout_s=0.2)
    assert shell.run("n2", "sh", data=b"touch go; echo next").endswith(b"next\n")


def test_a_failed_login_is_tried_once_for_each_step(shell, n2):
    n2.log_in_by("echo no route >&2; exit 255")
    lines = []
    assert shell.stream("n2", "true", lines.append, 60) == CONNECTION_LOST and lines == ["no route"]
    n2.log_in_by(LIKE_SSH)
    shell.reach("n2")
    shell.reach("n2")
    assert len(n2.logins()) == 2


@pytest.mark.parametrize("refusal", ["exit 2", "exec sleep 600"], ids=["a start that fails", "a start that hangs"])
def test_a_node_without_the_server_gets_a_login_for_each_step(shell, n2, monkeypatch, refusal):
    monkeypatch.setattr(connection, "START_TIMEOUT_S", 0.2)
    n2.install("ha", f"""[ "$*" = "keys serve-rotation" ] || {refusal}; cat; echo; echo '{{"answer": true}}'""")
    assert uses_corosync(shell) and uses_corosync(shell)
    assert shell.stream("n2", "exit 3", print, 60) == 3
    assert len(n2.logins()) == 4 and not n2.is_connected()


@pytest.mark.parametrize(
    "script",
    ['input=$(cat); printf %s "$input" | "$@"', 'output=$("$@") && echo "$output"', '[ "$1" != sh ] && exec "$@"'],
    ids=["collects the input", "collects the output", "refuses sh"],
)
def test_so_does_a_remote_shell_that_cannot_keep_a_connection(shell, n2, monkeypatch, script):
    monkeypatch.setattr(connection, "LOGIN_WAIT_S", 0.1)
    n2.log_in_by(script)
    assert shell.run("n2", "cat", data=b"step").strip() == b"step"


def test_a_kept_connection_gives_way_if_only_one_login_may_run_at_a_time(shell, n2, monkeypatch):
    n2.log_in_by('exec flock lock "$@"')
    shell.reach("n2")
    monkeypatch.setattr(connection, "LOGIN_WAIT_S", 0.1)
    assert [shell.run(node, "echo", node) for node in ("n3", "n2", "n3")] == [b"n3\n", b"n2\n", b"n3\n"]


def test_connections_are_kept_again_after_a_login_to_a_dead_node(shell, n2):
    n2.log_in_by("exec sleep 600")
    with pytest.raises(ClientError, match="no answer"):
        shell.reach("n3", timeout_s=0.2)
    n2.log_in_by(LIKE_SSH)
    assert shell.run("n2", "sh", data=b"echo $PPID") == shell.run("n2", "sh", data=b"echo $PPID")
    assert n2.is_connected()


def test_the_limit_of_timeout_applies_to_each_step(n2, short_path, monkeypatch):
    monkeypatch.setenv("HA_SSH", "timeout 600 remote")
    shell = Shell(Root(str(short_path / "n1")), "n1")
    shell.run("n2", "true")
    shell.run("n2", "true")
    assert len(n2.logins()) == 2


def test_no_call_goes_through_a_terminal(shell, n2):
    n2.log_in_by("""exec python -c 'import pty, sys; pty.spawn(sys.argv[1:])' "$@" """)
    assert shell.run("n2", "echo", "step") == b"step\r\n"


def test_an_error_does_not_quote_an_answer_that_was_cut_off(shell, n2):
    n2.install("ha", f"printf '{encode(Ready()).decode()}'; read -r _; printf '{MARK.decode()}secret'; exit 1")
    with pytest.raises(ClientError, match="on n2") as failure:
        uses_corosync(shell)
    assert "secret" not in str(failure.value)


@pytest.mark.parametrize("wait", ["true", "until [ -e go ]; do sleep 0.1; done"], ids=["idle", "in a step"])
def test_the_process_ends_with_a_killed_command_and_a_begun_step_goes_on(n2, short_path, wait):
    command = [sys.executable, "-c", COORDINATOR, str(short_path / "n1"), f"echo begun; {wait}; touch ended"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as coordinator:
        assert coordinator.stdout.readline() == b"begun\n"
        coordinator.kill()
    try:
        wait_for(lambda: not n2.is_connected(), "the end of the process", 60)
    finally:
        (short_path / "go").touch()
    wait_for((short_path / "ended").exists, "the end of the step", 60)


@contextlib.contextmanager
def served_in_a_thread(root):
    """Yield the command's end of a connection that is ready, and the future of the node's end."""
    ours, theirs = socket.socketpair()
    with theirs, ThreadPoolExecutor() as pool, ours:
        server = pool.submit(serving.serve_calls, root, Wire(theirs.fileno(), theirs.fileno(), Call))
        wire = Wire(ours.fileno(), ours.fileno(), Answer)
        assert wire.receive(time.monotonic() + 60) == Ready()
        yield wire, server


def test_the_process_ends_if_its_command_falls_silent(n2, monkeypatch):
    monkeypatch.setattr(serving, "IDLE_S", 0.01)
    with served_in_a_thread(n2.root) as (_, server):
        assert server.exception(timeout=60) is None


def test_the_process_ends_before_the_next_step_after_an_upgrade(n2, short_path, monkeypatch):
    (short_path / "new").touch()
    with served_in_a_thread(n2.root) as (wire, server):
        monkeypatch.setattr("ha.__file__", str(short_path / "new"))
        wire.write(encode(Ping()), time.monotonic() + 60)
        assert server.exception(timeout=60) is None
