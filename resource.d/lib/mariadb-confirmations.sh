# SPDX-License-Identifier: GPL-2.0-or-later
# Watches who confirms the commits of this node's MariaDB primary. Sourced by MariaDBReplication.
#
# Problem. MariaDB takes the first confirmation of any semi-synchronous replica. With one outside the cluster, a primary
# that is cut off goes on acknowledging writes that its successor lacks. MariaDB shows only the number of such replicas.
#
# Rule. If that number exceeds the cluster's own connections, the other readers of the binary log are locked out in
# turn, the newest first. One whose end does not lower the number is asynchronous, and is admitted again.
#
# The lock is an account with the reader's name and address, which takes precedence over its real one. It exists only
# in this server's memory, so it has no GTID, and reaches no replica or backup. FLUSH PRIVILEGES ends it.
#
# shellcheck shell=dash  # for `local`
# shellcheck disable=SC2034,SC2154  # The agent, its libraries and the cluster set variables for each other.
# shellcheck disable=SC2086  # Lists and records are strings of words, and are split on purpose.

# Longer than TCP needs to recover from the longest pause that a replica's connection survives.
HANG_S=15
# By default, a replica repeats a refused login every 60 s.
LOGIN_RETRY_S=90

# Lists the connections that read the binary log, each as ID/USER@HOST. One that is ending has no user.
LIST_SENDERS="SELECT GROUP_CONCAT(id, '/', IF(command = 'Killed', '', REGEXP_REPLACE(user, '[^A-Za-z0-9_.-]', '_')), '@',
	REGEXP_REPLACE(host, ':[0-9]+\$|[^A-Za-z0-9_.:%-]', '') ORDER BY id DESC) AS senders FROM information_schema.processlist
	WHERE command = 'Binlog Dump' OR command = 'Killed' AND user = '$OCF_RESKEY_replication_user';"
STATUS_OF='SELECT variable_value + 0 FROM information_schema.global_status WHERE variable_name ='

# Print the addresses of the hosts $@ on one line. Fail if one is unknown.
addresses_of() {
	local found status
	found=$($timeout 5 getent ahosts "$@")
	status=$?
	echo "$found" | awk '$2 == "STREAM" { printf "%s ", $1 }'
	return $status
}

# Add the words $2 to the note with the name $1, and set `noted` to the result.
add_to_note() {
	local each
	recall "$1" || noted=''
	for each in $2; do
		is_among "$each" "$noted" || { noted="$noted${noted:+ }$each" && note "$1" "$noted"; }
	done
}

# Add the addresses $1 to `own_addresses`. They are noted, because a lost node's connection outlives its answers.
add_own_addresses() {
	add_to_note addresses "$own_addresses $1"
	own_addresses=$noted
}

# Succeed if the host $1, or one of its addresses, is among the words $2.
is_host_among() {
	local each
	! is_among "$1" "$2" || return 0
	for each in $(addresses_of "$1"); do
		! is_among "$each" "$2" || return 0
	done
	return 1
}

is_own_host() {
	is_host_among "$1" "$own_addresses"
}

# Succeed if the replica of node $1 has connected from an address of that name. The note `seen` has the hosts from
# which the cluster's replicas have connected.
connects_by_name() {
	recall seen && is_host_among "$1" "$noted"
}

# Sort the senders of the server that was inspected last. Sets `own_hosts` and `strangers`, and succeeds if a stranger
# confirms. `registered` of the senders are known to be the cluster's, whatever their addresses.
has_outside_confirmer() {
	local sender host ending=0
	own_hosts='' strangers=''
	for sender in $(echo "$senders" | tr , ' '); do
		host=${sender#*@}
		case $sender in
		NULL | -) continue ;;
		*/@*) ending=$((ending + 1)) && continue ;;
		*/"$OCF_RESKEY_replication_user"@*)
			! is_among "$host" "$own_hosts $on_other_ports" && is_own_host "$host" && own_hosts="$own_hosts $host" && continue
			;;
		esac
		strangers="$strangers $sender"
	done
	add_to_note seen "$own_hosts"
	set -- $own_hosts
	[ $# -ge $registered ] || knows_addresses=0
	[ -n "$strangers" ] && [ "$replicas" -gt $((ending + ($# > registered ? $# : registered))) ]
}

# Print the hosts whose replicas all have another port than the cluster's. A second server on a node would otherwise
# pass for that node's own, while that is down.
list_hosts_on_other_ports() {
	sql "$node" 'SHOW SLAVE HOSTS' | awk -F '\t' -v port="$OCF_RESKEY_replication_port" '
		NF == 4 && $3 ~ /^[0-9]+$/ { has_own_port[$2] += ($3 == port) }
		END { for (host in has_own_port) if (!has_own_port[host]) printf "%s ", host }'
}

# A replica may connect from another address than that of its node's name. Its server_id tells, although a cloned
# machine has the same one.
learn_own_addresses() {
	local each host known
	known=$(sql "$node" 'SHOW SLAVE HOSTS') || knows_addresses=0
	for each in $peers; do
		! connects_by_name "$each" || continue
		host=$(sql_timeout_s=1 && inspect "$each" && echo "$known" | awk -v id="$server_id" '$1 == id { print $2; exit }')
		[ -n "$host" ] || continue
		registered=$((registered + 1))
		add_own_addresses "$(addresses_of "$host")"
	done
}

# Lock the sender $1 out, and end its connection. Print `locked`, `asynchronous`, or `admitted` if no lock was possible.
lock_out() {
	local id="${1%%/*}" host="${1#*@}"
	# With a mask, the lock also precedes an account for just this address.
	case $host in *[!0-9.]*) ;; *) host=$host/255.255.255.255 ;; esac
	sql "$node" "SET sql_log_bin = 0, lock_wait_timeout = 2, @is_locked = 1, @polls = 0;
	FOR found IN (SELECT user FROM information_schema.processlist WHERE id = $id) DO BEGIN
		DECLARE CONTINUE HANDLER FOR 1396 SET @is_locked = 0;
		DECLARE CONTINUE HANDLER FOR 1094 BEGIN END;
		SET @account = CONCAT(QUOTE(found.user), '@''$host''');
		EXECUTE IMMEDIATE CONCAT('CREATE USER ', @account, ' IDENTIFIED VIA unix_socket ACCOUNT LOCK');
		DELETE FROM mysql.global_priv WHERE @is_locked AND user = BINARY found.user AND host = '$host';
		SET @before = ($STATUS_OF 'Rpl_semi_sync_master_clients');
		KILL $id;
		WHILE @polls < 300 AND EXISTS (SELECT 1 FROM information_schema.processlist WHERE id = $id) DO
			SET @polls = @polls + 1 + SLEEP(0.01);
		END WHILE;
		IF NOT @is_locked THEN
			SELECT 'admitted' AS '';
		ELSEIF @polls < 300 AND ($STATUS_OF 'Rpl_semi_sync_master_clients') >= @before THEN
			EXECUTE IMMEDIATE CONCAT('DROP USER ', @account);
			SELECT 'asynchronous' AS '';
		ELSE
			SELECT 'locked' AS '';
		END IF;
	END; END FOR" | tr -d '\n'
}

# A lock must never hit one of the cluster's replicas.
may_lock_out() {
	case $1 in */"$OCF_RESKEY_replication_user"@*) [ $knows_addresses = 1 ] && ! is_own_host "${1#*@}" ;; esac
}

# Lock out the outside servers that confirm for this node's server, which was inspected last with LIST_SENDERS.
# Succeed, and set `problem`, if one cannot be kept out.
find_outside_confirmer() {
	local own_addresses='' knows_addresses=1 registered=0 own_hosts on_other_ports strangers found each outcome admitted=''
	[ "$replicas" != 0 ] || return
	# A connection never changes its kind.
	if recall senders && [ "$noted" = "$replicas $senders" ]; then return 1; fi
	found=$(addresses_of $OCF_RESKEY_node_list) || knows_addresses=0
	add_own_addresses "$found"
	on_other_ports=$(list_hosts_on_other_ports)
	if has_outside_confirmer; then
		learn_own_addresses
		inspect "$node" "$LIST_SENDERS" || return
	fi
	has_outside_confirmer || {
		note senders "$replicas $senders"
		return 1
	}
	for each in $strangers; do
		outcome=admitted
		! may_lock_out "$each" || outcome=$(lock_out "$each")
		echo "${each#*/} reads the binary log, and is not in node_list: ${outcome:-admitted}" >&2
		case $outcome in
		locked) note locked && forget refusals ;;
		asynchronous) ;;
		*) admitted="$admitted${admitted:+, }${each#*/}" ;;
		esac
		inspect "$node" "$LIST_SENDERS" && { has_outside_confirmer || break; }
	done
	# A stranger that could not be examined is cleared if the last lock has ended the excess.
	[ -n "$admitted" ] && { [ "$outcome" != locked ] || has_outside_confirmer; } || return
	problem="a failover can lose writes, because $admitted confirms commits, is not in node_list, and cannot be locked"
	problem="$problem out: turn rpl_semi_sync_slave_enabled off there, and restart its replication"
}

# Report the locks while logins are being refused. They stay when that ends, because their server may return.
find_locked_out() {
	local answer
	recall locked || return
	answer=$(sql "$node" "SELECT ($STATUS_OF 'Access_denied_errors') AS '', GROUP_CONCAT(DISTINCT grantee SEPARATOR ', ') AS ''
		FROM information_schema.user_privileges
		WHERE BINARY grantee NOT IN (SELECT BINARY CONCAT('''', user, '''@''', host, '''') FROM mysql.global_priv)" |
		sed -n "2 { s,/255.255.255.255,,g; s/'//g; s/\t/ /; p; }")
	case $answer in '') return 1 ;; *' NULL') forget locked && return 1 ;; esac
	! is_unchanged refusals $LOGIN_RETRY_S "${answer%% *}" || return
	problem="the replica ${answer#* } is locked out, because it confirmed commits and is not in node_list: turn"
	problem="$problem rpl_semi_sync_slave_enabled off there, then run FLUSH PRIVILEGES on $node"
}

# Succeed if commits have waited for HANG_S although a connected replica has them. A replica confirms nothing that it
# has received on an earlier connection, so they would wait for good. The note `waiting` has the primary's position,
# because the waiting clients may have taken all connections by now.
find_hang() {
	local each position sql_timeout_s=3
	recall waiting || return
	position=$noted
	for each in $peers; do
		inspect "$each" || continue
		{ [ "$source $receiving" = "$node Yes" ] && holds "$applied,$logged,$received" "$position"; } || continue
		problem="commits hang although the replica on $each has received them"
		is_unchanged hang $HANG_S "$received"
		return
	done
	forget hang
	return 1
}
