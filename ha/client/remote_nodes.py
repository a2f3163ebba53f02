# SPDX-License-Identifier: GPL-2.0-or-later
"""Add and delete remote nodes, and create their key. All functions raise ClientError.

    create_key(root)  # and copy it to the other hosts
    proposal = add(root, "r1", address="192.0.2.11")
    check_host(root, "192.0.2.11")
    commit(root, proposal)

`ha.client.nodes` has the verbs that are the same for all nodes.
"""

from __future__ import annotations

import grp
import os
import secrets
import socket
from pathlib import Path

from msgspec.structs import replace

from ha.cib.language.node_names import is_same_node
from ha.cib.language.values import integer
from ha.client import changes, nodes
from ha.client.editing import references
from ha.client.editing.definitions import require_unused, with_added
from ha.client.editing.given_values import given
from ha.client.errors import ClientError, SourceError, caused_by
from ha.client.exit_codes import Exit
from ha.client.proposals import Goal, Proposal, Proposer, proposes, read_cluster
from ha.client.source.cib import open_cib
from ha.client.source.nodes import find_node
from ha.ipc.credentials import CLUSTER_GROUP
from ha.lib import whole_file
from ha.pe.core.configuration.operations import parameters
from ha.pe.model.cluster import Resource
from ha.remote.io.key import key_path
from ha.remote.io.trial import try_connection
from ha.remote.model.channel import DEFAULT_PORT
from ha.root import Root

KEY_BYTES = 256
"""The size of a new key, as pcs makes it."""
TRIAL_TIMEOUT_MS = 10_000


def create_key(root: Root) -> Path | None:
    """Create the key that cluster nodes and remote hosts share, and return its path. None if it exists already."""
    path = key_path(root)
    if os.path.lexists(path):
        return None
    temporary = path.with_name(f"{path.name}.{secrets.token_hex(4)}")
    try:
        if not path.parent.exists():
            path.parent.mkdir(parents=True)
            _give_to_cluster(root, path.parent, 0o750)
        whole_file.replace(temporary, secrets.token_bytes(KEY_BYTES))
        try:
            _give_to_cluster(root, temporary, 0o640)
            os.link(temporary, path)  # unlike a rename, this fails if another key has appeared
        finally:
            temporary.unlink()
        whole_file.sync_folder(path.parent)
    except OSError as error:
        if isinstance(error, FileExistsError) and os.path.lexists(path):
            return None
        remedy = "run this as root" if isinstance(error, PermissionError) else ""
        raise ClientError(Exit.CANNOT_CREATE, f"cannot create the key {path}: {error.strerror}", remedy) from error
    return path


def _give_to_cluster(root: Root, path: Path, mode: int) -> None:
    """Let connectd, which is not privileged, read the file."""
    path.chmod(mode)
    groups = [each.gr_gid for each in grp.getgrall() if each.gr_name == CLUSTER_GROUP]
    if groups and not root.prefix:
        os.chown(path, -1, groups[0])


def check_host(root: Root, address: str, port: int | None = None) -> None:
    """Fail (69) unless pacemaker-remoted on that host accepts this node's key.

    A host that is a node already is refused (108) and not contacted: a second connection would end the cluster's own,
    and the host would be fenced.
    """
    port, wanted = port or DEFAULT_PORT, _addresses(address)
    for node in read_cluster(root).nodes:
        if node.remote is None:
            continue
        host, its_port = _host_and_port(node.remote)
        if its_port == port and not wanted.isdisjoint(_addresses(host)):
            raise ClientError(Exit.EXISTS, f"{address} port {port} is the node {node.name} already")
    if (failure := try_connection(root, address, port, TRIAL_TIMEOUT_MS)) is not None:
        raise ClientError(Exit.UNAVAILABLE, failure.reason)


def check_connection(root: Root, connection: Resource) -> None:
    """Fail (69) unless the host of a stopped connection resource accepts this node's key.

    A guest is not tried, because it may be reachable only from the node that runs it.
    """
    assert not connection.active, "a second connection would end the cluster's own"
    if connection.launcher is None and (failure := try_connection(root, *_host_and_port(connection), TRIAL_TIMEOUT_MS)):
        raise ClientError(Exit.UNAVAILABLE, f"cannot connect to the remote node {connection.id}: {failure.reason}")


def _host_and_port(connection: Resource) -> tuple[str, int]:
    values = parameters(connection, None)
    return values.get("server") or values.get("addr") or connection.id, integer(values.get("port")) or DEFAULT_PORT


def _addresses(host: str) -> set[str]:
    """Return the host's name and, if that can be resolved, its IP addresses."""
    try:
        return {host.lower(), *(str(each[4][0]) for each in socket.getaddrinfo(host, None))}
    except (OSError, UnicodeError):
        return {host.lower()}


@proposes
def add(
    root: Root, name: str, *, address: str | None = None, port: int | None = None,
    reconnect_interval: str | None = None, monitor: str | None = None,
) -> Proposal:  # fmt: skip
    """Add a remote node. Its address defaults to its name, and its port to 3121."""
    proposer = Proposer(root)
    if (existing := proposer.editor.cluster.node(name)) and (existing.remote or not existing.is_remote):
        raise ClientError(Exit.EXISTS, f"there is already a node {existing.name}")
    require_unused(proposer.before, name)
    connection = given(address=address, port=port, reconnect_interval=reconnect_interval, monitor=monitor)
    configuration = with_added(proposer.before, {"nodes": {name: {"remote": connection}}}, proposer.catalog)
    return proposer.propose(Goal("running", name), configuration=configuration, check=True)


def is_remote(root: Root, name: str) -> bool:
    """Return True if this is the name of a remote node, a guest node or a bundle's node."""
    try:
        return find_node(open_cib(root, changes.PROGRAM), name).kind in ("remote", "guest")
    except SourceError as error:
        if error.code != Exit.NO_SUCH_OBJECT:
            raise
        return False


@proposes
def delete(root: Root, name: str) -> Proposal:
    """Delete a remote node with its connection and its attributes. Committing moves its resources away first.

    Constraints that name the node stay, because without them a resource might start where it must not. After the
    commit, `forget` removes the node's history.
    """
    proposer = Proposer(root)
    node = proposer.editor.cluster.node(proposer.editor.node(name))
    assert node is not None
    if not node.is_remote_kind:
        raise ClientError(Exit.USAGE, f"{node.name} is a cluster node")
    if node.remote is not None and (guest := node.remote.launcher) is not None:
        remedy = f"delete {guest.outermost.id}" if guest.is_bundled else f"set {guest.id} --unset-meta remote-node"
        raise ClientError(
            Exit.USAGE, f"{node.name} is defined by a resource", f"to delete it, run: ha resource {remedy}"
        )
    if node.unclean and node.running:
        text = f"{node.name} is lost and may still run resources"
        raise ClientError(Exit.UNSAFE, text, f"fence it first: ha fencing fence {node.name}")
    configuration = proposer.configuration()
    if node.remote is not None:
        references.delete_with_references(configuration, "resources", [node.remote.id])
    references.delete_with_references(configuration, "nodes", [node.id])
    warnings = tuple(
        f"{kind} {each.get('id')} still names {node.name}"
        for kind, section, key in (
            ("constraint", "constraints", "node"),
            ("fencing level", "fencing-topology", "target"),
        )
        for each in configuration.iterfind(f"{section}/*")
        if is_same_node(each.get(key), name)
    )
    return replace(proposer.propose(configuration=configuration), warnings=warnings)


def forget(root: Root, name: str) -> None:
    """Remove the history and the transient attributes of a deleted remote node."""
    if not changes.is_live():
        return
    try:
        nodes.purge(root, name)
    except ClientError as error:
        if error.code != Exit.NO_SUCH_OBJECT:
            text = f"{name} is deleted, but its history is not ({error})"
            raise caused_by([error], text, f"run: crm_node --remove {name}") from error
