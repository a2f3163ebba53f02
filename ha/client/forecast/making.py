# SPDX-License-Identifier: GPL-2.0-or-later
"""Makes the forecast of a cluster, in this process. It is pure, and expensive to import."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from msgspec.structs import replace

from ha.client.forecast.baseline import Baseline, rehearsable, settle
from ha.client.forecast.diagnosis import Diagnoser, Diagnosis
from ha.client.forecast.digest import digest_of_starts
from ha.client.forecast.model import Case, Outcome, Placement
from ha.client.forecast.quorum import Survivors
from ha.client.forecast.record import DOWN, MAX_EFFECTS, Effect, NodeLoss
from ha.client.forecast.settings import Settings
from ha.client.forecast.stage import LossStage
from ha.client.forecast.stored import Forecast
from ha.client.forecast.wording import service_of, warnings_of
from ha.client.problems import Problem, Unchecked, not_checked
from ha.config.name_lists import listed
from ha.lib.masking import mask
from ha.pe.model.cluster import Cluster

MAX_REASONS = 3
"""For one effect."""
DATE_SPEC_STEP_S = 900
"""The scheduler does not know when a date_spec changes. In every time zone, an hour begins at a multiple of this."""


def make_forecast(
    cluster: Cluster, settings: Settings, digest: str, between_losses: Callable[[], None] = lambda: None
) -> Forecast:
    """Play the loss of each online node. Raises CibError, and what `between_losses` raises to cancel the work.

    `cluster` is only read, and may have been scheduled.

    A failing start has a warning of its own, which no other may repeat. So the warnings assume that every start
    succeeds, and only the losses are played with the failing ones.
    """
    cib = rehearsable(cluster.document.root).text()
    baseline = settle(cib, replace(settings, failing_starts=()), cluster.now, with_warnings=False)
    diagnoser, diagnoses, losses = Diagnoser(cluster, baseline), [], []
    stage = LossStage(replace(baseline, settings=settings)) if settings.failing_starts else None
    before = {each.resource: each for each in baseline.resources}
    for node in baseline.machines:
        between_losses()
        diagnoses.append(diagnosis := diagnoser.diagnose(node))
        case = diagnosis.case if stage is None else stage.lose((node,))
        losses.append(_loss(diagnosis, case, before, has_fencing=cluster.fencing_enabled))
    unchecked = _unchecked(diagnoses, before)
    return Forecast(
        digest=digest,
        expires_at_s=_expiry(cluster, baseline),
        losses=tuple(losses),
        warnings=tuple(map(_masked, warnings_of(diagnoses, before, diagnoser.suspensions, diagnoser.offline))),
        unchecked=tuple(each.text for each in unchecked),
        unchecked_items=unchecked,
        ties={} if cluster.no_quorum_policy == "ignore" else _ties(baseline),
        starts_digest=digest_of_starts(settings.failing_starts),
    )


def _expiry(cluster: Cluster, baseline: Baseline) -> int | None:
    has_date_spec = cluster.document.root.find("configuration//date_spec") is not None
    next_step_s = (cluster.now // DATE_SPEC_STEP_S + 1) * DATE_SPEC_STEP_S if has_date_spec else None
    return min(filter(None, (baseline.recheck_at_s, next_step_s)), default=None)


def _ties(baseline: Baseline) -> dict[str, tuple[str, ...]]:
    nodes = baseline.nodes if baseline.settings.has_tie_breaker and len(baseline.nodes) > 1 else ()
    others = {lost: tuple(name for name in nodes if name != lost) for lost in nodes}
    return {lost: names for lost, names in others.items() if Survivors(baseline.settings, names, [lost]).is_half}


def _loss(diagnosis: Diagnosis, case: Case, before: Mapping[str, Placement], *, has_fencing: bool) -> NodeLoss:
    effects = [_effect(each, before[each.resource], diagnosis) for each in case.outcomes]
    effects.sort(key=lambda each: (not each.is_problem, each.result not in (*DOWN, "unknown")))
    is_survived = diagnosis.is_survived and not any(each.is_problem for each in effects)
    is_unknown = is_survived and any(each.result == "unknown" for each in effects)
    loss = NodeLoss(
        diagnosis.node, None if is_unknown else is_survived, tuple(effects),
        notes=tuple(map(mask, case.notes)), recovery_ms=case.recovery.bound_ms if case.recovery else None,
        needs_fencing=diagnosis.is_reported and not has_fencing,
    )  # fmt: skip
    return loss.with_at_most(MAX_EFFECTS)


def _effect(outcome: Outcome, before: Placement, diagnosis: Diagnosis) -> Effect:
    is_exempt = before.is_fence_device or outcome.resource in diagnosis.exempt
    return Effect(
        outcome.resource, outcome.result, service_of(before), outcome.after, outcome.promoted_after,
        outcome.is_problem and outcome.result in DOWN and not is_exempt,
        tuple(map(_masked, outcome.reasons[:MAX_REASONS])),
    )  # fmt: skip


def _unchecked(diagnoses: list[Diagnosis], before: Mapping[str, Placement]) -> tuple[Unchecked, ...]:
    unknown = [
        (service_of(before[each.resource]), diagnosis.node)
        for diagnosis in diagnoses
        for each in diagnosis.case.outcomes
        if each.result == "unknown" and each.promoted_before
    ]
    if not unknown:
        return ()
    services, nodes = listed(name for name, _ in unknown), listed(node for _, node in unknown)
    question = f"whether {services} would be promoted after the loss of {nodes}"
    text = f"it is not known {question}, because no other instance has a promotion score"
    return (not_checked("promotion-score-unknown", (), text, among=(name for pair in unknown for name in pair)),)


def _masked(problem: Problem) -> Problem:
    return replace(problem, text=mask(problem.text))
