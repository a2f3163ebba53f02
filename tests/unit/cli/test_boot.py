# SPDX-License-Identifier: GPL-2.0-or-later
"""Whether a machine would start Heartbeat at boot."""

import os

import pytest

from ha.client.check.boot import read_boot
from ha.client.source.command_names import SWITCH_MARK
from tests.unit.fake_node import named_root

UNITS = "/etc/systemd/system"


def machine(folder, steps):
    """Return a machine with the package and systemd, after steps such as "enable heartbeat"."""
    root = named_root(folder)
    for each in ("/run/systemd/system", "/lib/systemd/system", f"{UNITS}/multi-user.target.wants"):
        root.path(each).mkdir(parents=True)
    for verb, _, name in (step.partition(" ") for step in ("install heartbeat", *filter(None, steps.split(", ")))):
        packaged, own = root.path(f"/lib/systemd/system/{name}.service"), root.path(f"{UNITS}/{name}.service")
        match verb:
            case "install":
                packaged.write_text("[Unit]\n")
            case "enable":
                (own.parent / "multi-user.target.wants" / own.name).symlink_to(packaged)
            case "mask":
                own.symlink_to(os.devnull)
            case "switch":
                own.write_bytes(SWITCH_MARK)
            case "use":
                root.ha_cf.write_text(f"cluster_layer {name}\n")
    return root


@pytest.mark.parametrize(
    ("steps", "command"),
    [
        ("enable heartbeat", ""),
        ("", "systemctl enable heartbeat"),
        ("enable heartbeat, mask heartbeat", "systemctl unmask heartbeat && systemctl enable heartbeat"),
        ("enable heartbeat, mask corosync", ""),
        ("use corosync, enable heartbeat, install corosync", ""),
        ("use corosync, enable heartbeat, mask corosync", "systemctl unmask corosync"),
        ("use corosync, switch pacemaker, enable pacemaker", ""),
        ("use corosync, switch pacemaker", "systemctl enable pacemaker"),
        ("enable heartbeat, install pacemaker, enable pacemaker", "systemctl disable pacemaker"),
        ("enable heartbeat, install pacemaker, enable pacemaker, mask pacemaker", ""),
        ("enable heartbeat, enable pacemaker", ""),
    ],
)
def test_under_systemd(short_path, steps, command):
    boot = read_boot(machine(short_path, steps))
    assert (boot.command, bool(boot.obstacle)) == (command, bool(command))


@pytest.mark.parametrize(
    ("link", "command"),
    [
        ("S02heartbeat", ""),
        ("K01heartbeat", "update-rc.d heartbeat enable"),
        ("S02x", "update-rc.d heartbeat defaults"),
    ],
)
def test_with_the_init_script(short_path, link, command):
    root = named_root(short_path)
    for path in map(root.path, ("/etc/init.d/heartbeat", f"/etc/rc2.d/{link}")):
        path.parent.mkdir()
        path.touch()
    assert read_boot(root).command == command


def test_a_playground_has_no_boot(short_path):
    assert read_boot(named_root(short_path)) is None
