# SPDX-License-Identifier: GPL-2.0-or-later
"""The real sbd resets a frozen node before its service starts elsewhere. The setup is that of docs/howto/sbd.md.

Both nodes are QEMU guests, the only place where sbd may run.
"""

from __future__ import annotations

import json
import re
from pathlib import Path

from tests.documents import is_shown_by
from tests.real.support.guest import debian, sbd_cluster
from tests.real.support.guest.group import ADDRESSES, COMMAND_TIMEOUT_S
from tests.real.support.guest.sbd_cluster import history
from tests.real.support.recipes import Reader, section

NODES = ("n1", "n2")
DISK = "/dev/vda"
CREATE = "ha cluster init shop --directive 'deadtime 5' " + " ".join(f"--node {n}={ADDRESSES[n]}" for n in NODES)
AWAIT_BOTH = "until ha status | grep '2 of 2 nodes online, with quorum, DC n'; do sleep 2; done"
ADD_SERVICE = "ha resource create shop ocf:lab:shop && ha constraint location shop n2 100"


def test_sbd_resets_a_frozen_node_before_its_service_starts_elsewhere(tmp_path: Path) -> None:
    settings, commands = section("sbd.md", "Set up", "Surviving the loss of the disk")
    (add_device, _), (drill, shown) = commands.session
    with sbd_cluster.booted(tmp_path, debian.with_sbd(tmp_path), NODES) as guests:
        n1, n2 = guests.guests.values()

        def await_history(*events):
            n1.await_condition(lambda: len(history(guests)) >= len(events), events[-1], COMMAND_TIMEOUT_S)
            assert history(guests) == list(events)

        guests.run_on_all("systemd-tmpfiles --create; systemctl start ssh")
        guests.run("n1", f"{CREATE} && sbd -d {DISK} create")
        guests.run("n2", "ha cluster join --from n1")
        Reader(list(NODES), guests.run, {"text": ">/etc/default/sbd"}, {"/dev/disk/by-id/DISK": DISK}).follow(
            [settings]
        )
        guests.run("n1", "systemctl daemon-reload")  # n2 does not, so it starts without sbd
        guests.run_on_all("systemctl start heartbeat")
        guests.run("n1", f"{AWAIT_BOTH}; {add_device} && {ADD_SERVICE}")
        await_history("n1 start")
        assert "no sbd daemon on n2" in guests.run("n1", "ha fencing status; true")

        guests.run("n2", "echo n2 >/etc/ha.d/nodeinfo && hostname n2.example.org")  # -n keeps sbd on the slot n2
        guests.run("n2", "systemctl daemon-reload && systemctl restart heartbeat")
        await_history("n1 start", "n1 stop", "n2 start")
        assert is_shown_by(shown, guests.run("n1", drill))
        slots = json.loads(guests.run("n1", "ha fencing status --output-as json"))["sbd_slots"]
        assert {node: slot["name"] for node, slot in slots.items()} == {"n1": "n1", "n2": "n2"}

        guests.start("n2", "systemctl freeze heartbeat")
        await_history("n1 start", "n1 stop", "n2 start", "n1 start")
        recovered_at = max(at for at, mark in n1.marks if mark == "start")
        assert 0 < n2.ended_at < recovered_at
        assert not n2.powered_off()
        assert re.search(r"n2 +reboot .*disk", guests.run("n1", "ha fencing history"))
