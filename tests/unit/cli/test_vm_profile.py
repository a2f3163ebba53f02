# SPDX-License-Identifier: GPL-2.0-or-later
"""`profile vm`, and how `ha cluster init` recognises where it is needed."""

from __future__ import annotations

import pytest

from ha.admin.setup.virtualization import virtual_platform
from ha.config.timing_conditions import Timing
from ha.heartbeat.model.ha_cf import PROFILES
from ha.heartbeat.model.ha_cf_parser import parse
from ha.shell.beats import PROFILE_BEATS
from tests.unit.cli.test_cluster_init import init

DMI = "sys/class/dmi/id/"


def write(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)


@pytest.mark.parametrize(
    ("files", "platform"),
    [
        ({}, ""),
        ({DMI + "sys_vendor": "Dell Inc.\n", "proc/cpuinfo": "flags\t: fpu vmx\n"}, ""),
        ({DMI + "sys_vendor": "Microsoft Corporation\n", DMI + "product_name": "Surface Pro\n"}, ""),
        ({DMI + "sys_vendor": "QEMU\n", DMI + "product_name": "OpenStack Nova\n"}, "OpenStack"),
        ({DMI + "sys_vendor": "Amazon EC2\n"}, "Amazon EC2"),
        ({"proc/cpuinfo": "processor: 0\nflags\t: fpu hypervisor lm\n"}, "a hypervisor"),
        ({"sys/hypervisor/type": "xen\n"}, "Xen"),
        ({"sys/hypervisor/type": "xen\n", "proc/xen/capabilities": "control_d\n"}, ""),
    ],
)
def test_platforms(tmp_path, files, platform):
    write(tmp_path, files)
    assert virtual_platform(tmp_path) == platform


@pytest.mark.parametrize(
    ("vendor", "more", "is_suggested"),
    [("QEMU", [], True), ("Dell", [], False), ("QEMU", ["--profile", "vm"], False),
     ("QEMU", ["--directive", "deadtime 9"], False)],
)  # fmt: skip
def test_init_suggests_the_profile_unless_the_times_were_chosen(short_path, vendor, more, is_suggested):
    write(short_path / "a", {DMI + "sys_vendor": vendor})
    done = init(short_path, *more)
    assert done.exit_code == 0 and ("profile vm" in done.stderr) == is_suggested


def test_the_profile_outlasts_a_pause_and_a_hung_heartbeat_together():
    ha_cf = parse("node a\nbcast eth0\nprofile vm\n", "ha.cf")
    assert Timing(ha_cf.keepalive_ms, ha_cf.deadtime_ms).silence_ms + 8_000 < ha_cf.deadtime_ms
    assert PROFILE_BEATS.keys() == PROFILES.keys()
