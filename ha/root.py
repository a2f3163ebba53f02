# SPDX-License-Identifier: GPL-2.0-or-later
"""Every path, socket and shared-memory name of a node, from one root directory.

`--root DIR` or the environment variable HA_ROOT choose it; without either the names follow the Filesystem Hierarchy
Standard. Many nodes run side by side on one machine, without privileges, each with a root of its own.
"""

from __future__ import annotations

import os
import sys
from pathlib import Path

from msgspec import Struct

from ha.saved_text import ConfigError, decoded

MAX_NODE_NAME_LENGTH = 100  # heartbeat's own limit
MAX_NODEINFO_BYTES = 64 * 1024
NAME_IN_USE = "node"
"""In the run directory: what the node is called until rmd ends."""
# A unix socket's path must fit sun_path (108 bytes with the NUL, unix(7)); the longest name below the root is
# /run/heartbeat/.heartbeat.sock.4194304 with 38.
MAX_ROOT_LENGTH = 64
KERNEL_BOOT_ID = "/proc/sys/kernel/random/boot_id"


class RootError(ValueError):
    """The root directory cannot be used; the text says why and what to do."""


class Root(Struct, frozen=True):
    """The paths of one node."""

    prefix: str
    """The root directory, or "" for the machine's own paths."""

    @classmethod
    def choose(cls, option: str | os.PathLike[str] | None = None) -> Root:
        """From the command line's `--root`, else from HA_ROOT, else the machine itself.

        Raises RootError when the path is too long for the sockets that will live below it.
        """
        prefix = str(option) if option is not None else os.environ.get("HA_ROOT", "")
        if not prefix or prefix == "/":
            return cls("")
        if os.path.abspath(prefix) != prefix:
            prefix = str(Path(prefix).absolute())
        if len(os.fsencode(prefix)) > MAX_ROOT_LENGTH:
            raise RootError(
                f"root directory {prefix!r} is longer than {MAX_ROOT_LENGTH} bytes, "
                "too long for the paths of unix sockets: choose a shorter one"
            )
        return cls(prefix)

    def path(self, absolute: str) -> Path:
        """The place of an absolute path of the FHS under this root."""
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
    def supervisor_dir(self) -> Path:
        """Stanzas of the workers; the package's own are used where this is absent (see rmd)."""
        return self.config_dir / "supervisor.d"

    @property
    def state_dir(self) -> Path:
        return self.path("/var/lib/heartbeat")

    def state(self, module: str) -> Path:
        """Where a module keeps what must survive power cuts."""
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
        """Where resource agents keep what a boot may forget (HA_RSCTMP)."""
        return self.run_dir / "rsctmp" if self.prefix else self.path("/run/resource-agents")

    def socket(self, name: str) -> Path:
        """The socket of a module (stream), or another one named so below the run directory."""
        return self.path(self.socket_address(name).removeprefix(self.prefix))

    def socket_address(self, name: str) -> str:
        """The same, as connect() takes it."""
        return f"{self.prefix}/run/heartbeat/{name}.sock"

    def shared_memory(self, name: str) -> str:
        """A POSIX name for a segment or semaphore, distinct for each root on the machine: the root's path in hex."""
        return f"/ha-{os.fsencode(self.prefix or '/').hex()}-{name}"

    def node_name(self, *, anew: bool = False) -> str:
        """The name in nodeinfo if there is one, else the host's name; lower case, as in ha.cf. A node that runs
        keeps the name with which it has begun, whatever becomes of the host's (DHCP, hostnamectl), unless `anew`.

        Source: Heartbeat 3.0.6, /etc/ha.d/nodeinfo. Raises RootError for a name that is unreadable, empty or long.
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
                if path == nodeinfo:  # who is kept out of the run directory can work on files all the same
                    raise RootError(f"{nodeinfo}: {error.strerror}") from error
        if not name or len(name) > MAX_NODE_NAME_LENGTH or any(c.isspace() for c in name):
            raise RootError(
                f"{nodeinfo}: invalid node name {name!r}: "
                f"expected 1 to {MAX_NODE_NAME_LENGTH} characters without spaces"
            )
        return name.lower()

    def boot_id(self) -> str:
        """What changes with each boot of the node.

        A node that lives below a root directory of its own may be "booted" without its machine: whoever powers it on
        (the playground) writes a new one to run/heartbeat/boot_id. Otherwise it is the kernel's.
        """
        try:
            return (self.run_dir / "boot_id").read_text(encoding="ascii").strip()
        except FileNotFoundError:
            return kernel_boot_id()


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
    """Names this life of the machine, for which process numbers and CLOCK_BOOTTIME hold. Source: random(4)."""
    with open(KERNEL_BOOT_ID, encoding="ascii") as file:
        return file.read().strip()


def shipped(name: str) -> Path:
    """A folder that comes with the program (`supervisor.d`, `resource.d`), in a source tree or an installation."""
    beside_package = Path(__file__).resolve().parent.parent / name
    if beside_package.is_dir():
        return beside_package
    return Path(sys.prefix) / "share" / "heartbeat" / name
