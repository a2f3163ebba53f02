# SPDX-License-Identifier: GPL-2.0-or-later
"""What a watchdog driver can do, and how apphbd uses it.

Problem. Opening a watchdog starts it, and some drivers cannot stop it again (nowayout). Others stop it whenever it is
closed, or reject the configured timeout.

Rules.

* Once the device is open, nothing that the driver rejects ends apphbd: that could reset the machine at every boot.
  apphbd uses the timeout that the driver reports, and feeds it often enough.
* Peers rely only on a watchdog that keeps running when apphbd is killed.
* A stop that leaves the watchdog running is announced.

Source: Linux Documentation/watchdog/watchdog-api.rst, and watchdog_release in drivers/watchdog/watchdog_dev.c.
"""

from __future__ import annotations

from collections.abc import Iterator
from enum import Enum

from msgspec import Struct

from ha.apphbd.model import Settings

WDIOF_SETTIMEOUT = 0x0080
WDIOF_MAGICCLOSE = 0x0100

BLIND_INTERVAL_MS = 500
"""The longest feeding interval if the driver rejects the timeout and hides its own, which is at least 1 s."""


class Kind(Enum):
    """The type of file at the configured watchdog path."""

    WATCHDOG = "a watchdog"
    FILE = "a plain file"
    OTHER_CHARACTER_DEVICE = "another kind of device"
    OTHER = "not a character device"


class Driver(Struct, frozen=True):
    """A watchdog driver's properties from sysfs, completed by ioctl once it is open. None or 0 means unknown."""

    nowayout: bool | None = None
    options: int | None = None
    """The WDIOF_ flags."""
    timeout_ms: int = 0
    min_timeout_ms: int = 0
    max_timeout_ms: int = 0
    pretimeout_ms: int = 0
    """The pre-timeout that apphbd has set."""
    timeout_rejected: bool = False
    is_open: bool = False

    @property
    def stops_on_close(self) -> bool:
        """True if killing apphbd may stop the watchdog. An open device that hides its flags counts as such."""
        if self.nowayout:
            return False
        return self.is_open if self.options is None else not self.options & WDIOF_MAGICCLOSE


class Concern(Struct, frozen=True):
    topic: str
    what: str
    remedy: str


def refusal(device: str, kind: Kind, *, fakes_allowed: bool) -> str:
    """Return why `device` must not be opened as a watchdog, or "" if it may be."""
    if kind is Kind.WATCHDOG or (fakes_allowed and kind is not Kind.OTHER):
        return ""
    remedy = "delete the file and load the watchdog's driver" if kind is Kind.FILE else "name the watchdog's device"
    return (
        f"watchdog {device} is {kind.value} and cannot reset this machine: {remedy}, "
        "or remove it from the configuration"
    )


def nearest_timeout_ms(wanted_ms: int, driver: Driver) -> int:
    """Return the timeout within the driver's known limits that is closest to `wanted_ms`."""
    return max(driver.min_timeout_ms, min(wanted_ms, driver.max_timeout_ms or wanted_ms))


def pretimeout_to_set_ms(settings: Settings, driver: Driver) -> int:
    """Return the pre-timeout to request, or 0.

    It counts back from the reset, so with a shorter timeout than planned it could fire between two keepalives.
    """
    if driver.timeout_rejected and driver.timeout_ms < settings.watchdog_timeout_ms:
        return 0
    leaves_a_second = not driver.timeout_ms or settings.watchdog_pretimeout_ms <= driver.timeout_ms - 1000
    return settings.watchdog_pretimeout_ms if leaves_a_second else 0


def feed_interval_ms(settings: Settings, driver: Driver) -> int:
    """Return how often to feed the watchdog: as configured, or more often if one late keepalive would let it fire."""
    if driver.timeout_ms:
        return min(settings.watchdog_interval_ms, max(1000, driver.timeout_ms - driver.pretimeout_ms) // 2)
    if driver.timeout_rejected:
        return min(settings.watchdog_interval_ms, BLIND_INTERVAL_MS)
    return settings.watchdog_interval_ms


def concerns(settings: Settings, driver: Driver) -> Iterator[Concern]:
    """Yield where the driver differs from what the configuration suggests, for the log and `ha config check`."""
    name = f"watchdog {settings.watchdog_device}"
    if driver.nowayout:
        yield Concern(
            "nowayout",
            f"{name} cannot be stopped (nowayout): stopping this node resets the machine, unless the node is started "
            "again within the watchdog's timeout",
            "use standby or rmd --reload instead of a stop, or load the driver with nowayout=0",
        )
    if driver.stops_on_close:
        what = f"{name} lacks magic close, so it stops if apphbd is killed: self-fencing is off on this node"
        yield Concern("magic-close", what, "use another watchdog or a fence device, or load the driver with nowayout=1")
    if problem := _timeout_problem(settings.watchdog_timeout_ms, driver):
        remedy = "set watchdog_timeout_ms in apphbd.cf to a value that the driver supports"
        yield Concern("timeout", f"{name} {problem}", remedy)
    if driver.is_open and settings.watchdog_pretimeout_ms and not driver.pretimeout_ms:
        what = f"{name} runs without a pre-timeout: {settings.watchdog_pretimeout_ms} ms could not be set"
        yield Concern("pretimeout", what, "shorten or remove watchdog_pretimeout_ms in apphbd.cf")
    if driver.is_open and (interval_ms := feed_interval_ms(settings, driver)) < settings.watchdog_interval_ms:
        what = f"{name} is fed every {interval_ms} ms: {settings.watchdog_interval_ms} ms is too long for its timeout"
        yield Concern("interval", what, f"set watchdog_interval_ms in apphbd.cf to {interval_ms} or less")


def _timeout_problem(wanted_ms: int, driver: Driver) -> str:
    if not wanted_ms:
        return ""
    if driver.is_open:
        in_effect = f"{driver.timeout_ms} ms" if driver.timeout_ms else "an unknown one, so self-fencing is off"
        return f"rejects a timeout of {wanted_ms} ms and runs with {in_effect}" if driver.timeout_rejected else ""
    if driver.options is not None and not driver.options & WDIOF_SETTIMEOUT:
        return f"has a fixed timeout: the configured {wanted_ms} ms will have no effect"
    if (nearest_ms := nearest_timeout_ms(wanted_ms, driver)) != wanted_ms:
        return f"reports a limit of {nearest_ms} ms for its timeout: the configured {wanted_ms} ms may be rejected"
    return ""


class StopNotice(Struct, frozen=True):
    text: str
    is_certain: bool
    """False if the driver does not report whether the watchdog has stopped."""


def stop_notice(device: str, driver: Driver, *, disarmed: bool) -> StopNotice | None:
    """Return the announcement of a reset that follows apphbd's exit, or None if the watchdog stops.

    `disarmed`: apphbd has written the magic character. It does not while resources may be active.
    """
    when = f"in {driver.timeout_ms // 1000} s" if driver.timeout_ms else "after its timeout"
    reset = f"this machine will be reset {when} unless the node is started again"
    if driver.nowayout:
        return StopNotice(f"watchdog {device} cannot be stopped (nowayout): {reset}", is_certain=True)
    if not disarmed and not driver.stops_on_close:
        return StopNotice(f"watchdog {device} keeps running because resources may be active: {reset}", is_certain=True)
    if driver.nowayout is None:
        return StopNotice(
            f"the driver of watchdog {device} does not report whether it has stopped: if it was loaded with nowayout, "
            f"{reset}",
            is_certain=False,
        )
    return None
