# SPDX-License-Identifier: GPL-2.0-or-later
"""What init/pacemaker-follower asks of systemd. tests/machines/test_pacemaker_unit.py runs it under the real one."""

import os
import re
import subprocess

import pytest

from tests.documents import REPOSITORY

SYSTEMCTL = """#!/bin/sh
echo "systemctl $*" >>"$MACHINE/calls"
case $* in
*StatusText*) echo "The node runs as heartbeat.service" ;;
*ActiveState*) echo active ;;
*MainPID*) echo 0 ;;
"list-jobs --no-legend pacemaker.service") echo "7 pacemaker.service stop running" ;;
esac
"""
REFUSAL = "run/systemd/system/pacemaker.service.d/heartbeat-follower.conf"


def write(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(0o755)


def follower(machine, layer, verb):
    """Run the script on a machine whose heartbeat.service runs the node, and return the programs that it has called."""
    script = (REPOSITORY / "init/pacemaker-follower").read_text()
    write(machine / "follower", re.sub(r"(?<=[ =])(?=/(run|etc|proc)/)", str(machine), script))
    write(machine / "etc/systemd/system/pacemaker.service", "# Installed by `ha commands switch`\n")
    write(machine / "run/heartbeat/cluster_layer", f"{layer}\n")
    write(machine / "bin/systemctl", SYSTEMCTL)
    write(machine / "bin/systemd-run", '#!/bin/sh\necho systemd-run >>"$MACHINE/calls"\n')
    write(machine / "bin/stat", '#!/bin/sh\ncat "$3/owner"\n')
    write(machine / "calls", "")
    environment = {"PATH": f"{machine / 'bin'}:{os.defpath}", "MACHINE": str(machine)}
    subprocess.run(["sh", machine / "follower", verb], env=environment, check=True)
    return (machine / "calls").read_text().splitlines()


@pytest.mark.parametrize(
    ("layer", "owner", "variable", "stops_node"),
    [
        ("corosync", 0, "HOME", True),
        ("corosync", 0, "DPKG_MAINTSCRIPT_PACKAGE", False),
        ("corosync", 1000, "DPKG_MAINTSCRIPT_PACKAGE", True),
        ("heartbeat", 0, "HOME", False),
    ],
)
def test_a_stop_reaches_the_node_on_corosync_unless_a_package_asked(tmp_path, layer, owner, variable, stops_node):
    caller = {"comm": "systemctl\n", "cmdline": "systemctl\0stop\0pacemaker.service\0", "environ": f"{variable}=x\0"}
    for name, text in {**caller, "owner": str(owner)}.items():
        write(tmp_path / "proc/9" / name, text)
    calls = follower(tmp_path, layer, "resume")
    assert calls[-1] == ("systemctl stop heartbeat.service" if stops_node else "systemd-run")


@pytest.mark.parametrize(("layer", "refuses"), [("heartbeat", True), ("corosync", False)])
def test_on_the_built_in_layer_a_stop_is_refused_until_the_node_ends(tmp_path, layer, refuses):
    assert ("systemctl daemon-reload" in follower(tmp_path, layer, "begin")) == refuses
    assert (tmp_path / REFUSAL).exists() == refuses
    assert ("systemctl daemon-reload" in follower(tmp_path, layer, "end")) == refuses
    assert not (tmp_path / REFUSAL).exists()
