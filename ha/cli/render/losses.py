# SPDX-License-Identifier: GPL-2.0-or-later
"""The part of `ha status --full` that shows what would happen if each node failed now."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence

from ha.cli.render.screen import Screen
from ha.cli.render.terminal import Styled
from ha.client.forecast.record import DOWN, Effect, NodeLoss
from ha.config.name_lists import listed

_OUTCOMES = {
    True: Styled("survives", "good"),
    False: Styled("outage", "bad"),
    None: Styled("not known", "warning"),
}
_WORDS = {"reduced": "fewer instances", "blocked": "waiting for an operator", "unknown": "not known"}


def loss_lines(losses: Sequence[NodeLoss], screen: Screen) -> Iterator[str]:
    """Yield a row for each node."""
    rows = [(each.node, _OUTCOMES[each.survives], _effects(each)) for each in losses]
    yield from screen.table(("IF LOST", "CLUSTER", "SERVICES"), rows)
    if not all(each.is_current for each in losses):
        yield from screen.text("The cluster has changed since this was rehearsed. To rehearse now: ha rehearse")


def _effects(loss: NodeLoss) -> str:
    """Return the affected services, grouped by what becomes of them. Of one that is partly down, name the parts."""
    down = {each.service for each in loss.effects if each.result in (*DOWN, "unknown")}
    outcomes = Counter(service for service, _ in {(each.service, _result(each)) for each in loss.effects})
    services: dict[str, dict[str, None]] = {}
    for each in loss.effects:
        is_split = each.service in down and outcomes[each.service] > 1
        services.setdefault(_result(each), {})[each.resource if is_split else each.service] = None
    parts = [f"{result}: {listed(names)}" for result, names in services.items()]
    return "; ".join((*parts, f"{loss.omitted} more resources") if loss.omitted else parts) or "none is affected"


def _result(effect: Effect) -> str:
    if effect.result == "moved":
        return f"moved to {listed(effect.nodes)}"
    if effect.result == "promoted":
        return f"promoted on {listed(effect.promoted)}"
    return _WORDS.get(effect.result, effect.result)
