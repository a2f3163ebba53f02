# SPDX-License-Identifier: GPL-2.0-or-later
"""Gives one node's copy to another node, without what identifies the first."""

from __future__ import annotations

import re
from ipaddress import ip_address
from pathlib import PurePosixPath

from msgspec.structs import replace

from ha.admin.node_copy.model import Entry, NodeCopy, files_in
from ha.admin.node_copy.named import is_among, mgmtd_settings, shared_files, web_files
from ha.admin.node_copy.places import AUTHKEYS, CUT_KEYS, MGMTD_CF, SECRETS, Kind, kind_of
from ha.admin.setup.keys import HEADER
from ha.admin.setup.own import address_towards
from ha.admin.setup.plan import PlanError
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.heartbeat.io import cut_keys
from ha.heartbeat.io.udp import is_own_address
from ha.heartbeat.model.authkeys import parse_file, render
from ha.lib.environment.files import SBD_FILES
from ha.lib.saved_text import decoded_with_raw_bytes

_LEFTOVER = re.compile(
    r".*(~|\.(old|old\.\d+|bak|orig|save|\d+\.new|ha-new|before-ha|(dpkg|ucf)-\w+|rpm(new|save|orig)))"
    r"|#.*#|\.#.*|\..*\.(sw[a-p]|\d+)|\.git"
)
"""The names of what editors, package managers and interrupted commands leave behind. It may hold former keys."""
_SBD_NODE = re.compile(rb"""(?m)^([ \t]*(?:export[ \t]+)?SBD_OPTS=(?:[^#\n]*["' \t])?-[czvDPRTWZ]*n[ \t]*)[^\s"']+""")
"""The node's name in sbd's options. The last -n counts, and it may follow flags in the same word, as in -vn."""


def for_another_node(copy: NodeCopy) -> NodeCopy:
    """Return the copy without the node's name, state, web certificate and leftover files.

    ha.cf and corosync.conf are unchanged: the caller adapts them, and adds NODEINFO if the machine needs it.
    """
    files = files_in(copy.entries)
    shared, own = shared_files(files), web_files(files)

    def is_lent(path: str) -> bool:
        is_own = kind_of(path) is Kind.OWN or is_among(path, own) or is_leftover(path)
        return is_among(path, shared) or not is_own

    entries = (_with_keys_in_use(each, files.get(CUT_KEYS, b"")) for each in copy.entries if is_lent(each.path))
    return replace(copy, entries=tuple(entries), endpoints=(), is_lent=True)


def is_leftover(path: str) -> bool:
    """Return True for a former or temporary version of a file, and for anything in such a folder."""
    pure = PurePosixPath(path)
    if pure.is_relative_to(SECRETS):  # a resource may have any name, but none begins with a dot
        return pure.name.startswith(".")
    return any(map(_LEFTOVER.fullmatch, pure.parts))


def _with_keys_in_use(entry: Entry, record: bytes) -> Entry:
    """Shorten the keys that the node reads only up to their `#`, so that the other node needs no record of them."""
    if entry.path != AUTHKEYS or not record.strip():
        return entry
    with ClientError.wrapping(ValueError, Exit.CONFIGURATION):
        content = parse_file(decoded_with_raw_bytes(entry.data or b"", AUTHKEYS), AUTHKEYS)
    keys = cut_keys.keys_in_use(content, record)
    return replace(entry, data=(HEADER + render(keys)).encode(errors="surrogateescape"))


def adapted(entry: Entry, node: str) -> Entry:
    """Return an entry of a lent copy with this node's name and address in place of the lender's."""
    if entry.data is not None and entry.path in SBD_FILES:
        return replace(entry, data=_SBD_NODE.sub(lambda found: found[1] + node.encode(), entry.data))
    if entry.data is not None and entry.path == MGMTD_CF:
        return replace(entry, data=_listening_here(entry.data))
    return entry


def _listening_here(mgmtd_cf: bytes) -> bytes:
    """Replace the address of another machine in `listen` by this one's on that network, or else by loopback."""
    listen = mgmtd_settings({MGMTD_CF: mgmtd_cf}).get("listen", "")
    host, _, port = listen.rpartition(":")
    try:
        address = ip_address(host.strip("[]"))
    except ValueError:  # "localhost", or a mistake that mgmtd reports
        return mgmtd_cf
    if address.is_unspecified or address.is_loopback or is_own_address(str(address)):
        return mgmtd_cf
    try:
        own = address_towards(str(address))
    except PlanError:
        own = "127.0.0.1"
    return mgmtd_cf.replace(listen.encode(), (f"[{own}]:{port}" if ":" in own else f"{own}:{port}").encode())
