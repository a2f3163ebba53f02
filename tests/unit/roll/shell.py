# SPDX-License-Identifier: GPL-2.0-or-later
"""A remote shell that runs a roll's scripts with sh, in a root directory for each node.

The PATH has only stand-ins and a few harmless programs, so no script can reach this machine's services.
"""

import shutil
import subprocess

from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.lib.ssh import Login
from ha.root import Root

HARMLESS = ("sh", "cat", "mkdir", "flock", "setsid", "true")
STAND_IN = """#!/bin/sh
call="${0##*/} $*" && call=${call% }
echo "$call" >>"$HA_ROOT/calls"
[ ! -e "$HA_ROOT/prints $call" ] || cat "$HA_ROOT/prints $call"
[ "$call" != "ha cluster finish-roll" ] || cat >"$HA_ROOT/input"
[ ! -e "$HA_ROOT/fails $call" ] || exit "$(cat "$HA_ROOT/fails $call")"
"""
HANGS = None


class FakeShell:
    own = "n1"
    login = Login()

    def __init__(self, folder):
        self.roots = {name: Root(str(folder / name)) for name in ("n1", "n2", "n3")}
        self.root = self.roots["n1"]
        for root in self.roots.values():
            root.run_dir.mkdir(parents=True)
            root.path("/calls").touch()
        self._path = folder / "bin"
        self._path.mkdir()
        for name in HARMLESS:
            (self._path / name).symlink_to(shutil.which(name))
        scripts = dict.fromkeys(("ha", "rmd", "ssh", "reboot", "systemctl"), STAND_IN)
        scripts["tail"] = f'#!/bin/sh\nexec {shutil.which("tail")} "$@" --sleep-interval=0.001\n'
        for name, text in scripts.items():
            (self._path / name).write_text(text)
            (self._path / name).chmod(0o755)
        self.unreachable = set()
        self.endings = []
        """The next results of `stream`. Only for 0 is the script run."""
        self.script_s = 0
        """How long each script takes."""

    def let(self, node, call, code=0, prints=b""):
        """Choose the result of a stand-in's call, such as "rmd --status". Others succeed silently."""
        self.roots[node].path(f"/fails {call}").write_text(str(code))
        self.roots[node].path(f"/prints {call}").write_bytes(prints)

    def calls(self, node):
        return self.roots[node].path("/calls").read_text().replace("systemctl reboot", "reboot").splitlines()

    def reach(self, node):
        self.run(node, "ha", "--version")

    def run(self, node, *command, data=b"", timeout_s=0):
        code, output = self._execute(node, command, data)
        if code:
            raise ClientError(Exit.UNAVAILABLE, f"cannot run '{' '.join(command)}' on {node}")
        return b"Welcome! Let's roll, by your command\n" + output

    def stream(self, node, script, on_line, timeout_s):
        if timeout_s < self.script_s:
            return HANGS
        if self.endings and (ending := self.endings.pop(0)) != 0:
            return ending
        code, output = self._execute(node, ["sh"], f"{{\n{script}\n}} </dev/null 2>&1\n".encode())
        for line in output.decode().splitlines():
            on_line(line)
        return code

    def _execute(self, node, command, data):
        if node in self.unreachable:
            return 255, f"ssh: no route to {node}".encode()
        environment = {"PATH": str(self._path), "HA_ROOT": self.roots[node].prefix, "SSH_AUTH_SOCK": "forwarded"}
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=environment) as process:
            with process.stdin:
                process.stdin.write(data)
            return process.wait(), process.stdout.read()  # in this order, because tail follows the pid
