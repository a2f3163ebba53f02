# SPDX-License-Identifier: GPL-2.0-or-later
"""Converts the `respawn` and `failfast` lines of ha.cf into stanzas, for a node without a CRM.

A program that exits with status 100 is not restarted, as in Heartbeat 3.0.6. A `failfast` program is restarted once;
its second failure within a day resets the machine.
"""

from __future__ import annotations

import pwd
import re
import shlex
import sys

from ha.ipc.links import WITHOUT_CRM
from ha.rmd.io.mode import ha_cf_directives, haresources_mode
from ha.root import Root

MAX_PROGRAMS = 50
_STANZA = """
; ha.cf: {line}
[program:{name}]
command={command}
user={user}
priority=50
environment={environment}
"""
_ENVIRONMENT = {"respawn": 'HA_ESCALATION="keep"', "failfast": 'HA_ESCALATION="reset",HA_RESTARTS="1/86400"'}


def respawn_stanzas(root: Root) -> str:
    """Return the stanzas as text; empty on a node with a CRM. A program whose user is unknown is skipped with a
    warning.
    """
    if not haresources_mode(root):
        return ""
    taken, found = set(WITHOUT_CRM), []
    lines = [line for line in ha_cf_directives(root) if line.name in _ENVIRONMENT and len(line.value.split()) > 1]
    for line in lines[:MAX_PROGRAMS]:
        user, command = line.value.split(None, 1)
        directive, program = line.name, command.split()[0]
        if not user_exists(user):
            print(f"rmd: {root.ha_cf}: not starting {directive} {program}: unknown user {user}", file=sys.stderr)
            continue
        base = name = re.sub(r"[^A-Za-z0-9_.-]", "-", program.rsplit("/", 1)[-1])
        number = 1
        while name in taken:
            number += 1
            name = f"{base}-{number}"
        taken.add(name)
        found.append(
            _STANZA.format(
                line=" ".join((directive, user, *command.split())),
                name=name,
                command=_for_supervisor(command),
                user=user,
                environment=_ENVIRONMENT[directive],
            )
        )
    return "".join(found)


def _for_supervisor(command: str) -> str:
    """Return the stanza's command. Heartbeat runs it through the shell, so quotes, variables and redirections work."""
    words = command.split()
    if any(shlex.quote(word) != word for word in words):
        words = ["/bin/sh", "-c", f"exec {command}"]
    # In a stanza a semicolon after a blank begins a comment; the empty quotes separate the two.
    return shlex.join(words).replace("%", "%%").replace(";", "'';")


def user_exists(user: str) -> bool:
    """Return True if the user exists. rmd would run the program of an unknown user as root."""
    try:
        return pwd.getpwnam(user).pw_name == user
    except KeyError:
        return False
