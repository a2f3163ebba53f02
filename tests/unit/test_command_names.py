# SPDX-License-Identifier: GPL-2.0-or-later
"""Switching the system's command names below a root directory, the agents' PATH, and detecting Pacemaker."""

from __future__ import annotations

import os
import shutil
import subprocess
from pathlib import Path

import pytest

from ha.admin import command_names, pacemaker_unit
from ha.admin.command_names import (
    DAEMONS,
    TOOLS,
    Installation,
    after_installation,
    place_supervisorctl,
    restore,
    switch,
)
from ha.cli.manuals.content import commands
from ha.client.check.examination import current_findings
from ha.client.check.watched_files import WatchedFiles
from ha.client.errors import ClientError
from ha.rmd.io.pacemaker import running_pacemaker
from ha.root import Root
from ha.runner.places import search_path

PACEMAKERS = ("usr/sbin/crm_mon", "usr/lib/pacemaker/pacemaker-based", "usr/share/man/man8/crm_mon.8.gz")
needs_dpkg = pytest.mark.skipif(not shutil.which("dpkg-divert"), reason="dpkg is not installed")


def write(path: Path, text: str = "") -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


def tree(system: Path) -> dict[Path, str]:
    files = (path for path in (system / "usr").rglob("*") if not path.is_dir() or path.is_symlink())
    return {path: os.readlink(path) if path.is_symlink() else path.read_text() for path in files}


def divert(system: Path, *arguments: str) -> str:
    return subprocess.check_output(["dpkg-divert", "--admindir", system / "var/lib/dpkg", *arguments], text=True)


@pytest.fixture
def ours(tmp_path: Path) -> Installation:
    program = tmp_path / "usr/local/lib/ha"
    for name in ("bin/crm_mon", "bin/cl_status", "bin/pacemaker-based", "share/man/man8/crm_mon.8.gz"):
        write(program / name)
    return Installation(Root(str(tmp_path)), program)


def test_every_command_is_classified_as_tool_daemon_or_main_command() -> None:
    assert {*TOOLS, *DAEMONS, "ha", "rmd"} == set(commands())


@pytest.mark.parametrize("has_dpkg", [False, pytest.param(True, marks=needs_dpkg)])
def test_switch_and_restore_are_idempotent_and_lose_nothing(ours: Installation, tmp_path: Path, has_dpkg: bool) -> None:
    for path in (*PACEMAKERS, "usr/bin/cl_status", *(["var/lib/dpkg/status"] if has_dpkg else [])):
        write(tmp_path / path, "" if "dpkg" in path else path)
    before = tree(tmp_path)
    planned = switch(ours, dry_run=True)
    assert tree(tmp_path) == before
    assert switch(ours) == planned and switch(ours) == []
    assert {name.provider for name in command_names.names(ours)} == {"heartbeat"}
    assert os.readlink(tmp_path / "usr/bin/cl_status") == "/usr/lib/ha-commands/bin/cl_status"
    assert os.readlink(tmp_path / "usr/lib/ha-commands") == "/usr/local/lib/ha"
    assert (tmp_path / "usr/share/man/man8/crm_mon.before-ha.8.gz").exists()
    assert not has_dpkg or divert(tmp_path, "--truename", "/usr/sbin/crm_mon") == "/usr/sbin/crm_mon.before-ha\n"
    assert restore(ours) == sorted(planned) and restore(ours) == []
    assert tree(tmp_path) == before
    assert not has_dpkg or divert(tmp_path, "--list") == ""


@pytest.mark.parametrize("switches_again", [False, True])
def test_without_dpkg_an_upgraded_original_wins(ours: Installation, tmp_path: Path, switches_again: bool) -> None:
    original = tmp_path / PACEMAKERS[0]
    write(original, "old")
    switch(ours)
    original.unlink()
    write(original, "new")
    if switches_again:
        assert switch(ours) == ["/usr/sbin/crm_mon"]
    restore(ours)
    assert os.listdir(original.parent) == ["crm_mon"] and original.read_text() == "new"


def test_the_programs_of_a_package_that_rpm_has_removed_do_not_come_back(ours: Installation, tmp_path: Path) -> None:
    removed = [tmp_path / path for path in (*PACEMAKERS, "usr/libexec/pacemaker/pacemaker-based")]
    for path in (*removed, tmp_path / "usr/bin/cl_status"):
        write(path, "original")
    switch(ours)
    for path in removed:
        path.unlink()
    command_names.forget_removed(ours)
    assert after_installation(ours, is_upgrade=True) and removed[0].is_symlink()
    restore(ours)
    assert [path.name for path, text in tree(tmp_path).items() if text == "original"] == ["cl_status"]
    assert not (tmp_path / "usr/libexec/pacemaker").exists()


@needs_dpkg
def test_the_operators_own_diversion_and_file_are_left_alone(ours: Installation, tmp_path: Path) -> None:
    write(tmp_path / "var/lib/dpkg/status")
    write(tmp_path / PACEMAKERS[0], "pacemaker")
    divert(tmp_path, "--local", "--no-rename", "--add", "/usr/sbin/crm_mon")
    before = tree(tmp_path)
    with pytest.raises(ClientError, match="/usr/sbin/crm_mon is already diverted"):
        switch(ours)
    assert tree(tmp_path) == before
    divert(tmp_path, "--local", "--no-rename", "--remove", "/usr/sbin/crm_mon")
    switch(ours)
    (tmp_path / PACEMAKERS[0]).unlink()
    write(tmp_path / PACEMAKERS[0], "a wrapper")
    for change in (switch, restore):
        with pytest.raises(ClientError, match="replaced by hand"):
            change(ours)
    assert {"pacemaker", "a wrapper"} <= set(tree(tmp_path).values())


@pytest.mark.parametrize("other", ["usr/sbin/crm_mon", "usr/bin/cl_status", "usr/local/sbin/cibadmin"])
def test_installation_does_not_replace_existing_commands(ours: Installation, tmp_path: Path, other: str) -> None:
    write(tmp_path / other)
    before = tree(tmp_path)
    assert not after_installation(ours, is_upgrade=False) and tree(tmp_path) == before


def test_free_names_are_taken_and_an_upgrade_keeps_the_choice(ours: Installation, tmp_path: Path) -> None:
    assert after_installation(ours, is_upgrade=False)
    write(ours.program / "bin/cibadmin")
    assert after_installation(ours, is_upgrade=True) and (tmp_path / "usr/sbin/cibadmin").is_symlink()
    restore(ours)
    assert not after_installation(ours, is_upgrade=True) and os.listdir(tmp_path / "usr/sbin") == []


def test_the_commands_of_the_first_release_stay_until_a_restore(ours: Installation, tmp_path: Path) -> None:
    early = tmp_path / "usr/local/sbin/crm_mon"
    early.parent.mkdir()
    early.symlink_to("/usr/local/lib/ha/bin/crm_mon")
    assert after_installation(ours, is_upgrade=True) and early.is_symlink()
    assert "/usr/local/sbin/crm_mon" in restore(ours) and not early.is_symlink()


def test_supervisorctl_is_on_the_path_only_while_the_system_has_none(ours: Installation, tmp_path: Path) -> None:
    link, other = tmp_path / "usr/sbin/supervisorctl", tmp_path / "usr/bin/supervisorctl"
    write(ours.program / "bin/supervisorctl")
    place_supervisorctl(ours)
    switch(ours)
    restore(ours)
    assert os.readlink(link) == "/usr/local/lib/ha/bin/supervisorctl"
    write(other)
    other.chmod(0o755)
    place_supervisorctl(ours)
    assert not link.is_symlink()
    other.unlink()
    place_supervisorctl(ours)
    assert link.is_symlink()


@needs_dpkg
def test_the_switched_supervisorctl_of_the_second_release_is_given_back(ours: Installation, tmp_path: Path) -> None:
    link = tmp_path / "usr/sbin/supervisorctl"
    write(tmp_path / "var/lib/dpkg/status")
    link.parent.mkdir()
    link.symlink_to("/usr/lib/ha-commands/bin/supervisorctl")
    path = "/usr/sbin/supervisorctl"
    divert(tmp_path, "--package", "heartbeat-ha", "--no-rename", "--divert", f"{path}.before-ha", "--add", path)
    place_supervisorctl(ours)
    assert os.readlink(link) == "/usr/local/lib/ha/bin/supervisorctl" and divert(tmp_path, "--list") == ""


def test_agents_find_heartbeats_commands_and_the_system_python(tmp_path: Path) -> None:
    ours, system = tmp_path / "ha/bin", tmp_path / "sbin"
    write(ours / "crm_attribute")
    assert search_path(str(ours), str(system)) == f"{system}:{ours}"
    write(system / "crm_attribute")
    assert search_path(str(ours), str(system)) == f"{ours}:{system}"
    (tmp_path / "ha/commands").mkdir()
    assert search_path(str(ours), str(system)) == f"{tmp_path}/ha/commands:{system}"


@pytest.mark.parametrize(
    ("name", "command", "pids", "expected"),
    [
        ("pacemakerd", "/usr/sbin/pacemakerd\0-f", "7", 7),
        ("pacemaker-contr", "/usr/lib/pacemaker/pacemaker-controld", "7", 7),
        ("pacemakerd", "/usr/lib/ha/bin/python\0/usr/sbin/pacemakerd\0--version", "7", None),
        ("pacemakerd", "", "7", None),
        ("pacemakerd", "pacemakerd", "7\t1", None),
        ("less", "less\0pacemakerd", "7", None),
    ],
    ids=["pacemakerd", "orphan", "our command", "zombie", "container", "other"],
)
def test_detecting_pacemaker(tmp_path: Path, name: str, command: str, pids: str, expected: int | None) -> None:
    (tmp_path / "3").mkdir()  # a process that has just ended
    for file, text in (("comm", f"{name}\n"), ("cmdline", command), ("status", f"NSpid:\t{pids}\n")):
        write(tmp_path / "7" / file, text)
    assert running_pacemaker(tmp_path) == expected


@pytest.fixture
def unit(ours: Installation) -> Path:
    script = Path(__file__).parents[2] / "init/pacemaker-unit"
    write(ours.program / pacemaker_unit.SOURCE, subprocess.check_output(["sh", script], text=True))
    return ours.root.path(pacemaker_unit.UNIT)


@pytest.mark.parametrize("has_package", [False, True])
def test_the_unit_is_switched_and_stays_enabled(ours: Installation, unit: Path, has_package: bool) -> None:
    if has_package:
        write(ours.root.path(pacemaker_unit.PACKAGED[0]))
    assert pacemaker_unit.UNIT in switch(ours) and switch(ours) == []
    lines = unit.read_text().splitlines()
    start = f"ExecStart=/bin/sh {command_names.ANCHOR}/{pacemaker_unit.FOLLOWER} run /usr/sbin/rmd --foreground"
    assert {"Requires=corosync.service", start} <= set(lines)
    assert "After=pacemaker.service" not in lines and any(line.startswith("After=corosync.service") for line in lines)
    enabled = unit.parent / "multi-user.target.wants" / unit.name
    enabled.parent.mkdir()
    enabled.symlink_to(pacemaker_unit.UNIT)
    assert pacemaker_unit.UNIT in restore(ours) and restore(ours) == [] and not unit.exists()
    assert list(map(os.readlink, enabled.parent.iterdir())) == [pacemaker_unit.PACKAGED[0]] * has_package


def test_an_operators_own_unit_comes_back_after_an_upgrade(ours: Installation, unit: Path) -> None:
    write(unit, "own")
    switch(ours)
    source = ours.program / pacemaker_unit.SOURCE
    source.write_text(source.read_text() + "# newer\n")
    assert switch(ours) == [pacemaker_unit.UNIT] and unit.read_text().endswith("# newer\n")
    restore(ours)
    assert list(unit.parent.iterdir()) == [unit] and unit.read_text() == "own"


def test_a_masked_unit_stays_masked(ours: Installation, unit: Path) -> None:
    unit.parent.mkdir(parents=True)
    unit.symlink_to(os.devnull)
    assert pacemaker_unit.UNIT not in (*switch(ours), *restore(ours)) and os.readlink(unit) == os.devnull


@pytest.mark.parametrize("path", ["/usr/sbin/crm_mon", "/usr/libexec/pacemaker/pacemaker-based"])
def test_the_status_reports_a_name_that_an_rpm_has_taken_back(tmp_path: Path, path: str) -> None:
    root = Root(str(tmp_path))
    write(root.config_dir / "nodeinfo", "n1")
    write(root.path("/usr/sbin/cibadmin"))

    def remedies() -> list[str]:
        return [each.remedy for each in current_findings(root, None) if each.id == "commands-not-switched:n1"]

    assert remedies() == []
    switch(Installation.running(root))
    assert remedies() == []
    stamp = WatchedFiles(root).stamp()
    write(root.path(f"{path};new"))
    root.path(f"{path};new").replace(root.path(path))
    assert remedies() == ["run on this node: ha commands switch"]
    assert WatchedFiles(root).stamp() != stamp, "the other nodes get the finding at once"
    switch(Installation.running(root))
    assert remedies() == []
    root.path("/usr/sbin/cibadmin").unlink()  # as when the rpm is removed
    assert remedies()
    restore(Installation.running(root))
    assert remedies() == []
