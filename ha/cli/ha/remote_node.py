# SPDX-License-Identifier: GPL-2.0-or-later
"""The steps of `ha node add --remote`, and of `ha node delete` for a remote node."""

from __future__ import annotations

from pathlib import Path

from ha.cli.ha.changing import carry_out
from ha.cli.ha.conventions import Mode
from ha.cli.render import terminal
from ha.client import changes, remote_nodes
from ha.client.check.remote_nodes import key_findings
from ha.client.errors import ClientError, caused_by
from ha.client.exit_codes import Exit
from ha.config.remote_nodes import bare_host
from ha.root import Root


def add_remote_node(
    root: Root, name: str, mode: Mode, *, force: bool, address: str | None, port: int | None,
    reconnect_interval: str | None, monitor: str | None,
) -> None:  # fmt: skip
    """Add the node, unless its connection is bound to fail and `force` is not set."""
    address = address and bare_host(address)
    proposal = remote_nodes.add(
        root, name, address=address, port=port, reconnect_interval=reconnect_interval, monitor=monitor
    )
    if changes.is_live() and not mode.dry_run:
        if (path := remote_nodes.create_key(root)) is not None:
            show_new_key(path, name, address or name)
            if not force:
                remedy = "copy the key, start pacemaker_remote there, and repeat this command"
                raise ClientError(Exit.UNAVAILABLE, f"{name} is not added yet: ", remedy)
        if not force:
            _check(root, name, address or name, port)
    carry_out(root, proposal, mode, f"added the remote node {name}")


def _check(root: Root, name: str, address: str, port: int | None) -> None:
    for finding in key_findings(root):
        if finding.weight == "error":
            raise ClientError(Exit.CONFIGURATION, f"{name} is not added: {finding.what}", finding.remedy)
        terminal.warn(f"{finding.what}; {finding.remedy}")
    try:
        with terminal.progress(f"connecting to {address}"):
            remote_nodes.check_host(root, address, port)
    except ClientError as error:
        remedy = "With --force it is added, and fenced if no node can connect" if error.code == Exit.UNAVAILABLE else ""
        raise caused_by([error], f"{name} is not added: {error}{'. ' if remedy else ''}", remedy) from error


def show_new_key(path: Path, hosts: str, example: str = "HOST") -> None:
    """Print where a new key must be copied to."""
    terminal.line(f"Created the key {path}. Copy it to every other cluster node and to {hosts}:")
    install = "install -D -m 640 -g haclient /dev/stdin /etc/pacemaker/authkey"
    print(f"  ssh root@{example} {install} < {path}")


def delete_remote_node(root: Root, name: str, mode: Mode) -> None:
    carry_out(root, remote_nodes.delete(root, name), mode, f"{name} is deleted")
    if not mode.dry_run:
        remote_nodes.forget(root, name)
