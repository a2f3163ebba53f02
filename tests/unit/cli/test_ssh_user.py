# SPDX-License-Identifier: GPL-2.0-or-later
"""HA_SSH and HA_SSH_USER, with stand-ins for ssh and sudo that run the command on this machine."""

import subprocess
import sys

import pytest
from click.testing import CliRunner

from ha.admin.kit.peers import require_reachable
from ha.admin.kit.shell import Shell
from ha.cli.ha.report import report
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.process.remote_shell import remote_command_line, run_on
from ha.client.source.report_archive import Evidence, read_archive, write_archive
from ha.lib.ssh import Login
from tests.unit.environment.test_files import node_with

SSH = 'echo "Welcome, $1"; shift; exec sh -c "$*"'
SUDO = '[ "$1 $2" = "-n -H" ] && shift 2 && exec /usr/bin/env PATH=/usr/bin:/bin HOME=/ "$@"'


@pytest.fixture(autouse=True)
def _no_settings(monkeypatch):
    for name in ("HA_SSH", "HA_SSH_USER"):
        monkeypatch.delenv(name, raising=False)


@pytest.fixture
def program(short_path, monkeypatch):
    """Return a function that puts a script on the PATH."""
    monkeypatch.setenv("PATH", str(short_path), prepend=":")

    def write(name, script):
        (short_path / name).write_text(f"#!/bin/sh\n{script}\n")
        (short_path / name).chmod(0o755)

    return write


@pytest.fixture
def root(short_path, program):
    program("remote", SSH)
    program("sudo", SUDO)
    return node_with(short_path, {"default/heartbeat": "HA_SSH=remote\nHA_SSH_USER=admin\n"})


def test_the_environment_overrides_the_file_even_with_an_empty_value(root, monkeypatch):
    assert Login.read(root) == Login("remote", "admin")
    monkeypatch.setenv("HA_SSH", "ssh -p 2222")
    monkeypatch.setenv("HA_SSH_USER", "")
    assert Login.read(root) == Login("ssh -p 2222", "")


@pytest.mark.parametrize(
    ("login", "host", "line"),
    [
        (Login(), "n2", "ssh -o BatchMode=yes -- n2 ha"),
        (Login("ip netns exec"), "n2", "ip netns exec n2 ha"),
        (Login("rsh"), "jo@n2", "rsh jo@n2 ha"),
        (Login("rsh", "root"), "n2", "rsh root@n2 ha"),
        (Login("rsh", "admin"), "root@n2", "rsh root@n2 ha"),
    ],
)
def test_sudo_is_only_for_an_account_other_than_root(login, host, line):
    assert login.command_line(host, ["ha"]) == line.split()


def test_quotes_keep_an_option_of_the_remote_shell_together(short_path):
    root = node_with(short_path, {"default/heartbeat": """HA_SSH='ssh -o "ProxyCommand=nc %h 22" -i ~/a\\ b'\n"""})
    line = ["ssh", "-o", "ProxyCommand=nc %h 22", "-i", "~/a b", "n2", "ha"]
    assert Login.read(root).command_line("n2", ["ha"]) == line


@pytest.mark.parametrize("shell", ["ssh -o 'ProxyCommand=nc", "ssh \\"])
def test_an_unfinished_remote_shell_is_refused(shell):
    with pytest.raises(ClientError, match="invalid HA_SSH: it has an unclosed quote"):
        remote_command_line(Login(shell), "n2", ["ha"])


def test_ssh_may_ask_for_a_password_if_the_caller_allows_it():
    assert remote_command_line(Login(), "n2", ["ha"], may_prompt=True) == ["ssh", "--", "n2", "ha"]


def test_words_and_input_pass_through_sudo(root):
    output = run_on(root, "n2", "sh", "-c", 'printf "<%s>" "$@"; cat', "-", "a 'b", "$(false)", "", data=b"\0\xff")
    assert output == b"Welcome, admin@n2\n<a 'b><$(false)><>\0\xff"


def test_the_command_has_roots_directory_and_path(root):
    _, folder, path = run_on(root, "n2", "sh", "-c", "pwd; echo $PATH").decode().splitlines()
    assert folder == "/" and {"/usr/sbin", "/usr/local/sbin", f"{sys.prefix}/commands"} <= set(path.split(":"))


def test_a_command_keeps_its_login_when_the_file_is_removed(root, program):
    program("sudo", "echo through sudo")
    shell = Shell(root, "n1")
    root.path("/etc/default/heartbeat").unlink()
    assert shell.run("n2", "true") == b"Welcome, admin@n2\nthrough sudo\n"


@pytest.mark.parametrize("user", ["-l", "jo doe", "admin # why", "$USER", "jo\ndoe"])
def test_an_invalid_name_is_refused(root, monkeypatch, user):
    monkeypatch.setenv("HA_SSH_USER", user)
    with pytest.raises(ClientError, match="invalid HA_SSH_USER") as refusal:
        run_on(root, "n2", "true")
    assert refusal.value.code == Exit.USAGE and "/etc/default/heartbeat" in refusal.value.remedy


@pytest.mark.parametrize(
    ("code", "message", "remedy"),
    [
        (255, "admin@n2: Permission denied (publickey).", "~admin/.ssh/authorized_keys on n2"),
        (255, "Host key verification failed.", "`ssh admin@n2 true`"),
        (255, "ssh: Could not resolve hostname n2: Name or service not known", "/etc/hosts"),
        (255, "ssh: connect to host n2 port 22: Connection refused", "its sshd"),
        (1, "sudo: a password is required", "on n2: admin ALL=(root) NOPASSWD: ALL"),
        (1, "admin is not in the sudoers file.", "NOPASSWD"),
        (1, "sudo: sorry, you must have a tty to run sudo", "Defaults:admin !requiretty"),
        (127, "env: 'sudo': No such file or directory", "install sudo on n2"),
        (127, "sh: 1: exec: ha: not found", "install Heartbeat on n2"),
    ],
)
def test_a_failed_login_names_its_cause_and_its_remedy(root, program, code, message, remedy):
    program("remote", f'echo Welcome; echo "{message}" >&2; exit {code}')
    with pytest.raises(ClientError) as refusal:
        require_reachable(Shell(root, "n1"), ["n2"])
    assert message in str(refusal.value) and remedy in str(refusal.value) and remedy in refusal.value.remedy


@pytest.mark.parametrize(
    ("code", "message"),
    [(255, "root@n2: Permission denied (publickey)."), (142, 'Please login as the user "debian" rather than')],
)
def test_a_refused_root_login_leads_to_the_setting(code, message):
    assert "set HA_SSH_USER" in Login().remedy("n2", code, message)


@pytest.mark.parametrize("output", ["sudo: unable to resolve host n2\nno quorum", "open: Permission denied (13)"])
def test_the_commands_own_failure_is_not_blamed_on_the_login(output):
    assert not Login(user="admin").remedy("n2", 1, output)


def test_a_report_is_found_after_the_lines_of_a_login_script(root, program, short_path):
    other = Evidence("n2", {"logs/ha-log": b"line\n"})
    with (short_path / "n2.tar.gz").open("wb") as out:
        write_archive(out, "x", [other], 0)
    program("sudo", f"cat {short_path}/n2.tar.gz")
    done = CliRunner().invoke(report, [str(short_path / "all"), "--root", root.prefix, "--node", "n2"])
    assert done.exit_code == 0, done.output
    with (short_path / "all.tar.gz").open("rb") as made:
        assert other in read_archive(made)


def test_a_script_reaches_a_node_through_the_module(root, program, monkeypatch):
    monkeypatch.setenv("HA_ROOT", root.prefix)
    line = [sys.executable, "-m", "ha.lib.ssh", "n2", "sh"]
    assert subprocess.check_output(line, input=b"echo here") == b"Welcome, admin@n2\nhere\n"
    program("sudo", "echo 'sudo: a password is required' >&2; exit 1")
    failed = subprocess.run(line, input="", capture_output=True, text=True, check=False)
    assert failed.returncode == 1 and "password is required" in failed.stderr and "NOPASSWD" in failed.stderr
