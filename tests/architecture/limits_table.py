# SPDX-License-Identifier: GPL-2.0-or-later
"""`python -m tests.architecture.limits_table` writes docs/reference/limits.md from the constants."""

from __future__ import annotations

from importlib import import_module
from pathlib import Path

DOCUMENT = Path(__file__).resolve().parents[2] / "docs" / "reference" / "limits.md"
HEAD = """# Limits

Heartbeat limits the size of all input, so that no message or file can use up a node's memory. The limits are fixed.
This page lists those that ordinary use can reach. A number in the last column is an HTTP status.

`python -m tests.architecture.limits_table` generates this page from the constants.
"""

CLOSED, REFUSED = "disconnected", "refused"
HELD = "the oldest without a caller is dropped, else refused"

# constant below `ha`, unit, what it bounds, what happens beyond
LIMITS: dict[str, tuple[tuple[str, str, str, str], ...]] = {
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
        ("cib.core.callers.MAX_HOLD_MS", "ms", "their wait", REFUSED),
        ("lrm.model.admission.MAX_RESOURCES", "resources", "a cluster node or remote node", "more are refused"),
        ("ipc.limits.MAX_PROGRAM_LINKS", "connections", "programs on one worker", "a new one is refused"),
    ),
    "Files": (
        ("heartbeat.model.ha_cf.MAX_HA_CF_BYTES", "bytes", "ha.cf", REFUSED),
        ("heartbeat.model.ha_cf.MAX_NODES", "nodes", "ha.cf", REFUSED),
        ("heartbeat.model.ha_cf.MAX_MEDIA", "media", "ha.cf", REFUSED),
        ("haresources.model.haresources.MAX_HARESOURCES_BYTES", "bytes", "haresources", REFUSED),
        ("haresources.model.haresources.MAX_GROUPS", "groups", "haresources", REFUSED),
        ("config.form.reading.MAX_FORM_BYTES", "bytes", "a YAML configuration", REFUSED),
        ("config.form.reading.MAX_ALIASED_VALUES", "values", "what its aliases repeat", REFUSED),
        ("admin.backup.archive.MAX_BACKUP_BYTES", "bytes", "a backup of the cluster", REFUSED),
        ("runner.secrets.MAX_SECRET_BYTES", "bytes", "a secret of cibsecret", REFUSED),
        ("remote.io.key.MAX_KEY_BYTES", "bytes", "/etc/pacemaker/authkey", REFUSED),
        ("lib.environment.files.MAX_FILE_BYTES", "bytes", "an environment file", "skipped"),
        ("client.rehearsal.run.MAX_LOSSES", "cases", "sets of lost nodes in a rehearsal", REFUSED),
        ("client.source.report_archive.MAX_MEMBERS", "files", "a report that is read", REFUSED),
        ("client.source.report_archive.MAX_UNPACKED_BYTES", "bytes", "a report, unpacked", REFUSED),
    ),
    "Agents and the log": (
        ("runner.model.MAX_JOB_BYTES", "bytes", "an agent's arguments, environment and input", "the operation fails"),
        ("runner.model.MAX_OUTPUT_BYTES", "bytes", "its output, and its errors", "truncated"),
        ("lrm.model.classes.MAX_OUTPUT_LENGTH", "characters", "output in a result", "truncated"),
        ("lrm.model.classes.MAX_EXIT_REASON_LENGTH", "characters", "a resource agent's exit reason", "truncated"),
        ("stonith.io.agents.MAX_REASON_LENGTH", "characters", "a fence agent's reason", "truncated"),
        ("lrm.io.alerts.MAX_OUTPUT_BYTES", "bytes", "an alert agent's output", "truncated"),
        ("logd.model.MAX_LINE_CHARACTERS", "characters", "a line of the log", "truncated"),
        ("logd.core.logd.MAX_QUEUED_LINES", "lines", "lines queued for the log", "dropped, and counted"),
        ("logd.core.evidence.MAX_ARCHIVES", "requests", "simultaneous reports of a node", REFUSED),
    ),
    "Background checks": (
        ("toolsd.model.CHECK_TIME_LIMIT_S", "s", "a node's configuration check", "killed, and retried"),
        ("toolsd.model.TIME_LIMIT_S", "s", "a rehearsal or a drill", "killed, and retried"),
        ("toolsd.core.CPU_PERCENT", "%", "the share of a core for each of the three", "the next run waits"),
        ("client.check.shared_result.MAX_FINDINGS", "findings", "what a node shares of its check", "counted"),
    ),
    "Connections": (
        ("remote.model.frames.MAX_FRAME_BYTES", "bytes", "a remote host's message, with an agent's output", CLOSED),
        ("remote.core.proxy.router.MAX_SESSIONS", "connections", "tools on one remote host", REFUSED),
        ("gateway.core.gatewayd.MAX_SESSIONS", "connections", "programs on Pacemaker's sockets", REFUSED),
        ("gateway.core.gatewayd.MAX_UNPRIVILEGED_SESSIONS", "connections", "those not of root or hacluster", REFUSED),
        ("gateway.core.gatewayd.CIB_RING_BYTES", "bytes", "the compressed CIB, for Pacemaker up to 3.0.0", CLOSED),
        ("gateway.core.session.STALL_MS", "ms", "the wait for such a program to read a message", CLOSED),
        ("heartbeat.model.wire.line.MAX_LINE_PACKET_BYTES", "bytes", "a packet on a serial line", "dropped"),
        ("heartbeat.model.api.MAX_API_CLIENTS", "connections", "Heartbeat 3's client API", REFUSED),
        ("heartbeat.model.api.MAX_API_MESSAGE_BYTES", "bytes", "a message to it", CLOSED),
    ),
    "Applications that are watched": (
        ("apphbd.core.applications.MAX_APPLICATIONS", "applications", "a node", "refused with ENOSPC"),
        ("apphbd.core.applications.MAX_PER_USER", "applications", "a user other than root", "refused with ENOSPC"),
        ("apphbd.model.notices.MAX_NOTICE_BYTES", "bytes", "a datagram to NOTIFY_SOCKET", "dropped"),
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
