# SPDX-License-Identifier: GPL-2.0-or-later
"""Root file systems as stacks of overlay layers. Each layer is built once, into a cache.

A layer's name in the cache ends with a digest of everything that it is built from, so a changed recipe or source tree
gives a new layer. Several test processes can share the cache.
"""

from __future__ import annotations

import fcntl
import hashlib
import os
import shutil
import subprocess
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from tests.lab.hosts import SEARCH_PATH, LabError

CACHE = Path(os.environ.get("HA_LAB_CACHE", "/var/cache/ha-lab"))
DROPPED_CAPABILITIES = (
    "-sys_module,-sys_time,-sys_rawio,-mknod,-syslog,-audit_control,-audit_read,-mac_admin,-mac_override,-wake_alarm"
)
ENTER_ROOT = (str(Path(__file__).with_name("enter-root")), DROPPED_CAPABILITIES)
UNUSED_S = 24 * 3600
"""A new layer replaces those of the same name that nobody has used for this long."""
DOWNLOAD_SETTINGS = ("http_proxy", "https_proxy", "no_proxy", "PIP_INDEX_URL", "PIP_DEFAULT_TIMEOUT")


@dataclass(frozen=True)
class Image:
    """A root file system. `layers` are folders in the cache, from the top down."""

    layers: tuple[Path, ...]
    debian: str
    """The version of Debian, such as "12"."""

    @property
    def lower_dirs(self) -> str:
        return ":".join(str(layer / "disk") for layer in self.layers)

    @property
    def results(self) -> Path:
        """The folder with what the top layer's script has left in /lab."""
        return self.layers[0] / "lab"

    def extended(self, name: str, script: str, inputs: dict[str, bytes] | None = None) -> Image:
        """Return this image after the shell script has run in it. The script finds the files `inputs` in /lab."""
        files = inputs or {}
        sources = [self.lower_dirs.encode(), script.encode(), *files.values()]
        return Image((cached(name, sources, partial(self.run, script, files)), *self.layers), self.debian)

    def run(self, script: str, files: dict[str, bytes], layer: Path) -> None:
        """Run the script on this image, with the machine's network. The empty folder `layer` gets its changes."""
        for folder in ("disk", "work", "root", "lab"):
            (layer / folder).mkdir()
        for file, content in files.items():
            (layer / "lab" / file).write_bytes(content)
        namespaces = ["unshare", "--mount", "--uts", "--ipc", "--pid", "--fork", "--kill-child"]
        run_logged([*namespaces, *ENTER_ROOT, "build", self.lower_dirs, layer, layer / "lab", script], layer)
        for file in files:
            (layer / "lab" / file).unlink()


def cached(name: str, sources: list[bytes], build: Callable[[Path], None]) -> Path:
    """Return the cache's folder for these sources. If it is missing, `build` fills an empty folder first."""
    digest = hashlib.sha256(b"".join(hashlib.sha256(source).digest() for source in sources)).hexdigest()[:12]
    folder = CACHE / f"{name}.{digest}"
    if folder.exists():  # The lock may be held for minutes, by the build of a layer with other sources.
        os.utime(folder)
        return folder
    CACHE.mkdir(mode=0o700, parents=True, exist_ok=True)  # The layers hold set-user-id programs.
    with (CACHE / f"{name}-lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not folder.exists():
            for other in CACHE.glob(f"{name}.*"):
                if other.suffix == ".new" or time.time() - other.stat().st_mtime > UNUSED_S:
                    shutil.rmtree(other)
            began, new = time.monotonic(), CACHE / f"{name}.new"
            new.mkdir()
            build(new)
            new.rename(folder)
            print(f"lab: built {name} in {time.monotonic() - began:.0f} s", file=sys.stderr, flush=True)
        folder.touch()
    return folder


def run_logged(command: list[str | Path], layer: Path) -> None:
    """Run a step of a layer's build. Raises LabError with the end of its output if it fails."""
    environment = {name: os.environ[name] for name in DOWNLOAD_SETTINGS if name in os.environ} | {
        "PATH": SEARCH_PATH,
        "HOME": "/root",
        "LC_ALL": "C.UTF-8",
        "DEBIAN_FRONTEND": "noninteractive",
        "PIP_CERT": "/run/ca-certificates.crt",
        "PIP_NO_CACHE_DIR": "1",
    }
    log = layer / "build.log"
    with log.open("ab") as output:
        done = subprocess.run(
            command, stdin=subprocess.DEVNULL, stdout=output, stderr=output, env=environment, check=False
        )
    if done.returncode:
        raise LabError(f"cannot build {layer.stem}:\n{log.read_text(errors='replace')[-3000:]}")
