# SPDX-License-Identifier: GPL-2.0-or-later
"""The rules for watchdog drivers, as tables."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from ha.apphbd.model import Settings
from ha.apphbd.model.driver import (
    Driver,
    Kind,
    concerns,
    feed_interval_ms,
    nearest_timeout_ms,
    pretimeout_to_set_ms,
    refusal,
    stop_notice,
)

USUAL, NO_MAGIC_CLOSE, FIXED_TIMEOUT = 0x8180, 0x8080, 0x8100
SETTINGS = Settings(watchdog_device="/dev/w", watchdog_interval_ms=5_000, watchdog_timeout_ms=60_000)
OPEN = Driver(nowayout=False, options=USUAL, timeout_ms=60_000, is_open=True)


@pytest.mark.parametrize(
    ("kind", "in_production", "in_a_playground"),
    [
        (Kind.WATCHDOG, True, True),
        (Kind.FILE, False, True),
        (Kind.OTHER_CHARACTER_DEVICE, False, True),
        (Kind.OTHER, False, False),
    ],
)
def test_fake_devices_are_allowed_only_in_a_playground(kind, in_production, in_a_playground):
    assert (refusal("/dev/w", kind, fakes_allowed=False) == "") is in_production
    assert (refusal("/dev/w", kind, fakes_allowed=True) == "") is in_a_playground


@pytest.mark.parametrize(
    ("driver", "stops"),
    [
        (OPEN, False),
        (replace(OPEN, options=NO_MAGIC_CLOSE), True),
        (replace(OPEN, options=NO_MAGIC_CLOSE, nowayout=None), True),
        (replace(OPEN, options=NO_MAGIC_CLOSE, nowayout=True), False),
        (replace(OPEN, options=None), True),
        (Driver(), False),
    ],
)
def test_whether_a_killed_apphbd_stops_the_watchdog(driver, stops):
    assert driver.stops_on_close is stops


@pytest.mark.parametrize(
    ("least", "most", "nearest"), [(0, 0, 10_000), (1_000, 30_000, 10_000), (15_000, 0, 15_000), (1_000, 8_000, 8_000)]
)
def test_the_timeout_is_clamped_to_the_limits_of_the_driver(least, most, nearest):
    assert nearest_timeout_ms(10_000, Driver(min_timeout_ms=least, max_timeout_ms=most)) == nearest


@pytest.mark.parametrize(
    ("changes", "interval_ms"),
    [
        ({}, 5_000),
        ({"timeout_ms": 4_000, "timeout_rejected": True}, 2_000),
        ({"pretimeout_ms": 58_000}, 1_000),
        ({"pretimeout_ms": 60_000}, 500),
        ({"timeout_ms": 0}, 5_000),
        ({"timeout_ms": 0, "timeout_rejected": True}, 500),
    ],
)
def test_the_feed_interval_fits_the_effective_timeouts(changes, interval_ms):
    assert feed_interval_ms(SETTINGS, replace(OPEN, **changes)) == interval_ms


@pytest.mark.parametrize(
    ("changes", "pretimeout_ms"),
    [
        ({}, 29_000),
        ({"timeout_ms": 30_000, "timeout_rejected": True}, 0),
        ({"timeout_ms": 0, "timeout_rejected": True}, 0),
        ({"timeout_ms": 90_000, "timeout_rejected": True}, 29_000),
        ({"timeout_ms": 29_000}, 0),
    ],
)
def test_a_pretimeout_is_not_set_on_a_shortened_timeout(changes, pretimeout_ms):
    settings = replace(SETTINGS, watchdog_pretimeout_ms=29_000)
    assert pretimeout_to_set_ms(settings, replace(OPEN, **changes)) == pretimeout_ms


@pytest.mark.parametrize(
    ("driver", "expected"),
    [
        (OPEN, []),
        (Driver(), []),
        (Driver(nowayout=False, options=USUAL, timeout_ms=1_000, max_timeout_ms=60_000), []),
        (Driver(nowayout=True), ["stopping this node resets the machine"]),
        (Driver(options=NO_MAGIC_CLOSE), ["self-fencing is off"]),
        (Driver(options=FIXED_TIMEOUT), ["has a fixed timeout"]),
        (Driver(max_timeout_ms=30_000), ["a limit of 30000 ms"]),
        (replace(OPEN, max_timeout_ms=30_000), []),
        (replace(OPEN, timeout_ms=30_000, timeout_rejected=True), ["60000 ms and runs with 30000 ms"]),
        (replace(OPEN, timeout_ms=0, timeout_rejected=True), ["self-fencing is off", "fed every 500 ms"]),
    ],
)
def test_driver_limitations_are_reported(driver, expected):
    for concern, words in zip(concerns(SETTINGS, driver), expected, strict=True):
        assert words in concern.what


@pytest.mark.parametrize(
    ("changes", "disarmed", "words", "is_certain"),
    [
        ({"nowayout": True}, True, "cannot be stopped (nowayout)", True),
        ({"nowayout": True}, False, "cannot be stopped (nowayout)", True),
        ({"nowayout": None}, True, "if it was loaded with nowayout", False),
        ({}, False, "resources may be active", True),
    ],
)
def test_a_stop_that_leaves_the_watchdog_running_is_announced(changes, disarmed, words, is_certain):
    notice = stop_notice("/dev/w", replace(OPEN, **changes), disarmed=disarmed)
    assert words in notice.text and "will be reset in 60 s" in notice.text
    assert notice.is_certain is is_certain


@pytest.mark.parametrize(("options", "disarmed"), [(USUAL, True), (NO_MAGIC_CLOSE, True), (NO_MAGIC_CLOSE, False)])
def test_no_reset_is_announced_for_a_watchdog_that_stops(options, disarmed):
    assert stop_notice("/dev/w", replace(OPEN, options=options), disarmed=disarmed) is None
