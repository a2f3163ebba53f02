# SPDX-License-Identifier: GPL-2.0-or-later
"""What the package's scripts do at an installation, an upgrade and a removal, with their paths below a directory."""

import re
import subprocess

import pytest

from tests.documents import REPOSITORY

SYSTEM_PATH = re.compile(r"(?<![\w/])(?=/(?:usr|etc|run)/)")
RECORDER = '#!/bin/sh\necho "${0##*/} $*" >>calls\n'


@pytest.fixture
def machine(tmp_path):
    """Return the root of a machine with systemd, whose rmd and systemctl only record their calls."""
    for name in ("usr/lib/ha/bin/rmd", "usr/bin/systemctl", "usr/lib/systemd/system/heartbeat.service"):
        (tmp_path / name).parent.mkdir(parents=True)
        (tmp_path / name).write_text(RECORDER)
        (tmp_path / name).chmod(0o755)
    (tmp_path / "run/systemd/system").mkdir(parents=True)
    (tmp_path / "calls").touch()
    return tmp_path


def run(machine, script, action, appended="", code=0):
    text = SYSTEM_PATH.sub(str(machine), (REPOSITORY / "init/deb" / script).read_text())
    done = subprocess.run(
        ["sh", "-c", text + appended, script, action],
        cwd=machine,
        env={"PATH": f"{machine}/usr/bin:/usr/bin:/bin"},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == code, done.stderr
    return done.stdout


def is_upgrade(machine, code=0):
    """Run postinst, followed by a stand-in for init/configure that exits with `code`."""
    return "--upgrade" in run(machine, "postinst", "configure", f'echo "$@"; exit {code}', code).split()


def test_an_installation_is_an_upgrade_after_one_that_has_succeeded(machine):
    assert not is_upgrade(machine, code=1)
    assert not is_upgrade(machine)
    assert is_upgrade(machine)


def test_only_a_removal_stops_the_node(machine):
    run(machine, "prerm", "upgrade")
    assert (machine / "calls").read_text() == ""
    run(machine, "prerm", "remove")
    assert {"systemctl stop heartbeat.service", "rmd --stop"} <= set((machine / "calls").read_text().splitlines())
