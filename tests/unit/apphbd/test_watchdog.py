# SPDX-License-Identifier: GPL-2.0-or-later
"""The watchdog adapter on plain files, and on /dev/null with a simulated driver and sysfs."""

from __future__ import annotations

import errno
import os
import struct

import pytest

from ha.apphbd.daemon import choose_settings
from ha.apphbd.io import in_force, sysfs
from ha.apphbd.io import watchdog as adapter
from ha.apphbd.io.settings import WATCHDOG_VARIABLE
from ha.apphbd.io.watchdog import Watchdog, WatchdogError, read_request
from ha.apphbd.io.watchdog_check import check_watchdog
from ha.apphbd.model import PLAYGROUND_MARKER, Settings
from ha.config.watchdog_findings import watchdog_concerns
from ha.lib.directives import ConfigError
from ha.root import Root

INT = struct.Struct("i")


class SimulatedDriver:
    """Answers ioctl. It accepts the timeouts in `accepted` and the pre-timeouts in `accepted_pretimeouts`."""

    def __init__(self, folder):
        self.folder = folder
        self.options, self.timeout_s, self.pretimeout_s, self.boot_status = 0x8180, 30, 0, 0
        self.accepted = self.accepted_pretimeouts = range(1, 601)

    def ioctl(self, descriptor, request, argument):
        if request == adapter.WDIOC_GETSUPPORT:
            return struct.pack("=II32s", self.options, 0, b"i6300ESB timer")
        (seconds,) = INT.unpack(argument)
        if request == adapter.WDIOC_SETTIMEOUT and seconds in self.accepted:
            self.timeout_s = seconds
        elif request == adapter.WDIOC_SETPRETIMEOUT and seconds in self.accepted_pretimeouts:
            self.pretimeout_s = seconds
        elif request == adapter.WDIOC_GETBOOTSTATUS:
            return INT.pack(self.boot_status)
        elif request != adapter.WDIOC_GETTIMEOUT:
            raise OSError(errno.EINVAL, "Invalid argument")
        return INT.pack(self.timeout_s)

    def publish(self, **attributes):
        for name, value in attributes.items():
            (self.folder / name).write_text(f"{value}\n")


@pytest.fixture
def driver(tmp_path, monkeypatch):
    folder = tmp_path / "sys/class/watchdog/watchdog0"
    folder.mkdir(parents=True)
    (folder / "subsystem").symlink_to("../../watchdog")
    (tmp_path / "sys/dev/char").mkdir(parents=True)
    (tmp_path / "sys/dev/char/1:3").symlink_to(folder)
    simulated = SimulatedDriver(folder)
    monkeypatch.setattr(sysfs, "SYSFS", tmp_path / "sys")
    monkeypatch.setattr(adapter.fcntl, "ioctl", simulated.ioctl)
    return simulated


@pytest.fixture
def root(tmp_path, monkeypatch):
    monkeypatch.delenv(WATCHDOG_VARIABLE, raising=False)
    root = Root(str(tmp_path / "node"))
    for folder in (root.config_dir, root.run_dir):
        folder.mkdir(parents=True)
    return root


def opened(timeout_ms=0, pretimeout_ms=0):
    watchdog = Watchdog(
        Settings(watchdog_device=os.devnull, watchdog_timeout_ms=timeout_ms, watchdog_pretimeout_ms=pretimeout_ms)
    )
    watchdog.close()
    return watchdog.driver


@pytest.mark.parametrize(
    ("machine", "get_support", "get_timeout"),
    [
        *((name, 0x80285700, 0x80045707) for name in ("x86_64", "i686", "aarch64", "armv7l", "riscv64", "s390x")),
        *((name, 0x40285700, 0x40045707) for name in ("ppc64le", "ppc", "mips64", "sparc64", "alpha", "parisc64")),
    ],
)
def test_ioctl_numbers_of_each_architecture(machine, get_support, get_timeout):
    assert (read_request(0, 40, machine), read_request(7, 4, machine)) == (get_support, get_timeout)


def test_a_file_serves_as_a_fake(tmp_path):
    device = tmp_path / "watchdog"
    device.touch()
    watchdog = Watchdog(Settings(watchdog_device=str(device), watchdog_timeout_ms=4000), fakes_allowed=True)
    assert watchdog.identity() == f"watchdog {device} (a file)"
    assert watchdog.boot_reasons() == []
    watchdog.feed()
    watchdog.feed()
    assert device.read_bytes() == b"11"
    watchdog.close()
    assert device.read_bytes() == b"11V"
    successor = Watchdog(Settings(watchdog_device=str(device)), fakes_allowed=True)
    successor.feed()
    successor.close()
    assert device.read_bytes() == b"11V1V"


@pytest.mark.parametrize(
    ("make", "reason"),
    [
        (lambda path: None, "No such file"),
        (lambda path: path.touch(), "is a plain file"),
        (lambda path: path.mkdir(), "is not a character device"),
        (os.mkfifo, "is not a character device"),
    ],
)
def test_what_is_not_a_watchdog_is_not_opened(tmp_path, make, reason):
    make(tmp_path / "watchdog")
    with pytest.raises(WatchdogError, match=reason):
        Watchdog(Settings(watchdog_device=str(tmp_path / "watchdog")))


def test_a_device_of_another_subsystem_is_not_opened(driver):
    (driver.folder / "subsystem").unlink()
    (driver.folder / "subsystem").symlink_to(driver.folder.parents[1])
    with pytest.raises(WatchdogError, match="another kind of device"):
        opened()


def test_the_holder_of_a_busy_device_is_found_under_another_name(driver, tmp_path, monkeypatch):
    def busy(path, flags):
        raise OSError(errno.EBUSY, "Device or resource busy")

    (tmp_path / "alias").symlink_to(os.devnull)
    with open(os.devnull, "wb"), monkeypatch.context() as patch:
        patch.setattr(os, "open", busy)
        with pytest.raises(WatchdogError, match=rf"pid {os.getpid()}\b.*only one process can own"):
            Watchdog(Settings(watchdog_device=str(tmp_path / "alias")))


def test_a_root_directory_alone_does_not_allow_a_fake(root):
    root.path("/watchdog").touch()
    (root.config_dir / "apphbd.cf").write_text(f"watchdog_device {root.path('/watchdog')}\n")
    with pytest.raises(ConfigError, match="is a plain file"):
        check_watchdog(root)
    root.path(PLAYGROUND_MARKER).touch()
    check_watchdog(root)


def test_both_times_are_set_in_whole_seconds(driver):
    found = opened(15_001, 5_000)
    assert (driver.timeout_s, driver.pretimeout_s) == (16, 5)
    assert (found.timeout_ms, found.pretimeout_ms, found.timeout_rejected) == (16_000, 5_000, False)


@pytest.mark.parametrize(
    ("accepted", "limits", "wanted_s", "in_effect_s", "rejected"),
    [
        (range(1, 31), {}, 60, 30, True),
        (range(1, 41), {"max_timeout": 40}, 60, 40, True),
        (range(15, 600), {"min_timeout": 15}, 10, 15, True),
        (range(1, 600), {"max_timeout": 40}, 60, 60, False),  # the kernel extends what the hardware can do
        ((), {}, 60, 30, True),
        ((), {}, 30, 30, False),
    ],
)
def test_a_rejected_timeout_gives_the_nearest_one(driver, accepted, limits, wanted_s, in_effect_s, rejected):
    driver.accepted = accepted
    driver.publish(**limits)
    found = opened(wanted_s * 1000)
    assert (found.timeout_ms, found.timeout_rejected) == (in_effect_s * 1000, rejected)


def test_a_rejected_pretimeout_is_left_out(driver):
    driver.accepted_pretimeouts = ()
    found = opened(15_000, 5_000)
    assert (found.timeout_ms, found.pretimeout_ms) == (15_000, 0)


@pytest.mark.parametrize(("options", "nowayout", "stops"), [(0x8180, 0, False), (0x8080, 0, True), (0x8080, 1, False)])
def test_magic_close_and_nowayout_are_read(driver, options, nowayout, stops):
    driver.options = options
    driver.publish(nowayout=nowayout)
    assert opened().stops_on_close is stops


@pytest.mark.parametrize(("status", "reasons"), [(0x21, ["overheated", "watchdog reset"]), (0, []), (-1, [])])
def test_identity_and_boot_status(driver, status, reasons):
    driver.boot_status = status
    watchdog = Watchdog(Settings(watchdog_device=os.devnull))
    assert watchdog.identity() == "watchdog /dev/null (i6300ESB timer, timeout 30 s)"
    assert watchdog.boot_reasons() == reasons
    watchdog.close()


def test_the_check_reads_sysfs_and_leaves_the_device_alone(driver, root):
    (root.config_dir / "apphbd.cf").write_text("watchdog_device /dev/null\nwatchdog_timeout_ms 60000\n")
    assert watchdog_concerns(root) == []
    driver.publish(nowayout=1, max_timeout=40, options="0x8180")
    nowayout, limit = watchdog_concerns(root)
    assert "nowayout" in nowayout.what and "40000 ms" in limit.what
    assert driver.timeout_s == 30


def test_a_watchdog_that_sbd_claims_is_refused_unless_apphbd_already_runs_it(root):
    (root.config_dir / "apphbd.cf").write_text("watchdog_device /dev/first\n")
    root.path("/etc/default").mkdir()
    root.path("/etc/default/sbd").write_text("SBD_DEVICE=/dev/disk\nSBD_WATCHDOG_DEV=/dev/first\n")
    for refusing in (check_watchdog, lambda root: choose_settings(root, "this start")):
        with pytest.raises(ConfigError, match="claimed twice"):
            refusing(root)
    in_force.keep(root, in_force.InForce("this start", Settings(watchdog_device="/dev/first")))
    assert choose_settings(root, "this start").watchdog_device == "/dev/first"
