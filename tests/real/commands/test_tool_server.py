# SPDX-License-Identifier: GPL-2.0-or-later
"""A tool that toolsd runs behaves as if the caller had run it. Without toolsd, the tool runs directly."""

from __future__ import annotations

import contextlib
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from ha.client.exit_codes import Exit
from ha.root import Root
from ha.toolsd import listener
from ha.toolsd.call_process import MAX_IDLE_S
from ha.toolsd.calls import FOR_AGENTS
from tests.real.commands.test_start_up import BIN, CALLS, one_node
from tests.real.support.waiting import wait_for

CLIENT = BIN / "toolsd-client"
pytestmark = [
    pytest.mark.heavy,
    pytest.mark.skipif(not CLIENT.exists(), reason="there was no C compiler when the commands were installed"),
]

NOBODY = 65534
NOT_SERVED = 1
"""The exit code of /bin/false, which the client runs in place of Python if toolsd takes over 250 ms to answer."""
COMPARED = (
    "crm_node -l", "crm_resource --locate -r web-page", "cibadmin -Q -o nodes", "crm_verify -L -V",
    "crm_attribute -n none -G", "cibadmin --no-such-option",
)  # fmt: skip
LATE = (
    "ha status", "ha status --check --output-as json",
    "crm_verify -L", "crm_verify -V -x {cib}", "crm_simulate -S -x {cib}", "crm_simulate -sL",
    "crm_mon -1 --output-as=xml", "crm_mon -1rf", "crm_resource --ban -r web-page -N n1",
    "crm_resource --clear -r web-page",
    "crm_resource --why -r web-page", "crm_resource --cleanup -r web-page", "crm_resource --restart -r web-page",
    "crm_resource --show-metadata ocf:heartbeat:Dummy", "stonith_admin -L", "stonith_admin -H n1",
    "crm_failcount -G -r web-page", "crm_standby -G", "crm_rule --help", "iso8601 -n", "crm_error 1", "crm_ticket -L",
    "crm_diff -o {cib} -n {cib}", "crmadmin -N", "cibadmin -Q -A //primitive", "cibadmin --no-such-option",
)  # fmt: skip
"""Calls that take other code paths through the tools than CALLS."""
RUN_ALL = """
import contextlib, importlib, io, re, sys
from ha.cli import entry
from ha.rmd.io import image
from ha.root import shipped
image.preload()
for stanza in shipped("supervisor.d").glob("*.conf"):
    if "HA_ON_REQUEST" not in stanza.read_text():
        importlib.import_module(re.search("^command=([^:]+)", stanza.read_text(), re.M)[1])
for call in sys.argv[1:]:
    before, sys.argv = set(sys.modules), call.split()
    with contextlib.redirect_stdout(io.StringIO()), contextlib.redirect_stderr(io.StringIO()):
        with contextlib.suppress(SystemExit):
            entry.enter(sys.argv[0])
    for name in sorted(set(sys.modules) - before):
        print(f"{call}: {name}")
"""
CHANGED_GLOBALS = """
import contextlib, io, os, sys
from ha.cli import entry
from ha.toolsd import call_process, daemon
def state():
    return {
        f"{module}.{name}": (id(value), len(value) if isinstance(value, dict | list | set) else None)
        for module in sys.modules if module.startswith("ha.") for name, value in vars(sys.modules[module]).items()
        if not name.startswith("__")
    }
environment = dict(os.environ)
for call in sys.argv[1:]:
    before, sys.argv = state(), call.split()
    with contextlib.redirect_stdout(io.StringIO()), contextlib.redirect_stderr(io.StringIO()):
        entry.enter(sys.argv[0])
    call_process._forget_call()
    os.environ.clear()
    os.environ.update(environment)
    for name in sorted(name for name, value in state().items() if before.get(name, value) != value):
        print(f"{call}: {name}")
"""


@pytest.fixture(scope="module")
def node() -> Iterator[dict[str, str]]:
    """Provide the complete environment of a user on a one-node cluster."""
    with one_node() as environment:
        yield {**os.environ, **environment}


@pytest.fixture(autouse=True)
def started_toolsd(node: dict[str, str]) -> None:
    wait_for(lambda: is_served(node), "toolsd serves")


def call(node: dict[str, str], *command: str, **options: object) -> subprocess.CompletedProcess[str]:
    command = (str(BIN / command[0]), *command[1:])
    return subprocess.run(command, env=node, capture_output=True, text=True, timeout=60, check=False, **options)  # type: ignore[call-overload, no-any-return]


def is_served(node: dict[str, str]) -> bool:
    """Return True if toolsd ran the call. A direct run would make Python print its imports."""
    done = call({**node, "PYTHONPROFILEIMPORTTIME": "1"}, "crm_error", "1")
    assert done.returncode == 0, done
    return "import time" not in done.stderr


def toolsd(node: dict[str, str]) -> int:
    """Return the toolsd process that listens for calls."""
    with socket.socket(socket.AF_UNIX) as probe:
        probe.connect(Root(node["HA_ROOT"]).socket_address("toolsd"))
        return int.from_bytes(probe.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 4), sys.byteorder)


@pytest.mark.gate
@pytest.mark.parametrize("command", COMPARED)
def test_a_served_call_behaves_like_a_direct_one(node: dict[str, str], command: str) -> None:
    served, alone = call(node, *command.split()), call({**node, "HA_TOOLSD": "off"}, *command.split())
    assert (served.returncode, served.stdout, served.stderr) == (alone.returncode, alone.stdout, alone.stderr)


@pytest.mark.parametrize(("redirection", "code"), [(">&-", 0), (">/dev/full", Exit.IO_ERROR)])
def test_an_unusable_standard_output_gives_the_right_exit_code(
    node: dict[str, str], redirection: str, code: int
) -> None:
    line = f"{BIN / 'crm_error'} 1 {redirection}"
    assert subprocess.run(line, shell=True, env=node, timeout=60, check=False).returncode == code


def test_a_served_call_inherits_the_callers_context(node: dict[str, str], tmp_path: Path) -> None:
    """The context is the working directory, standard input, umask and environment."""
    cib = call(node, "cibadmin", "-Q").stdout
    done = call(node, "crm_verify", "-p", "-S", "saved.xml", cwd=tmp_path, input=cib, umask=0o077)
    assert done.returncode == 0, done
    saved = tmp_path / "saved.xml"
    assert saved.read_text() == cib and saved.stat().st_mode & 0o777 == 0o600
    saved.write_text(cib.replace("web-page", "other-page"))
    assert "other-page" in call({**node, "CIB_file": str(saved)}, "crm_resource", "--list").stdout


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root, to be somebody else")
def test_a_served_call_has_no_more_rights_than_its_caller(node: dict[str, str]) -> None:
    with tempfile.TemporaryDirectory(dir="/tmp") as name:
        folder = Path(name)
        folder.chmod(0o777)
        assert as_nobody(node, folder, "crm_verify", "-X", "<cib/>", "-S", "mine.xml") == Exit.CONFIGURATION
        assert (folder / "mine.xml").stat().st_uid == NOBODY
        (folder / "roots.xml").touch(0o600)
        assert as_nobody(node, folder, "crm_verify", "-X", "<cib/>", "-S", "roots.xml") == Exit.CANNOT_CREATE
        assert not (folder / "roots.xml").stat().st_size


def as_nobody(node: dict[str, str], folder: Path, *command: str) -> int:
    """Return the exit code of a served call by an unprivileged member of the cluster's group.

    In a playground started by root, that is root's group. The user need not be able to execute the tests' Python.
    """
    client = shutil.copy(CLIENT, folder)

    def served() -> subprocess.CompletedProcess[bytes] | None:
        done = subprocess.run(
            [client, "/bin/false", *command],
            env=node, cwd=folder, user=NOBODY, group=NOBODY, extra_groups=[0], timeout=60, check=False,
        )  # fmt: skip
        return None if done.returncode == NOT_SERVED else done

    return wait_for(served, "toolsd serves the call").returncode


@pytest.fixture
def heeds_ctrl_c() -> Iterator[None]:
    """Restore the handling of SIGINT: tests started in the background ignore it, and commands would inherit that."""
    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    yield
    signal.signal(signal.SIGINT, before)


@pytest.mark.usefixtures("heeds_ctrl_c")
def test_a_served_call_ends_with_its_caller(node: dict[str, str]) -> None:
    """The caller is interrupted with Ctrl-C, or killed."""

    def served_caller() -> subprocess.Popen[bytes] | None:
        command = [CLIENT, "/bin/false", "crm_verify", "-p"]
        caller = subprocess.Popen(command, env=node, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        wait_for(lambda: caller.poll() == NOT_SERVED or processes("toolsd: crm_verify -p"), "somebody does the work")
        return None if caller.returncode == NOT_SERVED else caller

    for sort in (signal.SIGINT, signal.SIGKILL):
        waiting = wait_for(served_caller, "toolsd serves the call")
        waiting.send_signal(sort)
        assert waiting.wait(10) == (130 if sort == signal.SIGINT else -sort)
        wait_for(lambda: not processes("toolsd: crm_verify -p"), "it has ended, too")


def processes(title: str) -> list[int]:
    found = []
    for path in Path("/proc").glob("[0-9]*/cmdline"):
        try:
            if path.read_bytes().rstrip(b"\0") == title.encode():
                found.append(int(path.parent.name))
        except OSError:
            continue  # it has ended meanwhile
    return found


def spares(node: dict[str, str]) -> set[int]:
    """Make a call, and return the processes that then wait for another."""
    assert call(node, "crm_node", "-n").stdout == "n1\n"
    own = f"\nPPid:\t{toolsd(node)}\n"
    found = set()
    for pid in processes("ha-spare-tool n1: idle"):
        with contextlib.suppress(OSError):  # it has ended meanwhile
            if own in Path(f"/proc/{pid}/status").read_text():
                found.add(pid)
    return found


def server_of(node: dict[str, str], *prefix: str) -> tuple[int, int] | None:
    """Return the id and the niceness of the process that serves a call, or None if toolsd was too slow."""
    title = f"cibadmin --modify --xml-pipe --xpath //unused-{os.getpid()}"
    with subprocess.Popen([*prefix, CLIENT, "/bin/false", *title.split()], env=node, stdin=subprocess.PIPE) as caller:
        wait_for(lambda: caller.poll() == NOT_SERVED or processes(f"toolsd: {title}"), "somebody does the work")
        return next(((pid, os.getpriority(os.PRIO_PROCESS, pid)) for pid in processes(f"toolsd: {title}")), None)


def test_a_spare_serves_only_callers_with_the_same_identity(node: dict[str, str]) -> None:
    def spare_that_served() -> tuple[int, int] | None:
        idle, server = spares(node), server_of(node)
        return server if server and server[0] in idle else None

    _, niceness = wait_for(spare_that_served, "a spare serves a call")
    idle = wait_for(lambda: spares(node), "a process stays")
    server, lowered = wait_for(lambda: server_of(node, "nice", "-n", "1"), "toolsd serves the call")
    assert server not in idle and lowered == min(niceness + 1, 19)


def test_a_spare_holds_nothing_of_its_last_caller(node: dict[str, str], tmp_path: Path) -> None:
    """A working directory or a stream on a file system would make its unmount fail."""
    with (tmp_path / "output").open("w") as output:
        subprocess.run([BIN / "cibadmin", "-Q"], env=node, cwd=tmp_path, stdout=output, check=True, timeout=60)
    for pid in processes("ha-spare-tool n1: idle") + processes("toolsd: cibadmin -Q"):
        with contextlib.suppress(OSError):  # it has ended meanwhile, or is another user's
            held = [os.readlink(link) for link in (f"/proc/{pid}/cwd", *Path(f"/proc/{pid}/fd").iterdir())]
            assert not [path for path in held if path.startswith(str(tmp_path))]


def test_each_call_in_a_spare_has_its_own_context(node: dict[str, str], tmp_path: Path) -> None:
    cib = call(node, "cibadmin", "-Q").stdout
    for name in ("first", "second", "third"):
        (folder := tmp_path / name).mkdir()
        (folder / "cib.xml").write_text(own := cib.replace("web-page", name))
        assert name in call({**node, "CIB_file": "cib.xml"}, "crm_resource", "--list", cwd=folder).stdout
        assert name in call(node, "crm_mon", "-1", "--xml-file", "/dev/stdin", input=own).stdout
        assert "web-page" in call(node, "crm_resource", "--list").stdout


def test_the_agents_tools_keep_no_state_between_calls(node: dict[str, str], tmp_path: Path) -> None:
    cib = tmp_path / "cib.xml"
    cib.write_text(call(node, "cibadmin", "-Q").stdout)
    calls = [*(command for command, _ in CALLS), *(command.format(cib=cib) for command in LATE)]
    calls = ["crm_mon -1 -x /dev/stdin", *(line for line in calls if line.split()[0] in FOR_AGENTS)]
    done = subprocess.run(
        [sys.executable, "-c", CHANGED_GLOBALS, *(line for line in calls if "--restart" not in line)],
        env=node, input=cib.read_text(), capture_output=True, text=True, timeout=120, check=True,
    )  # fmt: skip
    assert not done.stdout, done.stdout


@pytest.mark.usefixtures("heeds_ctrl_c")
def test_an_interrupted_process_does_not_stay(node: dict[str, str]) -> None:
    title = f"cibadmin --modify --xml-pipe --xpath //interrupted-{os.getpid()}"

    def interrupted() -> list[int]:
        with subprocess.Popen([CLIENT, "/bin/false", *title.split()], env=node, stdin=subprocess.PIPE) as caller:
            wait_for(lambda: caller.poll() == NOT_SERVED or processes(f"toolsd: {title}"), "somebody does the work")
            servers = processes(f"toolsd: {title}")
            caller.send_signal(signal.SIGINT)
            caller.wait(60)
            return servers

    [server] = wait_for(interrupted, "toolsd serves the call")
    wait_for(lambda: not Path(f"/proc/{server}").exists(), "it has ended", MAX_IDLE_S / 2)


def test_the_spares_end_with_toolsd(node: dict[str, str]) -> None:
    idle = wait_for(lambda: spares(node), "a process stays")
    os.kill(toolsd(node), signal.SIGKILL)
    wait_for(lambda: idle.isdisjoint(processes("ha-spare-tool n1: idle")), "they have ended", MAX_IDLE_S / 2)


def test_tools_work_without_toolsd(node: dict[str, str]) -> None:
    """toolsd is first frozen, so that it accepts calls without answering, then killed. rmd replaces it."""
    for sort in (signal.SIGSTOP, signal.SIGKILL):
        os.kill(toolsd(node), sort)
        assert call(node, "crm_node", "-n").stdout == "n1\n"
        wait_for(lambda: is_served(node), "a new toolsd serves")


def test_toolsd_survives_garbage(node: dict[str, str]) -> None:
    before = toolsd(node)
    for garbage in (b"", b"\0", b"\xff" * 70_000, b"\0\0\0\5hello", os.urandom(5_000)):
        with socket.socket(socket.AF_UNIX) as stranger:
            stranger.connect(Root(node["HA_ROOT"]).socket_address("toolsd"))
            try:
                stranger.sendall(garbage)
            except (BrokenPipeError, ConnectionResetError):
                continue  # toolsd has closed the connection
    wait_for(lambda: is_served(node), "toolsd still serves")
    assert toolsd(node) == before


def test_idle_connections_do_not_block_other_callers(node: dict[str, str]) -> None:
    with contextlib.ExitStack() as stack:
        silent = [stack.enter_context(socket.socket(socket.AF_UNIX)) for _ in range(2 * listener.MAX_SILENT)]
        for link in silent:
            link.connect(Root(node["HA_ROOT"]).socket_address("toolsd"))
        wait_for(lambda: is_served(node), "a call is served all the same")
        silent[0].settimeout(20)
        assert silent[0].recv(1) == b"", "the oldest connection was closed"


def test_toolsd_preloads_every_module(node: dict[str, str], tmp_path: Path) -> None:
    """Otherwise a tool could import files that an upgrade has replaced with another version."""
    cib = tmp_path / "cib.xml"
    cib.write_text(call(node, "cibadmin", "-Q").stdout)
    calls = [command for command, _ in CALLS]
    calls += [command.format(cib=cib) for command in LATE]
    done = subprocess.run(
        [sys.executable, "-c", RUN_ALL, *calls], env=node, capture_output=True, text=True, timeout=120, check=True
    )
    assert not done.stdout, done.stdout
