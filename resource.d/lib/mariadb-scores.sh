# SPDX-License-Identifier: GPL-2.0-or-later
# Keeps this node's MariaDB replica connected, and sets its promotion score. Sourced by MariaDBReplication.
#
# A score of -1 or more needs the consent of find_obstacle, as a promotion does. Every running server has a score, so
# the scores also show which servers to ask:
#
#   1000       the primary
#   100, 10    a replica that could take over; 10 if it is slow to apply transactions, or has to fetch some first
#   -1         a sound replica that needs the primary's answer to take over, because another one is missing or broken
#   -2         a replica that cannot log in to another one. It could not follow that one either
#   -INFINITY  a replica that is broken, catches up, or may lack confirmed writes
#   -1000000   the same to the cluster: a server whose start is not complete, and which no election may count
#
# shellcheck shell=dash  # for `local`
# shellcheck disable=SC2034,SC2154  # The agent, its libraries and the cluster set variables for each other.
# shellcheck disable=SC2086  # Lists and records are strings of words, and are split on purpose.

PRIMARY_SCORE=1000 CUT_OFF_SCORE=-2 STARTING_SCORE=-1000000
SLOW_REPLICA_S=10
# A monitor waits no longer for the primary, because a failover waits for the monitor.
PRIMARY_ANSWERS_S=0.3
score_name=master-${instance%%:*}
tools=${HA_SBIN_DIR:-/usr/sbin}
NEWLINE='
'

# Sets `own_score`, `peers` for the other running servers, `promoted` for the one that is known as the primary,
# `unfit` for those that are missing or broken, and `cut_off` for those that cannot log in to another.
read_scores() {
	local scores each score
	# With this variable, Pacemaker 2.1.5 ignores --all.
	scores=$(unset OCF_RESKEY_CRM_meta_on_node && "$tools/attrd_updater" --name "$score_name" --query --all 2>/dev/null)
	own_score='' peers='' promoted='' unfit='' cut_off='' servers=0
	for each in $OCF_RESKEY_node_list; do
		servers=$((servers + 1)) score=''
		case $scores in *"host=\"$each\" value=\""*) score=${scores#*"host=\"$each\" value=\""} ;; esac
		score=${score%%\"*}
		[ "$each" = "$node" ] && own_score=$score && continue
		case $score in '' | "$STARTING_SCORE") ;; *) peers="$peers $each" ;; esac
		case $score in
		"$PRIMARY_SCORE") promoted=$each ;;
		"$CUT_OFF_SCORE") cut_off="$cut_off $each" ;;
		'' | -INFINITY | "$STARTING_SCORE") unfit="$unfit $each" ;;
		esac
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

# Set the score $1, and report the reason $2.
degraded() {
	set_score "$1"
	reason "$2"
	return $OCF_DEGRADED
}

why_incomplete() {
	local each missing=''
	for each in $OCF_RESKEY_node_list; do
		is_among "$each" "$answered" || missing="$missing $each"
	done
	if [ "${surveyed#*" $node/$EMPTY/"}" != "$surveyed" ]; then
		missing="${missing:+; no answer from$missing}${refused:+; $refused}"
		echo "this server is empty, so all others must answer and be empty too$missing"
	elif [ -n "$missing" ]; then
		echo "confirmed writes may be only on a server that does not answer:$missing${refused:+; $refused}"
	else
		echo "this server has transactions that conflict with those of the others"
	fi
}

# Decide whether this node's server may be promoted, by the last `tally`. If not, set `problem` and succeed.
# Otherwise `best` is the server from which it has to catch up.
find_obstacle() {
	[ -z "$own_state" ] || load "$own_state"
	if find_handicap; then
		return 0
	elif ! is_complete; then
		problem=$(why_incomplete)
	elif [ "$best" != "$node" ] && was_stuck; then
		problem="it cannot fetch what $best has more; let another server take over"
	elif read_record new && ! { is_first_start "$servers" $surveyed && compare_tables "$answered"; }; then
		problem="it may be an incomplete copy: $lacking"
	else
		return 1
	fi
}

# Succeed if this node's replica, which was inspected last, has had work for SLOW_REPLICA_S and applied none of it.
is_stalled() {
	! is_drained && is_unchanged applied $SLOW_REPLICA_S "$applied"
}

# Find out why this node's server cannot be promoted, whatever the others have.
find_handicap() {
	if [ -n "$root_refusal" ]; then
		problem=$(why_no_root)
	elif is_disk_full; then
		problem="the disk of $full is full"
	else
		return 1
	fi
}

why_no_root() {
	echo "the agent cannot log in as root: $root_refusal; let root log in through unix_socket again"
}

# Find a replica among the lines $1 of state_of that could not work with this node's, whose server_id is $2.
find_useless_peer() {
	local line
	while read -r line && [ -n "$line" ]; do
		if ! load "$line"; then
			problem=$(why_no_login "$server")
		elif [ "$granted" = 0 ]; then
			problem="on $server, the account $OCF_RESKEY_replication_user lacks REPLICATION SLAVE or REPLICATION SLAVE ADMIN"
		elif [ "$server_id" = "$2" ]; then
			problem="$server has the same server_id"
		else
			continue
		fi
		return 0
	done <<END
$1
END
	return 1
}

# Rate this node's replica, which was inspected last, by a rehearsal of the election without the primary on node $1.
rate_sound_replica() {
	local own="$loaded" each answers others of_primary best needs='' score=100 lacks='could not take over'
	erase stuck primary sole-copy
	compare_tables "$1"
	if is_stalled; then
		degraded -INFINITY "$lacks: it has applied nothing for $SLOW_REPLICA_S s; see SHOW PROCESSLIST on $node"
		return
	fi
	[ "$behind_s" = NULL ] || [ "$behind_s" -le $SLOW_REPLICA_S ] || score=10
	answers=$(for each in $peers; do
		[ "$each" = "$1" ] && sql_timeout_s=$PRIMARY_ANSWERS_S || sql_timeout_s=3
		state_of "$each" &
	done)
	others='' of_primary="$1 failed"
	while read -r each; do
		case $each in '') ;; "$1 "*) of_primary=$each ;; *) others="$others$each$NEWLINE" ;; esac
	done <<END
$answers
END
	if find_useless_peer "$others" "$server_id"; then
		degraded $CUT_OFF_SCORE "$lacks: $problem"
		return
	fi
	tally "$own$NEWLINE$others"
	for each in $unfit $cut_off; do
		[ "$each" = "$1" ] || : "${needs:=a failover needs the server on $each too, which is not ready}"
	done
	if [ -n "$needs" ] || find_obstacle; then
		# If another replica has been promoted meanwhile, the next monitor has the facts.
		[ -n "$primary" ] || : "${needs:=another replica may lack confirmed writes, or has conflicting ones}"
		# In a switchover the primary answers too, and has at least what this replica has.
		tally "$own$NEWLINE$1 ${own#* }$NEWLINE$others"
		if find_obstacle; then
			degraded -INFINITY "$lacks: $problem"
			return
		elif [ -n "$needs" ]; then
			degraded -1 "$lacks: $needs"
			return
		fi
	fi
	set_score $score
	# Until the primary has its score, the cluster is still changing roles, and would wait for these further checks.
	{ [ "$1" = "$promoted" ] && find_lesser_problem "$own" "$of_primary"; } || return $OCF_SUCCESS
	reason "$problem"
	return $OCF_DEGRADED
}

# $1 is the line of state_of for this node's replica, and $2 that for the primary. A silent primary may just be lost.
find_lesser_problem() {
	load "$1"
	! find_weak_server || return 0
	if load "$2"; then
		{ [ "$granted" = 0 ] && find_useless_peer "$2"; } || { [ "$scheduler" = ON ] && rarely find_scheduler_off 0; } ||
			find_weak_database
	else
		problem=$(why_no_login "$server")
		[ -n "$refusal" ]
	fi
}

# Connect this node's replica, which was inspected last, to the primary if necessary, and rate it.
tend_replica() {
	local own_position="$applied"
	if [ "$source" = "$promoted" ] && is_replicating && [ "$marked" = 0 ]; then
		rate_sound_replica "$promoted"
		return
	fi
	survey
	inspect "$node" || {
		report_silence
		return
	}
	[ -n "$primary" ] || {
		rate_without_primary
		return
	}
	if find_sole_writes "$own_position"; then
		degraded -INFINITY "could not take over: $problem"
		return
	fi
	if [ "$source" != "$primary" ] || needs_new_connection; then
		follow "$node" "$primary"
	fi
	if has_rejoined; then
		inspect "$node" || {
			report_silence
			return
		}
		rate_sound_replica "$primary"
	elif find_invalid_password || find_handicap; then
		degraded -INFINITY "could not take over: $problem"
	elif is_stuck; then
		record stuck "$applied"
		[ "$apply_error" = 0 ] && apply_error=$receive_error
		degraded -INFINITY "replication has stopped with error $apply_error; to replace the data, run on $node: ha-mariadb copy"
	elif is_replicating; then
		degraded -INFINITY "could not take over: it is still catching up with $primary"
	else
		degraded -INFINITY "replication cannot connect to $primary (error $receive_error): $(connection_error)"
	fi
}

has_rejoined() {
	unmark_when_caught_up "$node" "$primary_position" || {
		is_stuck && ! was_stuck && skip_harmless_statements && unmark_when_caught_up "$node" "$primary_position"
	}
}

# With error 1045, the server still uses a former password, and with 2026 former options for TLS.
needs_new_connection() {
	! is_stuck && { [ "$receiving" = No ] || [ "$applying" = No ] || is_among "$receive_error" '1045 2026'; }
}

# Sets `best` to the server from which this node's would catch up.
is_complete() {
	best=$(complete_server "$node" "$servers" $surveyed)
}

has_enough_answers() {
	read_scores
	survey
	is_complete || { sleep 0.5 && false; }
}

rate_without_primary() {
	local best score=100 unreached=''
	! is_stalled || score=10
	if resume_after_harmless_statements; then survey && inspect "$node"; fi
	if [ -n "$promoted" ] && ! is_among "$promoted" "$answered"; then
		# The primary may be lost, and then the score must allow the failover.
		unreached="cannot log in to the primary on $promoted; check its port $OCF_RESKEY_replication_port and the password"
	else
		# While the I/O thread runs, this keeps the relay log.
		if [ "$applying" = No ] && [ "$receiving" != No ] && ! is_stuck; then
			sql "$node" 'START SLAVE SQL_THREAD'
		fi
		# The other servers may be starting too.
		await 3 has_enough_answers
	fi
	if find_obstacle; then
		degraded -INFINITY "cannot be promoted: $problem${unreached:+; $unreached}"
		return
	fi
	[ "$best" = "$node" ] || score=10
	if [ -n "$unreached" ]; then degraded $score "$unreached"; else set_score $score; fi
}
