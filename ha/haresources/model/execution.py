# SPDX-License-Identifier: GPL-2.0-or-later
"""The I/O requests of the haresources core, for resource scripts and fence devices, and their outcomes."""

from __future__ import annotations

import re
from typing import Literal, TypeAlias

from msgspec import Struct

from ha.haresources.model.haresources import Resource

Action: TypeAlias = Literal["status", "start", "stop"]
_NOT_RUNNING = re.compile(r"not\s.*running", re.IGNORECASE)  # "is not currently running" too


class RunScript(Struct, frozen=True):
    """Run one action of a resource's script. The outcome is a ScriptEnd."""

    resource: Resource
    action: Action


class SettleScripts(Struct, frozen=True):
    """Wait until all scripts that the previous worker started have finished. Requested once, at startup."""


CUT_SHORT, MISSING = -1, -2


class ScriptEnd(Struct, frozen=True):
    """The outcome of a script."""

    code: int
    """The exit code, CUT_SHORT if the script was killed or could not start, or MISSING if it does not exist."""
    text: str = ""
    """The script's output, or the reason why there is no exit code."""

    @property
    def running(self) -> bool:
        """Return True if the output of `status` says that the resource runs.

        As in Heartbeat, the exit code is ignored.
        """
        if self.code < 0 or _NOT_RUNNING.search(self.text):
            return False
        return "running" in self.text.lower() or "OK" in self.text


class FenceDevice(Struct, frozen=True):
    """A stonith_host line of ha.cf. `host` is the node that may use the device, or "*" for both.

    `parameters` are the plug-in's, as written there, or the path of a file that holds them if `is_file` is set.
    """

    host: str
    plugin: str
    parameters: str
    is_file: bool = False


class FencePeer(Struct, frozen=True):
    """Reset `node` with this device. The outcome is a FenceEnd."""

    device: FenceDevice
    node: str


class FenceEnd(Struct, frozen=True):
    confirmed: bool
    text: str = ""
