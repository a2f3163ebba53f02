# SPDX-License-Identifier: GPL-2.0-or-later
"""Collects the deadlines of ha.cf, rmd.cf, apphbd.cf and the CIB, and checks them against each other."""

from __future__ import annotations

import time
from collections.abc import Iterator

from msgspec.structs import replace

from ha.apphbd.daemon import read_settings as read_apphbd_settings
from ha.client.check.finding import Finding
from ha.config.timing_conditions import Timing, breaches
from ha.crm.model.configuration import read_configuration
from ha.directives import ConfigError
from ha.heartbeat.model.ha_cf import HaCf
from ha.pe.model.document import CibError, lxml_tree
from ha.rmd.io.configuration import read_settings as read_rmd_settings
from ha.root import Root


def timing_findings(root: Root, ha_cf: HaCf | None, data: bytes | None) -> Iterator[Finding]:
    """Yield the mistakes in rmd.cf and apphbd.cf, and the broken conditions. `ha_cf` is None if it is invalid."""
    timing = Timing()
    try:
        timing = _with_the_root_pair(root, timing)
    except ConfigError as error:
        if ha_cf is not None or not str(error).startswith(f"{root.ha_cf}:"):  # else it is reported already
            yield Finding("error", str(error))
    if ha_cf is None:
        return
    timing = replace(
        timing,
        keepalive_ms=ha_cf.keepalive_ms,
        deadtime_ms=ha_cf.deadtime_ms,
        tie_breaker_wait_ms=ha_cf.tie_breaker_wait_ms,
        least_deadtime_ms=ha_cf.times.least_deadtime_ms,
        expects_pauses=ha_cf.profile == "vm",
        on_corosync=ha_cf.cluster_layer == "corosync",
    )
    if data is not None:
        timing = _with_the_cib(data, timing)
    yield from (Finding(breach.weight, breach.what, breach.remedy, "timing") for breach in breaches(timing))


def _with_the_root_pair(root: Root, timing: Timing) -> Timing:
    """Return `timing` with the deadlines of rmd.cf and apphbd.cf filled in. Raises ConfigError."""
    rmd, apphbd = read_rmd_settings(root), read_apphbd_settings(root)
    return replace(
        timing,
        watchdog_interval_ms=apphbd.watchdog_interval_ms,
        watchdog_timeout_ms=apphbd.watchdog_timeout_ms if apphbd.watchdog_device else 0,
        pair_deadline_ms=rmd.pair_deadline_ms,
        leave_timeout_ms=rmd.leave_timeout_ms,
    )


def _with_the_cib(data: bytes, timing: Timing) -> Timing:
    """Return `timing` with the CIB's deadlines filled in. An invalid CIB is skipped here and reported elsewhere."""
    try:
        element = lxml_tree(data).find("configuration")
    except CibError:
        return timing
    if element is None:
        return timing
    configuration = read_configuration(element, int(time.time()))
    return replace(
        timing,
        fencing=configuration.stonith_enabled,
        takeover_grace_ms=configuration.takeover_grace_ms,
        stop_chain_ms=configuration.stop_chain_ms,
        watchdog_wait_ms=configuration.watchdog_wait_ms,
    )
