# SPDX-License-Identifier: GPL-2.0-or-later
"""A command that `ha plan` runs cannot reach the running cluster, or is refused."""

import os
import shutil
import socket
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from ha.cib.model.document import Document
from ha.client.plan import edits, pcs, sandbox
from ha.client.plan.model import PlanError
from ha.root import Root

CIB = Document.empty().snapshot().to_bytes()


@pytest.fixture
def folder():
    with tempfile.TemporaryDirectory(dir="/tmp") as name:
        for node in ("n1", "n2"):
            Root(f"{name}/{node}").config_dir.mkdir(parents=True)
        yield Path(name)


def python(script, root=None):
    return edits.by_command(CIB, [sys.executable, "-S", "-c", script], root)


@pytest.mark.parametrize("kind", [socket.SOCK_STREAM, socket.SOCK_DGRAM])
def test_no_unix_socket_is_reached(isolated, folder, capfd, kind):
    path = str(folder / "s")
    use = f"connect({path!r})" if kind == socket.SOCK_STREAM else f"sendto(b'x', {path!r})"
    with socket.socket(socket.AF_UNIX, kind) as server:
        server.bind(path)
        with pytest.raises(PlanError, match="no access to the running cluster"):
            python(f"import socket; socket.socket(socket.AF_UNIX, {int(kind)}).{use}")
    assert "PermissionError" in capfd.readouterr().err


def test_loopback_is_not_reached(isolated, capfd):
    with socket.create_server(("127.0.0.1", 0)) as server, pytest.raises(PlanError):
        python(f"import socket; socket.socket().connect({server.getsockname()!r})")
    assert "PermissionError" in capfd.readouterr().err


def test_shared_memory_and_processes_are_hidden(isolated):
    with tempfile.NamedTemporaryFile(dir="/dev/shm") as shared:
        script = f"import os; assert not any(map(os.path.exists, [{shared.name!r}, '/proc/{os.getpid()}']))"
        assert python(script) == CIB


@pytest.mark.parametrize("node", ["n1", "n2"])
def test_the_files_of_nodes_are_read_only(isolated, folder, node):
    keys = Root(f"{folder}/{node}").authkeys
    with pytest.raises(PlanError):
        python(f"open('{keys}', 'w')", Root(f"{folder}/n1"))
    assert not keys.exists()


def test_a_script_can_keep_files_of_its_own(isolated, folder, monkeypatch):
    monkeypatch.chdir(folder)
    script = "cibadmin -Q | sed 's/<cib /<cib cluster-name=\"x\" /' > new.xml 2>/dev/null && cp new.xml $CIB_file"
    assert b'cluster-name="x"' in edits.by_command(CIB, ["sh", "-c", script], Root(f"{folder}/n1"))


def test_without_a_sandbox_only_the_editing_tools_run(folder, monkeypatch):
    def unavailable(*arguments):
        raise sandbox.SandboxUnavailable("no namespaces")

    monkeypatch.setattr(sandbox, "run", unavailable)
    assert b"batch-limit" in edits.by_command(CIB, ["crm_attribute", "-n", "batch-limit", "-v", "3"])
    for command in (["touch", str(folder / "ran")], ["crm_resource", "--force-stop", "-r", "web"]):
        with pytest.raises(PlanError, match=r"cannot isolate .*no namespaces"):
            edits.by_command(CIB, command)
    assert not (folder / "ran").exists()


@pytest.mark.parametrize(
    "words",
    ["cluster stop --all", "--force stonith fence n1", "--node n1 resource cleanup", "resource relocate run",
     "config restore x", "quorum unblock", "resource debug-stop web", "-f other.xml resource disable web"],
)  # fmt: skip
def test_pcs_commands_that_would_not_change_the_copy_are_refused(words):
    with pytest.raises(PlanError, match="pcs"):
        pcs.on_file(words.split(), "copy.xml")


@pytest.mark.parametrize("words", ["resource disable cleanup", "cluster cib-push x.xml", "node standby n1"])
def test_other_pcs_commands_get_the_copy(words):
    assert pcs.on_file(words.split(), "copy.xml") == ["-f", "copy.xml", *words.split()]


@pytest.mark.heavy
@pytest.mark.skipif(not shutil.which("pcs"), reason="pcs is not installed")
@pytest.mark.parametrize("command", [["pcs", "acl", "role", "create", "ops"], ["sh", "-c", "pcs acl role create ops"]])
def test_pcs_changes_the_copy(isolated, command):
    assert b'<acl_role id="ops"' in edits.by_command(CIB, command)


def test_a_process_that_the_command_leaves_behind_is_killed(isolated):
    script = "import sys; from ha.client.plan import edits; edits.by_command(b'<cib/>', ['sh', '-c', 'sleep 600 &'])"
    subprocess.run([sys.executable, "-c", script], capture_output=True, timeout=120, check=True)  # reads until EOF
