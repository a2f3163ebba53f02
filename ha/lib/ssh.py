# SPDX-License-Identifier: GPL-2.0-or-later
"""How a command runs as root on another node. No other module names ssh or sudo as a program.

HA_SSH names the remote shell, and HA_SSH_USER an account that works through sudo. Each comes from the environment, or
else from /etc/default/heartbeat, because `sudo ha ...` drops the environment. The client's commands run the calls
with ha.client.process.remote_shell. Shell scripts use `python -m ha.lib.ssh HOST COMMAND...`.
"""

from __future__ import annotations

import os
import re
import shlex
import subprocess
import sys
from collections.abc import Sequence

from msgspec import Struct

from ha.lib.environment.files import read_environment
from ha.lib.environment.passing import passable
from ha.lib.errors import Error
from ha.root import Root

SSH_VARIABLE, USER_VARIABLE = "HA_SSH", "HA_SSH_USER"
NO_PROMPTS = ("-o", "BatchMode=yes")
CONNECTION_LOST = 255
"""The exit code of ssh for a failure of its own."""
REQUIREMENT = f"ssh (or {SSH_VARIABLE}) must log in without a password, as root or as {USER_VARIABLE} with sudo"

_USER_NAME = re.compile(r"[A-Za-z0-9_][A-Za-z0-9_.@-]{0,254}")
"""Accounts from a directory have names such as jo.doe@example.com."""
_SUDO = ("env", "LANGUAGE=en", "sudo", "-n", "-H")
"""ssh passes on the operator's locale, and `remedy` reads sudo's messages."""
_AS_AFTER_LOGIN = 'cd; PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:$PATH:$1; shift; exec "$@"'
"""sudo keeps the account's directory, and its PATH may lack /usr/local/sbin or /usr/sbin."""

_CORRECT = "correct it in the environment or in /etc/default/heartbeat"
_SET_USER = f"set {USER_VARIABLE} in /etc/default/heartbeat to an account that may use sudo"
_REMEDIES = (
    (CONNECTION_LOST, "Host key verification failed", "as root, run `ssh {target} true` once, and check the host key"),
    (CONNECTION_LOST, "Could not resolve hostname", "add {host} to /etc/hosts or to DNS"),
    (CONNECTION_LOST, "connect to host", "check that {host} is up, and that its sshd can be reached"),
    (CONNECTION_LOST, r"Permission denied \(|Too many authentication failures",
     "add root's public ssh key to ~{user}/.ssh/authorized_keys on {host}{or_set_user}"),
    (142, "Please login as the user", _SET_USER),  # what cloud-init puts before root's key
    (127, r"env: .{0,3}sudo\b", "install sudo on {host}"),
    (1, "must have a tty to run sudo", "add this line to sudoers on {host}: Defaults:{user} !requiretty"),
    (1, r"(?m)^sudo(-rs)?: .*(is required|I'm afraid)|is not in the sudoers file|is not allowed to (execute|run sudo)",
     "add this line to sudoers on {host}: {user} ALL=(root) NOPASSWD: ALL"),
    (127, r"\bha(-postgresql)?: (command )?not found", "install Heartbeat on {host}"),
)  # fmt: skip
"""An exit code, a pattern in the output, and the remedy. Sources: OpenSSH 9.2, sudo 1.9.13 and sudo-rs 0.2."""


class LoginError(Error, ValueError):
    """The remote shell, or the name of the account or of the host, is invalid."""


class Login(Struct, frozen=True):
    """The way to the other nodes."""

    shell: str = ""
    """The remote shell and its options, or "" for ssh. It is called with [USER@]HOST and the words of the command."""
    user: str = ""
    """The account to log in to, or "" to leave that to the remote shell and do without sudo."""

    @classmethod
    def read(cls, root: Root) -> Login:
        """Return the settings. A variable in the environment overrides the file, even if it is empty."""
        variables = {**read_environment(root).variables, **os.environ}
        return cls(variables.get(SSH_VARIABLE, "").strip(), variables.get(USER_VARIABLE, "").strip())

    def command_line(self, host: str, command: Sequence[str], ssh_options: Sequence[str] = NO_PROMPTS) -> list[str]:
        """Return the call that runs the command as root on HOST or USER@HOST. Raises LoginError.

        `ssh_options` are not given to a remote shell that HA_SSH names.
        """
        if not host or host.startswith("-"):
            raise LoginError(f"invalid host name {host!r}")
        if self.user and not is_user_name(self.user):
            text = f"invalid {USER_VARIABLE} {self.user!r}: expected the name of an account"
            raise LoginError(text, _CORRECT)
        if (shell := shell_words(passable(self.shell))) is None:
            raise LoginError(f"invalid {SSH_VARIABLE}: it has an unclosed quote, or ends in a backslash", _CORRECT)
        target = self._target(host)
        if self.user and not target.startswith("root@"):
            own_commands = os.path.join(sys.prefix, "commands")  # for an installation under another prefix
            command = [*_SUDO, "sh", "-c", _AS_AFTER_LOGIN, "sh", own_commands, *command]
        return [*(shell or ["ssh", *ssh_options, "--"]), target, *map(shlex.quote, command)]

    def run_attached(self, host: str, command: Sequence[str], data: bytes | None = None) -> None:
        """Run a command without a time limit, and show its output. Its input is `data`, or that of this process.

        Raises Error if it fails. The error has a remedy only if the login is the cause.
        """
        line = self.command_line(host, command, (*NO_PROMPTS, "-o", "ConnectTimeout=10"))
        try:
            done = subprocess.run(line, input=data, stderr=subprocess.PIPE, check=False)
        except OSError as error:
            raise Error(f"cannot run {line[0]} to reach {host}: {error.strerror}") from error
        messages = done.stderr.decode(errors="replace")
        sys.stderr.write(messages)
        if code := done.returncode:
            raise Error(f"the command on {host} failed with exit code {code}", self.remedy(host, code, messages))

    def remedy(self, host: str, code: int | None, output: str) -> str:
        """Return what to do about a call that ended with this code and output, or "" if the login is not the cause."""
        target = self._target(host)
        user, _, host = target.rpartition("@")
        or_set_user = "" if self.user else f", or {_SET_USER}"
        found = (text for known, pattern, text in _REMEDIES if code == known and re.search(pattern, output))
        return next(found, "").format(target=target, host=host, user=user or "root", or_set_user=or_set_user)

    def exports(self) -> str:
        """Return a line for sh that makes the commands after it use these settings, whatever their node's file has."""
        return f"export {SSH_VARIABLE}={shlex.quote(self.shell)} {USER_VARIABLE}={shlex.quote(self.user)}\n"

    def _target(self, host: str) -> str:
        return f"{self.user}@{host}" if self.user and "@" not in host else host


def shell_words(text: str) -> list[str] | None:
    """Return the words of HA_SSH, in which quotes and backslashes work as in sh. Return None if it is invalid."""
    lexer = shlex.shlex(text, posix=True)
    lexer.whitespace_split, lexer.commenters = True, ""
    lexer.whitespace += "\u00a0"  # a line that is copied from a web page may have no-break spaces
    try:
        return list(lexer)
    except ValueError:
        return None


def is_user_name(name: str) -> bool:
    return _USER_NAME.fullmatch(name) is not None


if __name__ == "__main__":
    try:
        Login.read(Root.choose()).run_attached(sys.argv[1], sys.argv[2:])
    except Error as failure:
        sys.exit(str(failure))
