# SPDX-License-Identifier: GPL-2.0-or-later
# Makes MariaDB's scheduled events run on the primary alone. Sourced by MariaDBReplication.
#
# Problem. An event whose definer is an administrator writes on a read-only server too. And a replica stores every
# replicated event as SLAVESIDE_DISABLED, whether it is enabled on the primary or not.
#
# Rule. Only the primary runs the scheduler. It publishes the status of each event in the column `originator`, by a
# statement that replicates, and a promotion restores the status from there. CREATE EVENT and ALTER EVENT overwrite
# that column on all servers, so a published status is never out of date. An event without one stays off.
#
# shellcheck shell=dash  # for `local`
# shellcheck disable=SC2034,SC2154  # The agent, its libraries and the cluster set variables for each other.

ENABLED_ON_PRIMARY=0 DISABLED_ON_PRIMARY=4294967295
STATUS_AS_ORIGINATOR="IF(status = 'ENABLED', $ENABLED_ON_PRIMARY, $DISABLED_ON_PRIMARY)"
IS_UNPUBLISHED="status <> 'SLAVESIDE_DISABLED' AND originator <> $STATUS_AS_ORIGINATOR"
COUNT_EVENTS="SET STATEMENT max_statement_time = 0.5 FOR SELECT SUM($IS_UNPUBLISHED) AS unpublished,
	SUM(status = 'SLAVESIDE_DISABLED') AS undecided FROM mysql.event;"
STOP_SCHEDULER="IF @@event_scheduler = 'ON' THEN SET GLOBAL event_scheduler = OFF; END IF;"

# As a row, the change would also overwrite the replicas' status. Without a replica, it would wait.
PUBLISH_EVENTS="FOR found IN (SELECT db, name, $STATUS_AS_ORIGINATOR AS published FROM mysql.event
	WHERE $IS_UNPUBLISHED AND NOT $IS_READ_ONLY) DO
	IF (SELECT variable_value FROM information_schema.global_status
		WHERE variable_name = 'Rpl_semi_sync_master_clients') > 0 THEN
		SET binlog_format = STATEMENT;
		EXECUTE IMMEDIATE CONCAT('UPDATE mysql.event SET modified = modified, originator = ', found.published,
			' WHERE db = ', QUOTE(found.db), ' AND name = ', QUOTE(found.name));
	END IF;
END FOR;"

# Only ALTER EVENT reaches the scheduler's queue. The UPDATE restores what else it changes. An event for a single
# moment that has passed is not enabled, because the former primary may have run it.
RESTORE_EVENTS="SET sql_log_bin = 0, time_zone = '+00:00';
FOR found IN (SELECT *, SUBSTRING_INDEX(definer, '@', -1) AS host FROM mysql.event
	WHERE originator = $DISABLED_ON_PRIMARY AND status <> 'DISABLED'
	OR originator = $ENABLED_ON_PRIMARY AND status <> 'DISABLED' AND (status <> 'ENABLED' OR execute_at <= NOW())) DO
	EXECUTE IMMEDIATE CONCAT('ALTER DEFINER = ',
		QUOTE(LEFT(found.definer, CHAR_LENGTH(found.definer) - CHAR_LENGTH(found.host) - 1)), '@', QUOTE(found.host),
		' EVENT \`', REPLACE(found.db, '\`', '\`\`'), '\`.\`', REPLACE(found.name, '\`', '\`\`'), '\` ',
		CASE WHEN found.originator = $DISABLED_ON_PRIMARY THEN 'DISABLE'
		WHEN found.execute_at <= NOW() THEN 'DISABLE ON SLAVE' ELSE 'ENABLE' END);
	UPDATE mysql.event SET definer = found.definer, modified = found.modified, originator = found.originator,
		character_set_client = found.character_set_client, collation_connection = found.collation_connection,
		db_collation = found.db_collation WHERE db = found.db AND name = found.name;
END FOR;"

# Succeed if this node's configuration files turn the scheduler on. The server has it off from its start.
wants_scheduler() {
	"$OCF_RESKEY_binary" --defaults-file="$OCF_RESKEY_config" --print-defaults | awk -v RS=' ' '
		tolower($0) ~ /^\n?--(loose[-_])?event[-_]scheduler/ { is_on = tolower($1) ~ /scheduler(=(on|1|true))?$/ }
		END { exit !is_on }'
}

# Run the events on this node's server, which has just been promoted.
start_events() {
	local scheduler_on=''
	! wants_scheduler || scheduler_on='SET GLOBAL event_scheduler = ON'
	sql "$node" "$RESTORE_EVENTS $scheduler_on" || [ -z "$scheduler_on" ] || sql "$node" "$scheduler_on"
}
