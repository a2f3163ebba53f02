# SPDX-License-Identifier: GPL-2.0-or-later
"""Removes the cluster from this node, or from all.

No file is removed before all these nodes have stopped, their agents have found no resource running, and the backup is
on disk. This node is retired first and emptied last, so an interrupted command finds its record here.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import UTC, datetime
from itertools import count
from pathlib import Path

from ha.admin.backup import archive, saving
from ha.admin.backup.probing import on_remote_nodes
from ha.admin.backup.requests import Content, Describe, Description, Destruction, Probe, Remove, Retire, Stop, peers_of
from ha.admin.kit.cib_text import view
from ha.admin.kit.peers import on_all, on_each
from ha.admin.kit.progress import Report
from ha.admin.kit.shell import Shell
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit

FOLDER = "/var/backups/heartbeat"


class Destroy:
    def __init__(self, shell: Shell, folder: Path, timeout_s: float, *, everywhere: bool, node: str = "") -> None:
        """Find the nodes and check them. This changes nothing. The backup will go to `folder`.

        `node` takes the place of this node, except that the backup stays here.
        """
        self._shell, self._folder, self._timeout_s = shell, folder, timeout_s
        self._peers = peers = peers_of(shell, timeout_s)
        self._node = node or peers.own
        self._own = own = peers.ask(self._node, Describe(), Description)
        if everywhere and own.content and own.content.mistake:
            text = f"cannot find the other nodes: {own.content.mistake}. "
            raise ClientError(Exit.CONFIGURATION, text, "Correct that, or destroy each node by itself")
        found = saving.describe_all(shell, own) if everywhere else {own.name: own}
        self._intact = saving.contents_of(found)
        self.nodes = [name for name, each in found.items() if saving.nodes_of(each)]
        """The nodes on which there is something to remove."""
        self.remaining = [name for name in saving.nodes_of(own) if name not in found]
        self.backups = sorted(
            {path for each in found.values() if each.destruction for path in each.destruction.backups}
        )
        """Each as NODE:PATH, including those of an interrupted run."""
        self._require_stopped(self._intact)

    def run(self, report: Report) -> None:
        peers = self._peers
        if self._intact:
            self._stop()
            report(f"the cluster is stopped on {', '.join(self._intact)}")
            stopped = saving.contents_of(on_all(self._describe, self._intact))
            self._require_stopped(stopped)
            self._save(stopped, report)
            for name in sorted(stopped, key=lambda name: name != self._node):
                cluster, nodes = stopped[name].cluster, (*self.nodes, *self.remaining)
                peers.send(Retire(Destruction(name, cluster.name, cluster.layer, nodes, (*self.backups,))), [name])
        peers.send(Remove(), (name for name in self.nodes if name != self._node))
        peers.ask(self._node, Remove(), object)

    def _describe(self, name: str) -> Description:
        return saving.describe(self._shell, name, self._own)

    def _stop(self) -> None:
        quorate = [name for name, each in self._intact.items() if each.has_quorum]
        if quorate and not self.remaining:  # or the resources would move from node to node
            self._peers.ask(quorate[0], Stop(self._timeout_s, everywhere=True), object)
        self._peers.send(Stop(self._timeout_s), self._intact)

    def _require_stopped(self, contents: Mapping[str, Content]) -> None:
        found = self._peers.ask_all(dict.fromkeys(contents, Probe()), list[str])
        reasons = [f"on {name}: {text}" for name, texts in found.items() for text in texts]
        if contents and not self.remaining and not self.backups and (cib := saving.newest(contents.values()).cib):
            is_running = any(each.is_running for each in contents.values())
            reasons += on_remote_nodes(view(cib.encode()), is_running=is_running)
        if reasons:
            text = "\n".join((*reasons, "Nothing was removed, because the cluster does not stop these resources. "))
            managed = "start stopped nodes, end maintenance, and clean up failures"
            raise ClientError(Exit.UNSAFE, text, f"Stop them by hand, or let it manage them: {managed}")

    def _save(self, stopped: Mapping[str, Content], report: Report) -> None:
        others, failures = on_each(self._describe, self.remaining)
        for failure in failures.values():
            report(f"the backup lacks the files of a node that stays: {failure}")
        stamp = f"destroyed-{datetime.now(UTC):%Y%m%dT%H%M%SZ}"
        paths = (self._folder / f"{stamp}{f'_{number}' if number else ''}.backup" for number in count())
        path = next(each for each in paths if not each.exists())
        archive.write(path, saving.assembled({**stopped, **saving.contents_of(others)}))
        self.backups.append(f"{self._peers.own}:{path}")
        report(f"saved a backup: {path}")
