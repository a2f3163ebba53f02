# SPDX-License-Identifier: GPL-2.0-or-later
"""Accepting one report of an agent must not hide the next."""

import pytest

from ha.cib.language.acceptances import Acceptance, acceptances_in, pair_name, pair_value
from ha.client.problems import warning
from ha.client.status.accepted import causes_of, covers

SLOT, LAG, RULES = "a failover would lose the slot feed", "it is 12 s behind", "pg_hba.conf has a mistake"


def degraded(*reasons):
    return warning("resource-degraded", ["db", "n1"], f"db is degraded on n1: {'; '.join(reasons)}")


def stored(problem, causes):
    value = pair_value(Acceptance(problem.id, problem.subjects, "root", 1, causes=tuple(causes)))
    (acceptance,) = acceptances_in({pair_name(problem.id): value}, 2).values()
    return acceptance


@pytest.mark.parametrize(
    ("reasons", "is_covered"),
    [
        ([SLOT, LAG], True),
        ([LAG], True),
        ([SLOT, "it is 300 s behind"], True),
        ([RULES], False),
        ([RULES, SLOT], False),
    ],
)
def test_an_acceptance_covers_only_the_causes_that_it_was_given_for(reasons, is_covered):
    accepted = degraded(SLOT, LAG)
    assert covers(stored(accepted, causes_of(accepted)), degraded(*reasons)) == is_covered


def test_an_acceptance_of_release_0_4_covers_every_cause():
    assert covers(stored(degraded(SLOT), []), degraded(RULES))
