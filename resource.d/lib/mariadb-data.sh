# SPDX-License-Identifier: GPL-2.0-or-later
# Finds out how the data of this node's MariaDB server differs from the primary's. Sourced by MariaDBReplication.
#
# These records lie beside the data, so they outlast a reboot, and end with a new copy:
#
#   new        The server has begun without a transaction. The binary log lacks what a database had before its first
#              start in the cluster, so such a server is not promoted until it is known to have all tables.
#   stuck      The position from which the server could not replicate.
#   primary    The server has been the primary since it last replicated, and its own transactions were acknowledged.
#   sole-copy  The server has writes that the primary lacks. `ha-mariadb copy` does not replace it.
#
# shellcheck shell=dash  # for `local`
# shellcheck disable=SC2034,SC2154  # The agent, its libraries and the cluster set variables for each other.
# shellcheck disable=SC2086  # Lists and records are strings of words, and are split on purpose.

# Unlike information_schema.tables, this needs no privilege on the tables.
LIST_TABLES="SELECT name FROM information_schema.innodb_sys_tables
	WHERE name LIKE '%/%' AND name NOT REGEXP '^mysql/|/#sql|/FTS_'"
APPLY_OUT_OF_ORDER='SET GLOBAL gtid_strict_mode = OFF; START SLAVE SQL_THREAD'

# Erase the record `new` if this node's server has all tables of the nodes $1. Otherwise set `lacking` to the reason.
compare_tables() {
	local each theirs ours table
	read_record new || return 0
	for each in $1; do
		[ "$each" != "$node" ] || continue
		if ! theirs=$(sql "$each" "$LIST_TABLES" 2>&1) || ! ours=$(sql "$node" "$LIST_TABLES"); then
			lacking="its tables cannot be compared with those of $each, which needs the privilege PROCESS there"
			return 1
		fi
		table=$(printf '%s\n' "$ours" = "$theirs" | awk '
			$0 == "=" { is_theirs = 1 }
			!is_theirs { has[$0] }
			is_theirs && /\// && !($0 in has) { sub(/\//, "."); print; exit }')
		[ -n "$table" ] || continue
		lacking="it lacks the table $table of $each"
		[ "$each" != "$promoted" ] || lacking="$lacking; if that lasts, run on $node: ha-mariadb copy"
		return 1
	done
	erase new
}
lacking='it has not been compared with a primary yet'

# Find writes in this node's position $1 that the primary lacks, and that a client may have seen acknowledged.
# A replica has confirmed the transactions of other servers. Nobody has confirmed those that were written on it.
find_sole_writes() {
	local gtid IFS=,
	for gtid in $1; do
		! holds "$primary_history" "$gtid" || continue
		case $gtid in *-"$server_id"-*) read_record primary || continue ;; esac
		record sole-copy "$gtid"
		problem="it has writes up to $gtid that $primary lacks, and that may have been acknowledged; keep its data,"
		problem="$problem and see \"When a node returns\" on the MariaDB page"
		return 0
	done
	erase sole-copy
	return 1
}

# Succeed if this node's server, which was inspected last, has failed to replicate from its present position.
was_stuck() {
	read_record stuck && [ "$recorded" = "$applied" ]
}

# Print the last GTID in the binary log $1 that is not a statement of this node's server which changes no data.
last_change_in() {
	local sql_timeout_s=30
	{ sql "$node" "SHOW BINLOG EVENTS IN '$1'" && echo complete; } | awk -F '\t' -v own="$server_id" '
		$0 == "complete" { print last; is_complete = 1 }
		$3 == "Gtid" { gtid = $6; sub(/.*GTID /, "", gtid); sub(/ .*/, "", gtid); next }
		$3 ~ /^(Format_desc|Start_encryption|Gtid_list|Binlog_checkpoint|Rotate|Stop)$/ || NF < 6 { next }
		$4 != own || $3 != "Query" || tolower($6) !~ /^(use `[^`]*`; )?(flush|analyze table|optimize table) / { last = gtid }
		END { exit !is_complete }'
}

# Set `last` to the last GTID in this node's binary logs that `last_change_in` finds. It is empty if there is none.
find_last_change() {
	local file=''
	last=''
	for file in $(sql "$node" 'SHOW BINARY LOGS' | awk 'NR > 1 { files = $1 " " files } END { print files }'); do
		last=$(last_change_in "$file") || return
		[ -z "$last" ] || break
	done
	[ -n "$file" ]
}

has_applied_more_than() {
	inspect "$node" && [ "$applied" != "$1" ]
}

# Let this node's replica, which was inspected last, apply its relay log if such statements as FLUSH have stopped it.
# This needs no primary. The relay log may have confirmed writes, and lasts only while the I/O thread runs.
resume_after_harmless_statements() {
	local last
	[ "$apply_error" = 1950 ] && [ "$receiving" != No ] && ! was_stuck && find_last_change || return
	case $last in *-"$server_id"-*) return 1 ;; esac
	echo "going on after the statements up to $applied, which were run on this replica and have changed no data" >&2
	sql "$node" "$APPLY_OUT_OF_ORDER" && await 2 has_applied_more_than "$applied"
}

# Let this node's replica, which was inspected last, go on if only such statements as FLUSH have stopped it.
# They get a GTID in spite of read_only, and the strict mode then refuses the primary's GTID with the same number.
skip_harmless_statements() {
	local last
	if holds "$primary_history" "$applied"; then
		# The primary has skipped such statements as a replica, so the numbers in its own binary log are out of order.
		[ "$apply_error" = 1950 ] && sql "$node" "$APPLY_OUT_OF_ORDER"
		return
	fi
	case $applied in *,*) return 1 ;; *-"$server_id"-*) ;; *) return 1 ;; esac
	find_last_change && holds "$primary_history" "$last" || return
	echo "skipping the statements up to $applied, which were run on this replica and have changed no data" >&2
	sql "$node" "SET GLOBAL $MAY_HAVE_LOST = 1; $STOP_RECEIVING STOP SLAVE; SET GLOBAL gtid_strict_mode = OFF;
		SET GLOBAL gtid_slave_pos = IF('$last' = '', @@gtid_slave_pos, '$last')" && follow "$node" "$primary" slave_pos
}
