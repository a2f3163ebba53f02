# SPDX-License-Identifier: GPL-2.0-or-later
"""Chooses the times of a new cluster, so that no node is fenced for a pause that is normal for its kind of machine."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import get_args

from msgspec import Struct

from ha.admin.setup.virtualization import MachineKind
from ha.heartbeat.model.ha_cf import PROFILES, Profile
from ha.rmd.io.mode import ClusterLayer

VIRTUAL_DEADTIME_S = 7
"""With the keepalive of `profile vm`, it outlasts a pause of 6 s, as corosync's default token and consensus do."""
_TOKEN_MS = {"fast": 1000, "vm": PROFILES["vm"].deadtime_ms}
"""corosync's token timeout for a profile. The default profile keeps corosync's."""
_REASONS: dict[MachineKind, str] = {
    "physical": "physical machines",
    "virtual": "virtual machines",
    "cloud": "machines in a cloud",
}


class ChosenTimes(Struct, frozen=True):
    profile: Profile
    directives: tuple[str, ...] = ()
    """The lines that ha.cf needs besides the profile and the user's own."""
    token_ms: int | None = None
    """The token timeout in corosync.conf. None keeps corosync's default."""
    machine_kind: MachineKind | None = None
    """The kind for which they were chosen. None if the user has set them."""


def choose_times(
    kinds: Iterable[MachineKind], layer: ClusterLayer, profile: Profile | None = None, directives: Sequence[str] = ()
) -> ChosenTimes:
    """Return the times for the slowest kind among the nodes, unless the user has given a profile or a deadtime."""
    if profile is not None:
        return ChosenTimes(profile, token_ms=_TOKEN_MS.get(profile))
    given = {word for text in directives for line in text.splitlines() for word in line.split()[:1]}
    if "deadtime" in given:
        return ChosenTimes("default")
    kind = max(kinds, key=get_args(MachineKind).index)
    if kind == "physical":
        return ChosenTimes("default", machine_kind=kind)
    if kind == "cloud":
        return ChosenTimes("vm", token_ms=_TOKEN_MS["vm"], machine_kind=kind)
    lines = () if layer == "corosync" else (f"deadtime {VIRTUAL_DEADTIME_S}",)
    return ChosenTimes("vm", lines, machine_kind=kind)


def describe_times(times: ChosenTimes, layer: ClusterLayer) -> str:
    """Return the profile and the time after which a silent node is lost, with the reason, or "" for the user's own."""
    if times.machine_kind is None:
        return ""
    if layer == "corosync":
        limit = f"a token of {times.token_ms // 1000} s" if times.token_ms else "corosync's default token"
    else:
        deadtime_s = VIRTUAL_DEADTIME_S if times.directives else PROFILES[times.profile].deadtime_ms // 1000
        limit = f"a deadtime of {deadtime_s} s"
    return f"times for {_REASONS[times.machine_kind]}: profile {times.profile}, with {limit}"
