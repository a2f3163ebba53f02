# SPDX-License-Identifier: GPL-2.0-or-later
"""DRBD's fence handlers on a pair whose fencing is slow, fails or is disabled, as docs/howto/drbd.md describes them."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from concurrent.futures import wait

import pytest

from tests.lab.hosts import now
from tests.real.support import drbd_handlers
from tests.real.support.drbd_handlers import (
    FAILED,
    PEER_FENCED,
    PEER_OUTDATED,
    PEER_UNREACHABLE,
    SUFFIXES,
    Handlers,
    exit_codes,
)
from tests.real.support.lab_pair import LAYERS, Pair, running_pair

MIRROR = """<clone id="{name}-clone"><meta_attributes id="{name}-meta">
<nvpair id="{name}-promotable" name="promotable" value="true"/><nvpair id="{name}-notify" name="notify" value="true"/>
</meta_attributes><primitive id="{name}" class="ocf" provider="lab" type="replica">
<instance_attributes id="{name}-parameters"><nvpair id="{name}-resource" name="drbd_resource" value="{name}"/>
</instance_attributes></primitive></clone>"""
PREFERENCE = '<rsc_location id="{name}-home" rsc="{name}-clone" role="Promoted" node="{node}" score="100"/>'
AS_IN_THE_RECIPE = ("--timeout", "86400")
NO_POLLING = ("--timeout", "0")
"""Makes a handler act as it does when its timeout, by default 90 s, has expired."""


class Mirrors:
    """One promotable resource for each handler. The secondary is the DC, so its loss also needs an election."""

    def __init__(self, pair: Pair) -> None:
        self.pair = pair
        self.secondary = pair.stack.dc()
        self.primary = pair.peer_of(self.secondary)
        resources = "".join(MIRROR.format(name=name) for name in SUFFIXES)
        constraints = "".join(PREFERENCE.format(name=name, node=self.primary) for name in SUFFIXES)
        pair.load(
            f"<configuration><resources>{resources}</resources><constraints>{constraints}</constraints></configuration>"
        )
        for name in SUFFIXES:
            pair.lab.wait_event(0, "start", f"{name}-promoted", self.primary)
        pair.settle()
        self._settled_at = now()
        self.handlers = Handlers(pair.lab[self.primary], self.secondary)

    def lose_secondary(self) -> None:
        self.pair.lab[self.secondary].power_off()

    def promotable_nodes(self, seen_from: str = "") -> list[str]:
        """Return the node that each constraint of a handler allows to be promoted."""
        path = "//rsc_location[starts-with(@id, 'drbd-fence-by-handler-')]/rule/expression[@operation='ne']/@value"
        return self.pair.query(seen_from or self.primary).xpath(path)

    def assert_undisturbed(self) -> None:
        """Check that nothing was demoted, stopped, started or promoted on any host."""
        self.pair.run(self.primary, "crm_resource", "--wait", "--timeout", "60s")
        assert self.pair.lab.events(self._settled_at) == []


@contextlib.contextmanager
def mirrored(layer: str) -> Iterator[Mirrors]:
    if reason := drbd_handlers.why_not():
        pytest.skip(reason)
    with running_pair(layer) as pair:
        mirrors = Mirrors(pair)
        yield mirrors
        mirrors.assert_undisturbed()


@pytest.mark.parametrize("layer", LAYERS)
def test_the_constraint_is_placed_after_a_slow_fencing(layer: str) -> None:
    with mirrored(layer) as mirrors:
        mirrors.pair.stall_fencing()
        mirrors.lose_secondary()
        calls = mirrors.handlers.start_fence()
        mirrors.pair.await_fence_attempt(by=mirrors.primary)
        assert not wait(calls, timeout=1).done, mirrors.handlers.log()
        assert mirrors.promotable_nodes() == []

        mirrors.pair.resume_fencing()
        assert exit_codes(calls) == [PEER_FENCED] * 2, mirrors.handlers.log()
        assert mirrors.promotable_nodes() == [mirrors.primary] * 2


@pytest.mark.parametrize("resource", SUFFIXES)
def test_the_constraint_is_placed_after_a_fencing_that_outlasts_the_handlers_timeout(resource: str) -> None:
    """The handlers run one at a time, because the patch of that for DRBD 9 rightly fails after another change."""
    with mirrored("heartbeat") as mirrors:
        handlers = Handlers(mirrors.pair.lab[mirrors.primary], mirrors.secondary, [resource])
        mirrors.pair.stall_fencing()
        mirrors.lose_secondary()
        mirrors.pair.await_fence_attempt(by=mirrors.primary)
        calls = handlers.start_fence(*NO_POLLING)
        assert not wait(calls, timeout=40).done, handlers.log()  # longer than cibadmin's own timeout
        assert mirrors.promotable_nodes() == []

        mirrors.pair.resume_fencing()
        assert exit_codes(calls) == [PEER_UNREACHABLE], handlers.log()
        assert mirrors.promotable_nodes() == [mirrors.primary]


@pytest.mark.parametrize("layer", LAYERS)
def test_after_a_failed_fencing_the_constraint_needs_the_operators_confirmation(layer: str) -> None:
    with mirrored(layer) as mirrors:
        mirrors.pair.break_fencing()
        mirrors.lose_secondary()
        assert mirrors.handlers.fence("--timeout", "10") == [FAILED] * 2, mirrors.handlers.log()
        calls = mirrors.handlers.start_fence(*AS_IN_THE_RECIPE)
        assert not wait(calls, timeout=10).done, mirrors.handlers.log()
        assert mirrors.promotable_nodes() == []

        mirrors.pair.confirm_peer_is_off(mirrors.primary)
        assert exit_codes(calls) == [PEER_FENCED] * 2, mirrors.handlers.log()
        assert mirrors.promotable_nodes() == [mirrors.primary] * 2


def test_a_split_without_a_winner_leaves_no_constraint() -> None:
    with mirrored("heartbeat") as mirrors:
        pair = mirrors.pair
        pair.break_fencing()
        pair.lab.partition([mirrors.primary])
        for node in pair.layout.nodes:
            pair.await_fence_attempt(by=node)
        for handlers in (mirrors.handlers, Handlers(pair.lab[mirrors.secondary], mirrors.primary)):
            assert handlers.fence(*NO_POLLING) == [FAILED] * 2, handlers.log()

        pair.lab.heal()
        pair.settle()
        assert [mirrors.promotable_nodes(node) for node in pair.layout.nodes] == [[], []]


def test_the_constraint_lasts_while_only_the_connection_of_drbd_is_lost() -> None:
    with mirrored("heartbeat") as mirrors:
        assert mirrors.handlers.fence() == [PEER_OUTDATED] * 2, mirrors.handlers.log()
        assert mirrors.promotable_nodes(mirrors.secondary) == [mirrors.primary] * 2
        assert mirrors.handlers.unfence() == [0] * 2, mirrors.handlers.log()
        assert mirrors.promotable_nodes() == []


def test_without_fencing_the_handlers_fail_until_the_operator_confirms() -> None:
    with mirrored("heartbeat") as mirrors:
        mirrors.pair.set_option("stonith-enabled", "false")
        mirrors.pair.set_option("no-quorum-policy", "ignore")
        mirrors.pair.settle()
        mirrors.lose_secondary()
        assert mirrors.handlers.fence() == [FAILED] * 2, mirrors.handlers.log()
        assert mirrors.promotable_nodes() == []

        mirrors.pair.confirm_peer_is_off(mirrors.primary)
        assert mirrors.handlers.fence() == [PEER_FENCED] * 2, mirrors.handlers.log()
        assert mirrors.promotable_nodes() == [mirrors.primary] * 2
