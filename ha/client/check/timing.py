# SPDX-License-Identifier: GPL-2.0-or-later
"""Collects the deadlines of ha.cf, rmd.cf, apphbd.cf and the CIB, and checks them against each other."""

from __future__ import annotations

import copy
from collections.abc import Iterator

from msgspec.structs import replace

from ha.apphbd.io.settings import read_settings as read_apphbd_settings
from ha.apphbd.model import read_apphbd_cf
from ha.cib.language.option_sets import cluster_options
from ha.cib.language.option_types import AUTO
from ha.cib.model.resource_tree import inline_references
from ha.cib.model.stop_chain import largest_minority, longest_stop_chain_ms
from ha.client.problems import Problem, error, problem
from ha.config.timing_conditions import Timing, breaches
from ha.heartbeat.model.ha_cf import HaCf
from ha.lib.directives import ConfigError
from ha.lib.whole_file import config_text
from ha.pe.model.cluster import Cluster
from ha.rmd.io.configuration import read_settings as read_rmd_settings
from ha.root import Root

NODE_SETTINGS = ("leave_timeout_ms", "watchdog_device", "watchdog_timeout_ms")
"""These may differ between nodes. A breach of another setting is the whole cluster's."""


def timing_findings(root: Root, ha_cf: HaCf | None, cluster: Cluster | None) -> Iterator[Problem]:
    """Yield the mistakes in rmd.cf and apphbd.cf, and the broken conditions. `ha_cf` is None if it is invalid."""
    timing = Timing()
    try:
        timing = _with_the_root_pair(root, timing, is_ha_cf_valid=ha_cf is not None)
    except ConfigError as failure:
        yield error("file-invalid", [root.node_name()], str(failure))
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
    if cluster is not None:
        timing = _with_the_cib(cluster, timing)
    for each in breaches(timing):
        node = root.node_name() if each.settings[0] in NODE_SETTINGS else ""
        yield problem(each.weight, "timing", [node, *each.settings], each.what, each.remedy)


def _with_the_root_pair(root: Root, timing: Timing, *, is_ha_cf_valid: bool) -> Timing:
    """Return `timing` with the deadlines of rmd.cf and apphbd.cf filled in. Raises ConfigError."""
    rmd, path = read_rmd_settings(root), root.config_dir / "apphbd.cf"
    # apphbd also reads ha.cf, whose mistakes are reported already.
    apphbd = read_apphbd_settings(root) if is_ha_cf_valid else read_apphbd_cf(config_text(path), str(path))
    return replace(
        timing,
        watchdog_interval_ms=apphbd.watchdog_interval_ms,
        watchdog_timeout_ms=apphbd.watchdog_timeout_ms if apphbd.watchdog_device else 0,
        pair_deadline_ms=rmd.pair_deadline_ms,
        leave_timeout_ms=rmd.leave_timeout_ms,
    )


def _with_the_cib(cluster: Cluster, timing: Timing) -> Timing:
    """Return `timing` with the CIB's deadlines filled in, as the crmd reads them."""
    configuration = cluster.document.root.find("configuration")
    assert configuration is not None
    if configuration.xpath(".//@id-ref"):
        configuration = copy.deepcopy(configuration)
        inline_references(configuration)
    options = cluster_options(configuration, cluster.now)
    return replace(
        timing,
        fencing=options.fencing_enabled,
        takeover_grace_ms=None if options.takeover_grace_ms == AUTO else options.takeover_grace_ms,
        stop_chain_ms=longest_stop_chain_ms(configuration, largest_minority(configuration)),
        watchdog_wait_ms=options.fencing_watchdog_timeout_ms,
    )
