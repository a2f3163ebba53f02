# SPDX-License-Identifier: GPL-2.0-or-later
"""`profile vm`, and how `ha cluster init` chooses the times by the kind of machine."""

from __future__ import annotations

import re

import pytest

from ha.admin.setup.virtualization import AZURE_ASSET_TAG, machine_kind
from ha.client.exit_codes import Exit
from ha.config.timing_conditions import Timing
from ha.heartbeat.model.ha_cf import PROFILES
from ha.heartbeat.model.ha_cf_parser import parse
from ha.root import Root
from ha.shell.beats import PROFILE_BEATS
from tests.unit.cli.test_cluster_init import call, init

DMI = "sys/class/dmi/id/"


def write(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)


@pytest.mark.parametrize(
    ("files", "kind"),
    [
        ({DMI + "sys_vendor": "Dell Inc.\n", "proc/cpuinfo": "flags\t: fpu vmx\n"}, "physical"),
        ({DMI + "sys_vendor": "Microsoft Corporation\n", DMI + "product_name": "Surface Pro\n"}, "physical"),
        ({DMI + "sys_vendor": "Microsoft Corporation\n", DMI + "product_name": "Virtual Machine\n"}, "virtual"),
        ({DMI + "product_name": "Virtual Machine\n", DMI + "chassis_asset_tag": AZURE_ASSET_TAG}, "cloud"),
        ({DMI + "sys_vendor": "QEMU\n", DMI + "product_name": "OpenStack Nova\n"}, "cloud"),
        ({DMI + "sys_vendor": "Amazon EC2\n"}, "cloud"),
        ({DMI + "product_name": "HVM domU\n", DMI + "bios_version": "4.11.amazon\n"}, "cloud"),
        ({"proc/cpuinfo": "processor: 0\nflags\t: fpu hypervisor lm\n"}, "virtual"),
        ({"sys/hypervisor/type": "xen\n"}, "virtual"),
        ({"sys/hypervisor/type": "xen\n", "proc/xen/capabilities": "control_d\n"}, "physical"),
    ],
)
def test_kinds_of_machine(tmp_path, files, kind):
    write(tmp_path, {DMI + "sys_vendor": "", **files})
    assert machine_kind(Root(str(tmp_path))) == kind


@pytest.mark.parametrize(
    ("vendor", "more", "profile", "deadtime_s", "printed"),
    [
        ("Dell", [], "default", 1, "times for physical machines: profile default, with a deadtime of 1 s"),
        ("QEMU", [], "vm", 7, "times for virtual machines: profile vm, with a deadtime of 7 s"),
        ("Amazon EC2", [], "vm", 15, "times for machines in a cloud: profile vm, with a deadtime of 15 s"),
        ("Dell", ["--machine-kind=virtual", "--machine-kind=physical"], "vm", 7, "times for virtual machines"),
        ("Amazon EC2", ["--machine-kind=virtual"], "vm", 15, "times for machines in a cloud"),
        ("QEMU", ["--profile", "vm"], "vm", 15, ""),
        ("QEMU", ["--profile", "default"], "default", 1, ""),
        ("QEMU", ["--directive", "deadtime 9"], "default", 9, ""),
        ("QEMU", ["--directive", "debug 1\n deadtime 9"], "default", 9, ""),
    ],
)
def test_init_chooses_the_times_unless_the_user_has(short_path, vendor, more, profile, deadtime_s, printed):
    write(short_path / "a", {DMI + "sys_vendor": vendor})
    done = init(short_path, *more)
    assert done.exit_code == 0, done.output
    ha_cf = parse(Root(str(short_path / "a")).ha_cf.read_text(), "ha.cf")
    assert (ha_cf.profile, ha_cf.deadtime_ms) == (profile, deadtime_s * 1000)
    assert printed in done.stdout and ("times for" in done.stdout) == bool(printed)


@pytest.mark.parametrize(
    ("vendor", "profile", "token"), [("Dell", "default", []), ("QEMU", "vm", []), ("Vultr", "vm", ["15000"])]
)
def test_only_a_cloud_needs_a_longer_token_than_that_of_corosync(short_path, vendor, profile, token):
    root = Root(str(short_path / "a"))
    write(short_path / "a", {DMI + "sys_vendor": vendor})
    done = call("init", "web", "--layer=corosync", "--node=a=127.0.0.1", "--self=a", "--root", root.prefix)
    assert done.exit_code == 0, done.output
    assert root.ha_cf.read_text().endswith(f"profile {profile}\n")
    assert re.findall(r"token: (\d+)", root.corosync_conf.read_text()) == token


def test_a_directive_that_does_not_fit_the_chosen_times_is_explained(short_path):
    write(short_path / "a", {DMI + "sys_vendor": "QEMU"})
    done = init(short_path, "--directive", "initdead 3")
    assert done.exit_code == Exit.USAGE and "times for virtual machines" in done.stderr and "--profile" in done.stderr
    assert not Root(str(short_path / "a")).ha_cf.exists()


def test_the_profile_outlasts_a_pause_and_a_hung_heartbeat_together():
    ha_cf = parse("node a\nbcast eth0\nprofile vm\n", "ha.cf")
    assert Timing(ha_cf.keepalive_ms, ha_cf.deadtime_ms).silence_ms + 8_000 < ha_cf.deadtime_ms
    assert PROFILE_BEATS.keys() == PROFILES.keys()
