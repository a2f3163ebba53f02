# SPDX-License-Identifier: GPL-2.0-or-later
"""Brings a pair on corosync to the moment of a key rotation at which a power cut does most harm."""

from __future__ import annotations

import json

from tests.lab.hosts import wait_until
from tests.machines.cluster import TIMEOUT_S, Cluster

KEY_FILE = "/etc/corosync/authkey"
REMOTE_SHELL = """#!/bin/sh
test -e /run/peer-lost && exit 255
request=$(cat)
printf '%s\\n' "$request" | ssh -o BatchMode=yes "$@" >/run/answer || exit
case $request in *'"OfferKey"'*) touch /run/peer-lost; exit 255 ;; esac
cat /run/answer
"""


def stored_keys(cluster: Cluster) -> set[bytes]:
    return {cluster[name].path(KEY_FILE).read_bytes() for name in cluster.nodes}


def interrupt_rotation(cluster: Cluster, coordinator: str) -> None:
    """Run a rotation in which the peer stores the new key, and its answer is lost. Cut one node's power right after."""
    cluster[coordinator].write("/root/losing-ssh", REMOTE_SHELL, 0o755)
    cluster.run(coordinator, "HA_SSH=/root/losing-ssh ha keys rotate; test $? = 69 && rm /run/peer-lost")
    assert len(stored_keys(cluster)) == 2


def await_locked_out(cluster: Cluster, name: str) -> None:
    """Wait until a node that has booted with the wrong key reports that it has no quorum."""

    def lacks_quorum() -> bool:
        status = json.loads(cluster[name].run("ha status --output-as json", check=False).stdout or "{}")
        return any("no quorum" in each["text"] for each in status.get("problems", ()))

    cluster[name].await_boot()
    wait_until(lacks_quorum, TIMEOUT_S, every=1, what=f"{name} has no quorum")
