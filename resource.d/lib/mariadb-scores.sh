# SPDX-License-Identifier: GPL-2.0-or-later
# Keeps this node's MariaDB replica connected, and sets its promotion score. Sourced by MariaDBReplication.
#
# Every running server has a promotion score, so the scores also show which servers to ask:
#
#   1000       the primary
#   100, 10    a replica that could take over; 10 if it is slow to apply transactions
#   -1         a sound replica that could not take over, because another one is missing or broken
#   -INFINITY  a replica that is broken, catches up, or may lack confirmed writes
#
# shellcheck shell=dash  # for `local`
# shellcheck disable=SC2034,SC2154  # The agent, its libraries and the cluster set variables for each other.
# shellcheck disable=SC2086  # Lists and records are strings of words, and are split on purpose.

PRIMARY_SCORE=1000
SLOW_REPLICA_S=10
score_name=master-${instance%%:*}
tools=${HA_SBIN_DIR:-/usr/sbin}

# Sets `own_score`, `peers` for the other running servers, `promoted` for the one that is known as the primary, and
# `unfit` for those that are missing or broken.
read_scores() {
	local scores each score
	# With this variable, Pacemaker 2.1.5 ignores --all.
	scores=$(unset OCF_RESKEY_CRM_meta_on_node && "$tools/attrd_updater" --name "$score_name" --query --all 2>/dev/null)
	own_score='' peers='' promoted='' unfit='' servers=0
	for each in $OCF_RESKEY_node_list; do
		servers=$((servers + 1)) score=''
		case $scores in *"host=\"$each\" value=\""*) score=${scores#*"host=\"$each\" value=\""} ;; esac
		score=${score%%\"*}
		[ "$each" = "$node" ] && own_score=$score && continue
		[ -z "$score" ] || peers="$peers $each"
		case $score in "$PRIMARY_SCORE") promoted=$each ;; '' | -INFINITY) unfit="$unfit $each" ;; esac
	done
}

# A lost node keeps its score until it is fenced. Asking its server would cost the timeout of the connection.
forget_lost_nodes() {
	local members each known="$peers"
	members=$("$tools/crm_node" --partition) || return 0
	peers=''
	for each in $known; do
		is_among "$each" "$members" && peers="$peers $each"
	done
	is_among "$promoted" "$members" || promoted=''
}

set_score() {
	[ "$1" = "$own_score" ] || "$tools/attrd_updater" --name "$score_name" --update="$1"
	own_score=$1
}

rate_sound_replica() {
	if [ -n "$unfit" ]; then
		set_score -1
	elif [ "$behind_s" != NULL ] && [ "$behind_s" -gt $SLOW_REPLICA_S ]; then
		set_score 10
	else
		set_score 100
	fi
}

degraded() {
	set_score -INFINITY
	reason "$1"
	return $OCF_DEGRADED
}

why_incomplete() {
	local each missing=''
	for each in $OCF_RESKEY_node_list; do
		is_among "$each" "$answered" || missing="$missing $each"
	done
	if [ -n "$missing" ]; then
		echo "cannot be promoted: confirmed writes may be only on a server that does not answer:$missing"
	else
		echo "cannot be promoted: this server has transactions that conflict with those of the others"
	fi
}

# Connect this node's replica to the primary if necessary, and rate it.
tend_replica() {
	if [ "$source" = "$promoted" ] && is_replicating && [ "$marked" = 0 ]; then
		rate_sound_replica
		return $OCF_SUCCESS
	fi
	survey
	inspect "$node" || return $OCF_ERR_GENERIC
	[ -n "$primary" ] || {
		rate_without_primary
		return
	}
	if [ "$source" != "$primary" ] || { ! is_stuck && { [ "$receiving" = No ] || [ "$applying" = No ]; }; }; then
		follow "$node" "$primary"
	fi
	if unmark_when_caught_up "$node" "$primary_position"; then
		rate_sound_replica
	elif is_stuck; then
		[ "$apply_error" = 0 ] && apply_error=$receive_error
		degraded "replication has stopped with error $apply_error; to replace the data, run on $node: ha-mariadb copy"
	elif is_replicating; then
		set_score -INFINITY
	else
		degraded "replication cannot connect to $primary (error $receive_error); see $OCF_RESKEY_log"
	fi
}

is_promotable() {
	read_scores
	survey
	complete_server "$node" "$servers" $surveyed >/dev/null || { sleep 0.5 && false; }
}

rate_without_primary() {
	if [ -n "$promoted" ] && ! is_among "$promoted" "$answered"; then
		degraded "cannot log in to the primary on $promoted; check its port $OCF_RESKEY_replication_port and the password"
		return
	fi
	# While the I/O thread runs, this keeps the relay log.
	if [ "$applying" = No ] && [ "$receiving" != No ] && ! is_stuck; then
		sql "$node" 'START SLAVE SQL_THREAD'
	fi
	# The other servers may be starting too.
	if await 3 is_promotable; then
		set_score 100
	else
		degraded "$(why_incomplete)"
	fi
}
