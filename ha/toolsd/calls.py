# SPDX-License-Identifier: GPL-2.0-or-later
"""Which calls a toolsd takes: what asks, prints and ends.

Whatever speaks with a terminal or leaves programs behind needs a process of its own.
"""

from __future__ import annotations

import re

from ha.cli.ha.start import status_options
from ha.cli.utf8 import is_text

SERVED = frozenset((
    "attrd_updater", "cibadmin", "crm_attribute", "crm_diff", "crm_error", "crm_failcount", "crm_master", "crm_mon",
    "crm_node", "crm_resource", "crm_rule", "crm_simulate", "crm_standby", "crm_ticket", "crm_verify", "crmadmin",
    "ha", "iso8601", "stonith_admin",
))  # fmt: skip
"""Commands; init/quick-commands has them ask."""
OWN_PROCESS = ("--force-", "--dae")
"""Beginnings of options with which they do something else."""
DAEMON = re.compile(r"-\w*d")
"""Among the short options of crm_mon; agents have it write a page for ever."""
ONCE = ("-1", "--one-shot", "-X", "--as-xml", "--output-as")
"""Without one of these crm_mon goes on."""


OWN_DESCRIPTOR = ("/dev/fd/", "/proc/self/")
"""What a shell's `<(...)` is called by. Only the caller has it open; agents have crm_mon read a CIB so."""


def is_served(command: str, arguments: list[str], cib_file: str = "") -> bool:
    """`cib_file` is the variable's value."""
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
