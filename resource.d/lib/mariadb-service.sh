# SPDX-License-Identifier: GPL-2.0-or-later
# Gives the MariaDB server the surroundings that it would have under mariadb.service. Sourced by MariaDBReplication.
#
# shellcheck shell=dash  # for `local`
# shellcheck disable=SC2154  # The agent, its libraries and the cluster set variables for each other.
# shellcheck disable=SC2086  # Lists and records are strings of words, and are split on purpose.

# What Debian's unit has. This applies without systemd, and if the unit is masked.
STOCK_UNIT='UMask=0007
OOMScoreAdjust=0
LimitNOFILE=32768
LimitMEMLOCK=524288
AmbientCapabilities=cap_ipc_lock'
SERVICE_PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin

# Run the command in the last argument as the server's user. This replaces `su` in the stock library.
run_without_login() {
	shift $(($# - 1))
	setpriv --reuid "$OCF_RESKEY_user" --regid "$OCF_RESKEY_group" --init-groups --reset-env sh -c "$1"
}

# Print the unit's properties, with those of its drop-ins.
describe_unit() {
	local shown properties=LoadState,UMask,OOMScoreAdjust,LimitNOFILE,LimitMEMLOCK,AmbientCapabilities
	shown=$(timeout 5 systemctl show mariadb.service --property=$properties,Environment,EnvironmentFiles 2>/dev/null)
	case $shown in *LoadState=loaded*) printf '%s\n' "$shown" ;; *) echo "$STOCK_UNIT" ;; esac
}

# Print the lines NAME=VALUE of the input as words for `eval`. Quotes around a value are not a part of it.
quote_assignments() {
	sed -nE "/^[A-Za-z_][A-Za-z0-9_]*=/ { s/^([^=]*=)([\"'])(.*)\\2\$/\\1\\3/; s/'/'\\\\''/g; s/.*/'&'/p; }" | tr '\n' ' '
}

# Replace this shell by the command $1. With `su`, systemd would end the login session at a shutdown, before the cluster
# has moved the primary. A container may forbid a limit or a capability, and the server then starts without it.
become_service() {
	local command="$1" pid name value home shell of_unit='' of_files='' capabilities=''
	read -r pid _ </proc/self/stat
	while IFS='=' read -r name value; do
		case $name in
		UMask) umask "$value" ;;
		OOMScoreAdjust) echo "$value" >/proc/self/oom_score_adj ;;
		LimitNOFILE) prlimit --pid "$pid" --nofile="$(echo "$value" | sed s/infinity/unlimited/)" ;;
		LimitMEMLOCK) prlimit --pid "$pid" --memlock="$(echo "$value" | sed s/infinity/unlimited/)" ;;
		AmbientCapabilities) ! is_among cap_ipc_lock "$value" || capabilities='--inh-caps=+ipc_lock --ambient-caps=+ipc_lock' ;;
		Environment) of_unit=$value ;; # systemd has quoted it for a shell.
		EnvironmentFiles) [ ! -r "${value% (*}" ] || of_files="$of_files $(quote_assignments <"${value% (*}")" ;;
		esac
	done <<END
$(describe_unit)
END
	setpriv $capabilities true || capabilities=''
	IFS=: read -r name _ _ _ _ home shell <<END
$(getent passwd "$OCF_RESKEY_user")
END
	eval "set -- $(timeout 5 systemctl show-environment | quote_assignments) $of_unit $of_files"
	cd / && exec setpriv --reuid "$OCF_RESKEY_user" --regid "$OCF_RESKEY_group" --init-groups $capabilities \
		env -i PATH=$SERVICE_PATH USER="$name" LOGNAME="$name" HOME="$home" SHELL="$shell" "$@" /bin/sh -c "$command"
}
