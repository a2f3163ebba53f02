# SPDX-License-Identifier: GPL-2.0-or-later
"""The twin runs of .ci/run. They are chosen for breadth, and must fit into eight minutes on two cores."""

SCENARIOS = (
    "acls/roles", "alerts/nodes-and-fencing", "attributes/transient", "clones/notifications", "clones/promotion",
    "daemons/corosync-dies", "daemons/executor-dies", "devices/host-check", "devices/host-map-and-argument",
    "devices/monitored-node-executes", "devices/retries", "devices/unlisted-node", "failures/failed-start",
    "failures/failed-stop", "failures/migration-threshold", "failures/refresh", "fencing/last-node", "fencing/lost-dc",
    "fencing/lost-node", "fencing/timeout", "fencing/unfencing", "levels/fallback", "levels/stay-off",
    "nodes/maintenance", "nodes/started-by-hand", "nodes/stop-and-start", "operations/environment",
    "operations/record-pending", "pairs/fence-fails", "pairs/promoted-on-lost-node", "quorum/freeze", "quorum/split",
    "remote/attribute-from-fence-agent", "remote/connection-moves", "remote/lost", "resources/live-migration",
    "resources/parameter-change", "resources/reattach", "tickets/revoke-without-quorum", "tickets/site-boots",
    "transitions/node-action-limit", "transitions/node-lost-during-start",
)  # fmt: skip
"""Each is played on one cluster layer, and the layers take turns."""
