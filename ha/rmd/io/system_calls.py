# SPDX-License-Identifier: GPL-2.0-or-later
"""Whether this Python and this kernel have the calls without which no worker can be watched.

A Python that was built for old systems, as conda's is, lacks them on any kernel. Setup and installation run this module
before anything else is there: it imports nothing of ours. Source: pidfd_open(2), Linux 5.3; memfd_create(2).
"""

from __future__ import annotations

import fcntl
import os
import signal
import sys

NEEDED = ((os, "pidfd_open"), (signal, "pidfd_send_signal"), (os, "memfd_create"), (fcntl, "F_ADD_SEALS"))


def lacking() -> str:
    """What is missing and what to do about it; "" if nothing is."""
    names = [f"{module.__name__}.{name}" for module, name in NEEDED if not hasattr(module, name)]
    if names:
        return f"{sys.executable} was built without {', '.join(names)}: take your distribution's Python"
    try:
        os.close(os.pidfd_open(os.getpid()))
    except OSError as error:
        return f"pidfd_open: {error.strerror}: Linux 5.3 or newer is needed, and no filter of system calls against it"
    return ""


if __name__ == "__main__":
    sys.exit(lacking() or None)
