# SPDX-License-Identifier: GPL-2.0-or-later
"""What a roll does on the nodes' machines. All methods raise ClientError.

A roll may be what upgrades the nodes, so it uses shell scripts and the commands of earlier releases there.
"""

from __future__ import annotations

import shlex
from collections.abc import Callable, Iterable, Sequence

import msgspec

from ha.admin.kit.lock import COMMAND_LOCK, OUTPUT
from ha.admin.kit.peers import require_reachable
from ha.admin.kit.server import FOLDER
from ha.admin.kit.shell import REACH_TIMEOUT_S, Shell, last_line, playground_folder
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.problems import Problem
from ha.lib.escaping import printable
from ha.lib.ssh import CONNECTION_LOST
from ha.root import KERNEL_BOOT_ID

_RUN = f"""
mkdir -p -m 700 "$HA_ROOT{FOLDER}" && : >"$HA_ROOT{OUTPUT}" || exit
tail --lines=+1 --follow --sleep-interval=0.1 --pid=$$ "$HA_ROOT{OUTPUT}" &
export DPKG_FORCE="${{DPKG_FORCE-security-mac,downgrade,confold}}"
exec setsid --fork --wait flock --close "$HA_ROOT{COMMAND_LOCK}" "$@" </dev/null >>"$HA_ROOT{OUTPUT}" 2>&1
"""
"""The command writes to a file, so that a lost connection does not end it in the middle of an upgrade.

It has no input, so dpkg would fail at its question about a changed configuration file. `confold` gives the default
answer. DPKG_FORCE replaces dpkg's built-in flags, which are the other two.
"""
_BOOT_ID = f'echo; cat "$HA_ROOT/run/heartbeat/boot_id" 2>/dev/null || cat {KERNEL_BOOT_ID}'
_REBOOT = "if [ -d /run/systemd/system ]; then SYSTEMCTL_SKIP_AUTO_SOFT_REBOOT=1 systemctl reboot; else reboot; fi"
"""With a mount at /run/nextroot, systemctl would otherwise reboot softly, and keep the kernel and its boot id."""
_LOGIND = "org.freedesktop.login1 /org/freedesktop/login1 org.freedesktop.login1.Manager"
_INHIBITORS = f"""
echo
if [ -z "$HA_ROOT" ] && busctl get-property {_LOGIND} BlockWeakInhibited >/dev/null 2>&1; then
    busctl --json=short call {_LOGIND} ListInhibitors
else
    echo '{{"data": [[]]}}'
fi
"""
"""That property came with systemd 257, whose inhibitors of the mode `block` are the first that hold for root."""
_BOOT_STATE = """
echo
if [ -n "$HA_ROOT" ] || [ ! -d /run/systemd/system ]; then echo running; else systemctl is-system-running || true; fi
"""
_START = "ha cluster start --no-wait"


class _Problem(msgspec.Struct):
    severity: str
    text: str
    code: str = ""
    """Empty from release 0.3.0."""
    subjects: tuple[str, ...] = ()


class _Status(msgspec.Struct):
    """The part of `ha status --output-as json` that a roll reads, from a node of any release."""

    problems: list[_Problem]


class _Inhibitors(msgspec.Struct):
    """logind's reply. Each inhibitor has what, who, why, mode, uid and pid (org.freedesktop.login1(5))."""

    data: tuple[list[tuple[str, str, str, str, int, int]]]


class Hosts:
    def __init__(self, shell: Shell, timeout_s: float) -> None:
        self.own, self._shell, self._timeout_s = shell.own, shell, timeout_s
        self._playground = playground_folder(shell.root)

    @property
    def can_reboot(self) -> bool:
        """False for nodes in root directories of their own, which do not own their machines."""
        return not self._shell.root.prefix or self._playground is not None

    def require_reachable(self, nodes: Iterable[str]) -> None:
        require_reachable(self._shell, nodes)

    def run_command(self, node: str, command: Sequence[str], on_line: Callable[[str], None]) -> None:
        words = ("sh", "-c", *command) if len(command) == 1 else command
        code = self._shell.stream(node, f"set -- {shlex.join(words)}{_RUN}", on_line, self._timeout_s)
        if code is None:
            text = f"the command has not ended within {self._timeout_s:g} s, and may still run"
            raise ClientError(Exit.TIMEOUT, text, f"see {OUTPUT} on {node}")
        if code:
            other_cause = ", or the connection was lost" if code == CONNECTION_LOST else ""
            raise ClientError(Exit.ERROR, f"the command failed with exit code {code}{other_cause}")

    def why_not_ready(self, node: str, command: str, timeout_s: float) -> str:
        """Run the --ready command. Return "" if it succeeds, and else its result with its last line of output."""
        lines: list[str] = []
        code = self._shell.stream(node, f"exec sh -c {shlex.quote(command)}", lines.append, timeout_s)
        result = "does not end" if code is None else f"fails with exit code {code}"
        return "" if code == 0 else "\n".join((f"the --ready command {result}", *lines[-1:]))

    def reload(self, node: str) -> None:
        """Reload Heartbeat, or start it if the operator's command has stopped it."""
        self._run(node, f"if rmd --status >/dev/null; then rmd --reload; else {_START}; fi", "reload Heartbeat")

    def start(self, node: str) -> None:
        """Start Heartbeat unless it runs. Many clusters do not start it at boot."""
        self._run(node, _START, "start Heartbeat")

    def reboot(self, node: str) -> None:
        """Stop Heartbeat and begin a reboot. If that is refused, start Heartbeat again.

        The init system does not stop a node that was started without it.
        """
        assert self.can_reboot
        self._run(node, "! rmd --status >/dev/null || rmd --stop", "stop Heartbeat")
        if self._playground is not None:  # whose nodes share one machine
            for verb in ("kill", "start"):
                self._shell.run(self.own, "ha", "playground", verb, node, "--dir", str(self._playground))
            return
        lines: list[str] = []
        code = self._shell.stream(node, _REBOOT, lines.append, REACH_TIMEOUT_S)
        if code is not None and 0 < code < 128:  # the reboot may end the script or its connection
            text = f"cannot reboot {node}: {' '.join(lines)}"
            with ClientError.wrapping(ClientError, Exit.ERROR, f"{text}\n"):
                self.start(node)
            raise ClientError(Exit.ERROR, text)

    def reboot_inhibitors(self, node: str) -> list[str]:
        """Return a description of each lock for which systemd would refuse to reboot the node."""
        with ClientError.wrapping(msgspec.MsgspecError, Exit.PROTOCOL, f"invalid list of inhibitors from {node}: "):
            (locks,) = msgspec.json.decode(self._last_line(node, _INHIBITORS), type=_Inhibitors).data
        return [
            printable(f"{who} (pid {pid}): {why}")
            for what, who, why, mode, _, pid in locks
            if mode == "block" and "shutdown" in what.split(":")
        ]

    def boot_id(self, node: str) -> str:
        return self._last_line(node, _BOOT_ID)

    def is_booting(self, node: str) -> bool:
        """Return True while the init system may yet start Heartbeat."""
        return self._last_line(node, _BOOT_STATE) not in ("running", "degraded")

    def errors_on(self, node: str) -> list[Problem]:
        """Return the errors that `ha status` shows on the node. Some, such as a full disk, show only there."""
        output = self._shell.run(node, "ha", "status", "--output-as", "json")
        with ClientError.wrapping(msgspec.MsgspecError, Exit.PROTOCOL, f"invalid status from {node}: "):
            status = msgspec.json.decode(output[output.rfind(b"\n{") + 1 :], type=_Status)  # a login script may print
        errors = (each for each in status.problems if each.severity == "error")
        return [Problem("error", each.text, "", each.code, each.subjects, id="") for each in errors]

    def _run(self, node: str, script: str, purpose: str) -> None:
        lines: list[str] = []
        code = self._shell.stream(node, script, lines.append, self._timeout_s)
        if code is None:
            raise ClientError(Exit.TIMEOUT, f"cannot {purpose} on {node} within {self._timeout_s:g} s")
        if code:
            raise ClientError(Exit.ERROR, f"cannot {purpose} on {node}: {' '.join(lines) or f'exit code {code}'}")

    def _last_line(self, node: str, script: str) -> str:
        return last_line(self._shell.run(node, "sh", data=script.encode(), timeout_s=REACH_TIMEOUT_S))
