# SPDX-License-Identifier: GPL-2.0-or-later
"""A running server. Each tick lets it reload, replay, stream, archive, be promoted and shut down."""

import functools
import math
import re
import signal
import subprocess

from ha.postgresql.control import LIMITS
from ha.postgresql.settings import CONFIRMERS, SOURCE
from tests.unit.postgresql.fake.host import (
    DATA,
    PID_FILE,
    RECORD_BYTES,
    RESTORE_SCRIPT,
    STANDBY_SIGNAL,
    Record,
    history_file,
    lsn_text,
)

SEGMENT = "000000010000000000000001"


@functools.cache
def _limit_in_script(script, file):
    """Run the agent's script, with a `timeout` that only prints its limit."""
    command = ["sh", "-c", f"timeout() {{ echo $2; }}\n{script}", "sh", file]
    return int(subprocess.run(command, capture_output=True, text=True, check=False).stdout or 0)


class Postmaster:
    def __init__(self, world, host, options):
        assert not host.is_inconsistent, f"{host.name} starts with the data of an interrupted rewind"
        self.world, self.host, self.options = world, host, options
        self.pid, self.child, self.start_time = world.serial(), world.serial(), f"{world.now:.6f}"
        self.limits = {name: int(options.get(name, host.configured()[name][0])) for name in LIMITS}
        self.is_primary = self.is_promoting = self.is_promoted_by_hand = False
        self.is_frozen = self.must_reload = False
        """A frozen postmaster admits no login and handles no signal. Its children go on."""
        self.is_paused = self.has_blocking_reader = False
        self.replayed = host.checkpoint + 1
        """The number of records that are replayed."""
        self.consistent_at = len(host.wal) if host.state == "in production" else self.replayed
        self.busy_until = world.now + host.recovery_s + self._restore_delay(SEGMENT)
        self.source, self.wanted_source = None, ""
        """The server to which the WAL receiver is connected, and the node that primary_conninfo names."""
        self.is_diverged = self.has_asked_for_wal = self.has_half_record = False
        self.waiting = []
        """The commits that wait for a replica, as their indexes in the WAL and their times."""
        self.stop_at = None
        self._reload()
        self._enter("starting")
        if STANDBY_SIGNAL not in host.files:
            self.replayed, self.is_promoted_by_hand = len(host.wal), True
            self._become_primary(host.wal[-1].timeline)
        elif host.state != "in production":
            host.state = "in archive recovery"

    # What others see -------------------------------------------------------------------------------------------------

    def setting(self, name):
        return self.settings.get(name, (None,))[0]

    @property
    def timeline(self):
        return self.host.wal[self.replayed - 1].timeline

    @property
    def lsn(self):
        """The position of IDENTIFY_SYSTEM. It has WAL that is not replayed only if this process has received that."""
        if self.has_asked_for_wal and self.host.wal[-1].timeline == self.timeline:
            return len(self.host.wal) * RECORD_BYTES + self.has_half_record * RECORD_BYTES // 2
        return self.replayed * RECORD_BYTES

    @property
    def is_streaming(self):
        return bool(self.source) and not self.is_diverged

    @property
    def is_at_end(self):
        return self.replayed == len(self.host.wal) and not self.is_paused and self.world.now >= self.busy_until

    def followers(self):
        return [host for host in self.world.hosts.values() if host.postmaster and host.postmaster.source is self]

    def is_confirmer(self, host):
        return self.is_primary and (self.setting(CONFIRMERS) == "*" or host.name in self.setting(CONFIRMERS))

    def admits_peer(self, host):
        is_reached = not (self.is_frozen or self.host.is_cut or host.is_cut)
        return is_reached and self.phase == "ready" and not self.host.refuses_peers

    # What others order -----------------------------------------------------------------------------------------------

    def receive(self, number):
        if number == signal.SIGKILL:
            self.host.crash(leaves_orphan=True)
        elif number == signal.SIGHUP:
            self.must_reload = True
        elif self.is_frozen:
            return
        elif number == signal.SIGQUIT:
            self.host.crash(leaves_orphan=self.host.archiver_hangs)
        elif self.phase != "stopping":
            self.stop_at, self.waiting, self.source = self.world.now + self.host.checkpoint_s, [], None
            self._enter("stopping")

    def write(self, kind, timeline=None, limits=None):
        self.host.wal.append(Record(self.world.serial(), timeline or self.timeline, kind, limits))
        self.replayed = len(self.host.wal)
        if kind == "checkpoint":
            self.host.record_checkpoint()

    def resume(self):
        self.is_paused = False
        if self._lacks_limit():
            self.host.crash()

    def promote(self, *, by_hand):
        if not (self.is_primary or self.is_promoting):
            self.is_promoting, self.is_promoted_by_hand, self.source = True, by_hand, None
            delay_s = self._restore_delay(history_file(self.host.newest_timeline() + 1))
            self.busy_until = max(self.busy_until, self.world.now + delay_s)
            self.resume()

    # Time ------------------------------------------------------------------------------------------------------------

    def tick(self):
        if self.must_reload and not self.is_frozen and not self.host.has_syntax_error:
            self._reload()
        if self.is_primary:
            self._archive()
        elif self.phase != "stopping":
            self._recover()
        if self.phase == "stopping" and self.world.now >= self.stop_at:
            self._shut_down()

    def _enter(self, phase):
        self.phase = phase
        self.host.files[PID_FILE] = f"{self.pid}\n{DATA}\n\n\n\n\n\n{phase}\n"

    def _reload(self):
        fixed = {name: (str(value), "configuration file") for name, value in self.limits.items()}
        forced = {name: (value, "command line") for name, value in self.options.items()}
        self.settings, self.must_reload = self.host.configured() | fixed | forced, False
        match = re.match(r"host=(\S+)", self.setting(SOURCE))
        if (wanted := match[1] if match else "") != self.wanted_source:
            self.wanted_source, self.source = wanted, None

    def _lacks_limit(self):
        return any(value > self.limits[name] for name, value in self.host.limits.items())

    def _restore_limit(self, file):
        """Return the time limit of the operator's restore_command for a file, or 0 if the server does not call it."""
        if RESTORE_SCRIPT not in self.options.get("restore_command", ""):
            return math.inf if self.host.configured()["restore_command"][0] else 0
        return _limit_in_script(self.host.files.get(RESTORE_SCRIPT, ""), file.rpartition("/")[2])

    def _restore_delay(self, file):
        return self._restore_limit(file) if self.host.restore_hangs else 0

    def _recover(self):
        if not self.is_promoting:
            self._stream()
        if self.world.now < self.busy_until:
            if self.phase == "starting" and self.host.state != "in production":
                self._open()
            return
        self._replay()
        if self.phase == "starting":
            self._open()
        if self.is_promoting and self.is_at_end and self.host.postmaster:
            self._begin_timeline()

    def _open(self):
        if self._lacks_limit():
            self.host.crash()
        elif self.replayed >= self.consistent_at:
            self.host.state = "in archive recovery"
            if not self.host.needs_stream:
                self._enter("ready")

    def _replay(self):
        host = self.host
        while self.replayed < len(host.wal) and not self.is_paused:
            record = host.wal[self.replayed]
            if self.has_blocking_reader and record.kind == "commit":
                return
            if record.limits:
                host.limits = dict(record.limits)
                if self._lacks_limit():
                    self.is_paused = True
                    return
            if record.kind == "checkpoint":
                host.checkpoint = self.replayed
            self.replayed += 1

    def _stream(self):
        host, source = self.host, self.source
        if source and (source.host.postmaster is not source or host.is_cut or source.host.is_cut):
            self.source = None
        if not self.source and self.wanted_source and self.is_at_end:
            self._connect(self.world[self.wanted_source].postmaster)
        if not (source := self.source):
            return
        self.is_diverged = not (source.host.has_all_of(host) or host.has_all_of(source.host))
        if self.is_diverged or self.world.now < host.stalled_until or host.is_disk_full:
            return
        if source.timeline != host.wal[-1].timeline:
            host.files = source.host.histories() | host.files
        # A replica passes on only what its own position shows, and asks for the next timeline at the end of its replay.
        offered = source.host.wal[len(host.wal) : source.lsn // RECORD_BYTES]
        timeline = (offered[0] if offered and self.is_at_end else host.wal[-1]).timeline
        if received := [each for each in offered if each.timeline == timeline]:
            host.wal += received
            host.needs_stream = self.has_half_record = False
        self.has_half_record |= source.has_half_record and len(host.wal) == len(source.host.wal)

    def _connect(self, source):
        self.has_asked_for_wal = True
        if not (source and source is not self and source.admits_peer(self.host)) or source.host.refuses_replication:
            return
        if source.host.oldest > len(self.host.wal):
            return
        slot = self.setting("primary_slot_name")
        if source.host.system == self.host.system and source.timeline >= self.timeline:
            self.source = source if not slot or slot in source.host.slots else None

    def _begin_timeline(self):
        """The history file is a copy of its parent's, which comes from the archive if that has it."""
        host, parent = self.host, self.timeline
        known, archived = host.histories(), self.world.archive.items()
        if not host.restore_hangs:
            known |= {file: text for file, text in archived if file.endswith(".history") and self._restore_limit(file)}
        timeline = host.newest_timeline() + 1
        while history_file(timeline) in known:
            timeline += 1
        line = f"{parent}\t{lsn_text(len(host.wal) * RECORD_BYTES)}\tno recovery target specified\n"
        host.files[history_file(timeline)] = f"{known.get(history_file(parent), '')}\n{line}"
        del host.files[STANDBY_SIGNAL]
        self._become_primary(timeline)
        if self.world.has_archive:
            host.ready[history_file(timeline)] = self.world.now
        self.world.on_promotion(host)

    def _become_primary(self, timeline):
        self.is_primary, self.is_promoting, self.has_half_record = True, False, False
        self.host.state, self.host.limits, self.host.needs_stream = "in production", dict(self.limits), False
        self.write("end of recovery", timeline)
        self.write("parameters", limits=self.limits)
        self._enter("ready")

    def _archive(self):
        host = self.host
        if host.ready and not host.archiver_hangs:
            self.world.archive |= {name: host.files.get(name, "") for name in host.ready}
            host.ready = {}

    def _shut_down(self):
        """A primary writes a checkpoint, and then waits for its archiver and for each connected replica."""
        host = self.host
        if not self.is_primary:
            host.state = "shut down in recovery" if host.state != "in production" else host.state
        elif host.state != "shut down":
            self.write("checkpoint")
            host.state = "shut down"
            if self.world.has_archive:
                host.ready[f"segment {self.world.serial()}"] = self.world.now
        if self.is_frozen or (self.is_primary and host.ready):
            return
        if not self.is_primary or all(len(each.wal) >= len(host.wal) for each in self.followers()):
            host.postmaster = None
            host.files.pop(PID_FILE, None)
