# SPDX-License-Identifier: GPL-2.0-or-later
"""The directories, ports and configuration files of a playground. Each node has its own root directory."""

from __future__ import annotations

import os
import shutil
import socket
from collections.abc import Callable
from pathlib import Path

import msgspec
from msgspec.structs import asdict

from ha.admin.setup.keys import new_keys
from ha.apphbd.model import PLAYGROUND_MARKER
from ha.cib.language.node_names import node_key
from ha.heartbeat.model.authkeys import render
from ha.heartbeat.model.ha_cf import Profile as Profile
from ha.lib.errors import Error
from ha.rmd.io.directories import DirectoryError, check_root_name
from ha.root import MAX_ROOT_LENGTH, Root, RootError

MAX_NODES = 16
"""The limit keeps a playground small enough for a laptop. A real cluster can be larger."""

DISCARD_PORT = 9

MAX_DESCRIPTION_BYTES = 64 * 1024


class PlaygroundError(Error):
    """A playground operation failed."""


class Layout(msgspec.Struct, frozen=True):
    """The description of a playground, stored in its playground.json."""

    folder: str
    nodes: tuple[str, ...]
    profile: Profile
    ports: dict[str, int]
    """The UDP port on which each node listens."""
    uplinks: dict[str, dict[str, int]]
    """`uplinks[a][b]` is the switch port to which node a sends its packets for node b."""

    @property
    def hub_socket(self) -> Path:
        return Path(self.folder) / "hub.sock"

    @property
    def hub_log(self) -> Path:
        return Path(self.folder) / "hub.log"

    def roots(self) -> list[Root]:
        return [self.root(node) for node in self.nodes]

    def root(self, node: str) -> Root:
        if node_key(node) not in self.nodes:
            raise PlaygroundError(f"there is no node {node!r}: the nodes are {' '.join(self.nodes)}")
        return Root.choose(Path(self.folder) / node_key(node))


def default_folder() -> Path:
    """Return HA_PLAYGROUND, or else a per-user directory whose path is short enough for unix sockets."""
    chosen = os.environ.get("HA_PLAYGROUND")
    return Path(chosen) if chosen else Path(f"/tmp/ha-playground-{os.getuid()}")


def node_names(count: int) -> tuple[str, ...]:
    """Return the names of a playground's nodes. Raises PlaygroundError for too few or too many."""
    if not 1 <= count <= MAX_NODES:
        raise PlaygroundError(f"{count} nodes: ", f"choose 1 to {MAX_NODES}")
    return tuple(f"n{i + 1}" for i in range(count))


def free_udp_ports(count: int) -> list[int]:
    """Return `count` loopback UDP ports that are free at this moment."""
    sockets = [socket.socket(socket.AF_INET, socket.SOCK_DGRAM) for _ in range(count)]
    try:
        for s in sockets:
            s.bind(("127.0.0.1", 0))
        return [int(s.getsockname()[1]) for s in sockets]
    finally:
        for s in sockets:
            s.close()


def create(
    folder: Path, count: int, profile: Profile, choose_ports: Callable[[int], list[int]] = free_udp_ports
) -> Layout:
    """Make the directories and configuration of a new playground. Raises PlaygroundError."""
    nodes = node_names(count)
    folder = folder.absolute()
    if len(os.fsencode(folder)) + len("/n16") > MAX_ROOT_LENGTH:
        raise PlaygroundError(f"{folder} is too long for unix sockets below it: ", "choose a shorter --dir")
    if not str(folder).isprintable():
        raise PlaygroundError(f"{str(folder)!r} has control characters or is not UTF-8: ", "choose another --dir")
    try:
        check_root_name(Root(str(folder)))
    except DirectoryError as error:
        raise PlaygroundError(f"{error}: ", "choose another --dir") from error
    _prepare_folder(folder)
    ports = choose_ports(count + count * (count - 1))
    uplinks: dict[str, dict[str, int]] = {}
    taken = iter(ports[count:])
    for a in nodes:
        uplinks[a] = {b: next(taken) for b in nodes if b != a}
    layout = Layout(str(folder), nodes, profile, dict(zip(nodes, ports, strict=False)), uplinks)
    keys = render(new_keys())
    for node in nodes:
        _write_node(layout, node, keys)
    (folder / "playground.json").write_bytes(msgspec.json.format(msgspec.json.encode(asdict(layout))))
    return layout


def load(folder: Path) -> Layout:
    """Read the layout of the playground in `folder`. Raises PlaygroundError if it is missing or damaged."""
    path = folder.absolute() / "playground.json"
    try:
        if path.stat().st_size > MAX_DESCRIPTION_BYTES:
            raise PlaygroundError(f"{path} is too large for the description of a playground")
        return msgspec.json.decode(path.read_bytes(), type=Layout)
    except FileNotFoundError:
        raise PlaygroundError(f"there is no playground in {folder}: ", "begin with 'ha playground up'") from None
    except msgspec.DecodeError as error:
        raise PlaygroundError(f"{path} is damaged ({error}): ", f"remove {folder} and start again") from error
    except (OSError, RootError) as error:
        raise PlaygroundError(f"{path}: {error}") from error


def _prepare_folder(folder: Path) -> None:
    """Create `folder`, or empty it if it holds an old playground. Raises PlaygroundError if it holds anything else."""
    try:
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        if folder.stat().st_uid != os.getuid():
            raise PlaygroundError(f"{folder} belongs to somebody else: ", "choose another --dir")
        entries = sorted(entry.name for entry in folder.iterdir())
        if entries and "playground.json" not in entries:
            raise PlaygroundError(f"{folder} is neither empty nor a playground: ", "choose another --dir")
        for name in entries:
            path = folder / name
            shutil.rmtree(path) if path.is_dir() and not path.is_symlink() else path.unlink()
    except OSError as error:
        raise PlaygroundError(f"{folder} cannot be used: {error.strerror}") from error


def _write_node(layout: Layout, node: str, keys: str) -> None:
    root = layout.root(node)
    root.config_dir.mkdir(parents=True)
    for folder in (root.run_dir, root.state_dir, root.log_dir):
        folder.mkdir(parents=True)
    root.path(PLAYGROUND_MARKER).touch()
    (root.config_dir / "nodeinfo").write_text(node + "\n")
    lines = [
        "# A node of a playground: its packets go through the playground's switch.",
        f"profile {layout.profile}",
        f"bindaddr 127.0.0.1:{layout.ports[node]}",
        # A node alone needs a medium too: the discard port has no listener.
        *(f"ucast lo 127.0.0.1:{port}" for port in layout.uplinks[node].values() or [DISCARD_PORT]),
        f"node {' '.join(layout.nodes)}",
    ]
    root.ha_cf.write_text("\n".join(lines) + "\n")
    root.authkeys.touch(mode=0o600)
    root.authkeys.write_text(keys)
