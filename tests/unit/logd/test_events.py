# SPDX-License-Identifier: GPL-2.0-or-later
"""Events on their way from a Note to the log's files and back."""

from __future__ import annotations

import msgspec
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from ha.client.source.log_lines import parse
from ha.ipc import codec
from ha.lib import recording
from ha.lib.escaping import printable
from ha.lib.log_events import NodeFenced, RecoveryDone, fields_of
from ha.lib.machine import Fired, Note
from ha.logd.model import MAX_EVENT_CHARACTERS, json_line, syslog_line, text_line
from ha.logd.msg import Record

both_forms = pytest.mark.parametrize("form", [text_line, json_line])


def record(text, event=None):
    return Record(at_ms=1, boot_ms=1, module="crmd", node="n1", pid=7, level="notice", text=text, event=event)


def test_the_stored_form_of_an_event():
    line = text_line(record("n2 is fenced", fields_of(NodeFenced("n2"))))
    assert line == '1970-01-01T00:00:00.001Z n1 crmd[7]: notice: n2 is fenced\t{"name":"node-fenced","node":"n2"}'
    assert syslog_line(record("n2 is fenced", fields_of(NodeFenced("n2"))), "daemon").endswith("n2 is fenced")


@both_forms
@settings(derandomize=True, max_examples=60, deadline=None)
@given(text=st.text(), name=st.text())
def test_an_event_arrives_with_any_text(form, text, name):
    sent = codec.decode(codec.encode(record(text, fields_of(RecoveryDone(5, "idle", True, (name,), 1)))))
    line = parse(form(sent).encode())
    assert (line.text, line.event) == (printable(text), RecoveryDone(5, "idle", True, (printable(name),), 1))


@both_forms
@pytest.mark.parametrize("lead", ["\t", "\\t", " ", "\n", '","event":'])
def test_no_text_forges_an_event(form, lead):
    written = form(record(f'agent output{lead}{{"name":"node-fenced","node":"n2"}}'))
    assert "\n" not in written
    assert parse(written.encode()).event is None


@both_forms
@pytest.mark.parametrize(
    "event",
    [
        {"name": "of-a-later-release", "x": {"y": 1}},
        {"name": "node-fenced"},
        {"name": "node-fenced", "node": b"bytes"},
        {"name": "node-fenced", "node": float("nan")},
        {"name": "node-fenced", "node": "n" * MAX_EVENT_CHARACTERS},
    ],
    ids=["unknown", "incomplete", "bytes", "nan", "long"],
)
def test_a_line_with_an_unusable_event_keeps_its_text(form, event):
    line = parse(form(record("the sentence", event)).encode())
    assert (line.text, line.event) == ("the sentence", None)


@both_forms
def test_fields_of_a_later_release_are_skipped(form):
    later = {"name": "node-fenced", "node": "n2", "devices": [{"id": "pdu"}]}
    assert parse(form(record("", later)).encode()).event == NodeFenced("n2")


def test_recordings_keep_events_and_those_without_the_field_are_read():
    header = recording.frame(recording.Header("crmd", "n1", {}))
    step = recording.Step(1, Fired("t"), [Note("notice", "fenced", NodeFenced("n2"))])
    assert list(recording.read(header + recording.frame(step)))[1] == step
    effects = ["list", ["object", "ha.machine:Note", "notice", "fenced"]]
    old = msgspec.msgpack.encode(["object", "ha.recording:Step", 1, ["object", "ha.machine:Fired", "t"], effects])
    read = list(recording.read(header + len(old).to_bytes(recording.LENGTH_BYTES) + old))
    assert read[1].effects == [Note("notice", "fenced")]
