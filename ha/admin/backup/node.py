# SPDX-License-Identifier: GPL-2.0-or-later
"""Serves the requests of backup, restore and destroy on one node.

A restore and a destruction each leave a record before they change a file, so that the next run can continue.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterable
from pathlib import Path

import msgspec
from lxml import etree
from msgspec.structs import replace

from ha import node_config
from ha.admin import starting
from ha.admin.backup import addresses, occupancy, probing, removing, requests, stored_state
from ha.admin.backup.archive import Shared
from ha.admin.backup.requests import Content, Description, Destruction, Inspection, NodeBackup, Request
from ha.admin.kit.cib_text import view
from ha.admin.kit.server import Server, load_record, store_record
from ha.admin.kit.shell import own_name
from ha.admin.node_copy import installing
from ha.admin.node_copy.model import Entry, NodeCopy, PathError
from ha.admin.node_copy.places import HA_CF, NODEINFO
from ha.admin.node_copy.reading import read_copy
from ha.admin.services import Services
from ha.admin.setup.own import with_own_interfaces
from ha.admin.setup.plan import PlanError
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.source import restore_maintenance
from ha.heartbeat.io.udp import is_own_address
from ha.heartbeat.model.ha_cf import HaCfError
from ha.lib import whole_file
from ha.lib.saved_text import ConfigError
from ha.rmd.io.directories import DirectoryError, prepare
from ha.rmd.io.leftovers import discard_leftovers
from ha.rmd.io.mode import cluster_layer, haresources_mode
from ha.root import Root


class Node(Server):
    REQUESTS = Request

    def __init__(self, root: Root, services: Services | None = None) -> None:
        super().__init__(root)
        self._services = services or Services(root)
        self._restore_record = root.state_dir / occupancy.RESTORE_RECORD
        self._destruction_record = root.state_dir / occupancy.DESTRUCTION_RECORD

    def serve(self, request: Request) -> object:
        try:
            self._services.require_no_pacemaker()
            return self._serve(request)
        except (ConfigError, DirectoryError, HaCfError, PlanError, PathError, msgspec.DecodeError) as error:
            raise ClientError(Exit.CONFIGURATION, str(error)) from error

    def name(self) -> str:
        """Return the node's name, also if its settings are invalid or partly removed."""
        return destruction.node if (destruction := self._destruction()) else own_name(self._root)

    def known_nodes(self) -> list[str]:
        """Return this node, and the others that its files name. Unlike a request, this waits for no other command."""
        others: Iterable[str] = ()
        with contextlib.suppress(ClientError, ConfigError, HaCfError, OSError):  # the first request reports these
            if destruction := self._destruction():
                others = destruction.nodes
            elif occupancy.cluster_files(self._root):
                listed = stored_state.membership(self._root).nodes if cluster_layer(self._root) == "heartbeat" else None
                others = listed.votes if listed else node_config.load(self._root).nodes
        return sorted({self.name(), *others})

    def await_online(self, names: Iterable[str], timeout_s: float) -> None:
        starting.await_online(self._root, names, timeout_s)

    def _serve(self, request: Request) -> object:
        match request:
            case requests.Describe():
                destruction = self._destruction()
                has_content = destruction is None and bool(occupancy.cluster_files(self._root))
                return Description(self.name(), self._content() if has_content else None, destruction)
            case requests.Inspect(seeks_original, backup):
                return self._inspect(backup, seeks_original=seeks_original)
            case requests.Write(backup):
                return self._write(backup)
            case requests.Start(timeout_s):
                self._restore_record.unlink(missing_ok=True)
                if not self._services.is_running():
                    self._services.start(cluster_layer(self._root), timeout_s)
            case requests.AwaitOnline(nodes, timeout_s):
                self.await_online(nodes, timeout_s)
            case requests.Probe():
                return self._probe()
            case requests.Stop(timeout_s, everywhere):
                self._services.stop(timeout_s, everywhere=everywhere)
            case requests.Retire(destruction):
                self._retire(destruction)
            case requests.Remove():
                self._remove()
        return None

    # Backup ----------------------------------------------------------------------------------------------------------

    def _content(self) -> Content:
        root, layer = self._root, cluster_layer(self._root)
        try:
            settings, mistake = node_config.load(root), ""
        except HaCfError as error:
            settings, mistake = None, error.problems[0]
        cib = None if haresources_mode(root) else stored_state.current_cib(root)
        membership = stored_state.membership(root)
        node_list = membership.nodes if layer == "heartbeat" else None
        nodes = node_list.votes if node_list else settings.nodes if settings else ()
        cluster = Shared(
            name=settings.cluster if settings else "", layer=layer, nodes=tuple(sorted(nodes)) or (self.name(),),
            cib=None if cib is None else etree.tostring(cib, encoding="unicode"), node_list=node_list,
            view_number=membership.promised,
        )  # fmt: skip
        endpoints = addresses.own_endpoints(root, settings) if settings else ()
        copy = replace(read_copy(root), endpoints=endpoints)
        return Content(cluster, copy, self._services.is_running(), self._services.has_quorum(), mistake)

    # Restore ---------------------------------------------------------------------------------------------------------

    def _inspect(self, backup: NodeBackup, *, seeks_original: bool) -> Inspection:
        root, copy, is_running = self._root, backup.copy, self._services.is_running()
        if is_running or not self._is_half_written(backup):
            if (
                restore_maintenance.backup_id_in(stored_state.current_cib(root)) == backup.backup_id
                and self.name() == backup.node
            ):
                return Inspection("restored")
            if is_running:
                return Inspection("running")
            if found := occupancy.occupying_files(root, backup.cluster.layer):
                return Inspection("occupied", (f"there is a cluster here already: {', '.join(map(str, found))}",))
        missing = (each.address for each in copy.endpoints if each.is_required and not is_own_address(each.address))
        obstacles = [
            *(f"this machine lacks the node's address {address}: set it up first" for address in missing),
            *installing.obstacles(root, self._adapted(backup), backup.cluster.layer),
            *self._services.start_obstacles(backup.cluster.layer),
        ]
        signs = map(addresses.sign_of_original, copy.endpoints if seeks_original else ())
        return Inspection("empty", tuple(obstacles), tuple(filter(None, signs)))

    def _is_half_written(self, backup: NodeBackup) -> bool:
        """Return True if this restore has begun here, and the node has not run since."""
        traces = (self._root.cib_dir / "journal", self._root.state("haresources"))
        is_unused = self._restore_record.exists() and not any(map(Path.exists, traces))
        return is_unused and self._restore_record.read_bytes() == _record_of(backup)

    def _adapted(self, backup: NodeBackup) -> NodeCopy:
        """Return the node's files for this machine, whose host name and interface names may be new."""
        entries = {each.path: each for each in backup.copy.entries}
        if self._root.node_name(anew=True) != backup.node:
            entries[NODEINFO] = Entry(NODEINFO, f"{backup.node}\n".encode())
        if ha_cf := entries.get(HA_CF):
            entries[ha_cf.path] = replace(ha_cf, data=with_own_interfaces(self._root, ha_cf.data or b""))
        return replace(backup.copy, entries=tuple(entries.values()))

    def _write(self, backup: NodeBackup) -> list[str]:
        root, cluster = self._root, backup.cluster
        if self._inspect(backup, seeks_original=False).state != "empty":
            raise ClientError(Exit.EXISTS, "the machine is no longer empty: do two node names lead to it?")
        prepare(root)
        whole_file.replace(self._restore_record, _record_of(backup))
        discard_leftovers(root)
        if cluster.cib is not None:
            stored_state.store_membership(root, cluster.node_list, cluster.view_number)
            stored_state.store_cib(root, cluster.cib)
        notes = installing.install(root, self._adapted(backup))
        if cluster.cib is not None:  # without maintenance mode, a reboot would start the resources
            self._services.enable(backup.copy.enabled_units)
        return notes

    # Destroy ---------------------------------------------------------------------------------------------------------

    def _probe(self) -> list[str]:
        root, is_running = self._root, self._services.is_running()
        if haresources_mode(root):
            return [] if is_running else list(probing.held_groups(root))
        cluster = view(etree.tostring(stored_state.current_cib(root)))
        return list(probing.not_stopped(root, cluster, self.name(), is_running=is_running))

    def _destruction(self) -> Destruction | None:
        """Return the record of a retired node. It does not count while the node has the files with which it starts."""
        record = load_record(self._destruction_record, Destruction)
        return None if record is None or any(map(os.path.lexists, self._start_files(record))) else record

    def _start_files(self, destruction: Destruction) -> list[Path]:
        return [self._root.ha_cf, *([self._root.corosync_conf] if destruction.layer == "corosync" else [])]

    def _retire(self, destruction: Destruction) -> None:
        if self._services.is_running():
            raise ClientError(Exit.UNSAFE, "the node has been started again, and keeps its files")
        store_record(self._destruction_record, destruction)
        for path in filter(os.path.lexists, self._start_files(destruction)):
            path.unlink()
            whole_file.sync_folder(path.parent)

    def _remove(self) -> None:
        if destruction := self._destruction():
            self._services.disable(destruction.layer)
            removing.remove(self._root, destruction.layer, keep=self._destruction_record)
            self._destruction_record.unlink()


def _record_of(backup: NodeBackup) -> bytes:
    return f"{backup.backup_id} {backup.node}\n".encode()
