# SPDX-License-Identifier: GPL-2.0-or-later
"""`python -m tests.architecture.limits_table` writes docs/reference/limits.md from the constants."""

from __future__ import annotations

from importlib import import_module
from pathlib import Path

DOCUMENT = Path(__file__).resolve().parents[2] / "docs" / "reference" / "limits.md"
HEAD = """# Limits

Heartbeat limits the size of all input, so that no message or file can use up a node's memory. The limits are fixed.
The last column says what happens to input beyond a limit. "Disconnected" means that the connection is closed, and
"reconnected" that the connection between two nodes is reset and made again. A number there is an HTTP status.

`python -m tests.architecture.limits_table` generates this page from the constants.
"""

DROPPED, CLOSED, REFUSED = "dropped", "disconnected", "refused"
BROKEN_OFF = "reconnected"
HELD = "the oldest without a caller is dropped, else refused"

# constant below `ha`, unit, what it bounds, what happens beyond
LIMITS: dict[str, tuple[tuple[str, str, str, str], ...]] = {
    "Packets": (
        ("heartbeat.model.wire.fields.MAX_PACKET_BYTES", "bytes", "a packet", DROPPED),
        ("heartbeat.model.wire.line.MAX_LINE_PACKET_BYTES", "bytes", "a packet on a serial line", DROPPED),
        ("heartbeat.model.wire.fields.MAX_UNCOMPRESSED_BYTES", "bytes", "a packet, decompressed", "dropped"),
        ("heartbeat.model.wire.fields.MAX_FIELDS", "fields", "a message", DROPPED),
        ("heartbeat.model.wire.fields.MAX_NESTING", "levels", "messages in messages", DROPPED),
        ("heartbeat.core.incoming.MAX_CHUNKS_AHEAD", "chunks", "out-of-order data", "resent"),
        ("heartbeat.core.incoming.MAX_FRAME_BYTES", "bytes", "a message between two nodes", BROKEN_OFF),
        ("heartbeat.core.incoming.MAX_WAITING_BYTES", "bytes", "unfinished messages of one node", BROKEN_OFF),
        ("heartbeat.core.outgoing.MAX_QUEUED_BYTES", "bytes", "data queued for a node", BROKEN_OFF),
    ),
    "Messages through corosync": (
        ("corosync.core.send_queue.MAX_QUEUED_BYTES", "bytes", "data queued for a node", BROKEN_OFF),
        ("corosync.core.pieces.MAX_PARTIAL_BYTES", "bytes", "unfinished messages of all nodes", BROKEN_OFF),
        ("corosync.core.pieces.MAX_PARTIAL_MESSAGES", "messages", "unfinished messages of one node", BROKEN_OFF),
    ),
    "The workers' sockets": (
        ("ipc.limits.MAX_HELLO_BYTES", "bytes", "the first message", CLOSED),
        ("ipc.limits.HELLO_TIMEOUT_MS", "ms", "the wait for the first message", CLOSED),
        ("ipc.limits.MAX_FRAME_BYTES", "bytes", "a message of a worker, or to the cib", CLOSED),
        ("ipc.limits.MAX_PROGRAM_FRAME_BYTES", "bytes", "a program's message to another worker", CLOSED),
        ("ipc.limits.MAX_LINKS", "connections", "one worker", REFUSED),
        ("ipc.limits.MAX_PROGRAM_LINKS", "connections", "programs on one worker", "a new one is refused"),
        ("ipc.limits.MAX_QUEUED_BYTES", "bytes", "data queued for a worker", CLOSED),
        ("ipc.limits.MAX_PROGRAM_QUEUED_BYTES", "bytes", "data queued for a program", CLOSED),
        ("ipc.limits.MAX_DATAGRAM_BYTES", "bytes", "a beat or a record for the log", "cut by its sender, else dropped"),
        ("logd.model.MAX_LINE_CHARACTERS", "characters", "a line of the log", "cut; its length is told"),
        ("logd.core.logd.MAX_QUEUED_LINES", "lines", "lines queued for the log", "lines are dropped, and counted"),
        ("logd.core.evidence.MAX_ARCHIVES", "requests", "reports that a node makes at once", REFUSED),
        ("heartbeat.model.api.MAX_API_CLIENTS", "connections", "Heartbeat's own API", REFUSED),
        ("heartbeat.model.api.MAX_API_MESSAGE_BYTES", "bytes", "an API message", CLOSED),
        ("heartbeat.model.api.MAX_API_QUEUED_BYTES", "bytes", "data queued for an API client", CLOSED),
        ("toolsd.listener.MAX_CALLS", "commands", "toolsd at once", "runs without toolsd"),
        ("toolsd.listener.MAX_SILENT", "connections", "idle connections to toolsd", "the oldest is closed"),
        ("toolsd.request.MAX_REQUEST_BYTES", "bytes", "a command's arguments and environment", "toolsd refuses it"),
        ("rmd.io.poller.MAX_REQUEST_BYTES", "bytes", "a request of supervisorctl", CLOSED),
        ("lrm.io.systemd.bus.MAX_BUFFERED_BYTES", "bytes", "a message of the system bus", "the operation fails"),
    ),
    "Remote nodes": (
        ("remote.io.key.MAX_KEY_BYTES", "bytes", "/etc/pacemaker/authkey", REFUSED),
        ("remote.model.frames.MAX_FRAME_BYTES", "bytes", "a message of a remote host, decompressed", CLOSED),
        ("remote.model.frames.MAX_COMPRESSION_RATIO", "times", "the growth of a compressed message", CLOSED),
        ("remote.model.protocol.MAX_TAGS", "tags", "a message of a remote host", DROPPED),
        ("remote.model.protocol.MAX_ATTRIBUTES", "attributes", "one tag in it", DROPPED),
        ("remote.core.calls.MAX_EARLY_RESULTS", "results", "a monitor's results ahead of its interval", CLOSED),
        ("remote.model.channel.MAX_UNSENT_BYTES", "bytes", "data queued for a remote host", CLOSED),
        ("remote.core.session.MAX_RECURRING", "operations", "recurring operations of one resource", REFUSED),
        ("remote.core.requests.MAX_HELD_REQUESTS", "requests", "waiting while connectd reconnects", REFUSED),
        ("remote.core.proxy.router.MAX_SESSIONS", "connections", "tools on one remote host", REFUSED),
        ("remote.core.proxy.router.MAX_WAITING_REQUESTS", "requests", "their waiting requests", CLOSED),
        ("remote.core.proxy.router.MAX_WAITING_BYTES", "bytes", "their unfinished requests", CLOSED),
        ("remote.core.proxy.calls.MAX_NAME_LENGTH", "characters", "a name in a tool's request", CLOSED),
    ),
    "Applications that are watched": (
        ("apphbd.core.applications.MAX_APPLICATIONS", "applications", "a node", "refused with ENOSPC"),
        ("apphbd.core.applications.MAX_PER_USER", "applications", "a user other than root", "refused with ENOSPC"),
        ("apphbd.io.applications.MAX_CONNECTIONS", "connections", "the classic socket", REFUSED),
        ("apphbd.io.applications.MAX_CONNECTIONS_PER_USER", "connections", "one user", REFUSED),
        ("apphbd.io.applications.MAX_REQUESTS_PER_PERIOD", "requests", "one user in 50 ms", "the rest waits"),
        ("apphbd.model.applications.MAX_REQUEST_BYTES", "bytes", "a request", CLOSED),
        ("apphbd.model.notices.MAX_NOTICE_BYTES", "bytes", "a datagram to NOTIFY_SOCKET", "it is dropped"),
    ),
    "The CIB": (
        ("cib.language.limits.MAX_DOCUMENT_BYTES", "bytes", "the CIB, and XML in a request", REFUSED),
        ("cib.language.limits.MAX_TAG_BYTES", "bytes", "a tag with its attributes", REFUSED),
        ("cib.language.limits.MAX_NESTING", "levels", "elements within a section", REFUSED),
        ("cib.model.query.MAX_XPATH_LENGTH", "characters", "an XPath", REFUSED),
        ("cib.model.query.MAX_XPATH_STEPS", "steps", "its tests, axes and unions", REFUSED),
        ("cib.model.query.MAX_XPATH_HITS", "elements", "an XPath's matches", REFUSED),
        ("cib.model.acl_xpath.MAX_LEGS", "legs", "an ACL's XPath", REFUSED),
        ("cib.core.callers.MAX_WAITING", "writes", "writes queued on a node", 'refused: "try again"'),
        ("cib.core.callers.MAX_HELD", "writes", "changes that wait for a fencing", HELD),
        ("cib.core.callers.MAX_HELD_CHARACTERS", "characters", "their XML", HELD),
        ("cib.core.callers.MAX_HOLD_MS", "ms", "their wait", REFUSED),
        ("cib.core.readers.MAX_SUBSCRIBERS", "subscribers", "one node", "a new one is told nothing; logged"),
        ("lrm.model.admission.MAX_RESOURCES", "resources", "a cluster node or remote node", "more are refused"),
        ("lrm.model.admission.MAX_WAITING_TASKS", "operations", "waiting operations of one resource", REFUSED),
    ),
    "Files": (
        ("heartbeat.model.ha_cf.MAX_HA_CF_BYTES", "bytes", "ha.cf", REFUSED),
        ("heartbeat.model.ha_cf.MAX_NODES", "nodes", "ha.cf", REFUSED),
        ("heartbeat.model.ha_cf.MAX_MEDIA", "media", "ha.cf", REFUSED),
        ("heartbeat.model.directives.MAX_STONITH_PARAMETERS_BYTES", "bytes", "parameters of `stonith_host`", REFUSED),
        ("heartbeat.model.authkeys.MAX_AUTHKEYS_BYTES", "bytes", "authkeys", REFUSED),
        ("haresources.model.haresources.MAX_HARESOURCES_BYTES", "bytes", "haresources", REFUSED),
        ("haresources.model.haresources.MAX_GROUPS", "groups", "haresources", REFUSED),
        ("directives.MAX_CONFIG_BYTES", "bytes", "rmd.cf, apphbd.cf and their like", REFUSED),
        ("config.form.reading.MAX_FORM_BYTES", "bytes", "a YAML configuration", REFUSED),
        ("config.form.reading.MAX_FORM_NESTING", "levels", "lists and mappings in it", REFUSED),
        ("config.form.reading.MAX_ALIASED_VALUES", "values", "what its aliases repeat", REFUSED),
        ("admin.backup.node_files.MAX_BACKUP_BYTES", "bytes", "a backup of the cluster", REFUSED),
        ("ccm.io.credentials.MAX_CREDENTIALS_BYTES", "bytes", "a tie-breaker's credentials", REFUSED),
        ("runner.secrets.MAX_SECRET_BYTES", "bytes", "a secret of cibsecret", REFUSED),
        ("ipc.limits.MAX_PERSISTED_BYTES", "bytes", "a file of a worker's state", "the worker does not start"),
        ("cib.io.files.MAX_JOURNAL_FILE_BYTES", "bytes", "the CIB's journal", "the node has no CIB, and says why"),
        ("corosync.model.conf.MAX_COROSYNC_CONF_BYTES", "bytes", "corosync.conf", REFUSED),
        ("client.rehearsal.run.MAX_LOSSES", "cases", "sets of lost nodes in a rehearsal", REFUSED),
        ("admin.setup.invitation.MAX_TEXT_BYTES", "bytes", "an invitation", REFUSED),
        ("admin.setup.invitation.MAX_CONTENT_BYTES", "bytes", "an invitation, unpacked", REFUSED),
        ("client.source.report_archive.MAX_MEMBERS", "files", "a report that is read", REFUSED),
        ("client.source.report_archive.MAX_UNPACKED_BYTES", "bytes", "a report, unpacked", REFUSED),
    ),
    "The HTTP API": (
        ("mgmtd.security.limits.MAX_BODY_BYTES", "bytes", "a body for an admin's route", "413"),
        ("mgmtd.security.limits.MAX_SMALL_BODY_BYTES", "bytes", "any other body", "413"),
        ("mgmtd.security.limits.BODY_TIMEOUT_S", "s", "the wait for a body", "408"),
        ("mgmtd.security.limits.MAX_HEADER_BYTES", "bytes", "unfinished headers", "400"),
        ("mgmtd.security.limits.HEADER_TIMEOUT_S", "s", "the wait for headers", CLOSED),
        ("mgmtd.security.limits.MAX_CONNECTIONS", "connections", "one mgmtd", "an old one is closed"),
        ("mgmtd.security.limits.REQUEST_BURST", "requests", "a burst of one token, or address without token", "429"),
        ("mgmtd.security.limits.REQUESTS_PER_SECOND", "a second", "its further requests, except /health", "429"),
        ("mgmtd.security.limits.FAILED_LOGIN_BURST", "tokens", "a burst of wrong tokens from one address", "429"),
        ("mgmtd.security.limits.FAILED_LOGINS_PER_SECOND", "a second", "its further wrong tokens", "429"),
        ("mgmtd.security.limits.MAX_STREAMS", "streams", "one mgmtd", "429"),
        ("mgmtd.security.limits.MAX_STREAMS_PER_TOKEN", "streams", "one token", "429"),
        ("mgmtd.security.limits.MAX_SESSIONS_PER_TOKEN", "sessions", "one token", "the oldest ends"),
        ("mgmtd.security.limits.SESSION_LIFETIME_S", "s", "a session", "401"),
        ("client.tokens.MAX_TOKENS", "tokens", "a cluster", REFUSED),
    ),
    "Agents": (
        ("runner.model.MAX_JOB_BYTES", "bytes", "an agent's arguments, environment and input", "the operation fails"),
        ("environment.files.MAX_FILE_BYTES", "bytes", "an environment file", "skipped"),
        ("runner.model.MAX_OUTPUT_BYTES", "bytes", "its output, and its errors", "truncated"),
        ("lrm.model.classes.MAX_OUTPUT_LENGTH", "characters", "output in a result", "truncated"),
        ("lrm.model.classes.MAX_EXIT_REASON_LENGTH", "characters", "a resource agent's exit reason", "truncated"),
        ("lrm.io.agents.MAX_METADATA_BYTES", "bytes", "a resource agent's meta-data", "truncated"),
        ("stonith.io.agents.MAX_METADATA_BYTES", "bytes", "a fence agent's metadata", "truncated"),
        ("stonith.io.agents.MAX_REASON_LENGTH", "characters", "a fence agent's reason", "truncated"),
        ("lrm.io.alerts.MAX_OUTPUT_BYTES", "bytes", "an alert agent's output", "truncated"),
    ),
}


def amount(value: int, unit: str) -> str:
    for size, name in ((2**30, "GiB"), (2**20, "MiB"), (2**10, "KiB")):
        if unit == "bytes" and value % size == 0:
            return f"{value // size} {name}"
    return f"{value:,} {unit}"


def document() -> str:
    lines = [HEAD]
    for title, limits in LIMITS.items():
        lines.append(f"\n## {title}\n\n| Input | Limit | Beyond it |\n|---|---|---|\n")
        for constant, unit, what, beyond in limits:
            module, _, name = constant.rpartition(".")
            value = getattr(import_module(f"ha.{module}"), name)
            lines.append(f"| {what} | {amount(value, unit)} | {beyond} |\n")
    return "".join(lines)


if __name__ == "__main__":
    DOCUMENT.write_text(document())
