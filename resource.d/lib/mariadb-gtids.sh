# SPDX-License-Identifier: GPL-2.0-or-later
# Decides which MariaDB server has every confirmed write. Sourced by the agent MariaDBReplication; runs no program.
#
# Problem. A primary confirms a write once one replica has it in its relay log. So any set of all servers but one has
# every confirmed write, unless a replica has lost its relay log, which every restart discards.
#
# Rule. A server is complete if it holds the transactions of all servers but one, its own included. A replica that may
# have lost a part of its relay log counts only together with its source, which had the lost transactions. An empty
# server may have lost everything, so it never counts, and is promoted only at the first start.
#
# A list of GTIDs is separated by commas, such as 0-1-17,0-2-40. The word - stands for an empty value.
#
# shellcheck shell=dash  # for `local`

# Stands in place of the source for a server that has no transaction, and has not caught up with a primary.
EMPTY=@empty

# Succeed if the history $1 contains each GTID of the list $2. A history has the last GTID of each domain and server.
holds() {
	local IFS=, wanted had
	for wanted in $2; do
		[ "$wanted" != - ] || continue
		for had in $1; do
			[ "${had%-*}" = "${wanted%-*}" ] && [ "${had##*-}" -ge "${wanted##*-}" ] && continue 2
		done
		return 1
	done
}

# Print the complete server from which node $1 has to catch up, or $1 itself. Fail if there is none.
#
# $2 is the number of all servers. Each further argument is one that has answered: NAME/LOST_FROM/POSITION/HISTORY.
# The most advanced of the complete servers is chosen. Its unconfirmed transactions would otherwise end its replication.
complete_server() {
	local candidate="$1" all="$2" best='' most=0 each other held count counted lost_from
	shift 2
	case " $*" in *" $candidate/$EMPTY/"*) is_first_start "$all" "$@" || return ;; esac
	for each; do
		held=' ' count=0 counted=0
		for other; do
			other=${other%/*}
			holds "${each##*/}" "${other##*/}" && held="$held${other%%/*} " count=$((count + 1))
		done
		is_among "$candidate" "$held" || continue
		for other; do
			lost_from=${other#*/}
			lost_from=${lost_from%%/*}
			is_among "${other%%/*}" "$held" && is_among "$lost_from" "$held-" && counted=$((counted + 1))
		done
		# If it holds what every server has, waiting could bring nothing more.
		[ $counted -ge $((all - 1)) ] || [ $count = "$all" ] || continue
		if [ $count -gt $most ] || { [ $count = $most ] && [ "${each%%/*}" = "$candidate" ]; }; then
			best=${each%%/*} most=$count
		fi
	done
	[ -n "$best" ] && echo "$best"
}

# Succeed if all $1 servers have answered, and none has a transaction. The further arguments are as for complete_server.
is_first_start() {
	local each
	[ $(($# - 1)) = "$1" ] || return
	shift
	for each; do
		holds - "${each##*/}" || return
	done
}

# Succeed if $1 is one of the words of $2.
is_among() {
	case " $2 " in *" $1 "*) return 0 ;; esac
	return 1
}
