# SPDX-License-Identifier: GPL-2.0-or-later
"""Commands accept a node's files as editors save them, and the checks agree with the workers."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from ha.root import Root, shipped
from tests.real.support.forked_ha import run_ha

pytestmark = pytest.mark.heavy

BIN = Path(sys.executable).parent
FILES = {
    "ha.cf": "node alpha beta\nucast lo localhost\nlogfacility LOCAL0\n",
    "authkeys": "auth 1\n1 sha256 Se#cret\n",
    "nodeinfo": "Alpha\n",
    "logd.cf": "logformat json\n",
    "rmd.cf": "reset none\n",
    "apphbd.cf": "realtime no\n",
    "recoverymgrd.conf": "",
}
SAVERS = {
    "gbk": lambda text: ("# 心跳\n" + text).encode("gbk"),
    "bom-latin-1": lambda text: b"\xef\xbb\xbf" + (text + "# für\n").replace("\n", "\r\n").encode("latin-1"),
    "utf-16": lambda text: text.replace("\n", "\r\n").encode("utf-16"),
}


def run(command, *arguments):
    if command == "ha":
        return run_ha(arguments, os.environ)
    return subprocess.run(
        [BIN / command, *map(str, arguments)], capture_output=True, text=True, timeout=60, check=False
    )


@pytest.fixture
def root(short_path):
    root = Root(str(short_path / "a"))
    shutil.copytree(shipped("supervisor.d"), root.supervisor_dir)
    for name, text in FILES.items():
        (root.config_dir / name).write_text(text)
    root.authkeys.chmod(0o600)
    return root


@pytest.mark.parametrize("saver", SAVERS)
def test_every_file_and_an_invitation_are_read_however_they_were_saved(root, short_path, saver):
    for path in (*map(root.config_dir.joinpath, FILES), *root.supervisor_dir.glob("*.conf")):
        path.write_bytes(SAVERS[saver](path.read_text()))
    checked = run("ha", "config", "check", "--root", root.prefix)
    assert checked.returncode == 0, checked
    assert not root.run_dir.exists() and not root.log_dir.exists()
    invited = run("ha", "cluster", "invite", "--root", root.prefix)
    (short_path / "invitation").write_bytes(SAVERS[saver](invited.stdout))
    joined = run("ha", "cluster", "join", short_path / "invitation", "--root", short_path / "b", "--self", "BETA",
                 "--fingerprint", invited.stderr.split()[-1])  # fmt: skip
    assert joined.returncode == 0, joined
    assert "Se#cret" in Root(str(short_path / "b")).authkeys.read_text()


@pytest.mark.parametrize(
    ("name", "line", "error"),
    [
        ("ha.cf", b"logfile ha-log", "ha.cf:4: "),
        ("ha.cf", b"watchdog none", "ha.cf:4: "),
        ("ha.cf", b"node m\xfcller", "ha.cf:4: not UTF-8"),
        ("logd.cf", b"log_format json", "logd.cf:2: "),
        ("apphbd.cf", b"watchdog_device /no/such/device", "watchdog /no/such/device: "),
        ("supervisor.d/extra.conf", b"[program:extra]\ncommand=/bin/m\xfcll", "extra.conf:2: not UTF-8"),
    ],
)
def test_both_checks_report_once_what_a_worker_would_reject(root, name, line, error):
    with (root.config_dir / name).open("ab") as file:
        file.write(line + b"\n")
    for command in (["ha", "config", "check"], ["rmd", "--check"]):
        done = run(*command, "--root", root.prefix)
        assert (done.returncode, (done.stdout + done.stderr).count(error)) == (78, 1), done


@pytest.mark.parametrize("name", ["a b", "50%", "a\x1bb"])
def test_a_playground_refuses_a_folder_that_rmd_cannot_use(short_path, name):
    done = run("ha", "playground", "up", "--dir", short_path / name)
    assert done.returncode == 1 and "choose another --dir" in done.stderr, done
    assert not (short_path / name).exists()


def test_a_playground_reads_its_cib_before_it_starts(short_path):
    (short_path / "cib.xml.gz").write_bytes(b"\x1f\x8b damaged")
    done = run("ha", "playground", "up", "--dir", short_path / "p", "--cib", short_path / "cib.xml.gz")
    assert done.returncode == 1 and "cib.xml.gz" in done.stderr, done
    assert not (short_path / "p").exists()
