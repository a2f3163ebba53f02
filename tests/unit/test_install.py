# SPDX-License-Identifier: GPL-2.0-or-later
"""`make install` and `make uninstall` below a directory, with an interpreter that only makes the files."""

from __future__ import annotations

import os
import shutil
import subprocess
from pathlib import Path

import pytest
from lxml import etree

from ha.corosync.model import links
from ha.heartbeat.model import ha_cf
from ha.mgmtd.settings import Settings
from ha.pe.core.configuration.bundle_definition import REMOTE_PORT

HOUSE = Path(__file__).resolve().parents[2]
PYTHON = """#!/bin/sh
case "$1 $2" in
"-m venv") mkdir -p "$3/bin" "$3/lib" && cp "$0" "$3/bin/python" && (cd "$3/bin" && touch rmd ha crm_mon) ;;
"-m pip")
    echo "$*" >>pip-calls
    ls >built-from
    rm "${0%/*}/rmd"
    ls "$DESTDIR/usr/local/lib/ha/bin" >there-meanwhile
    touch "${0%/*}/rmd" ;;
"-m ha.cli.ha") if [ "$4" = man ]; then mkdir -p "$5" && touch "$5/ha.8" "$5/rmd.8" "$5/crm_mon.8"; fi ;;
esac
"""
SCRIPT = "etc/init.d/heartbeat"


def run(script: str, place: Path, code: int = 0) -> str:
    environment = {"PATH": os.environ["PATH"], "DESTDIR": str(place), "PYTHON": str(place.parent / "python")}
    done = subprocess.run(
        ["sh", f"init/{script}"], cwd=place.parent, env=environment, capture_output=True, text=True, check=False
    )
    assert done.returncode == code, done.stderr
    return done.stderr


@pytest.fixture
def place(tmp_path: Path) -> Path:
    """Work in a copy of the checkout, because an installation deletes earlier build output."""
    shutil.copytree(HOUSE / "init", tmp_path / "init")
    (tmp_path / "docs").mkdir()
    for name in ("README.md", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md", "LICENSE", "docs/tutorial.md"):
        (tmp_path / name).touch()
    python = tmp_path / "python"
    python.write_text(PYTHON)
    python.chmod(0o755)
    place = tmp_path / "node"
    (place / SCRIPT).parent.mkdir(parents=True)
    return place


def files(place: Path) -> set[str]:
    return {str(path.relative_to(place)) for path in place.rglob("*") if not path.is_dir()}


@pytest.mark.parametrize("times", [1, 2])
def test_uninstall_restores_the_previous_files(place: Path, times: int) -> None:
    (place / SCRIPT).write_text("of a package\n")
    for _ in range(times):
        run("install", place)
    assert "/usr/local/sbin/rmd" in (place / SCRIPT).read_text()
    assert {
        "usr/local/sbin/rmd", "usr/local/share/man/man8/ha.8.gz", "usr/local/share/doc/heartbeat-ha/docs/tutorial.md",
        "etc/systemd/system/heartbeat.service", "etc/systemd/system/heartbeat-resources.service",
    } <= files(place)  # fmt: skip
    enabled = place / "etc/systemd/system/multi-user.target.wants/heartbeat.service"
    enabled.parent.mkdir()
    enabled.symlink_to("../heartbeat.service")
    run("uninstall", place)
    assert files(place) == {SCRIPT}
    assert (place / SCRIPT).read_text() == "of a package\n"


def test_the_init_script_and_the_generators_are_executable(place: Path) -> None:
    run("install", place)
    executable = {name for name in files(place / "etc") if os.access(place / "etc" / name, os.X_OK)}
    assert executable == {
        "init.d/heartbeat",
        *(f"systemd/system-generators/heartbeat-{x}-generator" for x in ("sbd", "guard")),
    }


def test_nothing_of_an_earlier_build_is_installed(place: Path) -> None:
    (place.parent / "build" / "lib").mkdir(parents=True)
    run("install", place)
    found = (place.parent / "built-from").read_text().split()
    assert "init" in found and "build" not in found


def test_uninstall_reports_a_missing_installation(place: Path) -> None:
    assert "there is no installation at" in run("uninstall", place, 1)


def test_commands_stay_available_during_an_upgrade(place: Path) -> None:
    """Agents keep calling the commands, and pip would remove them until the new ones are compiled."""
    run("install", place)
    run("install", place)
    assert "rmd" in (place.parent / "there-meanwhile").read_text().split()


def test_only_ha_and_rmd_get_onto_the_path(place: Path) -> None:
    run("install", place)
    assert sorted(os.listdir(place / "usr/local/sbin")) == ["ha", "ha-dlm-fence", "ha-mariadb", "ha-postgresql", "rmd"]
    assert sorted(os.listdir(place / "usr/local/share/man/man8")) == ["ha.8.gz", "rmd.8.gz"]
    assert sorted(os.listdir(place / "usr/local/lib/ha/commands")) == ["crm_mon", "ha", "rmd"]


def test_an_upgrade_keeps_the_commands_of_the_first_release_and_uninstall_removes_them(place: Path) -> None:
    run("install", place)
    (place / "usr/local/sbin/crm_mon").symlink_to("/usr/local/lib/ha/bin/crm_mon")
    run("install", place)
    assert os.readlink(place / "usr/local/sbin/crm_mon") == "/usr/local/lib/ha/bin/crm_mon"
    run("uninstall", place)
    assert files(place) == set()


def test_the_package_is_not_hidden_by_an_installation_from_source(place: Path) -> None:
    (place / "usr/lib/ha").mkdir(parents=True)
    assert "the package heartbeat-ha is installed" in run("install", place, 1)


def test_no_init_directory_is_created_on_a_system_without_one(place: Path) -> None:
    """On RHEL and Fedora, that path belongs to a link of the package chkconfig."""
    (place / SCRIPT).parent.rmdir()
    run("install", place)
    assert not (place / "etc/init.d").exists() and "etc/systemd/system/heartbeat.service" in files(place)
    run("uninstall", place)
    assert files(place) == set()


def test_the_init_script_follows_a_link_to_its_directory(place: Path) -> None:
    (place / "etc/rc.d").mkdir()
    (place / "etc/init.d").rename(place / "etc/rc.d/init.d")
    (place / "etc/init.d").symlink_to("rc.d/init.d")
    run("install", place)
    assert (place / "etc/rc.d/init.d/heartbeat").exists()


def test_an_empty_destination_gets_the_init_script(place: Path) -> None:
    shutil.rmtree(place)
    run("install", place)
    assert SCRIPT in files(place)


def test_pip_fetches_nothing_but_locked_files(place: Path) -> None:
    run("install", place)
    calls = [set(line.split()) for line in (place.parent / "pip-calls").read_text().splitlines()]
    assert calls
    assert all("--require-hashes" in call or {"--no-deps", "--no-build-isolation"} <= call for call in calls)


def test_containers_stop_after_the_node_under_either_unit(place: Path) -> None:
    run("install", place)
    lines = (place / "etc/systemd/system/libpod-.scope.d/heartbeat.conf").read_text().splitlines()
    assert "Before=heartbeat.service pacemaker.service" in lines


def test_the_file_contexts_name_the_script_that_systemd_executes(place: Path) -> None:
    run("install", place)
    script = os.readlink(place / "usr/local/sbin/rmd")
    lines = (place / "usr/local/lib/ha/share/heartbeat-ha.cil").read_text().splitlines()
    assert f'(filecon "{script}" file (system_u object_r cluster_exec_t ((s0) (s0))))' in lines


def test_uninstall_removes_the_links_for_sudo(place: Path) -> None:
    run("install", place)
    (place / "usr/sbin").mkdir()
    (place / "usr/sbin/ha").symlink_to("/usr/local/sbin/ha")
    (place / "usr/sbin/halt").symlink_to("/usr/bin/systemctl")
    run("uninstall", place)
    assert os.listdir(place / "usr/sbin") == ["halt"]


def test_the_firewalld_service_has_the_default_ports(place: Path) -> None:
    run("install", place)
    service = etree.parse(place / "etc/firewalld/services/heartbeat-ha.xml")
    assert {(each.get("protocol"), each.get("port")) for each in service.iter("port")} == {
        ("udp", str(ha_cf.DEFAULT_PORT)),
        ("udp", f"{links.DEFAULT_PORT}-{links.DEFAULT_PORT + 7}"),
        ("tcp", REMOTE_PORT),
        ("tcp", str(Settings().listen.port)),
    }
