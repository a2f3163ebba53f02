# SPDX-License-Identifier: GPL-2.0-or-later
"""The forecast as a shared record, which the DC stores and the status reads."""

from __future__ import annotations

from msgspec import Struct
from msgspec.structs import replace

from ha.attrd.model import VALUE_LIMIT
from ha.client.forecast.record import NodeLoss
from ha.client.problems import Problem, Unchecked, not_checked
from ha.client.source import shared_records
from ha.root import Root

NODE, ATTRIBUTE = "#forecast", "#losses"


class Forecast(Struct, frozen=True, kw_only=True):
    """The consequences of the loss of each online node."""

    digest: str
    """Of the cluster that was rehearsed. See `ha.client.forecast.digest`."""
    expires_at_s: int | None = None
    """The Unix time from which a date rule or a failure-timeout may change the result."""
    losses: tuple[NodeLoss, ...] = ()
    warnings: tuple[Problem, ...] = ()
    unchecked: tuple[str, ...] = ()
    """The sentences of `unchecked_items`. Release 0.4.0 reads and writes only these."""
    unchecked_items: tuple[Unchecked, ...] = ()
    ties: dict[str, tuple[str, ...]] = {}
    """For each loss that leaves half of the votes: the survivors, which the arbiter is assumed to grant quorum."""
    settings_digest: str = ""
    """Of the votes and times in the files of the node that has made it. Only the DC compares it."""
    starts_digest: str = ""
    """Of the failing starts that `losses` respect. Release 0.4.0 knows none, so they are not a part of `digest`."""

    def coded_unchecked(self) -> tuple[Unchecked, ...]:
        """Return `unchecked_items`, also for a forecast of release 0.4.0, whose sentences are all of one kind."""
        return self.unchecked_items or tuple(
            not_checked("promotion-score-unknown", (), text) for text in self.unchecked
        )

    def fits(self, digest: str, now_s: int, starts_digest: str = "") -> bool:
        """Return True if it holds for the cluster with these digests."""
        is_expired = self.expires_at_s is not None and now_s >= self.expires_at_s
        return (self.digest, self.starts_digest) == (digest, starts_digest) and not is_expired


def load(root: Root) -> Forecast | None:
    """Return the stored forecast, or None if there is none. The DC replaces a damaged one. Raises ClientError."""
    return shared_records.load(root, NODE, ATTRIBUTE, Forecast)


def store(root: Root, forecast: Forecast) -> None:
    """Store as much of the forecast as fits into an attribute. Raises ClientError."""
    shared_records.store(root, NODE, ATTRIBUTE, shortened(forecast))


def shortened(forecast: Forecast, limit: int = VALUE_LIMIT) -> Forecast:
    """Return the forecast with as many effects as fit into an attribute of this length."""
    most = max((len(loss.effects) for loss in forecast.losses), default=0)
    while most and len(shared_records.encode(forecast)) > limit:
        most //= 2
        forecast = replace(forecast, losses=tuple(loss.with_at_most(most) for loss in forecast.losses))
    return forecast
