# SPDX-License-Identifier: GPL-2.0-or-later
"""PostgreSQL's programs other than psql. Each gets the agent's call and its arguments, and returns its output."""

import itertools
import math
import re
import shlex

from ha.postgresql.control import LIMITS
from tests.unit.postgresql.fake.host import DATA, RECORD_BYTES, STANDBY_SIGNAL, Record, lsn_text
from tests.unit.postgresql.fake.postmaster import Postmaster


class Exit(Exception):
    """A program fails with this exit code and message."""


def _check_files(host):
    if host.has_syntax_error:
        raise Exit(1, 'syntax error in file "postgresql.conf"')


def _check_stopped(host):
    if host.processes():
        raise Exit(1, "error: pre-existing shared memory block is still in use")


def _options(words):
    return dict(word[2:].split("=", 1) for word in words if word.startswith("--") and "=" in word)


def pg_ctl(call, _start, *arguments):
    host, flags = call.host, dict(itertools.pairwise(arguments))
    _check_files(host)
    _check_stopped(host)
    server = host.postmaster = Postmaster(call.world, host, _options(shlex.split(flags["-o"])))
    call.midway()
    call.wait(lambda: server.phase != "starting" or not host.postmaster, int(flags["-t"]))
    if server.phase == "starting":
        raise Exit(1, "pg_ctl: server did not start in time" if host.postmaster else "pg_ctl: could not start server")
    return ""


def perl(_call, *_arguments):
    return ""


def postgres(call, mode, name, *arguments):
    host = call.host
    _check_files(host)
    if mode == "-C":
        return host.configured()[name][0]
    assert mode == "--single"
    _check_stopped(host)
    if STANDBY_SIGNAL in host.files:
        raise Exit(1, "standby mode is not supported by single-user servers")
    assert not host.is_inconsistent
    host.state = "in production"
    call.midway()
    host.wal.append(Record(call.world.serial(), host.wal[-1].timeline, "checkpoint"))
    host.state = "shut down"
    host.record_checkpoint(math.inf if "wal_keep_size" in _options(arguments) else None)
    return ""


def pg_controldata(call, _data):
    host = call.host
    fields = {
        "Database system identifier": host.system,
        "Database cluster state": host.state,
        "Latest checkpoint location": lsn_text(host.checkpoint * RECORD_BYTES),
        "Latest checkpoint's TimeLineID": host.wal[host.checkpoint].timeline,
        "Bytes per WAL segment": 1 << 24,
        **{label: host.limits[name] for name, label in LIMITS.items()},
    }
    return "".join(f"{label}:   {value}\n" for label, value in fields.items())


def pg_isready(call, *arguments):
    server = call.host.postmaster
    if server and not call.wait(lambda: not server.is_frozen, int(arguments[-1])):
        raise Exit(2, "no response")
    if not server or server.phase != "ready":
        raise Exit(1 if server else 2, "rejecting connections")
    return ""


def pg_rewind(call, _target, _data, _source, connection, *dry_run):
    host, source = call.host, call.world[re.match(r"host=(\S+)", connection)[1]]
    _check_stopped(host)
    if not (source.is_primary and source.postmaster.admits_peer(host)) or source.has_no_free_connection:
        raise Exit(1, "pg_rewind: error: connection to server failed")
    if host.state != "shut down" or host.system != source.system:
        raise Exit(1, "pg_rewind: error: the target is not shut down cleanly, or is from another system")
    # It compares the timelines of the control files, and sees no need for a rewind if they are the same.
    if source.wal[source.checkpoint].timeline == host.wal[host.checkpoint].timeline:
        return ""
    shared = [index for index, each in enumerate(host.wal) if each.kind == "checkpoint" and source.has(index, each)]
    if host.oldest > shared[-1]:
        raise Exit(1, "pg_rewind: error: could not open file")
    end = call.world.now + host.rewind_s
    host.is_inconsistent |= not dry_run
    call.midway()
    call.wait(lambda: call.world.now >= end)
    if dry_run:
        return ""
    if host.unwritable_file or host.is_disk_full:
        raise Exit(1, "pg_rewind: error: could not open target file")
    host.take_data_of(source)
    host.files[f"{DATA}/backup_label"] = "BACKUP METHOD: pg_rewind\n"
    host.needs_stream = True
    return ""


PROGRAMS = {each.__name__: each for each in (pg_ctl, perl, postgres, pg_controldata, pg_isready, pg_rewind)}
