# SPDX-License-Identifier: GPL-2.0-or-later
"""recoverymgrd.conf on a running node: a hung application is killed, and its recovery script starts a new one."""

from __future__ import annotations

import grp
import os
import pwd
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from tests.real.support.rmd_node import REPOSITORY, Node, alive
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy

APPLICATION = """\
import os, signal, sys
sys.path.insert(0, sys.argv[2])
from ha.apphbd.client import Application
from ha.root import Root
application = Application.register(Root(sys.argv[1]), "player", "one", interval_ms=200)
print(os.getpid(), flush=True)
signal.pause()
"""

SCRIPT = """\
#!/bin/sh
echo "the script was run"
exec > OUT/said.new
echo "$*"
echo "$(id -u):$(id -g)"
env | cut -d= -f1 | tr '\\n' ' '
echo
ls /proc/$$/fd  # a pipe to somebody would be one of them
mv OUT/said.new OUT/said.$HA_PID
exit STATUS
"""

GIVEN = {
    "HA_APPLICATION", "HA_EVENT", "HA_INSTANCE", "HA_PID", "HA_SILENT_MS",
    "HOME", "LANG", "LOGNAME", "PATH", "SHELL", "USER",
}  # fmt: skip
OF_THE_SHELL = {"PWD", "OLDPWD", "SHLVL", "_"}


def start_application(node: Node) -> subprocess.Popen[str]:
    """Start an application that registers and never sends a heartbeat."""
    process = subprocess.Popen(
        [sys.executable, "-c", APPLICATION, node.root.prefix, str(REPOSITORY)], stdout=subprocess.PIPE, text=True
    )
    assert process.stdout is not None
    assert process.stdout.readline() or process.wait(20) == -signal.SIGKILL  # its deadline may pass before it prints
    return process


def prepare(node: Node, user: pwd.struct_passwd, *, status: int = 0, settings: str = "") -> Path:
    """Prepare the recovery script, and return the path that it writes to."""
    top = Path(node.root.prefix)
    top.chmod(0o711)
    out = top / "out"
    out.mkdir()
    shutil.chown(out, user.pw_uid, user.pw_gid)
    script = top / "player"
    script.write_text(SCRIPT.replace("OUT", str(out)).replace("STATUS", str(status)))
    script.chmod(0o755)
    owner = f"{user.pw_name}:{grp.getgrgid(user.pw_gid).gr_name}"
    text = f'{owner} {script} {{\n  APPHB_NOHB = "restart it"\n  APPHB_HUP\n  {settings}\n}}\n'
    (node.root.config_dir / "recoverymgrd.conf").write_text(text)
    return out


def whom() -> pwd.struct_passwd:
    """Choose an unprivileged user, if one is available."""
    try:
        return pwd.getpwnam("nobody") if os.geteuid() == 0 else pwd.getpwuid(os.geteuid())
    except KeyError:
        pytest.skip("there is no user nobody")


def test_a_hung_client_is_killed_and_its_script_runs_as_its_user_in_isolation() -> None:
    user = whom()
    with Node({}) as node:
        out = prepare(node, user)
        node.start()
        with start_application(node) as application:
            said = wait_for((out / f"said.{application.pid}").exists, f"the script runs:\n{node.log()}")
            assert said and application.wait(20) == -9, "it was killed before"
        argument, identity, environment, *descriptors = (out / f"said.{application.pid}").read_text().splitlines()
        assert argument == "restart it"
        assert identity == f"{user.pw_uid}:{user.pw_gid}"
        assert GIVEN <= set(environment.split()) <= GIVEN | OF_THE_SHELL
        assert set(descriptors) <= {"0", "1", "2", "10", "255"}, "the standard ones, and the shell's own"
        assert "the script was run" in node.log("recovery")
        label = f"player/one (pid {application.pid})"
        assert f"{label}: NOHB: " in node.log()
        wait_for(lambda: f"application {label}: HUP" in node.log(), "the killed one has hung up")
        with start_application(node) as second:
            second.kill()
            wait_for((out / f"said.{second.pid}").exists, "a hang-up is recovered too; the killed one's was not")
        assert len(list(out.iterdir())) == 2


def test_a_failing_script_is_reported_and_the_next_run_is_delayed() -> None:
    with Node({}) as node:
        out = prepare(node, whom(), status=3, settings="kill = no interval_ms = 3000")
        node.start()
        with start_application(node) as first:
            wait_for((out / f"said.{first.pid}").exists, "the script runs")
            assert alive(first.pid), "kill = no"
            wait_for(lambda: "/player failed: exit status 3: see " in node.log(), f"it is told:\n{node.log()}")
            first.kill()
        wait_for(lambda: "delaying its recovery by" in node.log(), f"throttled:\n{node.log()}")
        wait_for(lambda: node.log().count("/player failed: exit status 3") == 2, "and run then")


def test_a_running_script_is_killed_when_the_node_is_powered_off() -> None:
    """Otherwise it would write into a folder that is being removed. Its environment does not identify its node."""
    with Node({}) as node:
        told = prepare(node, whom()) / "child"
        node.root.path("/player").write_text(f"#!/bin/sh\nsleep 600 &\necho $! >{told}\nwait\n")
        node.start()
        with start_application(node):
            child = int(wait_for(lambda: told.exists() and told.read_text(), "the script runs"))
    assert not alive(child)


def test_a_configuration_error_is_reported_with_its_line_before_any_start() -> None:
    with Node({}) as node:
        (node.root.config_dir / "recoverymgrd.conf").write_text("# one\nnobody /x/player { APPHB_HUP }\n")
        done = node.run("--foreground")
        assert done.returncode == 78
        assert "recoverymgrd.conf:2: expected USER:GROUP, found 'nobody'" in done.stderr


def test_a_configuration_error_on_a_running_node_breaks_no_reload_or_takeover() -> None:
    with Node({}) as node:
        prepare(node, whom())
        node.start()
        former = node.rmd_pid
        assert former is not None
        (node.root.config_dir / "recoverymgrd.conf").write_text("nonsense\n")
        done = node.run("--reload")
        assert (done.returncode, node.rmd_pid) == (78, former)
        assert "recoverymgrd.conf:1: " in done.stderr
        os.kill(former, signal.SIGKILL)
        wait_for(lambda: node.rmd_pid not in {None, former}, "apphbd has become the new rmd")
        wait_for(node.is_ready, "the node is back")
        assert "recovery of applications is disabled: " in node.log()
