# SPDX-License-Identifier: GPL-2.0-or-later
"""What the loss of each node would do, as a part of readiness. Pure functions.

The DC's stored forecast is used if it fits the CIB. Otherwise a small cluster that is idle is rehearsed at once. In
the remaining cases the earlier warnings stay, so that a recovery neither raises one nor interrupts one. An
earlier loss that needs a start which has since been found to fail no longer counts as survived.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from msgspec import Struct
from msgspec.structs import replace

from ha.cib.language.node_names import node_key
from ha.client.forecast.digest import digest_of, digest_of_starts, has_steady_nodes, is_at_rest, needs_forecast
from ha.client.forecast.record import NEEDS_NODE, NO_FAILOVER, SUSPENDED, Effect, FailingStart, NodeLoss
from ha.client.forecast.stored import Forecast
from ha.client.forecast.suspensions import suspensions_of
from ha.client.problems import Problem, Unchecked, not_checked, warning
from ha.client.source.arbiter import arbiter_of
from ha.client.status.model import Finding
from ha.client.status.observations import Observations
from ha.pe.model.cluster import Cluster
from ha.pe.view import is_there, primitives

SMALL = 60
"""The most instances times nodes that the status rehearses itself."""
PENDING = not_checked(
    "rehearsal-pending",
    (),
    "the rehearsal of each node's loss is pending, because the cluster has changed; to run it now: ha rehearse",
)
NOT_ON_DC = not_checked(
    "rehearsal-needs-upgrade",
    (),
    "the loss of each node was not rehearsed, because the DC runs an earlier release; to do it: ha rehearse",
)


class Outlook(Struct, frozen=True):
    """The part of a status that comes from the forecast."""

    losses: tuple[NodeLoss, ...] = ()
    findings: tuple[Finding, ...] = ()
    is_known: bool = True
    """False if the present cluster has not been rehearsed."""


class LossCheck:
    """Must be made before the cluster is scheduled, and is asked afterwards, when it is known whether it is idle."""

    def __init__(self, cluster: Cluster, observed: Observations) -> None:
        self._cluster, self._observed = cluster, observed
        self._applies = observed.read_settings is not None and not observed.is_cib_partial and needs_forecast(cluster)
        self._digest = digest_of(cluster, observed.fencing) if self._applies else ""
        self._has_steady_nodes = has_steady_nodes(cluster)
        self._is_at_rest = self._applies and is_at_rest(cluster)

    def outlook(self, *, is_busy: bool) -> Outlook:
        """Return the losses and their findings. `is_busy` means that the verdict already shows work in progress."""
        cluster, observed, stored = self._cluster, self._observed, self._observed.forecast
        if not self._applies:
            return Outlook()
        if stored is not None and stored.fits(self._digest, cluster.now, digest_of_starts(observed.failing_starts)):
            return self._current(stored)
        if is_busy or not self._has_steady_nodes:  # the status shows that already
            return self._earlier()
        if not (self._is_at_rest and _is_small(cluster)):
            dc = self._observed.reports.get(cluster.dc.name) if cluster.dc else None
            return self._earlier(NOT_ON_DC if dc is not None and dc.is_before_0_4 else PENDING)
        try:
            return self._current(self._rehearsed())
        except Exception as failure:  # whatever goes wrong in a rehearsal, the operator needs the rest of the status
            text = f"the loss of each node could not be rehearsed: {type(failure).__name__}: {failure}"
            return self._earlier(not_checked("rehearsal-failed", (), text))

    def _rehearsed(self) -> Forecast:
        from ha.client.forecast.making import make_forecast  # it would add a quarter to the imports of every status

        observed = self._observed
        assert observed.read_settings is not None
        settings = replace(observed.read_settings(), fencing=observed.fencing, failing_starts=observed.failing_starts)
        return make_forecast(self._cluster, settings, self._digest)

    def _current(self, forecast: Forecast) -> Outlook:
        refused, warnings = self._refused_ties(forecast)
        losses = tuple(refused.get(each.node, each) for each in forecast.losses)
        return Outlook(losses, (*warnings, *forecast.warnings, *forecast.coded_unchecked()))

    def _refused_ties(self, forecast: Forecast) -> tuple[dict[str, NodeLoss], list[Problem]]:
        """Return the losses after which the arbiter would not vote as assumed, and the warnings that `votes` lacks."""
        arbiter, losses, warnings = arbiter_of(self._observed.reports), {}, []
        for lost, survivors in forecast.ties.items():
            if refusal := arbiter.refusal(survivors):
                losses[lost] = NodeLoss(lost, False, notes=(f"quorum is lost with half of the votes left: {refusal}",))
                if all(each.text != refusal for each in arbiter.obstacles.values()):
                    text = f"if {lost} fails, the cluster loses quorum: {refusal}"
                    warnings.append(warning(NO_FAILOVER, [lost], text, arbiter.remedy(survivors)))
        return losses, warnings

    def _earlier(self, *unchecked: Unchecked) -> Outlook:
        stored = self._observed.forecast or Forecast(digest="")
        online = {node.name for node in self._cluster.nodes if is_there(node)}
        losses = tuple(_outdated(each, self._observed.failing_starts) for each in stored.losses if each.node in online)
        ties = self._refused_ties(stored)[1] if online.issuperset(stored.ties) else []
        return Outlook(losses, (*ties, *_lasting(stored, self._cluster, online), *unchecked), is_known=False)


def _outdated(loss: NodeLoss, failing: Sequence[FailingStart]) -> NodeLoss:
    """Return an earlier loss, in which the effects that need one of the failing starts are unknown."""

    def doubted(effect: Effect) -> Effect:
        nodes = [node_key(name) for name in effect.nodes if effect.result in ("moved", "restarted", "started")]
        reasons = tuple(each.warning for each in failing if each.resource == effect.resource and each.node in nodes)
        return replace(effect, result="unknown", reasons=reasons) if reasons else effect

    effects = tuple(map(doubted, loss.effects))
    is_doubted = loss.survives and (effects != loss.effects or (failing and loss.omitted))
    return replace(loss, survives=None if is_doubted else loss.survives, effects=effects, is_current=False)


def _is_small(cluster: Cluster) -> bool:
    return len(cluster.nodes) * sum(1 for _ in primitives(cluster.resources)) <= SMALL


def _lasting(stored: Forecast, cluster: Cluster, online: set[str]) -> Iterator[Problem]:
    """Yield the earlier warnings, except those whose cause has visibly ended."""
    if not stored.warnings:
        return
    subjects = {
        NO_FAILOVER: online | {each.xml_id for each in cluster.resources},
        SUSPENDED: {each.subject for each in suspensions_of(cluster)},
        NEEDS_NODE: {node.name for node in cluster.nodes} - online,
    }
    yield from (
        each for each in stored.warnings if each.code not in subjects or each.subjects[0] in subjects[each.code]
    )
