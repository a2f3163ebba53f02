# SPDX-License-Identifier: GPL-2.0-or-later
"""Divides the tests between the suites. conftest.py adds the markers `long`, `extra` and `release` by these lists.

    make test           not long, lab or slow; needs no root
    make test-long      long, and not lab, slow, extra or release
    make test-peers     the lab and slow tests that PEERS names
    make test-machines  tests/machines, and not extra or release
    make test-twins     the scenarios of tests/twins/gate.py, which are not run by pytest
    make test-extra     `extra`: the tests that EXTRA names, and not release
    make release-check  `release`: the other lab and slow tests, and those that RELEASE_ONLY names

.ci/run runs the first six: test-long and test-extra last, and only while its time lasts. The lists' entries are
prefixes of pytest's test ids, relative to this folder.
"""

PAGE = "real/manual/test_examples.py::test_the_examples_of_a_page_print_what_it_shows"

LONG_SEARCHES = (
    "conformance/test_hash_seeds.py",
    "conformance/test_ratchet.py",
    "conformance/test_reasons.py",
    "conformance/test_yaml_round_trip.py",
    "property/test_ccm_views.py::test_nodes_are_added_and_deleted_under_faults",
    "scenarios/test_on_corosync.py::test_scenario_of_the_sample",
    "sim/test_burst.py",
    "sim/test_cluster.py::test_a_crash_between_any_two_effects",
    "sim/test_cluster.py::test_equal_seeds_give_equal_runs_under_any_hash_seed",
    "sim/test_cluster_layer.py::test_a_crash_between_any_two_effects",
    "sim/test_cluster_layer.py::test_any_link_failures_in_a_large_cluster",
    "sim/test_multicast.py::test_all_nodes_multicast_while_links_and_workers_fail",
    "sim/test_planted.py",
    "sim/test_rehearsed_losses.py",
    "sim/test_remote_swarm.py::test_a_seed_passes",
    "sim/test_rings.py",
    "sim/test_search.py::test_a_sample_of_each_case_passes",
    "sim/test_swarm.py::test_a_disaster_that_one_node_survives",
    "sim/test_swarm.py::test_seeds_that_found_bugs",
    "sim/test_swarm.py::test_the_first_seeds_of_each_kind_pass",
)
"""The long tests outside tests/real."""

QUICK_REAL = (
    "real/cib/test_attrd_crash.py",
    "real/cib/test_replication.py",
    "real/commands/test_status.py",
    "real/commands/test_verbs.py::test_a_resource_moves_on_request",
    "real/compatibility/test_client_contract.py",
    "real/corosync/test_adapter.py::test_messages_arrive_whole_and_in_order_in_bounded_turns",
    "real/failover/test_cluster.py",
    "real/fencing/test_stonith_agents.py",
    "real/installation/test_init_script.py",
    f"{PAGE}[README.md]",
    "real/membership/test_ccm_attrd.py",
    "real/membership/test_ccm_tie_breaker.py",
    "real/remote/test_channels.py",
    "real/resources/test_lrm_agents.py",
    "real/resources/test_lrmd_crash.py",
    "real/supervision/test_mutual_supervision.py",
    "real/supervision/test_rmd_workers.py",
    "real/web/test_reading.py",
)
"""The real-process tests of `make test`. All other tests in tests/real are long. Files run side by side, so no two may
use the same fixed port."""

PEERS = (
    "real/commands/test_on_corosync.py",
    "real/compatibility/test_crmsh.py::test_crmsh_configures_and_operates_a_cluster[lab]",
    "real/compatibility/test_pcs.py::test_pcs_configures_and_operates_a_cluster[lab]",
    "real/corosync/test_adapter.py",
    "real/corosync/test_conf_as_corosync.py",
    "real/corosync/test_dlm.py",
    "real/corosync/test_names.py",
    "real/corosync/test_node_failures.py::test_of_two_nodes_only_the_one_that_has_fenced_the_other_continues",
    "real/corosync/test_node_failures.py::test_the_node_that_reaches_qnetd_takes_over_from_an_isolated_one[fencing]",
    "real/corosync/test_process_failures.py::test_a_failed_worker_changes_no_membership_and_restarts_no_resource[dc-9]",
    "real/corosync/test_process_failures.py::test_a_node_without_corosync_is_fenced_and_its_resource_fails_over[dc-9]",
    "real/corosync/test_process_failures.py::test_corosync_does_not_shut_down_under_a_running_resource",
    "real/failover/test_booth.py::test_the_service_never_runs_at_both_sites",
    "real/manual/test_drbd_handlers.py::test_the_constraint_is_placed_after_a_slow_fencing[heartbeat]",
    "real/remote/test_handshake.py",
    "real/remote/test_operating.py",
    "real/remote/test_protocol.py",
    "real/remote/test_remote_nodes.py::test_a_primitive_and_a_promotable_clone_run_on_remote_nodes",
    "real/remote/test_remote_nodes.py::test_a_reload_restarts_nothing",
    "real/remote/test_remote_nodes.py::test_a_remote_host_without_power_is_fenced_before_its_resources_move",
    "real/remote/test_remote_nodes.py::test_power_loss_of_the_connection_host_restarts_nothing[dc]",
    "real/remote/test_tools.py",
)
"""The lab and slow tests that .ci/run runs: with the real corosync, pacemaker-remoted, booth, pcs, crmsh and DRBD's
handlers."""

RELEASE_ONLY = (
    # The gate has smaller runs of the same tests.
    "conformance/test_yaml_round_trip.py::test_export_and_apply_keep_the_decision[random]",
    "property/test_pe_long_chains.py",
    "scenarios/test_on_corosync.py::test_scenario_outside_the_sample",
    "sim/test_search.py::test_the_whole_search_passes",
    "sim/test_swarm.py::test_the_swarm_is_green",
    # The gate upgrades from the last release, and from the `make install` of the first.
    "machines/test_roll.py::test_the_package_is_upgraded_in_place[0.2.0]",
    "machines/test_sites.py::test_a_grant_survives_the_upgrade_and_not_a_power_cut[0.2.0]",
    "machines/test_upgrades.py::test_from_the_package[0.2.0-",
    "real/installation/test_upgrade_from_release.py::test_no_resource_is_restarted[0.1.0-",
    "real/installation/test_upgrade_from_release.py::test_no_resource_is_restarted[0.2.0-",
    "real/installation/test_upgrade_from_release.py::test_no_resource_is_restarted[0.3.0-dc-first]",
    # The gate splits such a pair on the built-in layer, with a fencing that fails.
    "machines/test_two_nodes.py::test_a_split_with_an_earlier_release_runs_nothing_twice[corosync-",
    "machines/test_two_nodes.py::test_a_split_with_an_earlier_release_runs_nothing_twice[heartbeat-disabled]",
    "machines/test_two_nodes.py::test_a_split_with_an_earlier_release_runs_nothing_twice[heartbeat-working]",
    # tests/machines stops and upgrades whole clusters too.
    "real/failover/test_stop_and_start.py::test_services_start_again_after_every_node_was_stopped[3]",
    "real/installation/test_reload.py::test_nodes_are_upgraded_in_place_one_by_one",
    "real/installation/test_upgrade.py::test_a_rolling_upgrade_keeps_a_single_instance_of_the_service",
    # Debian has no SeaweedFS
    "real/membership/test_tie_breaker_partitions.py::test_each_partition_has_exactly_one_survivor[seaweedfs",
    "real/membership/test_tie_breaker_servers.py::test_s3_checks_the_signature",
    # needs Heartbeat 3
    "real/supervision/test_apphbd_clients.py::test_heartbeats_own_test_program_works",
)
"""The tests without the marker lab or slow that .ci/run leaves to `make release-check`."""

EXTRA = (
    # The examples of the README and of docs/configuration come earlier.
    f"{PAGE}[docs/fencing.md]",
    f"{PAGE}[docs/howto/",
    f"{PAGE}[docs/monitoring.md]",
    f"{PAGE}[docs/operations.md]",
    f"{PAGE}[docs/reference/",
    f"{PAGE}[docs/resources.md]",
    f"{PAGE}[docs/runbook/",
    # tests/machines has these subjects too.
    "real/commands/test_backup.py",
    "real/commands/test_roll.py",
    "real/commands/test_trial.py",
    "real/fencing/test_device_tests.py",
    "real/resources/test_real_systemd.py",
    "real/resources/test_shipped_alerts.py",
    # test_console.py, and the tests of the API, its roles and its secrets, come earlier.
    "real/web/test_console_forms.py",
    "real/web/test_console_pages.py",
    "real/web/test_console_views.py",
    "real/web/test_monitoring.py",
    "real/web/test_supervised.py",
    "machines/test_console.py",
    # The gate always runs a similar test: on the other cluster layer, or another move to or from Pacemaker.
    "machines/test_adoption.py::test_a_cluster_that_began_with_heartbeat_returns_from_a_failed_hand_back",
    "machines/test_adoption.py::test_pacemaker_2_is_checked_adopted_in_spite_of_kills_and_handed_back",
    "machines/test_backup.py::test_a_cluster_on_corosync_is_restored_from_the_backup_that_destroy_saves",
    "machines/test_from_pacemaker.py::test_a_running_cluster_moves_to_the_built_in_layer_and_back",
    "machines/test_nodes.py::test_a_node_is_added_and_deleted_a_disk_fills_and_the_package_is_removed[corosync]",
    "machines/test_partial_failures.py::test_a_read_only_disk_is_reported_and_stops_no_service[corosync]",
    "machines/test_roll.py::test_three_nodes_reboot_and_a_failed_command_stops_the_roll[corosync]",
    "machines/test_self_fencing.py::test_a_mute_node_is_reset_and_no_healthy_one[corosync]",
    "machines/test_tutorial.py::test_from_the_package_to_a_failover[corosync]",
    "machines/test_two_nodes.py::test_the_survivor_keeps_and_restarts_its_services_while_it_cannot_fence[corosync]",
    "machines/test_upgrades.py::test_from_the_package[0.3.0-corosync]",
    # Each takes several minutes. The gate always installs and upgrades the package, and runs pcs in test_clients.py.
    "machines/test_ansible.py",
    "machines/test_package.py::test_lintian_finds_no_error",
    "machines/test_pcs_cluster.py",
    "machines/test_roll.py::test_the_package_is_upgraded_in_place[0.3.0]",
)
"""The tests that .ci/run runs last, so that a slow machine skips these first."""

OUT_OF_TIME = "no time is left for this test"
MACHINE_LIMITS = (
    OUT_OF_TIME,
    "CAP_NET_RAW",
    "IPv6",
    "no ICMPv6 socket",
    "kernel stacks cannot be read",
    "keeps no account",
    "keeps no scheduler statistics",
    "no right to real-time priority",
    "no loop device",
    "nothing keeps root out",
    "reboot(2) is forbidden",
    "root may run a script as anybody",
    "HA_CASES",
)
"""Parts of the reasons for a skip that no installation can remove. With --require-programs, any other skip fails."""


def is_long(test_id: str) -> bool:
    """Return True if the lists keep the test with this pytest id out of `make test`."""
    name = test_id.removeprefix("tests/")
    if name.startswith(RELEASE_ONLY):
        return True
    return not name.startswith(QUICK_REAL) if name.startswith("real/") else name.startswith(LONG_SEARCHES)


def is_extra(test_id: str) -> bool:
    """Return True if EXTRA names the test with this pytest id."""
    return test_id.removeprefix("tests/").startswith(EXTRA)


def is_left_to_release(test_id: str, *, is_lab_or_slow: bool) -> bool:
    """Return True if the lists assign the test with this pytest id to `make release-check`."""
    name = test_id.removeprefix("tests/")
    return not name.startswith(PEERS) if is_lab_or_slow else name.startswith(RELEASE_ONLY)
