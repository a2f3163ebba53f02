# SPDX-License-Identifier: GPL-2.0-or-later
"""The gate: a shell that holds an agent back until the agent's session is recorded in the spool.

Problem. A start leaves the service in the agent's session. If that is also the runner's session, the runner can take no
further job, and forking the next one costs several times as much as a small agent. But an agent in a session of its own
would escape the worker if the runner died before it had recorded that session.

Rule. The new session begins with a shell that waits for a line from the runner, and then executes the agent. If the
runner dies first, the shell reads the end of its input and exits, so the agent never runs.
"""

from __future__ import annotations

import os
import re

from ha.runner.model import Job

GATE = ("/bin/sh", "-c", 'read -r _ && exec "$@" </dev/null', "ha-gate")
"""The command to which the agent's arguments are appended."""
MAX_SHEBANG_BYTES = 256
_SHELL_SCRIPT = re.compile(rb"#![ \t]*((?:/usr)?/bin/(?:ba|da)?sh)[ \t\n]")


def can_pass_gate(job: Job) -> bool:
    """Return True if the job's agent gets the same call through the gate as it would directly.

    A shell drops variables whose names are not identifiers, adds its own, and hides the errno of a failed exec. So the
    agent must be an executable shell script itself.
    """
    if job.stdin or job.owner is not None:
        return False
    if not all(name.isascii() and name.isidentifier() for name in job.environment):
        return False
    try:
        with open(job.argv[0], "rb", buffering=0) as script:
            shebang = _SHELL_SCRIPT.match(script.read(MAX_SHEBANG_BYTES))
    except (OSError, ValueError):
        return False  # the direct call reports the error
    return shebang is not None and os.access(job.argv[0], os.X_OK) and os.access(shebang[1], os.X_OK)
