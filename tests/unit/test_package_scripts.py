# SPDX-License-Identifier: GPL-2.0-or-later
"""What the package's scripts do at an installation, an upgrade and a removal, with their paths below a directory."""

import re
import shutil
import subprocess

import pytest

from tests.documents import REPOSITORY

SYSTEM_PATH = re.compile(r"(?<![\w/])(?=/(?:usr|etc|run|var)/)")
RECORDER = '#!/bin/sh\necho "${0##*/} $*" >>calls\n'


@pytest.fixture
def machine(tmp_path):
    """Return the root of a machine with systemd and release 0.5.0, whose programs only record their calls."""
    for name in ("lib/ha/bin/rmd", "lib/ha/bin/ha", "bin/getent", "bin/systemctl"):
        put(tmp_path, f"usr/{name}")
    put(tmp_path, "usr/lib/systemd/system/heartbeat.service", "")
    put(tmp_path, "usr/bin/dpkg-query", "#!/bin/sh\nprintf 0.5.0\n")
    (tmp_path / "run/systemd/system").mkdir(parents=True)
    (tmp_path / "calls").touch()
    return tmp_path


def put(machine, name, text=RECORDER):
    (machine / name).parent.mkdir(parents=True, exist_ok=True)
    (machine / name).write_text(text)
    (machine / name).chmod(0o755)


def run(machine, script, *arguments, appended="", code=0):
    text = SYSTEM_PATH.sub(str(machine), (REPOSITORY / "init" / script).read_text())
    done = subprocess.run(
        ["sh", "-c", text + appended, script, *arguments],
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
    printed = run(machine, "deb/postinst", "configure", appended=f'echo "$@"; exit {code}', code=code)
    return "--upgrade" in printed.split()


def test_an_installation_is_an_upgrade_after_one_that_has_succeeded(machine):
    assert not is_upgrade(machine, code=1)
    assert not is_upgrade(machine)
    assert is_upgrade(machine)


def test_only_a_removal_stops_the_node(machine):
    run(machine, "deb/prerm", "upgrade", "0.6.0")
    assert (machine / "calls").read_text() == ""
    run(machine, "deb/prerm", "remove")
    assert {"systemctl stop heartbeat.service", "rmd --stop"} <= set((machine / "calls").read_text().splitlines())


@pytest.mark.skipif(not shutil.which("dpkg"), reason="dpkg compares the versions")
@pytest.mark.parametrize(
    ("version", "goes_back", "is_misreported"),
    [("0.10.0", False, False), ("0.5.0", False, False), ("0.4.0", True, False), ("0.3.0+1", True, True)],
)
def test_the_leaving_package_announces_a_downgrade(machine, version, goes_back, is_misreported):
    printed = run(machine, "deb/prerm", "upgrade", version)
    assert (f"going back from 0.5.0 to {version}" in printed, "Ignore" in printed) == (goes_back, is_misreported)


def closing_message(machine, *, is_running=False):
    put(machine, "usr/lib/ha/bin/rmd", f"#!/bin/sh\nexit {0 if is_running else 3}\n")
    return run(machine, "configure", f"{machine}/usr/lib/ha", "--upgrade")


def test_a_running_node_is_not_called_upgraded_because_it_may_have_gone_back(machine):
    printed = closing_message(machine, is_running=True)
    assert "rmd --reload" in printed and "upgraded" not in printed


def test_an_empty_machine_gets_the_commands_that_make_it_a_node(machine):
    put(machine, "usr/sbin/pacemakerd")  # our own, since the command names are switched
    (machine / "usr/lib/ha-commands").symlink_to(machine / "usr/lib/ha")
    printed = closing_message(machine)
    assert re.findall(r"ha cluster (\S+)", printed) == ["init", "add-node"] and "--all" in printed


def test_beside_pacemaker_the_adoption_comes_first(machine):
    put(machine, "usr/sbin/pacemakerd")
    assert re.findall(r"ha cluster (\S+)", closing_message(machine)) == ["adopt", "init", "add-node"]


@pytest.mark.parametrize("file", ["etc/ha.d/ha.cf", "var/lib/heartbeat/crm/cib.xml"])
def test_a_stopped_node_gets_no_hint(machine, file):
    put(machine, file, "")
    assert closing_message(machine) == ""
