# SPDX-License-Identifier: GPL-2.0-or-later
"""Carries a node's transient attributes from Pacemaker to Heartbeat and back, while its resources keep running.

Problem. Pacemaker stores no transient attribute, and many agents set their promotion score only in recurring monitors,
which do not run in maintenance mode. The next cluster manager would demote the promoted instances.

Rule. attrd saves the attributes when its node leaves in maintenance, and restores them unless the node has rebooted.
A drop-in of Pacemaker's unit does the same for Pacemaker, with the same file. It uses Pacemaker's own commands.
"""

from __future__ import annotations

import contextlib
import os
import subprocess
import time
from collections.abc import Iterator
from functools import partial

import msgspec

from ha.admin.kit.cib_text import parsed
from ha.admin.kit.programs import execute
from ha.attrd.model import STORAGE_KEY, UTILIZATION, Saved, plain_name
from ha.attrd.msg import Entry, Stamp
from ha.cib.language.node_names import node_key
from ha.cib.language.option_sets import cluster_options
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.process.clock import wait_while
from ha.client.source.command_names import SBIN
from ha.config.convert.node_attributes import agent_attributes
from ha.lib.machine import Persist
from ha.rmd.io.directories import DirectoryError, cluster_owner, prepare
from ha.root import Root
from ha.shell import durable

TIMEOUT_S = 30
"""How long Pacemaker may take to answer. Its unit allows 60 s for the start."""
RETRY_S = 0.5


def keep(root: Root) -> int:
    """Save this node's attributes if Pacemaker is in maintenance mode, and return their number. Raises ClientError."""
    cib = parsed(os.fsencode(_run(root, "cibadmin", "--query", "--local")), "Pacemaker's CIB")
    configuration = cib.find("configuration")
    if configuration is None or not cluster_options(configuration, int(time.time())).maintenance_mode:
        return 0
    own = node_key(_run(root, "crm_node", "--name").strip())
    entries = [Entry(node, name, value, Stamp()) for node, name, value in agent_attributes(cib) if node == own]
    for state in cib.iterfind("status/node_state"):
        if node_key(state.get("uname", "")) == own:
            pairs = state.iterfind("transient_attributes/utilization/nvpair")
            entries += (Entry(own, UTILIZATION + each.get("name", ""), each.get("value"), Stamp()) for each in pairs)
    _save(root, msgspec.json.encode(Saved(root.boot_id(), entries)))
    return len(entries)


def resume(root: Root) -> int:
    """Give the saved attributes to Pacemaker, which may still be starting. Return their number. Raises ClientError."""
    if not root.state("attrd").is_dir():
        return 0
    with _as_attrd(root):
        data = durable.load(root.state("attrd")).get(STORAGE_KEY)
        saved = msgspec.json.decode(data, type=Saved) if data else Saved()
    if not saved.entries:
        return 0
    entries = saved.entries if saved.boot_id == root.boot_id() else []
    _save(root, b"")  # values that cannot be set now would be stale at a later start
    deadline = time.monotonic() + TIMEOUT_S
    for entry in sorted(entries, key=_is_utilization):  # Pacemaker 2.1.5 refuses a utilization, so those come last
        if error := wait_while(partial(_try_to_set, root, entry), deadline - time.monotonic(), RETRY_S):
            raise error
    return len(entries)


def _is_utilization(entry: Entry) -> bool:
    return entry.name.startswith(UTILIZATION)


def _try_to_set(root: Root, entry: Entry) -> ClientError | None:
    kind = ["--utilization"] if _is_utilization(entry) else []
    try:
        _run(root, "attrd_updater", f"--name={plain_name(entry.name)}", f"--update={entry.value}", *kind)
    except ClientError as error:
        return error
    return None


def _save(root: Root, data: bytes) -> None:
    with _as_attrd(root):
        durable.Store(root.state("attrd")).save(Persist(STORAGE_KEY, data))


@contextlib.contextmanager
def _as_attrd(root: Root) -> Iterator[None]:
    """Access attrd's folder as the user who owns it, and turn a failure into ClientError."""
    owner = cluster_owner(root)
    try:
        prepare(root, takeover=True)
        if owner is not None:
            os.seteuid(owner[0])
        yield
    except (OSError, DirectoryError, durable.DurableError, msgspec.MsgspecError) as error:
        raise ClientError(Exit.ERROR, f"cannot use the saved attributes in {root.state('attrd')}: {error}") from error
    finally:
        if owner is not None:
            os.seteuid(0)


def _run(root: Root, tool: str, *arguments: str) -> str:
    try:
        done = execute(str(root.path(f"{SBIN}/{tool}")), *arguments, timeout_s=TIMEOUT_S)
    except (OSError, subprocess.TimeoutExpired) as error:
        raise ClientError(Exit.ERROR, f"cannot run Pacemaker's {tool}: {error}") from error
    if done.returncode:
        raise ClientError(Exit.ERROR, f"Pacemaker's {tool} failed: {done.stderr.strip()}")
    return done.stdout
