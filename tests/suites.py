# SPDX-License-Identifier: GPL-2.0-or-later
"""Divides the tests between `make test`, which takes under ten minutes on two cores, and `make test-long`.

A test is long if it has the marker `long`. conftest.py adds the marker according to the two lists here, whose entries
are prefixes of pytest's test ids, relative to this folder.
"""

LONG_SEARCHES = (
    "conformance/test_hash_seeds.py",
    "conformance/test_ratchet.py",
    "conformance/test_reasons.py",
    "conformance/test_yaml_round_trip.py",
    "property/test_pe_long_chains.py",
    "sim/test_cluster.py::test_a_crash_between_any_two_effects_of_a_failover",
    "sim/test_planted.py",
    "sim/test_rings.py",
    "sim/test_swarm.py::test_seeds_that_found_bugs",
    "sim/test_swarm.py::test_the_swarm_is_green",
)
"""The long tests outside tests/real."""

QUICK_REAL = (
    "real/cib/test_attrd_crash.py",
    "real/cib/test_replication.py",
    "real/commands/test_status.py",
    "real/commands/test_verbs.py",
    "real/compatibility/test_client_contract.py",
    "real/corosync/test_adapter.py::test_messages_arrive_whole_and_in_order_in_bounded_turns",
    "real/failover/test_cluster.py",
    "real/fencing/test_stonith_agents.py",
    "real/installation/test_init_script.py",
    "real/manual/test_examples.py::test_the_examples_of_a_page_print_what_it_shows[README.md]",
    "real/membership/test_ccm_attrd.py",
    "real/membership/test_ccm_tie_breaker.py",
    "real/remote/test_channels.py",
    "real/resources/test_lrm_agents.py",
    "real/resources/test_lrmd_crash.py",
    "real/supervision/test_mutual_supervision.py",
    "real/supervision/test_rmd_workers.py",
    "real/web/test_reading.py",
)
"""The real-process tests of `make test`. Two of these files run at a time, so no two may use the same fixed port.
All other tests in tests/real are long, and run one at a time."""


def is_long(test_id: str) -> bool:
    """Return True if the lists assign the test with this pytest id to `make test-long`."""
    name = test_id.removeprefix("tests/")
    return not name.startswith(QUICK_REAL) if name.startswith("real/") else name.startswith(LONG_SEARCHES)
