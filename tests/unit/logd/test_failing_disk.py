# SPDX-License-Identifier: GPL-2.0-or-later
"""A failing disk is named in the other nodes' logs, also if it holds this node's log."""

from __future__ import annotations

from pathlib import Path

from ha.ipc.disk_files import read_faults
from ha.ipc.disks import DiskFault
from ha.lib.log_events import DiskFailed, fields_of
from ha.lib.machine import Everyone, Execute, Local, Received, Remote, Send
from ha.logd.core.logd import build
from ha.logd.io.outlets import File, Outlets
from ha.logd.model import Settings, Write
from ha.logd.msg import Record
from ha.root import Root
from ha.shell.loop import Loop

EVENT = fields_of(DiskFailed("/state", "No space"))
FAULT = Record(at_ms=0, boot_ms=0, module="ccm", node="n1", pid=1, level="critical", text="it is full", event=EVENT)


def effects_on(node, sender):
    return build(node=node, pid=9, settings=Settings()).step(Received(sender, FAULT), 0)


def test_the_line_reaches_every_other_log_once():
    assert Send(Everyone("logd"), FAULT) in effects_on("n1", Local("ccm"))
    assert effects_on("n1", Remote("n1", "logd")) == []
    _, write = effects_on("n2", Remote("n1", "logd"))
    assert isinstance(write, Execute) and write.request.lines[0].endswith("critical: from n1: it is full")


def test_a_log_that_cannot_be_written_is_a_fault_of_the_node(tmp_path_factory):
    root = Root(str(tmp_path_factory.mktemp("n")))
    root.run_dir.mkdir(parents=True)
    loop, outlets = Loop("logd", root), Outlets({"log": File(Path("/dev/full"), 0o600)})
    outlets.open(loop)
    outlets.execute("log", Write("log", ("a line",)))
    while not loop.events:
        loop.poll(loop.now() + 100)
    loop.close()
    assert read_faults(root) == (DiskFault("/dev/full", "No space left on device", "logd"),)
