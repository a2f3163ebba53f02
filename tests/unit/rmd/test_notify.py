# SPDX-License-Identifier: GPL-2.0-or-later
"""The sd_notify settings of a stanza, and the socket that rmd creates for its program."""

from __future__ import annotations

import os
import socket
import stat
from pathlib import Path

import pytest

from ha.apphbd.msg import Promised
from ha.lib.directives import ConfigError
from ha.rmd.io.notify import PLACE, NotifySocket, owner_of
from ha.rmd.model.notify import NotifySettings, notify_settings, refuse_for_worker
from ha.root import Root


@pytest.mark.parametrize(
    ("environment", "settings"),
    [
        ({}, NotifySettings("main", 0, 0)),
        ({"HA_NOTIFY": "all"}, NotifySettings("all", 0, 0)),
        ({"HA_NOTIFY": "none"}, NotifySettings("none", 0, 0)),
        ({"HA_WATCHDOG_MS": "3000"}, NotifySettings("main", 3000, 10_000)),
        ({"HA_WATCHDOG_MS": "3000", "HA_START_DEADLINE_MS": "1"}, NotifySettings("main", 3000, 1)),
        ({"HA_START_DEADLINE_MS": "500"}, NotifySettings("main", 0, 500)),
        ({"HA_START_DEADLINE_MS": "0", "HA_NOTIFY": "none"}, NotifySettings("none", 0, 0)),
        ({"HA_NOTIFY_USER": "unbound"}, NotifySettings("main", 0, 0, "unbound")),
    ],
)
def test_notify_settings_are_parsed_from_the_stanza(environment: dict[str, str], settings: NotifySettings) -> None:
    assert notify_settings(environment, "player") == settings


@pytest.mark.parametrize(
    ("environment", "complaint"),
    [
        ({"HA_NOTIFY": "yes"}, "player: invalid HA_NOTIFY 'yes': expected main, all or none"),
        ({"HA_WATCHDOG_MS": "3s"}, "player: invalid HA_WATCHDOG_MS '3s': expected 0 to 86400000"),
        ({"HA_WATCHDOG_MS": "-1"}, "invalid HA_WATCHDOG_MS"),
        ({"HA_WATCHDOG_MS": "\u0663"}, "invalid HA_WATCHDOG_MS"),
        ({"HA_WATCHDOG_MS": "99"}, "99: expected 0 or at least 100"),
        ({"HA_WATCHDOG_MS": "100", "HA_NOTIFY": "none"}, "cannot be combined"),
        ({"HA_WATCHDOG_MS": "100", "HA_START_DEADLINE_MS": "0"}, "would never begin"),
        ({"HA_START_DEADLINE_MS": "600001"}, "invalid HA_START_DEADLINE_MS '600001': expected 0 to 600000"),
    ],
)
def test_invalid_settings_are_reported(environment: dict[str, str], complaint: str) -> None:
    with pytest.raises(ConfigError, match=complaint):
        notify_settings(environment, "player")


def test_watchdog_ms_is_rejected_for_a_worker() -> None:
    refuse_for_worker({"HA_START_DEADLINE_MS": "1"}, "cib")
    with pytest.raises(ConfigError, match="cib: HA_WATCHDOG_MS applies only to external programs"):
        refuse_for_worker({"HA_WATCHDOG_MS": "1000"}, "cib")


def test_an_unknown_user_is_an_error_only_if_rmd_runs_as_root() -> None:
    settings = NotifySettings(user="no-such-user")
    if os.geteuid() != 0:
        assert owner_of(settings, "player", None) == os.geteuid()
        return
    with pytest.raises(ConfigError, match="player: HA_NOTIFY_USER: unknown user 'no-such-user'"):
        owner_of(settings, "player", None)
    assert owner_of(NotifySettings(), "player", 17) == 17
    assert owner_of(NotifySettings(), "player", None) == 0


@pytest.fixture
def root(tmp_path: Path) -> Root:
    (tmp_path / "run").mkdir()
    return Root(str(tmp_path))


def test_the_socket_is_private_to_its_user_and_removed_on_close(root: Root) -> None:
    notify = NotifySocket(root, "player", NotifySettings(watchdog_ms=3000, start_deadline_ms=500), os.geteuid())
    assert stat.S_IMODE(notify.path.stat().st_mode) == 0o600
    assert stat.S_IMODE(root.path(PLACE).stat().st_mode) == 0o711
    environment: dict[str, str] = {}
    notify.set_environment(environment)
    assert environment == {
        "NOTIFY_SOCKET": str(notify.path), "WATCHDOG_USEC": "3000000", "WATCHDOG_PID": str(os.getpid())
    }  # fmt: skip
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as out:
        out.sendto(b"READY=1", environment["NOTIFY_SOCKET"])
    assert notify.socket.recv(100) == b"READY=1"
    again = NotifySocket(root, "player", NotifySettings(), os.geteuid())  # replaces the socket of a killed rmd
    again.close()
    assert not again.path.exists()
    notify.close()


def test_settings_sent_by_the_program_carry_over_to_the_next_expectation(root: Root) -> None:
    notify = NotifySocket(root, "player", NotifySettings(watchdog_ms=3000, start_deadline_ms=500), os.geteuid())
    assert notify.owes_ready
    first = notify.expectation("player", 7)
    assert (first.start_deadline_ms, first.watchdog_ms, first.main_pid) == (500, 3000, 7)
    notify.became_ready()
    notify.on_promised(Promised(module="player", pid=7, main_pid=9, watchdog_ms=40))
    then = notify.expectation("player", 7)
    assert not notify.owes_ready
    assert (then.start_deadline_ms, then.watchdog_ms, then.main_pid) == (0, 40, 9)
    notify.on_stopping()
    assert notify.expectation("player", 7).watchdog_ms == 0
    notify.close()


def test_an_overlong_name_and_a_foreign_directory_are_rejected(root: Root) -> None:
    with pytest.raises(OSError, match="choose a shorter name"):
        NotifySocket(root, "p" * 100, NotifySettings(), os.geteuid())
    root.path(PLACE).rmdir()
    root.path(PLACE).symlink_to("/tmp")
    with pytest.raises(OSError, match="not a directory of rmd's user"):
        NotifySocket(root, "player", NotifySettings(), os.geteuid())
