# SPDX-License-Identifier: GPL-2.0-or-later
"""What a real stonithd gives to fence agents and plug-ins. The devices are recording scripts and files."""

from __future__ import annotations

import contextlib
import hashlib
from pathlib import Path

import pytest

from ha.ipc.client import Connection
from ha.stonith.msg import DrillDevices, Fenced, FenceNode
from tests.real.support.stonith_node import VIEW, StonithNode
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy

EXTERNAL = "/usr/lib/stonith/plugins/external"
RECORDER = """#!/bin/sh
given=$(cat)
case $given in
action=metadata) echo '<resource-agent name="r"><parameters><parameter name="plug"/></parameters><actions>
<action name="off"/><action name="reboot"/><action name="status"/></actions></resource-agent>';;
*) printf '%s\\n' "$given" "PCMK_service=$PCMK_service" | tr '\\n' '|' >>{log}; echo >>{log};;
esac
"""
PLUGIN = """#!/bin/sh
[ "$1" != getconfignames ] || { echo "port nodename"; exit 0; }
echo "$* port=$port nodename=$nodename" >>"$log"
"""
SLOW_AGENT = """#!/usr/bin/python3
import sys
sys.path.append("/usr/share/fence")
from fencing import *
asked = []
def get(conn, options):
    asked.append(1)
    return "on" if len(asked) < 5 else "off"
names = ["no_login", "no_password"]
options = check_input(names, process_input(names))
show_docs(options, {"shortdesc": "", "longdesc": "", "vendorurl": ""})
sys.exit(fence_action(None, options, lambda conn, options: None, get))
"""
PERSIST = """#!/bin/sh
# Stands in for sg_persist and mpathpersist. The disk is a file with one registered key a line.
for word; do
    case $previous in -S) key=$word;; -d) disk=$word;; esac
    case $word in --param-sark=*) key=${word#*=};; esac
    previous=$word
done
case " $* " in
*" -I "*|*" --register "*) echo "$key" >>"$disk";;
*" -A "*|*" --preempt-abort "*) sed -i "/^$key$/d" "$disk";;
*" -k "*) sed 's/^/    0x/' "$disk";;
*" -r "*) sed -n '1s/.*/    Key=0x& /p' "$disk";;
esac
"""


def need(*paths):
    for path in paths:
        if not Path(path).exists():
            pytest.skip(f"{path} is not installed")


def install(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(0o755)


@contextlib.contextmanager
def device(base, agent, parameters, script="", ha_cf=""):
    node = StonithNode(base, agent=agent, parameters=parameters)
    if script:
        folder = EXTERNAL if agent.startswith("external/") else "/usr/sbin"
        install(node.root.path(f"{folder}/{agent.removeprefix('external/')}"), script)
    if ha_cf:
        node.root.ha_cf.write_text(ha_cf)
    node.start()
    try:
        yield node
    finally:
        node.stop()


def fence(node, action, target="n3"):
    node.crmd.send(
        FenceNode(request_id=f"{action} {target}", target=target, action=action, timeout_ms=30_000, view=VIEW)
    )
    return node.crmd.receive(Fenced, timeout_s=40)


@pytest.mark.parametrize(("action", "given"), [("off", "off"), ("status", "reboot"), ("on", "reboot")])
def test_action_outlet_and_environment_of_fencing_and_device_tests(short_path, action, given):
    log = short_path / "log"
    parameters = {"action": action, "pcmk_host_map": r"n3:My\ VM;n2:two"}
    with device(short_path, "fence_record", parameters, RECORDER.format(log=log)) as node:
        assert fence(node, "reboot").ok
        (call,) = log.read_text().splitlines()
        assert {f"action={given}", "plug=My VM", "PCMK_service=pacemaker-fenced"} <= set(call.split("|"))
        with Connection.open(node.root, "stonithd", program="test") as link:
            link.ask(DrillDevices(request_id=link.new_request_id()), 30_000)
        wait_for(lambda: log.read_text().count("\n") == 5, "the drill has asked for the status of each node")
        last = set(log.read_text().splitlines()[-1].split("|"))
        assert {"action=status", "plug=My VM", "PCMK_service=pacemaker-fenced"} <= last


@pytest.mark.parametrize(("more", "ok"), [({}, True), ({"disable_timeout": "false"}, False)])
def test_a_slow_device_outlasts_the_agents_own_timeout(short_path, more, ok):
    need("/usr/share/fence/fencing.py")
    parameters = {"power_timeout": "1", "stonith_status_sleep": "0", "pcmk_off_retries": "1", **more}
    with device(short_path, "fence_slow", parameters, SLOW_AGENT) as node:
        result = fence(node, "off")
        assert result.ok == ok, result.reason


@pytest.mark.parametrize(
    ("parameters", "call"),
    [
        ({"port": "161", "nodename": "board"}, "reset n3 port=161 nodename=board"),
        ({"port": "161", "pcmk_host_map": "n3:box7"}, "reset box7 port=161 nodename=n3"),
        ({"pcmk_host_argument": "nodename", "pcmk_host_map": "n3:box7"}, "reset box7 port= nodename=n3"),
        ({}, "reset n3 port= nodename=n3"),
    ],
)
def test_a_plugin_keeps_its_own_port_and_nodename(short_path, parameters, call):
    log = short_path / "log"
    with device(short_path, "external/mine", {"log": str(log), **parameters}, PLUGIN) as node:
        assert fence(node, "reboot").ok
    assert log.read_text().splitlines() == [call]


def test_a_compiled_plugin_keeps_its_own_port(short_path):
    log = short_path / "log"
    stonith = f'#!/bin/sh\n[ "$3" != -n ] || exec echo ipaddr port\necho "$* port=$port" >>{log}\n'
    install(short_path / "n1/usr/sbin/stonith", stonith)
    with device(short_path, "recording", {"port": "161"}) as node:
        assert fence(node, "off").ok
    assert log.read_text() == "-t recording -E -T off n3 port=161\n"


def test_a_plugin_finds_the_log_helper_and_its_message_is_the_reason(short_path):
    need("/usr/share/cluster-glue/ha_log.sh")
    script = '#!/bin/sh\n[ "$1" != getconfignames ] || exit 0\nHA_LOGFACILITY=none ha_log.sh err "no route"\nexit 1\n'
    with device(short_path, "external/mine", {}, script) as node:
        assert "no route" in fence(node, "off").reason


def reservation_device(base, agent, parameters, ha_cf=""):
    """The real agent, changed only to accept a plain file as its disk and to keep its state in the test's folder."""
    need(f"/usr/sbin/{agent}")
    script = Path(f"/usr/sbin/{agent}").read_text().replace("S_ISBLK", "S_ISREG")
    script = script.replace("/var/run/cluster", str(base / "store" / "cluster"))
    install(base / "persist", PERSIST)
    (base / "disk").touch()
    programs = ("sg_persist_path", "sg_turs_path") if agent == "fence_scsi" else ("mpathpersist_path",)
    parameters = {"devices": str(base / "disk"), **dict.fromkeys(programs, str(base / "persist")), **parameters}
    return device(base, agent, parameters, script, ha_cf)


def md5(text):
    return hashlib.md5(text.encode(), usedforsecurity=False).hexdigest()[:4]


@pytest.mark.parametrize(
    ("agent", "parameters", "own", "other"),
    [
        ("fence_scsi", {}, "17bc541582355840", "17bc104291423334"),
        ("fence_scsi", {"key_value": "hash"}, md5("shop") + md5("n1"), md5("shop") + md5("n3")),
        ("fence_mpath", {"pcmk_host_map": "n1:a1;n2:a2;n3:a3"}, "a1", "a3"),
    ],
    ids=["scsi", "scsi-hash", "mpath"],
)
def test_reservation_keys_are_registered_and_removed_without_corosync(short_path, agent, parameters, own, other):
    ha_cf = "cluster shop\nnode n3 n2 n1\nucast lo 127.0.0.1\n"
    disk = short_path / "disk"
    with reservation_device(short_path, agent, parameters, ha_cf) as node:
        result = fence(node, "on", "n1")
        assert result.ok, result.reason
        assert disk.read_text().split() == [own]
        disk.write_text(f"{own}\n{other}\n")
        result = fence(node, "reboot")
        assert result.ok, result.reason
        assert disk.read_text().split() == [own]
