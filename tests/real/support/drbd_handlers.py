# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs Debian's unchanged DRBD handlers on lab hosts, with a simulated disk state.

Lab hosts cannot have DRBD's kernel module. drbd-utils is unpacked and not installed, because its tools load the module.
The handler for DRBD 8.4 reads the state with `sed ... /proc/drbd`, and that for DRBD 9 with `drbdsetup events2`, so
stand-ins for these two commands come first in their PATH.
"""

from __future__ import annotations

import functools
import shutil
from collections.abc import Iterable
from concurrent.futures import Future, ThreadPoolExecutor

from tests.lab import packages
from tests.lab.hosts import SEARCH_PATH, Host, LabError
from tests.real.support.legacy_lab import why_no_lab

PACKAGE = "drbd-utils"
FOLDER = "/usr/lib/drbd"
LOG = "/var/log/drbd-handlers.log"
SUFFIXES = {"drbd8": ".sh", "drbd9": ".9.sh"}
"""The DRBD resources, and how the names of their handlers end."""
TIMEOUT_S = 180

FAILED, PEER_OUTDATED, PEER_UNREACHABLE, PEER_FENCED = 1, 4, 5, 7
"""The exit codes of a fence handler. After each but FAILED, a primary with current data resumes writing."""

STAND_INS = {
    "logger": f"exec cat >> {LOG}",
    "sed": """if [ "${!#}" = /proc/drbd ]; then
    exec /bin/sed "${@:1:$#-1}" <<< " 0: cs:Unknown ro:Primary/Unknown ds:UpToDate/$PEER_DISK C s-----"
fi
exec /bin/sed "$@"
""",
    "drbdsetup": """cat <<END
exists resource name:$DRBD_RESOURCE role:Primary
exists connection name:$DRBD_RESOURCE peer-node-id:1 role:Unknown
exists device name:$DRBD_RESOURCE volume:0 minor:0 disk:UpToDate
exists peer-device name:$DRBD_RESOURCE peer-node-id:1 volume:0 peer-disk:$PEER_DISK
exists -
END""",
}


@functools.cache
def why_not() -> str:
    """Return why the handlers cannot run here, or "" if they can. The first call may download their package."""
    if reason := why_no_lab():
        return reason
    try:
        packages.unpacked(PACKAGE)
    except LabError as error:
        return f"needs Debian's package {PACKAGE}: {error}"
    return ""


class Handlers:
    """The handlers on a primary with current data. Each call runs those of all `resources` side by side."""

    def __init__(self, host: Host, peer: str, resources: Iterable[str] = SUFFIXES) -> None:
        self._host, self._peer, self._resources = host, peer, tuple(resources)
        files = packages.unpacked(PACKAGE)
        shutil.copytree(files / FOLDER.lstrip("/"), host.path(FOLDER), dirs_exist_ok=True)
        shutil.copy(files / "usr/lib/ocf/resource.d/linbit/drbd.shellfuncs.sh", host.path(FOLDER))
        for name, script in STAND_INS.items():
            host.write(f"{FOLDER}/stand-ins/{name}", f"#!/bin/bash\n{script}\n", 0o755)

    def start_fence(self, *options: str) -> list[Future[int]]:
        """Start the fence handlers, as DRBD does when it has lost its connection."""
        return self._start("crm-fence-peer", options, is_connected=False)

    def fence(self, *options: str) -> list[int]:
        return exit_codes(self.start_fence(*options))

    def unfence(self) -> list[int]:
        """Run the unfence handlers, as DRBD does when both disks are up to date again."""
        return exit_codes(self._start("crm-unfence-peer", (), is_connected=True))

    def log(self) -> str:
        return self._host.read(LOG)

    def _start(self, handler: str, options: tuple[str, ...], *, is_connected: bool) -> list[Future[int]]:
        pool = ThreadPoolExecutor()
        calls = [pool.submit(self._run, handler, resource, options, is_connected) for resource in self._resources]
        pool.shutdown(wait=False)
        return calls

    def _run(self, handler: str, resource: str, options: tuple[str, ...], is_connected: bool) -> int:
        variables = {
            "PATH": f"{FOLDER}/stand-ins:{SEARCH_PATH}",
            "PEER_DISK": "UpToDate" if is_connected else "DUnknown",
            "DRBD_RESOURCE": resource,
            "DRBD_MINOR": "0",
        }
        if resource == "drbd8":
            variables["DRBD_PEER"] = self._peer
        else:
            variables |= {"DRBD_MY_NODE_ID": "0", "DRBD_NODE_ID_0": self._host.name, "DRBD_NODE_ID_1": self._peer}
            variables["UP_TO_DATE_NODES"] = "0x3" if is_connected else "0x1"
        command = [f"{FOLDER}/{handler}{SUFFIXES[resource]}", *options]
        return int(self._host.run(command, env=variables, check=False, timeout=TIMEOUT_S).returncode)


def exit_codes(calls: list[Future[int]]) -> list[int]:
    return [call.result() for call in calls]
