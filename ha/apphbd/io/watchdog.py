# SPDX-License-Identifier: GPL-2.0-or-later
"""The kernel's watchdog device. In tests and playgrounds a plain file serves as a fake.

Opening starts the watchdog and any write feeds it. `ha.apphbd.model.driver` has the rules for drivers that differ.
Source: Linux Documentation/watchdog/watchdog-api.rst, include/uapi/linux/watchdog.h, and asm/ioctl.h per architecture.
"""

from __future__ import annotations

import errno
import fcntl
import os
import stat
import struct
from pathlib import Path

from msgspec.structs import replace

from ha.apphbd.io import sysfs
from ha.apphbd.model import Settings
from ha.apphbd.model.driver import (
    WDIOF_MAGICCLOSE,
    WDIOF_SETTIMEOUT,
    Driver,
    nearest_timeout_ms,
    pretimeout_to_set_ms,
    refusal,
)
from ha.lib import proc
from ha.lib.escaping import printable

_INT = struct.Struct("i")
_SUPPORT = struct.Struct("=II32s")


def read_request(number: int, size: int, machine: str) -> int:
    """Return _IOR('W', number, size) for an architecture as uname names it. _IOWR is the same on all of them."""
    is_generic = not machine.startswith(("ppc", "mips", "sparc", "alpha", "parisc"))
    return (0x80000000 if is_generic else 0x40000000) | size << 16 | ord("W") << 8 | number


WDIOC_GETSUPPORT = read_request(0, _SUPPORT.size, os.uname().machine)
WDIOC_GETBOOTSTATUS = read_request(2, _INT.size, os.uname().machine)
WDIOC_GETTIMEOUT = read_request(7, _INT.size, os.uname().machine)
WDIOC_SETTIMEOUT = 0xC0045706
WDIOC_SETPRETIMEOUT = 0xC0045708
BOOT_REASONS = {
    0x01: "overheated", 0x02: "a fan failed", 0x04: "external relay 1", 0x08: "external relay 2",
    0x10: "power fault", 0x20: "watchdog reset", 0x40: "overvoltage",
}  # fmt: skip
"""The causes of the last reset, by their bit in WDIOC_GETBOOTSTATUS."""
KEEPALIVE = b"1"
MAGIC_CLOSE = b"V"

ONE_OWNER = (
    "only one process can own a watchdog; stop the other one (for systemd, unset RuntimeWatchdogSec), "
    "or remove the watchdog from this node's configuration"
)

MAX_DESCRIPTORS = 256
"""How many descriptors of each process are examined in the search for the holder of a busy device."""


class WatchdogError(OSError):
    """The watchdog device cannot be opened. If it is busy, the message names the process that holds it."""


class Watchdog:
    def __init__(self, settings: Settings, *, fakes_allowed: bool = False) -> None:
        """Open and so start the configured device. Raises WatchdogError, but only if it was not started."""
        self.device = device = settings.watchdog_device
        self.is_disarmed = False
        try:
            status = os.stat(device)
            if reason := refusal(device, sysfs.kind_of(status), fakes_allowed=fakes_allowed):
                raise WatchdogError(reason)
            self._descriptor = os.open(device, os.O_WRONLY | os.O_CLOEXEC)
        except WatchdogError:
            raise
        except OSError as error:
            busy = f"{_holders(device)}: {ONE_OWNER}" if error.errno == errno.EBUSY else ""
            raise WatchdogError(f"watchdog {device}: {error.strerror}{busy}") from error
        if stat.S_ISREG(status.st_mode):
            os.lseek(self._descriptor, 0, os.SEEK_END)  # keep what an earlier apphbd has written
            self.driver = _fake_driver(settings)
        else:
            self.driver = self._configure(settings, sysfs.read_driver(status))

    def _configure(self, settings: Settings, driver: Driver) -> Driver:
        """Set the times as far as the driver accepts them, and return what is in effect."""
        wanted_ms = settings.watchdog_timeout_ms
        rejected = bool(wanted_ms) and not self._set(WDIOC_SETTIMEOUT, wanted_ms)
        if rejected and (nearest_ms := nearest_timeout_ms(wanted_ms, driver)) != wanted_ms:
            self._set(WDIOC_SETTIMEOUT, nearest_ms)  # the result is read back below
        support, timeout = self._ask(WDIOC_GETSUPPORT, _SUPPORT.size), self._ask(WDIOC_GETTIMEOUT, _INT.size)
        timeout_ms = max(0, _INT.unpack(timeout)[0]) * 1000 if timeout else 0
        driver = replace(
            driver,
            options=_SUPPORT.unpack(support)[0] if support else driver.options,
            timeout_ms=timeout_ms,
            timeout_rejected=rejected and timeout_ms != _seconds(wanted_ms) * 1000,
            is_open=True,
        )
        pretimeout_ms = pretimeout_to_set_ms(settings, driver)
        if pretimeout_ms and self._set(WDIOC_SETPRETIMEOUT, pretimeout_ms):
            return replace(driver, pretimeout_ms=_seconds(pretimeout_ms) * 1000)
        return driver

    def _set(self, request: int, length_ms: int) -> bool:
        """Set a timeout by ioctl, rounded up to seconds. Return False if the driver rejects it."""
        try:
            fcntl.ioctl(self._descriptor, request, _INT.pack(_seconds(length_ms)))
        except OSError:
            return False
        return True

    def _ask(self, request: int, size: int) -> bytes | None:
        """Return the result of a reading ioctl, or None if the driver does not support it."""
        try:
            return fcntl.ioctl(self._descriptor, request, bytes(size))
        except OSError:
            return None

    def identity(self) -> str:
        """Describe the device for the log, with its driver's name and the timeout in effect."""
        support, timeout = self._ask(WDIOC_GETSUPPORT, _SUPPORT.size), self._ask(WDIOC_GETTIMEOUT, _INT.size)
        name = _SUPPORT.unpack(support)[2].split(b"\0")[0].decode("ascii", "replace") if support else "a file"
        seconds = f", timeout {_INT.unpack(timeout)[0]} s" if timeout else ""
        return f"watchdog {self.device} ({name}{seconds})"

    def boot_reasons(self) -> list[str]:
        """Return the causes of the machine's last reset that the device reports; none after a normal boot."""
        status = self._ask(WDIOC_GETBOOTSTATUS, _INT.size)
        bits = _INT.unpack(status)[0] if status else 0
        return [reason for bit, reason in BOOT_REASONS.items() if bits & bit] if bits > 0 else []

    def feed(self) -> None:
        os.write(self._descriptor, KEEPALIVE)

    def close(self) -> None:
        """Stop the watchdog, if its driver allows that."""
        os.write(self._descriptor, MAGIC_CLOSE)
        os.close(self._descriptor)
        self.is_disarmed = True


def _seconds(length_ms: int) -> int:
    return -(-length_ms // 1000)


def _fake_driver(settings: Settings) -> Driver:
    """Return the driver that a plain file stands for: one that accepts all settings."""
    return Driver(
        nowayout=False,
        options=WDIOF_SETTIMEOUT | WDIOF_MAGICCLOSE,
        timeout_ms=settings.watchdog_timeout_ms,
        pretimeout_ms=settings.watchdog_pretimeout_ms,
        is_open=True,
    )


def _holders(device: str) -> str:
    """Name the visible processes that have the device open, such as " (held by wd_keepalive, pid 212)"."""
    found, wanted = [], sysfs.folder_of(os.stat(device))
    for pid in proc.pids():
        process = proc.Process(pid)
        try:
            if any(_device_folder(link) == wanted for link in process.descriptors()[:MAX_DESCRIPTORS]):
                found.append(f"{printable(process.name())}, pid {pid}")
        except OSError:
            continue  # it ended meanwhile, or is not ours to look into
    return f" (held by {'; '.join(found)})" if found else ""


def _device_folder(descriptor_link: str) -> Path | None:
    """Identify an open device whatever its name. Other files are not examined: their file system may hang."""
    if not os.readlink(descriptor_link).startswith("/dev/"):
        return None
    status = os.stat(descriptor_link)
    return sysfs.folder_of(status) if stat.S_ISCHR(status.st_mode) else None
