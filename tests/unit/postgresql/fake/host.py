# SPDX-License-Identifier: GPL-2.0-or-later
"""What a node has apart from its running server: files, WAL, the control file, settings and faults."""

import math
import re
from typing import NamedTuple

from ha.postgresql.control import LIMITS
from ha.postgresql.settings import CONFIRMERS, RECOVERY_TARGETS, SOURCE

DATA, CONFIG = "/data/main", "/config"
ROLE_FILE = f"{CONFIG}/conf.d/zz-heartbeat-role.conf"
STANDBY_SIGNAL, PID_FILE, RESTORE_SCRIPT = f"{DATA}/standby.signal", f"{DATA}/postmaster.pid", "/run/restore"
RECORD_BYTES = 256
DEFAULTS = {
    **dict.fromkeys((SOURCE, CONFIRMERS, "restore_command", "primary_slot_name", *RECOVERY_TARGETS), ""),
    **dict.fromkeys(LIMITS, "100"),
    "synchronous_commit": "on",
    "fsync": "on",
    "port": "5432",
}


class Record(NamedTuple):
    """A WAL record. Its LSN is its index in the WAL, times RECORD_BYTES."""

    serial: int
    timeline: int
    kind: str
    limits: dict | None = None


def lsn_text(lsn):
    return f"0/{lsn:X}"


def history_file(timeline):
    return f"{DATA}/pg_wal/{timeline:08X}.history"


class Host:
    def __init__(self, name):
        self.name, self.is_on, self.postmaster = name, True, None
        self.files = {f"{DATA}/PG_VERSION": "15", STANDBY_SIGNAL: "", ROLE_FILE: ""}
        self.conf, self.altered = {}, {}
        """The operator's settings in postgresql.conf, and those of ALTER SYSTEM."""
        self.set_aside = None
        """The latter, while a rewind has moved their file."""
        self.slots = set()
        self.orphans = set()
        """The processes that have outlived their postmaster."""

        self.wal = [Record(0, 1, "checkpoint")]
        self.system, self.state, self.checkpoint = "7001", "shut down", 0
        self.oldest, self.kept_records = 0, math.inf
        """The index of the first record that is still on disk, and how many a checkpoint leaves before itself."""
        self.is_inconsistent = False
        """A rewind has not ended."""
        self.limits = dict.fromkeys(LIMITS, 100)
        self.needs_stream = False
        """The server admits no login until it gets later WAL: after a rewind, or with over 64 subtransactions."""
        self.ready, self.kept = {}, set()
        """The WAL files that wait for the archiver, with their times, and those in the folder `unarchived`."""
        self.is_archiving = False
        """The agent's program for the latter runs."""
        self.undone = set()
        """The kept WAL files that reach beyond the end of their timeline. Tests set this."""
        self.saved_wal = []
        """The records that rewinds have kept."""
        self.end_faults()

    def end_faults(self):
        self.recovery_s = self.checkpoint_s = 0
        """How long a start takes to replay the server's own WAL, and how long a checkpoint takes."""
        self.is_cut = False
        """The port of the server is unreachable in both directions. The cluster still reaches the node."""
        self.stalled_until = 0
        """Until this time, the replica stays connected, but no WAL arrives."""
        self.refuses_agent = self.refuses_peers = self.has_no_free_connection = self.rejects_queries = False
        self.refuses_replication = False
        """pg_hba.conf admits the peers' queries, but lacks the line for their replication."""
        self.unwritable_file, self.rewind_s = "", 0
        self.is_disk_full = self.is_run_full = False
        self.has_syntax_error = self.archiver_hangs = self.restore_hangs = False

    def configured(self):
        """Return the value and the origin of each setting in the files."""
        settings = {name: (value, "default") for name, value in DEFAULTS.items()}
        role = dict(re.findall(r"(?m)^(\S+) = '(.*)'$", self.files[ROLE_FILE]))
        sources = {
            f"{CONFIG}/postgresql.conf": self.conf,
            ROLE_FILE: role,
            f"{DATA}/postgresql.auto.conf": self.altered,
        }
        for origin, values in sources.items():
            settings.update((name, (value, origin)) for name, value in values.items())
        return settings

    def alter_system(self, **settings):
        self.altered.update(settings)
        if self.postmaster:
            self.postmaster.must_reload = True

    def histories(self):
        return {path: text for path, text in self.files.items() if path.endswith(".history")}

    def newest_timeline(self):
        return max((int(path[-16:-8], 16) for path in self.histories()), default=1)

    def has(self, index, record):
        return index < len(self.wal) and self.wal[index] == record

    def has_all_of(self, other):
        return self.has(len(other.wal) - 1, other.wal[-1])

    def record_checkpoint(self, kept_records=None):
        """Make the last record the checkpoint, which removes older WAL."""
        self.checkpoint = len(self.wal) - 1
        self.oldest = max(self.oldest, self.checkpoint - (kept_records or self.kept_records))

    def take_data_of(self, source):
        """Replace the data by that of a running server, as pg_basebackup and pg_rewind do."""
        self.files = {path: text for path, text in self.files.items() if not path.startswith(f"{DATA}/")}
        self.files |= {f"{DATA}/PG_VERSION": "15", **source.histories()}
        self.wal, self.checkpoint, self.limits = list(source.wal), source.checkpoint, dict(source.limits)
        self.system, self.state, self.altered = source.system, "in archive recovery", dict(source.altered)
        self.oldest, self.is_inconsistent = source.oldest, False

    @property
    def is_primary(self):
        return bool(self.postmaster and self.postmaster.is_primary)

    def processes(self):
        return self.orphans | ({self.postmaster.pid, self.postmaster.child} if self.postmaster else set())

    def crash(self, *, leaves_orphan=False):
        """End the postmaster without a shutdown. Its pid file stays."""
        if self.postmaster and leaves_orphan:
            self.orphans.add(self.postmaster.child)
        self.postmaster = None

    def power_off(self):
        self.is_on, self.postmaster, self.orphans, self.is_archiving = False, None, set(), False
        self.files = {path: text for path, text in self.files.items() if not path.startswith("/run/")}
