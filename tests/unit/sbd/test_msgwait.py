# SPDX-License-Identifier: GPL-2.0-or-later
"""The fencing timeout must exceed the msgwait that `sbd dump` shows. A script stands in for sbd."""

from __future__ import annotations

import pytest

from ha.client.check.sbd import sbd_timeout_findings
from ha.lib.sbd import header
from ha.stonith.io.sbd import default_disks
from tests.unit.sbd.test_local_facts import node_with

SBD = """#!/bin/sh
# The name of a disk ends with its msgwait.
while [ "$1" = -d ]; do
    echo "==Dumping header on disk $2"
    case $2 in
    *gone) echo "== disk $2 unreadable!" >&2; failed=1 ;;
    *hung) exec sleep 60 ;;
    *) printf 'Timeout (watchdog) : 999\\nTimeout (msgwait)  : %s\\n' "${2#/dev/wait}" ;;
    esac
    shift 2
done
[ "$*" = dump ] && [ -z "$failed" ]
"""


@pytest.fixture
def root(tmp_path):
    root = node_with(tmp_path, 'SBD_DEVICE="/dev/wait10;/dev/wait120"\n')
    root.path("/usr/sbin/sbd").write_text(SBD)
    return root


def findings(root, options="", parameters="", level=""):
    def pairs(text):
        named = (word.split("=") for word in text.split())
        return "".join(f'<nvpair id="{name}" name="{name}" value="{value}"/>' for name, value in named)

    levels = f'<fencing-level id="l" target="n1" index="1" devices="{level}"/>' if level else ""
    cib = f"""<configuration><crm_config><cluster_property_set id="o">{pairs(options)}</cluster_property_set>
    </crm_config><resources><primitive id="disk" class="stonith" type="fence_sbd"><instance_attributes id="p">
    {pairs(parameters)}</instance_attributes></primitive></resources><fencing-topology>{levels}</fencing-topology>
    </configuration>"""
    return [(each.severity, each.text, each.remedy) for each in sbd_timeout_findings(root, cib.encode())]


@pytest.mark.parametrize(
    ("options", "parameters", "level", "remedy"),
    [
        ("", "", "", "stonith-timeout to 144"),
        ("stonith-timeout=2min", "", "", "stonith-timeout to 144"),
        ("fencing-timeout=144", "", "", ""),
        ("", "devices=/dev/wait10", "", ""),
        ("", "devices=/dev/gone,/dev/wait60", "", "stonith-timeout to 72"),
        ("", "devices=/dev/wait50 delay=15", "", "stonith-timeout to 75"),
        ("", "pcmk_reboot_timeout=150", "", ""),
        ("", "pcmk_reboot_timeout=150", "disk,power", "stonith-timeout to 144"),
        ("stonith-action=off", "pcmk_reboot_timeout=150", "", "stonith-timeout to 144"),
        ("stonith-timeout=150", "pcmk_reboot_timeout=90", "disk", "pcmk_reboot_timeout of disk to 144"),
        ("stonith-timeout=150", "power_timeout=20", "", ""),
        ("stonith-timeout=150", "disable_timeout=false", "", "power_timeout of disk to 144"),
        ("stonith-timeout=150", "disable_timeout=false power_timeout=130", "", ""),
    ],
)
def test_the_check_names_the_timeout_that_is_too_short(root, options, parameters, level, remedy):
    found = [(weight, advice) for weight, _, advice in findings(root, options, parameters, level)]
    assert found == ([("error", f"set {remedy} or more")] if remedy else [])


@pytest.mark.parametrize(("disk", "cause"), [("gone", "shows no header"), ("hung", "did not end")])
def test_the_check_reports_a_disk_that_it_cannot_read(root, monkeypatch, disk, cause):
    if disk == "hung":
        monkeypatch.setattr(header, "DUMP_TIMEOUT_S", 0.1)
    ((weight, what, _),) = findings(root, parameters=f"devices=/dev/{disk}")
    assert weight == "warning" and "was not compared" in what and cause in what


def test_a_hanging_disk_does_not_hide_the_header_of_another(root, monkeypatch):
    monkeypatch.setattr(header, "DUMP_TIMEOUT_S", 2)
    assert header.read_timeouts_s(root, ["/dev/hung", "/dev/wait60"], "msgwait") == [60]


def test_only_a_fence_sbd_without_disks_gets_those_of_sbd(root):
    assert default_disks(root, "fence_sbd", {}) == {"devices": "/dev/wait10,/dev/wait120"}
    assert default_disks(root, "fence_sbd", {"devices": "/dev/a"}) == default_disks(root, "fence_scsi", {}) == {}
