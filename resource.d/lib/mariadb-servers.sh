# SPDX-License-Identifier: GPL-2.0-or-later
# Reads and changes the replication of MariaDB servers, on this node and on the others. Sourced by MariaDBReplication.
#
# shellcheck shell=dash  # for `local`
# shellcheck disable=SC2034,SC2154  # The agent, its libraries and the cluster set variables for each other.
# shellcheck disable=SC2086  # Lists and records are strings of words, and are split on purpose.

FOREVER_MS=1000000000000
MAX_PASSWORD_BYTES=96
TABLE_FULL='Too many connections'
# True from the server's start, and from the loss of unapplied transactions, until it has caught up with a primary.
# The other nodes must be able to read that mark. This variable serves, because it has no effect with GTIDs.
MAY_HAVE_LOST=rpl_semi_sync_slave_delay_master
SETTINGS="--read-only --skip-slave-start --log-slave-updates --gtid-strict-mode --slave-net-timeout=10 \
--sync-binlog=1 --sync-master-info=1 --innodb-flush-log-at-trx-commit=1 --$MAY_HAVE_LOST --event-scheduler=OFF \
--rpl-semi-sync-master-enabled=OFF --rpl-semi-sync-master-timeout=$FOREVER_MS --rpl-semi-sync-master-wait-no-slave \
--rpl-semi-sync-master-wait-point=AFTER_SYNC --rpl-semi-sync-slave-enabled --rpl-semi-sync-slave-kill-conn-timeout=1 \
--binlog-format=ROW --loose-slave-connections-needed-for-purge=0"
# From MariaDB 12, the variable is a word.
IS_READ_ONLY="(CONCAT(@@read_only) NOT IN ('0', 'OFF'))"
# A monitor restores these settings in a running server. Without rows, a client's temporary tables would also live in
# the replicas' memory, which a restart discards. From MariaDB 11.4, a server without replicas would purge no binary log.
# The strict mode is off from skip_harmless_statements until the replica has applied a transaction.
IS_SKIPPING="($IS_READ_ONLY AND @@gtid_current_pos <> @@gtid_slave_pos)"
IS_ADJUSTED="@@global.binlog_format = 'ROW' AND (@@gtid_strict_mode OR $IS_SKIPPING)
	/*M!110401 AND @@slave_connections_needed_for_purge = 0 */"
ADJUST="SET GLOBAL binlog_format = ROW, GLOBAL gtid_strict_mode = @@gtid_strict_mode OR NOT $IS_SKIPPING
	/*M!110401 , GLOBAL slave_connections_needed_for_purge = 0 */"
# They override the defaults that are meant for applications.
SESSION_SETTINGS="sql_mode = '', autocommit = 1, max_statement_time = 0, sql_select_limit = ~0, sql_big_selects = 1,
	sql_safe_updates = 0"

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

# The timeout of uutils looks at its child only every 100 ms. Systems that have it keep GNU's under this name.
timeout=timeout
! command -v gnutimeout >/dev/null || timeout=gnutimeout

# Run the statements $2 on the server of node $1. The password appears on no command line.
# While this node's server refuses root, the account for replication can still read its state and connect it.
# TCP is encrypted if the server offers TLS. Its certificate is meant for applications, so it is not verified.
sql() {
	local login="--socket=$OCF_RESKEY_socket --user=root --skip-ssl" password=''
	if [ "$1" != "$node" ] || [ -n "$root_refusal" ]; then
		login="--protocol=tcp --host=$1 --port=$OCF_RESKEY_replication_port --user=$OCF_RESKEY_replication_user"
		login="$login --connect-timeout=2 --ssl --skip-ssl-verify-server-cert" password=$OCF_RESKEY_replication_passwd
	fi
	MYSQL_PWD=$password $timeout "$sql_timeout_s" "$OCF_RESKEY_client_binary" --no-defaults $login --batch --unbuffered \
		--quick --default-character-set=utf8mb4 --binary-mode --delimiter=// --skip-print-query-on-error <<END
SET $SESSION_SETTINGS//
$2
END
}
sql_timeout_s=10 root_refusal=''

# Set `refusal` and succeed if the client's message $1 shows that a server has refused the login, and so is alive.
# The client's own errors have numbers from 2000, of which 2026 is a failed TLS handshake. The error of a statement
# names its line.
is_refusal() {
	refusal=''
	case $1 in
	*"$TABLE_FULL"*) refusal=$TABLE_FULL ;;
	'ERROR 1053 '* | 'ERROR '????' ('?????') at line '*) ;;
	'ERROR '[134]???[\ :]* | 'ERROR 2026'[\ :]*) refusal=${1#*: } ;;
	'ERROR 2002 '*'cannot be verified: '*) refusal=${1#*verified: * - } ;;
	esac
	[ -n "$refusal" ]
}

kill_threads() {
	echo "BEGIN NOT ATOMIC DECLARE CONTINUE HANDLER FOR 1094 BEGIN END;
		FOR found IN (SELECT id FROM information_schema.processlist WHERE $1) DO KILL found.id; $2 END FOR; END;"
}

# Ends a replica's clients if it waits for their locks, as during a dump. Such a replica can neither catch up nor
# change its source. MariaDB does not show who has a lock. The agent's own sessions are short, and have no database.
RELEASE_LOCKS="IF $IS_READ_ONLY AND EXISTS (SELECT 1 FROM information_schema.processlist WHERE user = 'system user'
	AND (state LIKE 'Waiting for % lock'
		OR id IN (SELECT trx_mysql_thread_id FROM information_schema.innodb_trx WHERE trx_state = 'LOCK WAIT'))) THEN
	$(kill_threads "id <> CONNECTION_ID() AND user <> 'system user' AND command <> 'Binlog Dump'
		AND (time >= 1 OR db IS NOT NULL)")
END IF;"

# An ending I/O thread connects to its source once more, which takes a second if that host is down. If the thread is
# killed first, the signal of STOP SLAVE interrupts that attempt.
STOP_RECEIVING="$RELEASE_LOCKS $(kill_threads "command = 'Slave_IO'" 'DO SLEEP(0.01);') STOP SLAVE IO_THREAD;"
# With both threads stopped, a replica discards its relay log. One that a FLUSH has stopped can still apply that.
STOP_FOR_ELECTION="IF NOT $IS_SKIPPING OR EXISTS (SELECT 1 FROM information_schema.processlist WHERE command = 'Slave_SQL')
	THEN $STOP_RECEIVING END IF;"

# Print the ports of the clients that have not answered $1 retransmissions, separated by commas.
silent_ports() {
	local port ports=''
	# shellcheck disable=SC2013  # Each line is one word.
	for port in $(cat /proc/net/tcp* | awk -v own="$(printf ':%04X$' "$OCF_RESKEY_replication_port")" -v least="$1" '
		$2 ~ own && $4 == "01" && $7 "" >= sprintf("%08X", least) { sub(/.*:/, "", $3); print $3 }'); do
		ports="$ports${ports:+, }$((0x$port))"
	done
	echo "$ports"
}

has_lost_node() {
	local members each
	members=$("$tools/crm_node" --partition) || return
	for each in $OCF_RESKEY_node_list; do
		is_among "$each" "$members" || return 0
	done
	return 1
}

# End the primary's connections to replicas that have not answered five retransmissions, which take 6 s. If such a
# replica returned first, MariaDB would admit no login until the next retransmission, and might then hang for good.
# While all nodes are members, wait for the sixth, which comes after slave-net-timeout. Until then the replica may go on
# after a pause of the network, whereas a new connection would never confirm the writes that it has received already.
drop_silent_replicas() {
	local ports
	ports=$(silent_ports 5)
	[ -z "$ports" ] || has_lost_node || ports=$(silent_ports 6)
	[ -z "$ports" ] ||
		sql "$node" "$(kill_threads "command = 'Binlog Dump' AND SUBSTRING_INDEX(host, ':', -1) IN ($ports)")"
}

# Print the state of the server of node $1 as one line, between the statements $2 and $3. If it does not answer, print
# NAME failed MESSAGE, and fail.
state_of() {
	sql "$1" "$2 SHOW SLAVE STATUS; SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync_master_%'; SHOW GRANTS;
		SELECT NOT $IS_READ_ONLY AS writable, @@$MAY_HAVE_LOST AS marked, @@gtid_current_pos AS applied,
		@@gtid_binlog_state AS logged, @@log_bin AND @@log_slave_updates AND @@rpl_semi_sync_slave_enabled
		AND @@rpl_semi_sync_master_timeout >= $FOREVER_MS AND @@rpl_semi_sync_master_wait_no_slave
		AND ($IS_READ_ONLY OR @@rpl_semi_sync_master_enabled) AS safe, @@event_scheduler AS scheduler, @@server_id AS id,
		$IS_ADJUSTED AS adjusted,
		@@sync_binlog = 1 AND @@innodb_flush_log_at_trx_commit IN (1, 3) AS durable, @@log_bin_basename AS log;
		$3" 2>&1 | awk -F '\t' -v line="$1" '
		/^(ERROR|(gnu)?timeout:) / { error = $0; print >"/dev/stderr"; next }
		/^GRANT .* ON \*\.\* / {
			if (/ALL PRIVILEGES|REPLICATION SLAVE(,| ON)/) may_read = 1
			if (/ALL PRIVILEGES|SUPER|REPLICATION SLAVE ADMIN/) may_connect = 1
		}
		/^Rpl_semi_sync_master_/ { values[substr($1, 22)] = $2; next }
		/^(Slave_IO_State|writable|unpublished|senders)(\t|$)/ { columns = split($0, names); next }
		NF == columns { for (i = 1; i <= NF; i++) values[names[i]] = $i; columns = 0 }
		END {
			if (!("safe" in values)) { print line, "failed", error; exit 1 }
			values["granted"] = may_read && may_connect
			for (name in values) if (name ~ /^Replicate_(Wild_)?(Do|Ignore)_(DB|Table)$/ && values[name] != "") filtered = 1
			values["filtered"] = filtered + 0
			values["unpublished"] += 0
			values["undecided"] += 0
			count = split("writable safe marked applied logged clients Master_Host Slave_IO_Running Slave_SQL_Running " \
				"Gtid_IO_Pos Last_IO_Errno Last_SQL_Errno Seconds_Behind_Master wait_sessions yes_tx scheduler id " \
				"durable filtered granted unpublished undecided adjusted senders log", wanted, " ")
			for (i = 1; i <= count; i++) line = line " " (values[wanted[i]] == "" ? "-" : values[wanted[i]])
			print line
		}'
}

# Set the variables that describe a server, from the line $1 of state_of, and `loaded` to that line. If the server has
# not answered, set only `server`, `failure` and `refusal`, and fail.
load() {
	server=${1%% *} failure='' refusal=''
	case $1 in "$server failed"*)
		failure=${1#"$server failed"}
		failure=${failure# }
		is_refusal "$failure"
		return 1
		;;
	esac
	loaded=$1
	read -r server writable safe marked applied logged replicas source receiving applying received receive_error \
		apply_error behind_s waiting confirmed scheduler server_id durable filtered granted unpublished undecided \
		adjusted senders binary_log <<END
$1
END
}

inspect() {
	load "$(state_of "$@")"
}

# Describe why the server of node $1, which was inspected last, has not answered.
why_no_login() {
	echo "cannot log in to the server on $1 as $OCF_RESKEY_replication_user: ${refusal:-it does not answer}"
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

# Ask all running servers at once, after the statements $1. Sets the variables of `tally`.
survey() {
	local each
	forget_lost_nodes
	tally "$(for each in $node $peers; do state_of "$each" "$1" & done)"
}

# Read the lines $1 of state_of. Sets `answered`, `surveyed` for complete_server, `refused` to why a server has refused
# the login, `own_state` to this node's line, `stopped_by_gtid` to a replica that the strict mode has stopped, and for a
# server that takes writes `primary`, `primary_position` and `primary_history`.
tally() {
	local line lost_from position
	answered='' surveyed='' refused='' primary='' own_state='' stopped_by_gtid=''
	while read -r line && [ -n "$line" ]; do
		load "$line" || {
			[ -z "$refusal" ] || refused=$(why_no_login "$server")
			continue
		}
		lost_from=- position=$applied
		[ "$marked" = 0 ] || lost_from=$source
		if [ "$applying" = Yes ]; then position=$applied,$received; else is_drained || lost_from=$source; fi
		[ "$marked $applied $logged" != '1 - -' ] || lost_from=$EMPTY
		[ "$server" != "$node" ] || own_state=$line
		[ "$apply_error" != 1950 ] || [ "$receiving" = No ] || stopped_by_gtid=$server
		answered="$answered $server" surveyed="$surveyed $server/$lost_from/$position/$position,$logged"
		[ "$writable" = 0 ] || primary=$server primary_position=$applied primary_history=$applied,$logged
	done <<END
$1
END
}

# The server would refuse a longer password, with a message that shows it.
find_invalid_password() {
	[ "$(printf %s "$OCF_RESKEY_replication_passwd" | wc -c)" -gt $MAX_PASSWORD_BYTES ] || return
	problem="invalid replication_passwd: MariaDB replicates only with a password of at most $MAX_PASSWORD_BYTES bytes"
}

# Make the server of node $1 replicate from node $2, after its current position or the kind $3. That discards its relay
# log. As in `sql`, the connection is encrypted if the source offers TLS.
follow() {
	local password
	! find_invalid_password && inspect "$1" "$STOP_RECEIVING" || return
	is_drained || marked=1
	password=$(printf %s "$OCF_RESKEY_replication_passwd" | LC_ALL=C sed "s/[\\\\']/\\\\&/g")
	# The server's own character set leaves the password's bytes as they are, even those that it lacks.
	sql "$1" "SET NAMES utf8mb3//
		SET GLOBAL $MAY_HAVE_LOST = $marked; STOP SLAVE;
		CHANGE MASTER TO MASTER_HOST = '$2', MASTER_PORT = $OCF_RESKEY_replication_port, MASTER_CONNECT_RETRY = 1,
		MASTER_USER = '$OCF_RESKEY_replication_user', MASTER_PASSWORD = '$password',
		MASTER_SSL = 1, MASTER_SSL_VERIFY_SERVER_CERT = 0, MASTER_USE_GTID = ${3:-current_pos};
		START SLAVE"
}

# Print why this node's replica cannot connect.
connection_error() {
	sql "$node" 'SHOW SLAVE STATUS' | awk -F '\t' '
		NR == 1 { for (i = 1; i <= NF; i++) if ($i == "Last_IO_Error") column = i }
		NR == 2 && column { sub(/.* message: /, "", $column); print $column }'
}

has_caught_up_or_failed() {
	{ inspect "$1" && is_replicating && holds "$applied,$logged,$received" "$2"; } || is_stuck
}

# Remove the mark MAY_HAVE_LOST from the replica of node $1, if it soon receives the primary's position $2.
unmark_when_caught_up() {
	await 1 has_caught_up_or_failed "$1" "$2" && ! is_stuck && sql "$1" "SET GLOBAL $MAY_HAVE_LOST = 0"
}

has_applied_or_stopped() {
	inspect "$server" "$RELEASE_LOCKS" || return 0
	holds "$applied,$logged" "$1" || [ "$applying" != Yes ] || is_stuck ||
		{ [ "$receiving" = Connecting ] && [ "$receive_error" != 0 ]; }
}

# Wait at most $1 seconds until the server that was inspected last has applied the GTIDs $2.
apply() {
	holds "$applied,$logged" "$2" || await "$1" has_applied_or_stopped "$2"
	holds "$applied,$logged" "$2"
}
