# SPDX-License-Identifier: GPL-2.0-or-later
"""Derive every path, socket and shared-memory name of a node from one root directory.

`--root DIR` or the environment variable HA_ROOT selects the root. Without either, paths follow the Filesystem Hierarchy
Standard. With a root each, many nodes can run on one machine without privileges.
"""

from __future__ import annotations

import os
import sys
from pathlib import Path
from typing import Literal

from ha.lib import proc
from ha.lib.errors import Error
from ha.lib.saved_text import ConfigError, decoded

MAX_NODE_NAME_LENGTH = 100  # heartbeat's own limit
MAX_NODEINFO_BYTES = 64 * 1024
NAME_IN_USE = "node"
"""The file in the run directory that holds the node's name while rmd runs."""
LAYER_IN_USE = "cluster_layer"
"""The file in the run directory that names the cluster layer while rmd runs."""
COMMANDS_ANCHOR = "/usr/lib/ha-commands"
"""The symbolic link that exists while the system's command names are switched (`ha.admin.command_names`)."""
# A unix socket's path must fit sun_path (108 bytes with the NUL, unix(7)); the longest name below the root is
# /run/heartbeat/.heartbeat.sock.4194304 with 38.
MAX_ROOT_LENGTH = 64
KERNEL_BOOT_ID = proc.PROC / "sys/kernel/random/boot_id"


class RootError(Error, ValueError):
    """The root directory or the node's name is unusable."""


class Root:
    """The paths of one node. Roots with the same prefix are equal.

    It is not a Struct, because release 0.1.0 offered an ordinary class, which programs may subclass.
    """

    __slots__ = ("prefix",)

    def __init__(self, prefix: str) -> None:
        self.prefix = prefix
        """The root directory, or "" for the machine's own paths."""

    def __repr__(self) -> str:
        return f"Root({self.prefix!r})"

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Root) and other.prefix == self.prefix

    def __hash__(self) -> int:
        return hash(self.prefix)

    @classmethod
    def choose(cls, option: str | os.PathLike[str] | None = None) -> Root:
        """Return the root given by `--root`, else by HA_ROOT, else the machine's own.

        Raises RootError if the path is too long for the unix sockets below it.
        """
        prefix = str(option) if option is not None else os.environ.get("HA_ROOT", "")
        if not prefix or prefix == "/":
            return cls("")
        if os.path.abspath(prefix) != prefix:
            prefix = str(Path(prefix).absolute())
        if len(os.fsencode(prefix)) > MAX_ROOT_LENGTH:
            raise RootError(
                f"root directory {prefix!r} is longer than {MAX_ROOT_LENGTH} bytes, "
                "too long for the paths of unix sockets: ",
                "choose a shorter one",
            )
        return cls(prefix)

    def path(self, absolute: str) -> Path:
        """Return an absolute FHS path, relocated under this root."""
        assert absolute.startswith("/"), absolute
        return Path(self.prefix + absolute)

    @property
    def config_dir(self) -> Path:
        return self.path("/etc/ha.d")

    @property
    def ha_cf(self) -> Path:
        return self.config_dir / "ha.cf"

    @property
    def authkeys(self) -> Path:
        return self.config_dir / "authkeys"

    @property
    def corosync_conf(self) -> Path:
        return self.path("/etc/corosync/corosync.conf")

    @property
    def corosync_authkey(self) -> Path:
        return self.path("/etc/corosync/authkey")

    @property
    def supervisor_dir(self) -> Path:
        """The directory of the workers' stanzas. If it does not exist, rmd uses those shipped with the package."""
        return self.config_dir / "supervisor.d"

    @property
    def state_dir(self) -> Path:
        return self.path("/var/lib/heartbeat")

    def state(self, module: str) -> Path:
        """Return the directory for a module's durable state, which survives power cuts."""
        return self.state_dir / module

    @property
    def tie_breaker_proof(self) -> Path:
        return self.state_dir / "tie-breaker-proof.json"

    @property
    def cib_dir(self) -> Path:
        return self.path("/var/lib/heartbeat/crm")

    @property
    def log_dir(self) -> Path:
        return self.path("/var/log/heartbeat")

    @property
    def run_dir(self) -> Path:
        return self.path("/run/heartbeat")

    @property
    def agents_dir(self) -> Path:
        """The directory for resource agents' temporary state (HA_RSCTMP), which need not survive a reboot."""
        return self.run_dir / "rsctmp" if self.prefix else self.path("/run/resource-agents")

    def socket(self, name: str) -> Path:
        """Return the path of the named unix socket in the run directory."""
        return self.path(self.socket_address(name).removeprefix(self.prefix))

    def socket_address(self, name: str) -> str:
        """Return the path of the named unix socket as a string, for connect()."""
        return f"{self.prefix}/run/heartbeat/{name}.sock"

    def shared_memory(self, name: str) -> str:
        """Return the POSIX name of a segment or semaphore. It contains the root's path in hex, so it is unique per
        root.
        """
        return f"/ha-{os.fsencode(self.prefix or '/').hex()}-{name}"

    def node_name(self, *, anew: bool = False) -> str:
        """Return the node's name in lower case: the name in nodeinfo if that file exists, else the host name.

        A running node keeps the name that it started with, even if the host name changes (DHCP, hostnamectl). With
        `anew`, that saved name is ignored. Raises RootError for an unreadable, empty or overlong name.

        Source: Heartbeat 3.0.6, /etc/ha.d/nodeinfo.
        """
        nodeinfo = f"{self.prefix}/etc/ha.d/nodeinfo"
        name = os.uname().nodename
        for path in (nodeinfo,) if anew else (f"{self.prefix}/run/heartbeat/{NAME_IN_USE}", nodeinfo):
            try:
                name = _read_name(path)
                break
            except FileNotFoundError:
                continue
            except PermissionError as error:
                if path == nodeinfo:  # a user without access to the run directory can still work on files
                    raise RootError(f"{nodeinfo}: {error.strerror}") from error
        if not name or len(name) > MAX_NODE_NAME_LENGTH or any(c.isspace() for c in name):
            raise RootError(
                f"{nodeinfo}: invalid node name {name!r}: "
                f"expected 1 to {MAX_NODE_NAME_LENGTH} characters without spaces"
            )
        return name.lower()

    def boot_id(self) -> str:
        """Return an identifier that changes with each boot of the node.

        A playground node "boots" without its machine, so the playground writes a new id to run/heartbeat/boot_id.
        Without that file, the kernel's boot id is used.
        """
        try:
            return (self.run_dir / "boot_id").read_text(encoding="ascii").strip()
        except FileNotFoundError:
            return kernel_boot_id()


def layer_in_use(root: Root) -> Literal["heartbeat", "corosync"] | None:
    """Return the cluster layer that the running node started on, or None if that is not recorded."""
    try:
        with open(f"{root.prefix}/run/heartbeat/{LAYER_IN_USE}", "rb") as file:
            return "corosync" if file.readline().strip() == b"corosync" else "heartbeat"
    except OSError:
        return None


def _read_name(path: str) -> str:
    """Return the first line of a file that is neither empty nor a comment. Raises OSError, RootError."""
    with open(path, "rb") as file:
        data = file.read(MAX_NODEINFO_BYTES + 1)
    try:
        text = decoded(data, path, MAX_NODEINFO_BYTES)
    except ConfigError as error:
        raise RootError(str(error)) from error
    return next(filter(None, (line.partition("#")[0].strip() for line in text.split("\n"))), "")


def kernel_boot_id() -> str:
    """Return the kernel's boot id. Process ids and CLOCK_BOOTTIME are valid only within one boot. Source: random(4)."""
    return proc.read_text(KERNEL_BOOT_ID)


def shipped(name: str) -> Path:
    """Return a directory shipped with Heartbeat, such as `supervisor.d`, in a source tree or installation."""
    beside_package = Path(__file__).resolve().parent.parent / name
    if beside_package.is_dir():
        return beside_package
    return Path(sys.prefix) / "share" / "heartbeat" / name
