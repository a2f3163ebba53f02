# SPDX-License-Identifier: GPL-2.0-or-later
"""Parsing of apphbd.cf and of the watchdog directive in ha.cf."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ha.apphbd.model import Settings, read_apphbd_cf, watchdog_of_ha_cf
from ha.lib.directives import ConfigError


def test_every_directive_is_parsed() -> None:
    text = "realtime no\nwatchdog_device /dev/watchdog # one\nwatchdog_interval_ms 500\nwatchdog_timeout_ms 4000\n"
    assert read_apphbd_cf(text, "apphbd.cf") == Settings(
        realtime=False, watchdog_device="/dev/watchdog", watchdog_interval_ms=500, watchdog_timeout_ms=4000
    )


def test_a_heartbeat_3_directive_without_effect_gives_a_warning() -> None:
    [warning] = read_apphbd_cf("notify_plugin recmgr\n", "apphbd.cf").warnings
    assert warning.startswith("apphbd.cf:1: notify_plugin has no effect")


@pytest.mark.parametrize(
    ("text", "mistake"),
    [
        ("realtime maybe", "yes or no"),
        ("watchdog_device watchdog", "absolute path"),
        ("watchdog_interval_ms 0", "from 10 to 60000"),
        ("watchdog_interval_ms ²", "from 10 to 60000"),
        ("watchdog_timeout_ms 1000\nwatchdog_interval_ms 900", "less than twice"),
        ("watchdog_timeout_ms 5000\nwatchdog_pretimeout_ms 5000", "the time before the reset"),
        ("nonsense", "unknown directive"),
    ],
)
def test_invalid_settings_are_reported(text: str, mistake: str) -> None:
    with pytest.raises(ConfigError, match=mistake):
        read_apphbd_cf(text, "apphbd.cf")


@pytest.mark.parametrize("order", [1, -1])
def test_times_are_compared_whatever_the_order_of_their_lines(order: int) -> None:
    valid = "\n".join(["watchdog_timeout_ms 1500", "watchdog_interval_ms 200"][::order])
    assert read_apphbd_cf(valid, "apphbd.cf") == Settings(watchdog_timeout_ms=1500, watchdog_interval_ms=200)
    with pytest.raises(ConfigError, match="less than twice watchdog_interval_ms 5000"):
        read_apphbd_cf("\n".join(["watchdog_timeout_ms 2000", "watchdog_interval_ms 5000"][::order]), "apphbd.cf")


def test_the_watchdog_is_read_from_ha_cf() -> None:
    assert watchdog_of_ha_cf("node n1\nwatchdog /dev/watchdog1\n", "ha.cf") == "/dev/watchdog1"
    assert watchdog_of_ha_cf("node n1\n", "ha.cf") == ""


@given(st.text())
def test_any_text_parses_or_raises_a_config_error(text: str) -> None:
    try:
        assert isinstance(read_apphbd_cf(text, "apphbd.cf"), Settings)
    except ConfigError as error:
        assert str(error)
