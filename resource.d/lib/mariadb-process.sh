# SPDX-License-Identifier: GPL-2.0-or-later
# Starts and ends the process of this node's MariaDB server, and keeps notes about it. Sourced by MariaDBReplication.
#
# shellcheck shell=dash  # for `local`
# shellcheck disable=SC2034,SC2154  # The agent, its libraries and the cluster set variables for each other.
# shellcheck disable=SC2086  # Lists and records are strings of words, and are split on purpose.

# Keep the text $2 under the name $1, for as long as the server's process lives.
note() {
	{ [ -d "$state_dir" ] || mkdir -p "$state_dir"; } && printf '%s\n' "$server_pid $2" >"$notes.$1"
}

# Set `noted` to the note with the name $1. Fail if there is none about the running process.
recall() {
	local pid
	{ read -r pid noted <"$notes.$1"; } 2>/dev/null && [ "$pid" = "$server_pid" ]
}

forget() {
	[ ! -e "$notes.$1" ] || rm -f "$notes.$1"
}

# Succeed if the calls with the name $1 have had the same text $3 for $2 seconds.
is_unchanged() {
	local now
	IFS=. read -r now _ </proc/uptime
	if recall "$1" && [ "${noted#* }" = "$3" ]; then
		[ $((now - ${noted%% *})) -ge "$2" ]
	else
		note "$1" "$now $3"
		return 1
	fi
}

# Keep the text $2 under the name $1, for as long as the data lives. The server's user could plant a link in that folder.
record() {
	if read_record "$1" && [ "$recorded" = "$2" ]; then return 0; fi
	erase "$1"
	(set -C && printf '%s\n' "$2" >"$OCF_RESKEY_datadir/ha-$1") && sync "$OCF_RESKEY_datadir/ha-$1"
}

# Set `recorded` to the record with the name $1. Fail if there is none.
read_record() {
	{ read -r recorded <"$OCF_RESKEY_datadir/ha-$1"; } 2>/dev/null
}

erase() {
	local name
	for name; do
		[ ! -e "$OCF_RESKEY_datadir/ha-$name" ] || rm -f "$OCF_RESKEY_datadir/ha-$name"
	done
}

# Set the parameter datadir, if it is missing. Debian's newer packages put a new installation into /var/lib/mariadb.
choose_datadir() {
	[ -d /var/lib/mysql/mysql ] || [ ! -d /var/lib/mariadb ] || : "${OCF_RESKEY_datadir:=/var/lib/mariadb}"
	: "${OCF_RESKEY_datadir:=/var/lib/mysql}"
}

# Succeed if the process `server_pid` is a server. After a crash, the pid may belong to another program.
is_server() {
	local name stat
	{ read -r name <"/proc/$server_pid/comm" && read -r stat <"/proc/$server_pid/stat"; } 2>/dev/null || return
	set -- ${stat##*) }
	# The first thread is a zombie while the others still end.
	[ "$1 ${18}" != 'Z 1' ] &&
		{ is_among "$name" 'mariadbd mysqld' || [ "$name" = "$(printf %.15s "${OCF_RESKEY_binary##*/}")" ]; }
}

has_ended() {
	! is_server
}

# A node outside node_list may run a MariaDB for another purpose. Only the agent starts one with this option.
is_unrelated() {
	! is_among "$node" "$OCF_RESKEY_node_list" && ! grep -qaF -e "--$MAY_HAVE_LOST" "/proc/$server_pid/cmdline"
}

# Sets `server_pid`. A server writes its pid file only after its crash recovery.
is_running() {
	local file
	for file in "$OCF_RESKEY_pid" "$notes.starting"; do
		{ read -r server_pid _ <"$file"; } 2>/dev/null && is_server && ! is_unrelated && return
	done
	return 1
}

is_gone() {
	! is_running
}

# A shutdown removes this file.
has_crashed() {
	[ -e "$OCF_RESKEY_datadir/ddl_recovery.log" ]
}

is_launched() {
	is_server || ! start_ticks "$server_pid" >/dev/null
}

# Start the server with the further options $1, and do not wait for it. Sets `server_pid`.
launch() {
	[ -d "${OCF_RESKEY_log%/*}" ] || install -d -o "$OCF_RESKEY_user" "${OCF_RESKEY_log%/*}"
	rm -f "$OCF_RESKEY_pid" "$notes".*
	SU=run_without_login
	mysql_common_prepare_dirs
	become_service "exec $OCF_RESKEY_binary --defaults-file=$OCF_RESKEY_config --pid-file=$OCF_RESKEY_pid \
		--socket=$OCF_RESKEY_socket --datadir=$OCF_RESKEY_datadir --log-error=$OCF_RESKEY_log \
		$OCF_RESKEY_additional_parameters $SETTINGS $1" >/dev/null 2>&1 &
	server_pid=$!
}

kill_server() {
	echo "$1: killing the server" >&2
	has_ended || kill -KILL "$server_pid"
	await 10 has_ended && rm -f "$OCF_RESKEY_pid"
}

# Succeed if the server's program has been replaced on the disk, as by an upgrade of its package.
is_outdated() {
	# shellcheck disable=SC3013  # dash has -ef.
	[ ! "/proc/$server_pid/exe" -ef "$OCF_RESKEY_binary" ] || return
	case $(readlink "/proc/$server_pid/exe") in *' (deleted)') return 0 ;; esac
	return 1
}

# Succeed if a silent server may be waiting for room on its disk. It looks for room only once a minute.
waits_for_room() {
	local now
	IFS=. read -r now _ </proc/uptime
	if is_disk_full; then
		note full "$now $full"
		return 0
	fi
	recall full && [ $((now - ${noted%% *})) -le 90 ] && full=${noted#* }
}

# Succeed if the data or the binary log has no room for InnoDB's next 4 MB. Sets `full` to that folder.
is_disk_full() {
	local blocks size folder logs="${binary_log%/*}"
	[ -d "$logs" ] || logs=$OCF_RESKEY_datadir
	while read -r blocks size folder && [ -n "$folder" ]; do
		[ $((blocks * size)) -ge $((4 << 20)) ] || { full=$folder && return; }
	done <<END
$(stat --file-system --format '%a %S %n' "$OCF_RESKEY_datadir" "$logs")
END
	return 1
}
