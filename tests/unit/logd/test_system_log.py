# SPDX-License-Identifier: GPL-2.0-or-later
"""Which lines the journal and syslog get, and in which form."""

from __future__ import annotations

import socket

import pytest
from msgspec.structs import replace

from ha.lib.log_events import DcElected, NodeDead, OperationFinished, WorkerReady, fields_of
from ha.logd.daemon import targets
from ha.logd.io.outlets import Syslog
from ha.logd.io.settings import read_settings
from ha.logd.model import Settings, Written, read_ha_cf, system_log_line
from ha.logd.msg import Record
from ha.lrm.model.classes import Surroundings, call
from ha.lrm.msg import Resource
from ha.root import Root

DEFAULT = Settings(facility="daemon", is_facility_default=True)


def record(level="info", event=None, text="text", **more):
    fields = event and fields_of(event)
    return Record(at_ms=1, boot_ms=1, module="crmd", node="n1", pid=7, level=level, text=text, event=fields, **more)


def finished(operation, interval_ms=0, rc=0):
    return OperationFinished("web", operation, interval_ms, "done", rc, 5)


@pytest.mark.parametrize(
    ("line", "wanted"),
    [
        (record(), None),
        (record(event=WorkerReady("cib", 1)), None),
        (record(event=finished("monitor", rc=7)), None),
        (record(event=finished("monitor", 1000)), None),
        (record(event=finished("notify")), None),
        (record(event=finished("monitor", 1000, rc=7)), "<29>ha-crmd[7]: notice: [operation-finished] text"),
        (record(event=finished("stop")), "<29>ha-crmd[7]: notice: [operation-finished] text"),
        (record(event=DcElected(2)), "<29>ha-crmd[7]: notice: [dc-elected] text"),
        (record("warning", NodeDead("n2", True, False)), "<28>ha-crmd[7]: warning: [node-dead] text"),
        (record("error", is_in_journal=True), None),
    ],
)
def test_by_default_syslog_gets_events_and_no_routine(line, wanted):
    assert system_log_line(line, DEFAULT) == wanted


def test_an_explicit_facility_gets_every_line():
    settings = read_ha_cf("logfacility local0\n", "ha.cf", DEFAULT)
    assert system_log_line(record(is_in_journal=True), settings) == "<134>ha-crmd[7]: info: text"
    assert read_ha_cf("logfacility none\n", "ha.cf", DEFAULT).facility == ""


def test_the_journal_gets_the_event_as_a_field_that_no_text_can_forge():
    entry = system_log_line(record("notice", DcElected(2), "a\nHA_EVENT=x"), replace(DEFAULT, has_journal=True))
    fields = dict(line.split("=", 1) for line in entry.splitlines())
    assert len(entry.splitlines()) == len(fields)
    assert (fields["HA_EVENT"], fields["PRIORITY"], fields["SYSLOG_IDENTIFIER"]) == ("dc-elected", "5", "ha-crmd")


def test_a_node_with_its_own_root_has_no_syslog_by_default(short_path):
    root = Root.choose(short_path)
    assert "syslog" not in targets(root, read_settings(root))


def test_an_absent_syslog_is_an_error_only_if_it_was_asked_for(short_path):
    assert Syslog(short_path / "log", may_be_absent=True).write(("line",)) == Written()
    with pytest.raises(FileNotFoundError):
        Syslog(short_path / "log").write(("line",))


def test_a_syslog_that_does_not_read_fails_the_write(short_path):
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as stuck:
        stuck.bind(str(short_path / "log"))
        with pytest.raises(TimeoutError):
            Syslog(short_path / "log", may_be_absent=True).write(("line",) * 100_000)


@pytest.mark.parametrize(
    ("interval", "configured", "facility"),
    [
        ("0", {}, "daemon"),
        ("1000", {}, ""),
        ("1000", {"PCMK_logfacility": "daemon"}, "daemon"),
        ("1000", {"HA_LOGFACILITY": "local3"}, "local3"),
        ("1000", {"HA_debug": "1"}, "daemon"),
    ],
)
def test_recurring_monitors_log_to_syslog_only_on_request(interval, configured, facility):
    around = Surroundings({"HA_LOGFACILITY": "daemon", **configured})
    how = call(Resource("web", "ocf", "Dummy", "heartbeat"), "monitor", {}, {"interval": interval}, around)
    assert how.environment["HA_LOGFACILITY"] == facility
