# SPDX-License-Identifier: GPL-2.0-or-later
"""Serves the requests of a key rotation on one node."""

from __future__ import annotations

import hashlib
import time
from collections.abc import Collection

from ha.admin import keys
from ha.admin.kit.server import Server
from ha.admin.rotation import requests
from ha.admin.rotation.corosync import Corosync, require_key_reload
from ha.admin.rotation.offer import Offers
from ha.admin.rotation.requests import ChangeKeys, CorosyncState, Keys, Numbers, Request
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.process.clock import wait_while
from ha.client.source.cluster_layer import is_corosync
from ha.client.source.workers import ask
from ha.corosync.io import conf as corosync_conf
from ha.corosync.io import refusals
from ha.heartbeat.model.authkeys import AuthKeys
from ha.heartbeat.msg import GetNodes, Nodes
from ha.lib.crypto import fips
from ha.lib.saved_text import ConfigError
from ha.root import Root

LOAD_TIMEOUT_S = 30
POLL_S = 0.1
_CHANGED = "another command has changed the keys meanwhile"


class Node(Server):
    REQUESTS = Request

    def __init__(self, root: Root, corosync: Corosync | None = None) -> None:
        super().__init__(root)
        self._corosync = corosync or Corosync(root)
        self._offers = Offers(root, self._corosync)

    def all_nodes(self, without: Collection[str] = ()) -> list[str]:
        """Return the cluster's nodes. Raises ClientError while one is away that is not in `without`."""
        lines = [line for line in self.ask_heartbeat().nodes if line.kind == "normal"]
        if away := [line.node for line in lines if line.state not in ("up", "active") and line.node not in without]:
            text = f"nodes are away, and could not return with the old key: {', '.join(away)}"
            raise ClientError(Exit.UNSAFE, f"{text}. ", "Start them, or remove them with `ha cluster remove-node`")
        return [line.node for line in lines]

    def ask_heartbeat(self) -> Nodes:
        return ask(self._root, "heartbeat", Nodes, lambda _: GetNodes())

    @ClientError.wrapping(ConfigError, Exit.CONFIGURATION)
    def serve(self, request: Request) -> object:
        match request:
            case requests.UsesCorosync():
                return is_corosync(self._root)
            case requests.GetKeys(without):
                self.all_nodes(without)
                known = keys.load(self._root)
                self._await_use(_numbers(known))
                return Keys(_numbers(known), known.signing_key().method, fips.is_enabled())
            case ChangeKeys():
                self.all_nodes(request.without)
                self._change(request)
            case requests.CheckCorosync(wants_state=True):
                running = self._corosync.status()
                has_offer = self._offers.pending() is not None
                return CorosyncState(self._digest(), running.node_id, running.members, has_offer, time.monotonic())
            case requests.OfferKey() | requests.LoadOffer() | requests.AwaitOffer() | requests.EndOffer():
                self._serve_offer(request)
            case _:
                return self._serve_as_0_3_0(request)
        return None

    def _serve_offer(self, request: requests.OfferRequest) -> None:
        match request:
            case requests.OfferKey(key, deadline_s, reloads):
                self._offers.make(key, deadline_s)
                if reloads:
                    self._offers.load(deadline_s)
            case requests.LoadOffer(deadline_s):
                self._offers.load(deadline_s)
            case requests.AwaitOffer(key):
                self._offers.await_use(key)
            case requests.EndOffer():
                self._offers.end()

    def _serve_as_0_3_0(self, request: requests.CheckCorosync | requests.RequestOf030) -> str | None:
        self.all_nodes()
        self._offers.require_none()
        match request:
            case requests.CheckCorosync():
                return self._digest()
            case requests.StoreCorosyncKey(key):
                self._corosync.store_key(key)
            case requests.VerifyCorosyncKey(key):
                if self._corosync.stored_key() != key:
                    raise ClientError(Exit.TRY_AGAIN, _CHANGED)
            case requests.ReloadCorosync():
                self._corosync.reload()
        return None

    def _change(self, change: ChangeKeys) -> None:
        known = keys.load(self._root)
        if _numbers(known) != change.before or known.key(change.new.number) not in (None, change.new):
            raise ClientError(Exit.TRY_AGAIN, _CHANGED)
        keys.require_usable(change.new)  # release 0.3.0 does not ask for the mode first
        kept = (key for key in known.keys if key.number in change.after.accepted and key != change.new)
        keys.write(self._root.authkeys, AuthKeys(change.after.signing, (*kept, change.new)))
        self._await_use(change.after)

    def _await_use(self, wanted: Numbers) -> None:
        if wait_while(lambda: self._in_use() != wanted, LOAD_TIMEOUT_S, POLL_S):
            raise ClientError(Exit.TIMEOUT, f"the node has not loaded {self._root.authkeys}", "see: ha log show")

    def _in_use(self) -> Numbers:
        answer = self.ask_heartbeat()
        if answer.signing_key is None:
            remedy = "run `systemctl reload heartbeat` there"
            raise ClientError(Exit.UNIMPLEMENTED, "the node still runs an earlier release: ", remedy)
        return Numbers(answer.signing_key, frozenset(answer.accepted_keys))

    def _digest(self) -> str:
        conf = corosync_conf.read(self._root)
        # A node that alone refuses the reload would keep the former key, and be fenced.
        if mistakes := [*conf.mistakes, *refusals.in_uidgid(self._root, conf)]:
            raise ClientError(Exit.CONFIGURATION, f"corosync cannot be reloaded: {mistakes[0]}")
        require_key_reload(conf)
        shared = sorted(item for item in conf.values.items() if item[0].startswith(("totem.", "nodelist.", "quorum.")))
        return hashlib.sha256(repr(shared).encode()).hexdigest()


def _numbers(known: AuthKeys) -> Numbers:
    return Numbers(known.signing, frozenset(key.number for key in known.keys))
