# SPDX-License-Identifier: GPL-2.0-or-later
"""Plays a change on a copy of the running cluster, with what the node's files, stonithd and the drill add to it."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from lxml import etree
from lxml.etree import _Element as Element
from msgspec.structs import replace

from ha.cib.language.node_names import node_key
from ha.client.drill.running import drill
from ha.client.errors import ClientError
from ha.client.fence_state.prediction import Fencer
from ha.client.fence_state.reported import fencing_of, fencing_status
from ha.client.forecast.record import FailingStart
from ha.client.forecast.settings import Settings, read_settings
from ha.client.outages.blocked import hanging_stops, waiting_stops
from ha.client.outages.changed_devices import DeviceTrials, changed_devices
from ha.client.outages.fenceability import lost_fencing
from ha.client.outages.model import Harm
from ha.client.outages.services import Change
from ha.client.source.arbiter import read_arbiter
from ha.client.status.drills import FAILS_START
from ha.pe.view import present_members, view_of
from ha.root import Root

DRILL_TIMEOUT_S = 60


class Stage:
    """The running cluster before and after one change. The methods raise ClientError or CibError.

    `absent` names the members that will have stopped.
    """

    def __init__(self, root: Root, before: Element, after: Element, absent: Collection[str], now_s: int) -> None:
        self._root, self._before, self._after, self._now_s = root, before, after, now_s
        self._present, self._wanted = (view_of(etree.tostring(cib), now_s) for cib in (before, after))
        members = tuple(node.name for node in present_members(self._present))
        self._absent = [name for name in members if node_key(name) in map(node_key, absent)]
        self._old_fencing, self._new_fencing = fencing_of(before), fencing_of(after)
        self.gaps: list[str] = []
        """What could not be found out."""
        self.failing: Sequence[FailingStart] = ()
        """The failing starts that the cluster would try. `harm_to_services` sets them."""
        self._settings = self._read_settings(members)

    def _read_settings(self, members: tuple[str, ...]) -> Settings:
        try:
            settings = read_settings(self._root, members)[0]
        except ClientError:
            if self._absent:  # only quorum depends on the files, which not every user may read
                raise
            settings = read_settings(None, members)[0]
        if self._absent and settings.has_tie_breaker and settings.corosync is not None:
            settings = replace(settings, tie_votes=read_arbiter(self._root, members))  # ccm has no tie after a stop
        reported, _ = fencing_status(self._root, self._new_fencing, self._old_fencing)
        return replace(settings, fencing=reported)

    def harm_to_fencing(self, with_new_secrets: Collection[str]) -> list[Harm]:
        """Return the harm of nodes that could no longer be fenced. Changed devices that they depend on are tested."""
        is_pair = self._settings.is_pair
        reported, _ = fencing_status(self._root, self._old_fencing, None)
        old = Fencer(self._before, self._now_s, reported, is_pair=is_pair)

        def harms_with(broken: Mapping[str, str]) -> list[Harm]:
            new = Fencer(self._after, self._now_s, self._settings.fencing, is_pair=is_pair, broken=broken)
            return lost_fencing(self._present, self._wanted, old, new, absent=self._absent, is_pair=is_pair)

        harms = harms_with({})
        changed = changed_devices(self._old_fencing, self._new_fencing)
        if harms or not changed or not harms_with({device.id: "it may be broken" for device in changed}):
            return harms
        trials = DeviceTrials(self._root, self._present, self._wanted, with_new_secrets)
        broken = {device.id: failure for device in changed if (failure := trials.failure(device))}
        self.gaps += trials.gaps
        return [replace(each, remedy="correct the parameters") for each in harms_with(broken)]

    def harm_to_services(self, failing: Sequence[FailingStart]) -> list[Harm]:
        """Return the harm to services and healthy nodes. Failing starts count only if a new drill confirms them."""
        hanging = hanging_stops(self._wanted, self._absent) if self._absent else []
        if self._settings.votes.keys() <= set(map(node_key, self._absent)):
            return hanging  # the whole cluster is to stop
        change = Change(self._present, self._wanted, self._settings, self._absent, failing)
        harms = change.harms()
        if harms and change.failed_starts:
            confirmed = self._confirmed(failing, {each.resource for each in change.failed_starts})
            change = Change(self._present, self._wanted, self._settings, self._absent, confirmed)
            harms = change.harms()
        self.failing = change.failed_starts
        return [*(hanging or waiting_stops(change.unstoppable())), *harms]

    def _confirmed(self, failing: Sequence[FailingStart], names: Collection[str]) -> list[FailingStart]:
        """Drill the resources again, and return the starts that still fail, with their present warnings."""
        is_of_node = any(each.resource not in each.warning.subjects for each in failing)  # only a whole drill tests it
        only = next(iter(names)) if len(names) == 1 and not is_of_node else None
        try:
            fresh = drill(self._root, only, timeout_s=DRILL_TIMEOUT_S)
        except ClientError as error:
            self.gaps.append(f"a start may fail (see ha status), and the drill could not test it again: {error}")
            return []
        self.gaps += (f"a start on {node} may fail, and it has not answered the drill" for node in fresh.failed_nodes)
        found = {
            (result.resource, node_key(result.node)): problem
            for result in (*fresh.results, *fresh.nodes)
            for problem in reversed(result.problems)
            if problem.code in FAILS_START
        }
        warnings = ((each, found.get((each.resource, each.node)) or found.get(("", each.node))) for each in failing)
        return [replace(each, warning=warning) for each, warning in warnings if warning is not None]
