# SPDX-License-Identifier: GPL-2.0-or-later
"""What a roll runs on a node, and what it makes of a failure, a hang or a lost connection."""

import fcntl
import json
import os
import shutil
import subprocess

import pytest

from ha.admin.kit.lock import FOLDER, OUTPUT, cluster_lock
from ha.admin.roll.hosts import Hosts
from ha.apphbd.model import PLAYGROUND_MARKER
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.lib.ssh import CONNECTION_LOST
from ha.root import Root, kernel_boot_id
from ha.runner.places import SYSTEM_PATH
from tests.unit.roll.shell import HANGS

NODES = ("n1", "n2", "n3")
WORDS = ("a 'b", "$(false)", "; exit 3", "--output-as", "", "größe")
NOT_RUNNING = 3
STATUS = "ha status --output-as json"


@pytest.fixture
def hosts(shell):
    return Hosts(shell, 60)


@pytest.fixture
def machines(shell):
    """The hosts of a node that owns its machine, and so reboots the others by the shell."""
    shell.root = Root("")
    return Hosts(shell, 60)


def test_each_word_of_a_command_arrives_whole_and_the_output_is_shown_and_kept(shell, hosts):
    lines = []
    hosts.run_command("n2", ("sh", "-c", "echo old"), print)
    hosts.run_command("n2", ("sh", "-c", 'printf "<%s>" "$@"; cat; echo; echo error >&2', "sh", *WORDS), lines.append)
    assert lines == ["".join(f"<{word}>" for word in WORDS), "error"]
    assert shell.roots["n2"].path(OUTPUT).read_text().splitlines() == lines
    assert shell.roots["n2"].path(FOLDER).stat().st_mode & 0o777 == 0o700


def test_one_word_is_a_line_for_the_shell_and_its_exit_code_counts(shell, hosts):
    with pytest.raises(ClientError, match=r"the command failed with exit code 3$"):
        hosts.run_command("n2", ("ha --version && exit 3",), print)
    assert (shell.calls("n1"), shell.calls("n2")) == ([], ["ha --version"])


@pytest.mark.parametrize(
    ("ending", "code", "text"),
    [(CONNECTION_LOST, Exit.ERROR, "the connection was lost"), (HANGS, Exit.TIMEOUT, "60 s, and may still run")],
)
def test_a_command_with_an_unknown_outcome_has_failed(shell, hosts, ending, code, text):
    shell.endings.append(ending)
    with pytest.raises(ClientError, match=text) as failure:
        hosts.run_command("n2", ("true",), print)
    assert failure.value.code == code


def test_a_command_has_a_session_of_its_own_and_holds_the_nodes_lock(hosts):
    lines = []
    script = f"""read -r _ _ _ _ _ session _ </proc/$$/stat; [ $session != {os.getsid(0)} ] || echo attached
    flock --shared --nonblock "$HA_ROOT{FOLDER}/command.lock" true || echo locked"""
    hosts.run_command("n2", (script,), lines.append)
    assert lines == ["locked"]


@pytest.mark.skipif(not shutil.which("dpkg"), reason="needs dpkg")
@pytest.mark.parametrize(("options", "content"), [((), "mine"), (("--force-confnew",), "2")])
def test_dpkg_does_not_ask_about_a_changed_configuration_file(hosts, tmp_path, options, content):
    tree, system, package = tmp_path / "tree", tmp_path / "system", tmp_path / "web.deb"
    for folder in (tree / "DEBIAN", tree / "etc", system / "var/lib/dpkg"):
        folder.mkdir(parents=True)
    (tree / "DEBIAN").chmod(0o755)
    (tree / "DEBIAN/conffiles").write_text("/etc/web.conf\n")
    # This machine's dpkg.cfg may have force-confold, so the options withdraw it and then repeat the roll's flags.
    dpkg = f'PATH={SYSTEM_PATH} dpkg --refuse-confold --force-not-root ${{DPKG_FORCE:+--force-$DPKG_FORCE}} "$@"'

    def install(version):
        (tree / "DEBIAN/control").write_text(f"Package: web\nVersion: {version}\nArchitecture: all\n")
        (tree / "etc/web.conf").write_text(version)
        subprocess.run(["dpkg-deb", "--build", "-Znone", tree, package], check=True, capture_output=True)
        places = (f"--root={system}", f"--log={tmp_path}/log")
        hosts.run_command("n2", ("sh", "-c", dpkg, "sh", *places, *options, "--install", str(package)), print)

    install("1")
    (system / "etc/web.conf").write_text("mine")
    install("2")
    assert (system / "etc/web.conf").read_text() == content


def test_a_daemon_that_the_command_has_started_holds_up_no_roll(shell, hosts):
    os.mkfifo(pipe := shell.roots["n2"].path("/pipe"))
    hosts.run_command("n2", (f"cat {pipe} &",), print)
    with pipe.open("w"), cluster_lock(shell, "ha cluster roll") as lock:
        lock.require_free(NODES)


def test_no_roll_begins_beside_the_command_of_an_earlier_one(shell, hosts):
    hosts.run_command("n2", ("true",), print)
    with shell.roots["n2"].path(f"{FOLDER}/command.lock").open() as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        with pytest.raises(ClientError, match="an earlier roll still runs on n2"), cluster_lock(shell, "") as other:
            other.require_free(NODES)


def test_no_roll_begins_while_a_node_is_unreachable(shell, hosts):
    shell.unreachable.add("n3")
    with pytest.raises(ClientError, match="on n3\nNothing was changed") as refusal, cluster_lock(shell, "") as lock:
        lock.require_free(NODES)
    assert refusal.value.code == Exit.UNAVAILABLE


def test_a_node_is_ready_only_if_the_ready_command_succeeds(shell, hosts):
    assert hosts.why_not_ready("n2", "echo 'in sync'", 1) == ""
    assert (
        hosts.why_not_ready("n2", "echo a; echo lags; exit 2", 1) == "the --ready command fails with exit code 2\nlags"
    )
    shell.endings += [HANGS, CONNECTION_LOST]
    assert hosts.why_not_ready("n2", "true", 1) == "the --ready command does not end"
    assert hosts.why_not_ready("n2", "true", 1)


@pytest.mark.parametrize(("status", "call"), [(0, "rmd --reload"), (NOT_RUNNING, "ha cluster start --no-wait")])
def test_a_reload_starts_a_heartbeat_that_the_command_has_stopped(shell, hosts, status, call):
    shell.let("n2", "rmd --status", status)
    hosts.reload("n2")
    assert shell.calls("n2") == ["rmd --status", call]


def test_a_failed_reload_or_start_is_reported_with_its_output(shell, hosts):
    shell.let("n2", "rmd --reload", 1, b"invalid ha.cf\n")
    shell.let("n2", "ha cluster start --no-wait", 4)
    with pytest.raises(ClientError, match=r"cannot reload Heartbeat on n2: invalid ha\.cf"):
        hosts.reload("n2")
    with pytest.raises(ClientError, match="cannot start Heartbeat on n2: exit code 4"):
        hosts.start("n2")


@pytest.mark.parametrize(("status", "calls"), [(0, ["rmd --stop", "reboot"]), (NOT_RUNNING, ["reboot"])])
def test_heartbeat_stops_before_the_reboot(shell, machines, status, calls):
    shell.let("n2", "rmd --status", status)
    machines.reboot("n2")
    assert shell.calls("n2") == ["rmd --status", *calls]


@pytest.mark.parametrize("endings", [[], [HANGS], [CONNECTION_LOST]], ids=["fails", "hangs", "connection lost"])
def test_a_node_whose_heartbeat_has_not_stopped_is_not_rebooted(shell, machines, endings):
    shell.let("n2", "rmd --stop", 1)
    shell.endings += endings
    with pytest.raises(ClientError, match="cannot stop Heartbeat on n2"):
        machines.reboot("n2")
    assert "reboot" not in shell.calls("n2")


def test_a_reboot_may_end_its_connection_but_must_not_be_refused(shell, machines):
    for ending in (CONNECTION_LOST, HANGS, 128 + 15):
        shell.endings += [0, ending]
        machines.reboot("n2")
    for call in ("reboot", "systemctl reboot"):
        shell.let("n2", call, 127, b"not found\n")
    with pytest.raises(ClientError, match="cannot reboot n2: not found"):
        machines.reboot("n2")
    assert shell.calls("n2").count("ha cluster start --no-wait") == 1


def test_only_a_lock_that_blocks_a_shutdown_inhibits_the_reboot(shell, hosts):
    assert hosts.reboot_inhibitors("n2") == []
    kinds = [("sleep:shutdown", "block"), ("sleep", "block"), ("shutdown", "delay"), ("shutdown", "block-weak")]
    reply = {"type": "a(ssssuu)", "data": [[[what, "backup", "it runs", mode, 0, 7] for what, mode in kinds]]}
    shell.run = lambda *command, **options: f"Welcome!\n{json.dumps(reply)}\n".encode()
    assert hosts.reboot_inhibitors("n2") == ["backup (pid 7): it runs"]


def test_nodes_that_share_a_machine_never_reboot_it(shell, hosts):
    folder = shell.root.path("/").parent
    shell.root.path(PLAYGROUND_MARKER).touch()
    (folder / "playground.json").touch()
    Hosts(shell, 60).reboot("n2")
    assert shell.calls("n1") == [f"ha playground {verb} n2 --dir {folder}" for verb in ("kill", "start")]
    assert (shell.calls("n2"), hosts.can_reboot) == (["rmd --status", "rmd --stop"], False)


def test_the_boot_id_is_the_nodes_own_or_else_the_kernels(shell, hosts):
    (shell.roots["n2"].run_dir / "boot_id").write_text("second\n")
    assert (hosts.boot_id("n2"), hosts.boot_id("n3")) == ("second", kernel_boot_id())
    assert not hosts.is_booting("n2")


@pytest.mark.parametrize(("state", "is_booting"), [("starting", True), ("", True), ("degraded", False)])
def test_a_node_with_a_failed_unit_has_finished_its_boot(shell, hosts, state, is_booting):
    shell.run = lambda *command, **options: f"Welcome!\n{state}\n".encode()
    assert hosts.is_booting("n2") == is_booting


def test_only_the_errors_in_a_nodes_status_count(shell, hosts):
    problems = [{"severity": "warning", "text": "standby"}, {"severity": "error", "text": "disk full", "new": 1}]
    problems.append({"severity": "error", "text": "down", "code": "worker-down", "subjects": ["cib", "n2"]})
    shell.let("n2", STATUS, prints=json.dumps({"problems": problems}, indent=2).encode())
    found = [(each.text, each.code, each.subjects) for each in hosts.errors_on("n2")]
    assert found == [("disk full", "", ()), ("down", "worker-down", ("cib", "n2"))]
    shell.let("n2", STATUS, prints=b"{}")
    with pytest.raises(ClientError, match="invalid status from n2"):
        hosts.errors_on("n2")
