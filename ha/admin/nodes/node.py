# SPDX-License-Identifier: GPL-2.0-or-later
"""Serves the requests of `init --all`, `add-node`, `replace-node` and `remove-node` on one machine."""

from __future__ import annotations

import os
from pathlib import Path

from msgspec.structs import replace

from ha.admin.backup import stored_state
from ha.admin.backup.occupancy import NEWCOMER_RECORD, occupying_files
from ha.admin.kit.server import Server, load_record, store_record
from ha.admin.kit.shell import own_name
from ha.admin.node_copy import installing
from ha.admin.node_copy.model import Entry, NodeCopy
from ha.admin.node_copy.places import HA_CF, NODEINFO
from ha.admin.nodes import corosync_conf, firewalls, ha_cf, probes, requests
from ha.admin.nodes.reading import HaCfFile, settings_of
from ha.admin.nodes.requests import Addresses, Identity, Machine, Request
from ha.admin.services import Services
from ha.admin.setup.own import interface_of
from ha.admin.setup.virtualization import machine_kind
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.corosync.io import conf
from ha.corosync.model.votequorum import conflicts
from ha.heartbeat.io.udp import is_own_address
from ha.heartbeat.model.ha_cf import HaCfError
from ha.heartbeat.model.ha_cf_parser import parse
from ha.lib import whole_file
from ha.lib.environment.settings import standby_marker
from ha.lib.saved_text import ConfigError, decoded_with_raw_bytes
from ha.rmd.io.directories import DirectoryError, prepare
from ha.rmd.io.leftovers import discard_leftovers
from ha.rmd.io.mode import cluster_layer
from ha.root import Root


class Node(Server):
    REQUESTS = Request

    def __init__(self, root: Root, services: Services | None = None) -> None:
        super().__init__(root)
        self._services = services or Services(root)
        self._record = root.state_dir / NEWCOMER_RECORD

    def serve(self, request: Request) -> object:
        try:
            self._services.require_no_pacemaker()
            return self._serve(request)
        except (ConfigError, DirectoryError, HaCfError) as error:
            raise ClientError(Exit.CONFIGURATION, str(error)) from error

    def _serve(self, request: Request) -> object:
        root = self._root
        match request:
            case requests.Survey():
                return self._survey(request)
            case requests.SendProbes(routes, wait_s):
                return probes.exchange(routes, wait_s, may_bind=not self._services.is_running())
            case requests.AskFirewalls(own, direction):
                return firewalls.openings(own, direction)
            case requests.Inspect(layer, copy):
                occupied = occupying_files(root, layer) if self._newcomer() is None else ()
                files = [f"{path} belongs to another cluster: move it away" for path in occupied]
                return [*files, *self._services.start_obstacles(layer), *installing.obstacles(root, copy, layer)]
            case requests.Install():
                return self._install(request)
            case requests.Probe(cib):
                return _not_stopped(root, cib)
            case requests.EditHaCf():
                self._edit_ha_cf(request)
            case requests.EditCorosync(node, node_id, addresses):
                _store(root.corosync_conf, edited_corosync_conf(root, node, node_id, addresses))
            case requests.Reload():
                self._services.reload(cluster_layer(root))
            case requests.Start(timeout_s, like):
                self._start(timeout_s, like)
            case requests.Halt(timeout_s):
                self._services.stop(timeout_s, everywhere=False)
                self._services.disable(cluster_layer(root))
            case requests.Hold():
                whole_file.replace(standby_marker(root), b"")
                return root.boot_id()
            case requests.Release(is_ready):
                for path in (standby_marker(root), *([self._record] if is_ready else [])):
                    path.unlink(missing_ok=True)
                whole_file.sync_folder(root.state_dir)
        return None

    def _newcomer(self) -> Identity | None:
        return load_record(self._record, Identity)

    def _survey(self, request: requests.Survey) -> Machine:
        root, settings, mistake = self._root, None, ""
        if files := tuple(map(str, occupying_files(root, cluster_layer(root)))):
            try:
                settings = settings_of(root, request.node)
            except (ConfigError, HaCfError) as error:
                mistake = str(error)
        held = tuple(each for each in request.addresses if is_own_address(each.host))
        is_running = self._services.is_running()
        machine = Machine(root.boot_id(), held, is_running, files, self._newcomer(), settings, mistake)
        host_name = "" if root.prefix else os.uname().nodename
        return replace(machine, sends_probes=True, host_name=host_name, kind=machine_kind(root))

    def _install(self, request: requests.Install) -> list[str]:
        root, newcomer = self._root, self._newcomer()
        is_free = newcomer == request.identity if newcomer else not occupying_files(root, request.layer)
        if not is_free or self._services.is_running():
            raise ClientError(Exit.EXISTS, "the machine is no longer empty: do two node names lead to it?")
        copy = self._adapted(request)
        prepare(root)
        store_record(self._record, request.identity)
        discard_leftovers(root)
        if not request.first_cib:
            whole_file.replace(standby_marker(root), b"")
        elif not (root.cib_dir / "journal").exists():
            stored_state.store_cib(root, request.first_cib)
        notes = installing.install(root, copy)
        self._services.check(request.layer)
        return notes

    def _adapted(self, request: requests.Install) -> NodeCopy:
        """Return the copy with this machine's interfaces in ha.cf, and with the node's name if it has another."""
        entries = {each.path: each for each in request.copy.entries}
        if self._root.node_name(anew=True) != request.identity.node:
            entries[NODEINFO] = Entry(NODEINFO, f"{request.identity.node}\n".encode())
        if request.layer == "heartbeat":
            text = _for_this_machine(decoded_with_raw_bytes(entries[HA_CF].data or b"", HA_CF), request.addresses)
            entries[HA_CF] = replace(entries[HA_CF], data=_checked(text))
        return replace(request.copy, entries=tuple(entries.values()))

    def _edit_ha_cf(self, request: requests.EditHaCf) -> None:
        file = HaCfFile(self._root)
        text = edited_ha_cf(file, request)
        if request.own:
            text = _for_this_machine(text, request.own)
        if text.rstrip("\n") != file.text.rstrip("\n"):
            _store(self._root.ha_cf, _checked(text))

    def _start(self, timeout_s: float, like: NodeCopy | None) -> None:
        self._services.await_boot()
        if like is not None:
            self._services.enable(like.enabled_units)
        if not self._services.is_running():
            self._services.start(cluster_layer(self._root), timeout_s)


def edited_ha_cf(file: HaCfFile, request: requests.EditHaCf) -> str:
    """Return the text of this node's ha.cf after the request, without what depends on the machine."""
    text = ha_cf.with_addresses(file.text, request.wanted, request.unwanted, file.meaning)
    return ha_cf.with_nodes(text, request.nodes)


def edited_corosync_conf(root: Root, node: str, node_id: int, addresses: Addresses | None) -> bytes:
    """Return this node's corosync.conf after the change. Raises ClientError if corosync could not work with it."""
    before = conf.read(root)
    hosts = None if addresses is None else [each.host for each in addresses]
    data = corosync_conf.with_node(root.corosync_conf.read_bytes(), before.host, node, node_id, hosts)
    after = conf.Conf(data, str(root.corosync_conf), before.host)
    known = {key for key, _ in conflicts(before.values, before.settings())}
    problems = [*after.mistakes, *(text for key, text in conflicts(after.values, after.settings()) if key not in known)]
    if problems:
        text = f"corosync.conf does not suit {len(after.settings().nodes)} nodes: {problems[0]}. "
        raise ClientError(Exit.CONFIGURATION, text, "Change that option on all nodes first")
    return data


def _not_stopped(root: Root, cib: str) -> list[str]:
    # Imported here because they load the scheduler, which only the new machine needs.
    from ha.admin.backup import probing
    from ha.admin.kit.cib_text import view

    return list(probing.not_stopped(root, view(cib.encode()), own_name(root), is_running=False))


def _for_this_machine(text: str, addresses: Addresses) -> str:
    return ha_cf.for_machine(text, addresses, [interface_of(each) for each in addresses])


def _checked(text: str) -> bytes:
    parse(text, "the changed ha.cf")
    return text.encode(errors="surrogateescape")


def _store(path: Path, data: bytes) -> None:
    """Replace a file's content. It keeps its owner and mode, and a link to it stays a link."""
    path = path.resolve()
    if path.read_bytes() != data:
        status = path.stat()
        whole_file.replace(path, data, mode=status.st_mode & 0o777, owner=(status.st_uid, status.st_gid))
