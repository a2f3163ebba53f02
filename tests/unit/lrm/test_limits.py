# SPDX-License-Identifier: GPL-2.0-or-later
"""Resource limits: how the meta attributes are parsed and written to the control groups."""

from __future__ import annotations

from pathlib import Path

import pytest

from ha.cib.language.meta_attributes import LIMITS
from ha.lrm.io import cgroups
from ha.lrm.io.cgroups import Cgroups
from ha.lrm.model.limits import LimitError, describe_events, read_limits
from ha.root import Root


@pytest.mark.parametrize(
    ("meta", "files"),
    [
        ({}, {}),
        ({"memory-max": "512M"}, {"memory.max": "536870912"}),
        ({"CRM_meta_memory_max": "2GiB", "timeout": "9"}, {"memory.max": "2147483648"}),
        ({"memory_max": "1048576"}, {"memory.max": "1048576"}),
        ({"cpu-quota": "150%"}, {"cpu.max": "150000 100000"}),
        ({"tasks-max": "0100"}, {"pids.max": "100"}),
        ({"tasks-max": "", "cpu-quota": " 5% "}, {"cpu.max": "5000 100000"}),
    ],
)
def test_meta_attributes_are_mapped_to_cgroup_files(meta: dict[str, str], files: dict[str, str]) -> None:
    assert read_limits(meta) == files


@pytest.mark.parametrize(
    "meta",
    [
        {"memory-max": "512"}, {"memory-max": "half"}, {"memory-max": "-1G"}, {"memory-max": "9" * 20},
        {"cpu-quota": "2"}, {"cpu-quota": "0%"}, {"tasks-max": "0"}, {"tasks-max": "many"}, {"tasks-max": "٣"},
    ],
)  # fmt: skip
def test_an_invalid_limit_is_rejected_with_its_name_and_value(meta: dict[str, str]) -> None:
    ((name, value),) = meta.items()
    with pytest.raises(LimitError) as refused:
        read_limits(meta)
    assert name in str(refused.value) and repr(value) in str(refused.value)


@pytest.mark.parametrize("name", LIMITS)
def test_lrmd_gets_and_reads_every_limit_of_the_table(name: str) -> None:
    assert LIMITS[name].is_sent_to_lrmd
    with pytest.raises(LimitError, match=name):
        read_limits({name: "plenty"})


MEMORY_EVENTS = "low 0\nhigh 0\nmax 97\noom {oom}\noom_kill {killed}\noom_group_kill 0\n"


@pytest.mark.parametrize(
    ("oom", "killed", "refused", "words"),
    [
        (0, 0, 0, ""),
        (1, 0, 0, ""),
        (2, 1, 0, "memory-max was reached: the kernel killed 1 of its processes"),
        (0, 1, 0, "the machine was out of memory: the kernel killed 1 of its processes"),
        (0, 0, 7, "tasks-max was reached: the kernel refused 7 new processes"),
    ],
)
def test_oom_kills_and_refused_forks_are_described(oom: int, killed: int, refused: int, words: str) -> None:
    assert describe_events(MEMORY_EVENTS.format(oom=oom, killed=killed), f"max {refused}\n") == words
    assert describe_events("", "") == ""


def tree(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, controllers: str) -> Path:
    """Create a fake cgroup directory with the given controllers, and make it this process's own group."""
    own = tmp_path / "heartbeat.service"
    own.mkdir()
    (own / "cgroup.procs").write_text("")
    (own / "cgroup.controllers").write_text(controllers)
    (own / "cgroup.subtree_control").write_text("")
    monkeypatch.setattr(cgroups, "own_group", lambda: own)
    return own


def groups(own: Path) -> Cgroups:
    """Return Cgroups for the fake tree. The files that the kernel would create are added between two attempts."""
    assert "cgroup.procs" in Cgroups(Root.choose("/r"), "n1").why_not
    (directory,) = (path for path in own.iterdir() if path.is_dir())
    for name in ("cgroup.procs", "cgroup.subtree_control"):
        (directory / name).write_text("")
    return Cgroups(Root.choose("/r"), "n1")


def test_limits_are_written_and_reset(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    own = tree(tmp_path, monkeypatch, "cpu memory pids")
    found = groups(own)
    group = Path(found.make("db"))
    assert found.limit("db", {}) == []
    assert (own / "cgroup.subtree_control").read_text() == "", "no controller may be enabled without a limit"
    assert found.limit("db", {"memory.max": "7", "pids.max": "9"}) == []
    assert (own / "cgroup.subtree_control").read_text() == "+pids"  # the last of three
    assert ((group / "memory.max").read_text(), (group / "pids.max").read_text()) == ("7", "9")
    assert found.limit("db", {"pids.max": "8"}) == []
    assert ((group / "memory.max").read_text(), (group / "pids.max").read_text()) == ("max", "8")


def test_the_reason_why_a_limit_cannot_be_applied_is_reported(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    own = tree(tmp_path, monkeypatch, "pids")
    found = groups(own)
    found.make("db")
    (own / "cgroup.procs").write_text("1\n")
    refused = cgroups.enable_controllers(found.directory or own)
    assert set(refused) == {"memory", "cpu", "pids"} and "Delegate=yes" in refused["pids"]
    (own / "cgroup.procs").write_text("")
    refused = cgroups.enable_controllers(found.directory or own)
    assert set(refused) == {"memory", "cpu"} and "not available" in refused["cpu"]
    monkeypatch.setenv(cgroups.SWITCH, "no")
    assert Cgroups(Root.choose("/r"), "n1").limit("db", {"pids.max": "8"}) == [
        "pids.max: control groups are not available (HA_CGROUPS=no)"
    ]


def test_resource_groups_are_created_in_the_resources_unit_if_it_runs(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Otherwise systemd cannot restart the cluster's unit while a resource with a limit is running."""
    tree(tmp_path, monkeypatch, "pids")
    home = tmp_path / cgroups.RESOURCES_UNIT
    home.mkdir()
    monkeypatch.setattr(cgroups, "_is_delegated", lambda group: group == home)
    Cgroups(Root.choose("/r"), "n1")
    assert [path.name.startswith("ha-n1-") for path in home.iterdir()] == [True]
