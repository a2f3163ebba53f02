# SPDX-License-Identifier: GPL-2.0-or-later
# Reads and changes the replication of MariaDB servers, on this node and on the others. Sourced by MariaDBReplication.
#
# shellcheck shell=dash  # for `local`
# shellcheck disable=SC2034,SC2154  # The agent, its libraries and the cluster set variables for each other.
# shellcheck disable=SC2086  # Lists and records are strings of words, and are split on purpose.

FOREVER_MS=1000000000000
# True from the server's start, and from the loss of unapplied transactions, until it has caught up with a primary.
# The other nodes must be able to read that mark. This variable serves, because it has no effect with GTIDs.
MAY_HAVE_LOST=rpl_semi_sync_slave_delay_master
SETTINGS="--read-only --skip-slave-start --log-slave-updates --gtid-strict-mode --slave-net-timeout=10 \
--sync-binlog=1 --sync-master-info=1 --innodb-flush-log-at-trx-commit=1 --$MAY_HAVE_LOST \
--rpl-semi-sync-master-enabled=OFF --rpl-semi-sync-master-timeout=$FOREVER_MS --rpl-semi-sync-master-wait-no-slave \
--rpl-semi-sync-master-wait-point=AFTER_SYNC --rpl-semi-sync-slave-enabled --rpl-semi-sync-slave-kill-conn-timeout=1"

# Repeat a command until it succeeds, for at most $1 seconds.
await() {
	local now end
	IFS=. read -r now _ </proc/uptime
	end=$((now + $1))
	shift
	until "$@"; do
		IFS=. read -r now _ </proc/uptime
		[ "$now" -le $end ] || return 1
		nap
	done
}

# Run the statements $2 on the server of node $1. The password appears on no command line.
sql() {
	local login="--socket=$OCF_RESKEY_socket --user=root" password=''
	if [ "$1" != "$node" ]; then
		login="--protocol=tcp --host=$1 --port=$OCF_RESKEY_replication_port --user=$OCF_RESKEY_replication_user"
		login="$login --connect-timeout=2" password=$OCF_RESKEY_replication_passwd
	fi
	MYSQL_PWD=$password timeout 10 "$OCF_RESKEY_client_binary" --no-defaults $login --batch \
		--delimiter=// --skip-print-query-on-error <<END
SET sql_mode = ''//
$2
END
}

kill_threads() {
	echo "BEGIN NOT ATOMIC DECLARE CONTINUE HANDLER FOR 1094 BEGIN END;
		FOR found IN (SELECT id FROM information_schema.processlist WHERE $1) DO KILL found.id; $2 END FOR; END;"
}

# An ending I/O thread connects to its source once more, which takes a second if that host is down. If the thread is
# killed first, the signal of STOP SLAVE interrupts that attempt.
STOP_RECEIVING="$(kill_threads "command = 'Slave_IO'" 'DO SLEEP(0.01);') STOP SLAVE IO_THREAD;"

# Print the state of the server of node $1 as one line, after the statements $2. Fail if it does not answer.
state_of() {
	sql "$1" "$2 SHOW SLAVE STATUS; SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync_master_clients';
		SELECT NOT @@read_only AS writable, @@$MAY_HAVE_LOST AS marked, @@gtid_current_pos AS applied,
		@@gtid_binlog_state AS logged, @@log_bin AND @@log_slave_updates AND @@rpl_semi_sync_slave_enabled
		AND @@rpl_semi_sync_master_timeout >= $FOREVER_MS AND @@rpl_semi_sync_master_wait_no_slave
		AND (@@read_only OR @@rpl_semi_sync_master_enabled) AS safe" | awk -F '\t' -v line="$1" '
		NR % 2 { split($0, names); next }
		{ for (i = 1; i <= NF; i++) values[names[i]] = $i }
		END {
			if (!("safe" in values)) exit 1
			count = split("writable safe marked applied logged Value Master_Host Slave_IO_Running Slave_SQL_Running " \
				"Gtid_IO_Pos Last_IO_Errno Last_SQL_Errno Seconds_Behind_Master", wanted, " ")
			for (i = 1; i <= count; i++) line = line " " (values[wanted[i]] == "" ? "-" : values[wanted[i]])
			print line
		}'
}

# Set the variables that describe a server, from a line of state_of.
load() {
	server=$1 writable=$2 safe=$3 marked=$4 applied=$5 logged=$6 replicas=$7 source=$8 receiving=$9
	applying=${10} received=${11} receive_error=${12} apply_error=${13} behind_s=${14}
}

inspect() {
	local line
	line=$(state_of "$@") && load $line
}

is_drained() {
	holds "$applied,$logged" "$received"
}

is_replicating() {
	[ "$receiving" = Yes ] && [ "$applying" = Yes ]
}

# Succeed if the server has an error that a retry does not remove. With error 1236 the source refuses its position.
is_stuck() {
	[ "$source" != - ] && { [ "$receive_error" = 1236 ] || [ "$apply_error" != 0 ]; }
}

# Ask all running servers at once, after the statements $1. Sets `answered`, `surveyed` for complete_server, and for a
# server that takes writes `primary` and `primary_position`.
survey() {
	local each line lost_from position
	forget_lost_nodes
	answered='' surveyed='' primary=''
	while read -r line && [ -n "$line" ]; do
		load $line
		lost_from=- position=$applied
		[ "$marked" = 0 ] || lost_from=$source
		if [ "$applying" = Yes ]; then position=$applied,$received; else is_drained || lost_from=$source; fi
		answered="$answered $server" surveyed="$surveyed $server/$lost_from/$position/$position,$logged"
		[ "$writable" = 0 ] || primary=$server primary_position=$applied
	done <<END
$(for each in $node $peers; do state_of "$each" "$1" & done)
END
}

# Make the server of node $1 replicate from node $2. That discards its relay log.
follow() {
	local password
	inspect "$1" "$STOP_RECEIVING" || return
	is_drained || marked=1
	password=$(printf %s "$OCF_RESKEY_replication_passwd" | sed "s/[\\\\']/\\\\&/g")
	sql "$1" "SET GLOBAL $MAY_HAVE_LOST = $marked; STOP SLAVE;
		CHANGE MASTER TO MASTER_HOST = '$2', MASTER_PORT = $OCF_RESKEY_replication_port, MASTER_CONNECT_RETRY = 1,
		MASTER_USER = '$OCF_RESKEY_replication_user', MASTER_PASSWORD = '$password', MASTER_USE_GTID = current_pos;
		START SLAVE"
}

has_caught_up_or_failed() {
	{ inspect "$1" && is_replicating && holds "$applied,$logged,$received" "$2"; } || is_stuck
}

# Remove the mark MAY_HAVE_LOST from the replica of node $1, if it soon receives the primary's position $2.
unmark_when_caught_up() {
	await 1 has_caught_up_or_failed "$1" "$2" && ! is_stuck && sql "$1" "SET GLOBAL $MAY_HAVE_LOST = 0"
}

has_applied_or_stopped() {
	inspect "$server" || return 0
	holds "$applied,$logged" "$1" || [ "$applying" != Yes ] || is_stuck ||
		{ [ "$receiving" = Connecting ] && [ "$receive_error" != 0 ]; }
}

# Wait at most $1 seconds until the server that was inspected last has applied the GTIDs $2.
apply() {
	holds "$applied,$logged" "$2" || await "$1" has_applied_or_stopped "$2"
	holds "$applied,$logged" "$2"
}

# Sets `server_pid`. After a crash, the pid may belong to another program.
is_running() {
	local name
	{ read -r server_pid <"$OCF_RESKEY_pid" && read -r name <"/proc/$server_pid/comm"; } 2>/dev/null &&
		{ is_among "$name" 'mariadbd mysqld' || [ "$name" = "$(printf %.15s "${OCF_RESKEY_binary##*/}")" ]; }
}

is_gone() {
	! is_running
}
