# SPDX-License-Identifier: GPL-2.0-or-later
"""Asks the controller's rules what one of two nodes does between the loss of its peer and the fencing."""

from __future__ import annotations

import time

from ha.client.check.two_nodes import is_pair
from ha.client.forecast.baseline import configuration_of, fencer_of
from ha.client.forecast.losses import would_keep
from ha.client.proposals import read_cluster
from ha.client.rehearsal.model import Survival
from ha.client.rehearsal.source import Source, read_source
from ha.crm.model.configuration import read_configuration
from ha.crm.model.two_nodes import race_of
from ha.pe.simulate.edited_cib import EditedCib
from ha.root import Root


def read_survivals(root: Root) -> list[Survival]:
    """Return `survivals` for the running cluster. Only for a pair does that run the agents. Raises ClientError."""
    return survivals(read_source(root, None), int(time.time())) if is_pair(root, read_cluster(root)) else []


def survivals(source: Source, now_s: int) -> list[Survival]:
    """Return one entry for each node of a pair with fencing, and none for any other cluster."""
    cib, settings = EditedCib(source.cib), source.settings
    configuration = read_configuration(configuration_of(cib), now_s)
    if not (settings.is_pair and configuration.stonith_enabled):
        return []
    fencer, nodes = fencer_of(cib, settings, now_s), sorted(settings.votes)
    race = race_of(configuration, "follower", 0, 0, settings.timing.deadtime_ms)
    return [
        Survival(node, peer, would_keep(node, configuration, None, fencer), fencer.race_wait_ms(race, node, peer))
        for node, peer in (nodes, nodes[::-1])
    ]
