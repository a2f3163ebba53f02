# SPDX-License-Identifier: GPL-2.0-or-later
"""Decide which calls toolsd serves: those that send a request, print the result and exit.

A command that interacts with a terminal or leaves processes behind needs a process of its own.
"""

from __future__ import annotations

import re

from ha.cli.ha.start import status_options
from ha.cli.utf8 import is_text

SERVED = frozenset((
    "attrd_updater", "cibadmin", "crm_attribute", "crm_diff", "crm_error", "crm_failcount", "crm_master", "crm_mon",
    "crm_node", "crm_resource", "crm_rule", "crm_simulate", "crm_standby", "crm_ticket", "crm_verify", "crmadmin",
    "ha", "iso8601", "pacemakerd", "stonith_admin",
))  # fmt: skip
"""The commands that toolsd serves. init/quick-commands installs the client for them."""
FOR_AGENTS = frozenset((
    "attrd_updater", "cibadmin", "crm_attribute", "crm_failcount", "crm_master", "crm_mon", "crm_node", "crm_resource",
    "pacemakerd",
))  # fmt: skip
"""The commands after which a process can serve another call. They must keep no state from one call to the next."""
OWN_PROCESS = ("--force-", "--dae")
"""Prefixes of the options that run an agent or daemonize, and so are not served."""
DAEMON = re.compile(r"-\w*d")
"""Matches -d among crm_mon's short options, with which it keeps updating a file in the background."""
ONCE = ("-1", "--one-shot", "-X", "--as-xml", "--output-as")
"""Options that make crm_mon print once and exit."""


OWN_DESCRIPTOR = ("/dev/fd/", "/proc/self/")
"""Prefixes of paths that only the caller can open, such as a shell's `<(...)`. Agents pass a CIB to crm_mon this way.
"""


def is_served(command: str, arguments: list[str], cib_file: str = "") -> bool:
    """Return True if toolsd can run this command line. `cib_file` is the value of the caller's CIB_file."""
    if command not in SERVED or any(argument.startswith(OWN_PROCESS) for argument in arguments):
        return False
    if any(path in word for path in OWN_DESCRIPTOR for word in (cib_file, *arguments)):
        return False
    if not all(map(is_text, arguments)):  # the caller's locale may be able to decode them
        return False
    if command == "ha":
        return status_options(arguments) is not None
    if command != "crm_mon":
        return True
    return any(argument.startswith(ONCE) for argument in arguments) and not any(map(DAEMON.match, arguments))
