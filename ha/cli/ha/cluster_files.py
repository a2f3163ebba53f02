# SPDX-License-Identifier: GPL-2.0-or-later
"""What `ha cluster init` and `join` share: their options, and the writing of a new node's files."""

from __future__ import annotations

from pathlib import Path

import click

from ha.admin.setup.placing import NewFile, PlacingError, in_the_way, place_instead
from ha.cli.render import json_answer
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.corosync.io import conf as corosync_conf
from ha.heartbeat.io import cut_keys
from ha.rmd.io.directories import DirectoryError, prepare
from ha.rmd.io.pidfile import holder
from ha.root import Root, RootError

START = "ha config check && systemctl enable --now heartbeat"
START_ON_COROSYNC = f"systemctl enable corosync && systemctl restart corosync && {START}"
"""Debian starts corosync with its example file at installation, so it needs a restart."""

prefix_option = click.option(
    "--root", "prefix", help="The node's root directory (default: HA_ROOT, else this machine's own)."
)
self_option = click.option("--self", "self_name", metavar="NAME", help="This node's name (default: `uname -n`).")
dry_run_option = click.option("--dry-run", is_flag=True, help="Show the files, write nothing.")
force_option = click.option(
    "--force", is_flag=True, help="On corosync: replace this node's files, keeping them as NAME.old."
)


def authkeys_file(root: Root, keys: str) -> NewFile:
    return NewFile(root.authkeys, keys.encode(), 0o600, is_secret=True)


def corosync_files(root: Root, conf: str, key: bytes) -> list[NewFile]:
    keys = [NewFile(root.corosync_authkey, key, 0o400, is_secret=True)] if key else []
    return [*keys, NewFile(root.corosync_conf, conf.encode(), 0o644)]


def node_files(root: Root, name: str, ha_cf: str) -> list[NewFile]:
    """Return the files that every node needs. ha.cf comes last, so its presence means that all were written."""
    files = []
    try:
        is_known = root.node_name(anew=True) == name
    except RootError:
        is_known = False
    if not is_known:
        files.append(NewFile(root.config_dir / "nodeinfo", f"{name}\n".encode(), 0o644))
    return [*files, NewFile(root.ha_cf, ha_cf.encode(), 0o644)]


def _replaced(root: Root, files: list[NewFile], force: bool) -> list[Path]:
    """Return the existing files that give way to `files`. Raises ClientError if another is in the way, and OSError."""
    is_corosync = any(file.path == root.corosync_conf for file in files)
    if force and not is_corosync:
        raise ClientError(Exit.USAGE, "--force works only for a cluster on corosync")
    if force and holder(root.run_dir / "rmd.pid") is not None:
        raise ClientError(Exit.EXISTS, "this node is running; nothing was written. ", "Stop it first: ha cluster stop")
    existing = in_the_way(files)
    cib = [path for path in [root.cib_dir / "cib.xml"] if path.exists()]
    if force:
        replaced = [path for path in existing if path.parent != root.cib_dir]
        taken = set(existing) - set(replaced)
    else:
        replaced = [root.corosync_conf] if is_corosync and corosync_conf.is_example(root) else []
        taken = {*existing, *cib} - set(replaced)  # an old CIB with a higher version would replace the cluster's
    if taken:
        remedy = "add --force, which keeps the CIB" if is_corosync and not force else "move these files away first"
        text = f"there is a cluster here already: {', '.join(map(str, sorted(taken)))}; nothing was written. "
        raise ClientError(Exit.EXISTS, text, f"To replace it, {remedy}")
    return replaced


def check_way(root: Root, files: list[NewFile], force: bool, *, changes_layer: bool = False) -> list[Path]:
    """Return the existing files that give way to `files`. Raises ClientError if they must not be written."""
    try:
        return in_the_way(files) if changes_layer else _replaced(root, files, force)
    except OSError as error:
        remedy = "run as root, or give --root a directory of your own"
        raise ClientError(Exit.CANNOT_CREATE, f"{error.filename}: {error.strerror}: ", remedy) from error


def require_room(root: Root, files: list[NewFile]) -> None:
    """Raise ClientError or OSError unless `write_files` would replace no cluster."""
    try:
        _replaced(root, files, force=False)
    except ClientError as error:  # `init --all` refuses --force, and the files may belong to a running node
        remedy = (
            "`ha status` shows whether it is the one you want, and `ha cluster add-node` gives it another node. "
            "To replace it, run on each node: ha cluster destroy"
        )
        raise ClientError(error.code, error.text, remedy) from error


def write_files(root: Root, files: list[NewFile], dry_run: bool, force: bool, *, changes_layer: bool = False) -> None:
    replaced = check_way(root, files, force, changes_layer=changes_layer)
    json_answer.add_fields(files=[str(file.path) for file in files])
    if dry_run:
        for file in files:
            click.echo(f"--- {file.path} (mode {file.mode:04o})")
            click.echo("(keys, not shown)" if file.is_secret else file.data.decode().rstrip("\n"))
        return
    try:
        prepare(root)
        if any(file.path == root.authkeys for file in files):
            cut_keys.forget(root)
        kept = place_instead(files, replaced)
    except (DirectoryError, PlacingError) as error:
        raise ClientError(Exit.CANNOT_CREATE, str(error)) from error
    except OSError as error:
        raise ClientError(Exit.CANNOT_CREATE, f"{error.filename}: {error.strerror}; nothing was written") from error
    for file in files:
        click.echo(f"wrote {file.path}" + (f"; the former file is {kept[file.path]}" if file.path in kept else ""))
