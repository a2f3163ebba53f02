# SPDX-License-Identifier: GPL-2.0-or-later
# Finds the problems of a MariaDB server that change no promotion score. Sourced by MariaDBReplication.
#
# Each function whose name begins with `find_` sets `problem` and succeeds, or fails if it has found nothing.
#
# shellcheck shell=dash  # for `local`
# shellcheck disable=SC2034,SC2154  # The agent, its libraries and the cluster set variables for each other.
# shellcheck disable=SC2086  # Lists and records are strings of words, and are split on purpose.

RARELY_S=30

# Call the costly function $1 only every RARELY_S, or every $2 seconds while it finds a problem.
rarely() {
	local now
	IFS=. read -r now _ </proc/uptime
	if recall "$1" && [ "$now" -lt "${noted%% *}" ]; then
		problem=${noted#* }
	elif "$1"; then
		note "$1" "$((now + $2)) $problem"
	else
		problem=-
		note "$1" "$((now + RARELY_S)) -"
	fi
	[ "$problem" != - ]
}

has_replica() {
	inspect "$node" && [ "$replicas" != 0 ]
}

has_confirmed_more_than() {
	! inspect "$node" || [ "$waiting" = 0 ] || [ "$confirmed" != "$1" ]
}

# Find out why the primary, which was inspected last, cannot commit. Leaves the note `waiting` for find_hang.
find_outage() {
	problem=''
	if is_disk_full; then
		problem="the disk of $full is full, so writes wait or fail"
		waiting=0
	elif is_probe; then
		return 1
	elif [ "$replicas" = 0 ] && ! await 1 has_replica; then
		problem="no replica is connected, so no write is confirmed"
	elif [ "$waiting" != 0 ] && ! await 2 has_confirmed_more_than "$confirmed"; then
		problem="no replica answers, so no write is confirmed"
	fi
	if [ -n "$problem" ] && [ "$waiting" != 0 ]; then note waiting "$applied"; else forget waiting && forget hang; fi
	[ -n "$problem" ]
}

# Examine this node's server, which was inspected last, in either role.
find_weak_server() {
	if is_outdated; then
		problem="the server still runs its old version; to restart all servers in turn: ha cluster roll -- true"
	elif [ "$durable" = 0 ]; then
		problem="a power cut can lose writes: set sync_binlog and innodb_flush_log_at_trx_commit to 1 again"
	elif [ "$filtered" = 1 ]; then
		problem="a failover loses the writes that the replicate_* settings leave out: remove those filters"
	else
		return 1
	fi
}

find_undecided_events() {
	[ "$scheduler" = ON ] && [ "${undecided:-0}" != 0 ] || return
	problem="events with the status SLAVESIDE_DISABLED do not run: use ALTER EVENT to enable or disable each of them"
}

find_stopped_scheduler() {
	wants_scheduler || return
	problem="no event runs, although the configuration files have event_scheduler=ON: use SET GLOBAL event_scheduler=ON"
}

find_scheduler_off() {
	! wants_scheduler || return
	problem="the primary runs events, but this server would not: set event_scheduler=ON in its configuration files"
}

# After a switchover, the primary has to follow one of the replicas.
find_closed_replica() {
	local each
	for each in $peers; do
		is_among "$each" "$unfit" && continue
		problem=$(inspect "$each" || why_no_login "$each")
		[ -z "$problem" ] || return 0
	done
	return 1
}

find_unprotected_table() {
	local table
	table=$(sql "$node" "SET STATEMENT max_statement_time = 2 FOR SELECT CONCAT(table_schema, '.', table_name) AS ''
		FROM information_schema.tables WHERE engine IN ('MyISAM', 'Aria', 'MEMORY', 'CSV', 'ARCHIVE')
		AND table_schema NOT IN ('mysql', 'information_schema', 'performance_schema', 'sys') LIMIT 1" | tr -d '\n')
	[ -n "$table" ] || return
	problem="a crash can lose or damage tables that do not use InnoDB, such as $table: use ALTER TABLE with ENGINE=InnoDB"
}

# Only root may read these filters.
find_binlog_filter() {
	[ -z "$root_refusal" ] && sql "$node" 'SHOW MASTER STATUS' | awk -F '\t' 'NR == 2 && $3 $4 != ""' | grep -q . || return
	problem="a failover loses the writes that binlog_do_db or binlog_ignore_db leave out: remove those filters"
}

# All servers report these problems. If they moved with the primary, a roll would stop for them as new ones.
find_weak_database() {
	! rarely find_binlog_filter $RARELY_S || return 0
	! rarely find_unprotected_table $RARELY_S || return 0
	[ "$servers" = 2 ] || return
	problem="with only two servers, all commits wait while either is down: add a third node to node_list"
}
