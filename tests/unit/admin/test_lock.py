# SPDX-License-Identifier: GPL-2.0-or-later
"""The cluster-wide lock, with real flocks and shells, on nodes whose root directories are those of a playground."""

import contextlib
import errno
import fcntl
import os
import shutil
import subprocess
import sys
import threading

import pytest
from click.testing import CliRunner

from ha.admin.adoption.survey import survey
from ha.admin.backup import archive, saving, stored_state
from ha.admin.backup.node import Node as BackupNode
from ha.admin.kit import lock as lock_module
from ha.admin.kit import server
from ha.admin.kit.lock import FOLDER, LOCK, cluster_lock, run_in_turn
from ha.admin.kit.peers import on_each
from ha.admin.kit.shell import Shell
from ha.admin.roll.handover import Request
from ha.admin.roll.job import Job
from ha.admin.roll.successor import Node
from ha.apphbd.model import PLAYGROUND_MARKER
from ha.ccm.msg import NodeList
from ha.cli.ha.root_group import main
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.heartbeat.msg import GetNodes, NodeLine, Nodes
from ha.lib.ssh import Login
from ha.root import Root
from tests.real.support.waiting import wait_for
from tests.unit.adoption.fake_cluster import FakeCluster, FakePeers
from tests.unit.backup.machines import NAMES, Machines
from tests.unit.fake_node import running_node
from tests.unit.pe.small_cib import cib

COMMANDS = ("cluster roll", "keys rotate", "cluster adopt", "cluster hand-back", "cluster restore", "cluster destroy")
HOLDER = """
import subprocess, sys
from ha.admin.kit.lock import cluster_lock
from ha.admin.kit.shell import Shell
from ha.root import Root
with cluster_lock(Shell(Root(sys.argv[1]), sys.argv[2]), "ha cluster restore") as lock:
    lock.require_free(["n1", "n2", "n3"])
    subprocess.run(["sh", "-c", "echo locked; exec cat"], close_fds=False)
"""
"""Its child outlives it."""


@pytest.fixture
def shells(short_path, monkeypatch):
    monkeypatch.delenv("HA_SSH", raising=False)
    monkeypatch.setattr(lock_module, "TURN_POLL_S", 0.02)
    roots = {name: Root(str(short_path / name)) for name in (*NAMES, "desk")}
    for root in roots.values():
        root.path("/").mkdir()
        root.path(PLAYGROUND_MARKER).touch()
    made = {name: Shell(root, name) for name, root in roots.items()}
    yield made
    for shell in made.values():
        shell.close()


@pytest.fixture
def node(shells, short_path):
    """n1, with workers that answer."""
    lines = [NodeLine(node=name, kind="normal", state="active", links={}) for name in NAMES]
    with running_node(short_path / "n1", cib(nodes=NAMES)) as made:
        made.root.ha_cf.write_text("node n1 n2 n3\nucast lo 127.0.0.1\n")
        made.root.socket("heartbeat").symlink_to(made.root.socket("cib"))
        made.on_request = lambda request: Nodes(nodes=lines) if isinstance(request, GetNodes) else None
        yield made


@contextlib.contextmanager
def held_by_a_process(shell):
    command = [sys.executable, "-c", HOLDER, shell.root.prefix, shell.own]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        assert holder.stdout.readline() == b"locked\n"
        yield holder


@contextlib.contextmanager
def locked(shell, command="ha cluster roll", **options):
    with cluster_lock(shell, command, **options) as lock:
        lock.require_free(NAMES)
        yield lock


def refusal(shell, **options):
    """Return why a command cannot begin on this node, or "" if it can."""
    try:
        with locked(shell, "ha keys rotate", **options):
            return ""
    except ClientError as error:
        assert (error.code, error.remedy) == (Exit.TRY_AGAIN, "wait until it has ended")
        return str(error)


@contextlib.contextmanager
def flocked(path, kind=fcntl.LOCK_EX):
    descriptor = os.open(path, os.O_RDONLY)
    fcntl.flock(descriptor, kind)
    try:
        yield
    finally:
        os.close(descriptor)


def assert_each_command_excludes(shells, root, *words):
    for command in COMMANDS:
        for node in ("n1", "n3"):
            with cluster_lock(shells[node], f"ha {command}"):
                result = CliRunner().invoke(main, [*words, "--root", root.prefix])
            assert result.exit_code == Exit.TRY_AGAIN, result.output
            assert f"`ha {command}` is running on {node} (pid {os.getpid()}, since 20" in result.output


@pytest.mark.parametrize("line", ["destroy --yes --timeout 1ms", "destroy --all --yes --timeout 1ms", "restore"])
def test_no_destroy_or_restore_begins_beside_another_command(shells, short_path, line):
    machines = Machines(short_path).with_cluster()
    archive.write(short_path / "saved", saving.collect(machines.shell))
    before, file = machines.files(), [str(short_path / "saved")] if line == "restore" else []
    assert_each_command_excludes(shells, machines.roots["n1"], "cluster", *line.split(), *file)
    assert machines.files() == before


@pytest.mark.parametrize("line", ["cluster roll --in-place", "cluster roll --abandon", "keys rotate"])
def test_no_roll_or_rotation_begins_beside_another_command(shells, node, line):
    assert_each_command_excludes(shells, node.root, *line.split())


@pytest.mark.parametrize("target", ["Heartbeat", "Pacemaker"])
def test_no_move_begins_beside_another_command(shells, short_path, target):
    for command in COMMANDS:
        with (
            cluster_lock(shells["n2"], f"ha {command}"),
            cluster_lock(shells["n1"], "ha cluster adopt") as lock,
            pytest.raises(ClientError, match=f"`ha {command}` is running on n2"),
        ):
            survey(FakePeers(FakeCluster(short_path), "n1"), lock, target)


def test_a_dry_run_neither_takes_the_lock_nor_is_refused(shells):
    with locked(shells["n2"], dry_run=True):
        assert not shells["n2"].root.path(FOLDER).exists()
    with locked(shells["n1"]):
        assert not refusal(shells["n1"], dry_run=True)


@pytest.mark.parametrize("machine", ["n2", "desk"], ids=["on a node", "on another machine"])
def test_a_killed_holder_frees_the_lock(shells, machine):
    with held_by_a_process(shells[machine]) as holder:
        for name in NAMES:
            assert f"`ha cluster restore` is running on {machine} (pid {holder.pid}," in refusal(shells[name])
        holder.kill()
        wait_for(lambda: not refusal(shells["n3"]), "the release of the lock", 60)


def test_the_lock_of_another_machine_ends_with_its_command(shells):
    with locked(shells["desk"]):
        assert "running on desk" in refusal(shells["n3"])
    assert not refusal(shells["n3"])


def test_the_lock_of_a_machine_that_falls_silent_expires(shells):
    script = lock_module._LEASE.replace(f"timeout {lock_module.LEASE_S}", "timeout 0.1")
    with subprocess.Popen(shells["n1"].command_line("n1", ["sh"]), bufsize=0, stdin=subprocess.PIPE) as lease:
        lease.stdin.write(script.encode())
        assert lease.wait(60) == 0


@pytest.mark.parametrize("call", ['"$@"', 'sh -c "$*"'], ids=["like ip netns exec", "like ssh"])
def test_another_machine_takes_the_lock_through_any_remote_shell(shells, short_path, call):
    (short_path / "ssh").write_text(f"export HA_ROOT={short_path}/$1; shift; echo Welcome; exec {call}")
    shells["desk"].login = shells["n3"].login = Login(f"sh {short_path}/ssh")
    with locked(shells["desk"]):
        assert "running on desk" in refusal(shells["n3"])


def test_a_destroy_of_all_nodes_names_a_mistake_before_an_unreachable_node(shells, short_path, monkeypatch):
    machines = Machines(short_path).with_cluster()
    stored_state.store_membership(machines.roots["n1"], NodeList(dict.fromkeys(NAMES, 1), 1), 1)
    machines.write("n1", "/etc/ha.d/ha.cf", "deadtime soon\n")
    monkeypatch.setenv("HA_SSH", "false")
    result = CliRunner().invoke(main, ["cluster", "destroy", "--all", "--yes", "--root", machines.roots["n1"].prefix])
    assert result.exit_code == Exit.CONFIGURATION and "cannot find the other nodes" in result.output


def test_a_machine_that_is_a_node_under_another_name_does_not_exclude_itself(shells):
    assert not refusal(Shell(shells["n1"].root, "new-host"))


def test_of_commands_that_begin_together_exactly_one_runs(shells):
    all_have_locked, refused = threading.Barrier(len(NAMES), timeout=60), threading.Semaphore(0)

    def run(name):
        try:
            with cluster_lock(shells[name], "ha cluster roll") as lock:
                all_have_locked.wait()
                lock.require_free(NAMES)
                assert all(refused.acquire(timeout=60) for _ in NAMES[1:])
        except ClientError:
            refused.release()
            raise

    ran, failures = on_each(run, NAMES)
    assert len(ran) == 1 and all(f"is running on {min(ran)}" in str(each) for each in failures.values())


def test_destroys_that_begin_together_run_one_after_another(shells):
    places, waiting, events = {"n1": "n1", "n2": "n2", "n3": "n3", "second": "n1"}, threading.Semaphore(0), []

    def work(lock):
        lock.require_free(NAMES)
        events.append("begin")
        if len(events) == 1:
            assert all(waiting.acquire(timeout=60) for _ in range(len(places) - 1))
        events.append("end")

    def run(name):
        shell = shells[places[name]]
        run_in_turn(shell, "ha cluster destroy", work, lambda _: waiting.release(), dry_run=False, timeout_s=60)

    _, failures = on_each(run, places)
    assert (failures, events) == ({}, ["begin", "end"] * len(places))


@pytest.mark.parametrize(("other", "waits"), [("ha cluster destroy", True), ("ha cluster roll", False)])
def test_a_destroy_waits_only_for_a_destroy(shells, other, waits):
    with locked(shells["n1"], other):
        result = CliRunner().invoke(
            main, ["cluster", "destroy", "--timeout", "1ms", "--root", shells["n1"].root.prefix]
        )
    assert (result.exit_code, "waiting until" in result.output) == (Exit.TRY_AGAIN, waits)


def test_a_holder_whose_clock_is_ahead_is_waited_for_but_not_ignored(shells):
    with (
        cluster_lock(shells["n1"], "ha cluster roll", wait_s=0) as early,
        cluster_lock(shells["n2"], "ha keys rotate"),
        pytest.raises(ClientError, match="`ha keys rotate` is running on n2"),
    ):
        early.require_free(NAMES)


def test_another_nodes_probe_does_not_refuse_a_command(shells):
    shell = shells["n1"]
    assert not refusal(shell)
    with contextlib.ExitStack() as probe:
        probe.enter_context(flocked(shell.root.path(LOCK), fcntl.LOCK_SH))

        class EndsTheProbe(Shell):
            def run(self, *command, **options):
                output = super().run(*command, **options)
                probe.close()
                return output

        assert not refusal(EndsTheProbe(shell.root, "n1"))


def test_the_request_of_a_killed_command_is_waited_for(shells):
    with BackupNode(shells["n3"].root).admitted():
        assert refusal(shells["n1"], wait_s=0).startswith("a request of another command still runs on n3.")
    assert not refusal(shells["n1"], wait_s=0)


def test_no_other_user_can_keep_a_command_from_beginning(shells):
    root = shells["n3"].root
    root.config_dir.mkdir(parents=True)
    with flocked(root.config_dir), flocked(root.path("/")), BackupNode(root).admitted():
        assert root.path(FOLDER).stat().st_mode & 0o077 == 0
    with flocked(root.config_dir):
        assert not refusal(shells["n1"], wait_s=0)


def test_a_read_only_root_can_be_backed_up_without_the_locks_folder(short_path, monkeypatch):
    def refuse(_root):
        raise OSError(errno.EROFS, "Read-only file system")

    machines = Machines(short_path).with_cluster()
    monkeypatch.setattr(server, "lock_folder", refuse)
    assert set(saving.collect(machines.shell).copies) == set(NAMES)


def test_the_successor_of_a_roll_has_the_lock_before_the_coordinator_ends(shells):
    with contextlib.ExitStack() as coordinator:
        holder = coordinator.enter_context(locked(shells["n1"])).holder
        with locked(shells["n2"], continues=holder):
            coordinator.close()
            assert "`ha cluster roll` is running on n2" in refusal(shells["n1"])


def test_a_coordinator_that_has_released_the_lock_can_get_the_roll_back(shells):
    with locked(shells["n1"]) as first, locked(shells["n2"], continues=first.holder) as second:
        first.release()
        assert "`ha cluster roll` is running on n2" in refusal(shells["n3"])
        with locked(shells["n1"], continues=second.holder):
            second.release()
            assert "`ha cluster roll` is running on n1" in refusal(shells["n3"])


def test_the_successor_yields_only_to_another_command_than_its_coordinator(shells, node):
    def failure(holder):
        with pytest.raises(ClientError) as raised:
            Node(node.root).serve(Request("n2", Job(), holder))
        return raised.value.code

    with cluster_lock(shells["n2"], "ha cluster roll") as coordinator:
        assert failure(coordinator.holder) == failure(None) == Exit.OLD  # it has got as far as the missing record
        with cluster_lock(shells["n3"], "ha keys rotate"):
            assert failure(None) == Exit.TRY_AGAIN


@pytest.mark.parametrize("answer", ["exit 0", "echo junk", "exit 1", "PATH={tools} exec sh"])
def test_a_node_whose_lock_cannot_be_read_is_not_free(shells, short_path, monkeypatch, answer):
    assert not refusal(shells["n1"])
    (tools := short_path / "tools").mkdir()
    (tools / "sh").symlink_to(shutil.which("sh"))  # and no flock
    (short_path / "ssh").write_text(f'[ "$2" != ha ] || exit 0; {answer.format(tools=tools)}')
    shells["n2"].login = Login(f"sh {short_path}/ssh")
    monkeypatch.setenv("HA_ROOT", shells["n1"].root.prefix)
    with cluster_lock(shells["n2"], "ha cluster destroy") as lock:
        assert list(lock.check(["n1", "n2"])) == ["n1"]
        with pytest.raises(ClientError, match="cannot read the lock on n1") as failure:
            lock.require_free(["n1", "n2"])
    assert failure.value.code == Exit.UNAVAILABLE


def test_a_probe_that_hangs_is_given_up(shells, short_path):
    (short_path / "ssh").write_text("exec sleep 600")
    shells["n1"].login = Login(f"sh {short_path}/ssh")
    with cluster_lock(shells["n1"], "ha cluster destroy") as lock:
        assert "no answer within" in str(lock.check(["n2"], timeout_s=0.1)["n2"])


def test_a_destroy_keeps_its_lock_to_the_end(shells, short_path):
    with locked(shells["n1"], "ha cluster destroy"):
        Machines(short_path).with_cluster().destroy()
        assert "destroy` is running on n1" in refusal(shells["n2"])


def test_no_command_begins_without_its_lock(shells):
    shells["n1"].root.path("/run").touch()
    with pytest.raises(ClientError, match="run this as root on a node"), locked(shells["n1"]):
        pytest.fail("there is no lock")
