# SPDX-License-Identifier: GPL-2.0-or-later
# Shared functions of the shipped heartbeat resource scripts; sourced, POSIX sh only.
# Each script puts its arguments into OCF_RESKEY_ variables and calls the matching OCF agent. The action is the
# last argument, and the status is printed ("running", "stopped"). Source: Linux-HA Heartbeat, resource.d.

# Run OCF agent $1 for the script's arguments, which follow $2. A start fails unless their number matches the pattern
# $2. The other actions do not, because a failed stop gets the node fenced.
as_ocf() {
	agent=${0%/*}/../ocf/heartbeat/$1 expected=$2 action=''
	shift 2
	for action; do :; done
	# shellcheck disable=SC2254  # It is a pattern.
	case $#-$action in $expected-start) ;; *-start) action='' ;; esac
	OCF_RESOURCE_INSTANCE=${OCF_RESOURCE_INSTANCE:-$instance}
	export OCF_RESOURCE_INSTANCE
	case $action in
	start | stop) "$agent" "$action" ;;
	status | monitor)
		"$agent" monitor
		case $? in
		0) echo running ;;
		7) echo stopped ;;
		*) echo "stopped: the check failed" && return 1 ;;
		esac
		;;
	*)
		echo "usage: $usage {start|stop|status|monitor}" >&2
		return 1
		;;
	esac
}
