# SPDX-License-Identifier: GPL-2.0-or-later
"""Makes pcs work on the copy of the CIB. pcs does not pass CIB_file on to the tools that it calls, so it needs `-f`.

As a program (`python -m ha.client.plan.pcs PCS ARGUMENT...`) this stands in for pcs in the scripts that are planned.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Sequence

from ha.client.exit_codes import Exit
from ha.client.plan.model import PlanError

TOOLS = ("cibadmin", "crm_attribute", "crm_diff", "crm_mon", "crm_node", "crm_resource", "crm_rule", "crm_simulate",
         "crm_verify")  # fmt: skip
"""The tools that pcs calls by their path in /usr/sbin."""
_ON_THE_CIB = ("acl", "alert", "constraint", "help", "node", "property", "resource", "status", "stonith", "tag")
_ONLY = {
    "cluster": ("cib", "cib-push", "cib-upgrade", "edit", "help", "status", "verify"),
    "config": ("", "help", "show"),
}
_EXCEPT = {
    "resource": ("cleanup", "refresh", "restart", "debug-start", "debug-stop", "debug-promote", "debug-demote",
                 "debug-monitor"),
    "stonith": ("cleanup", "refresh", "confirm", "fence", "history", "sbd", "update-scsi-devices"),
}  # fmt: skip
_WITH_VALUE = (
    "-f", "-p", "-u", "--after", "--before", "--booth-conf", "--booth-key", "--corosync_conf", "--from", "--group",
    "--name", "--node", "--output-format", "--request-timeout", "--to", "--token",
)  # fmt: skip


def on_file(arguments: Sequence[str], path: str) -> list[str]:
    """Return the arguments with which pcs works on the CIB at `path`. Raises PlanError if it would not."""
    words, options = _split(arguments)
    if _names_a_file(options):
        raise PlanError(
            Exit.USAGE, "pcs -f would change that file", "omit -f, or plan the file with 'ha plan --cib FILE'"
        )
    noun, verb, third = [*words, "", "", ""][:3]
    is_on_cib = verb in _ONLY[noun] if noun in _ONLY else noun in ("", *_ON_THE_CIB)
    if not is_on_cib or verb in _EXCEPT.get(noun, ()) or (noun, verb, third) == ("resource", "relocate", "run"):
        name = f"pcs {noun} {verb}".rstrip()
        raise PlanError(Exit.USAGE, f"cannot plan '{name}': it acts on the running cluster, not on a copy of the CIB")
    return ["-f", path, *arguments]


def _split(arguments: Sequence[str]) -> tuple[list[str], list[str]]:
    """Return the words of the command and its options, without the options' values."""
    words: list[str] = []
    options: list[str] = []
    rest = iter(arguments)
    for argument in rest:
        if argument == "--":
            words.extend(rest)
        elif argument.startswith("-"):
            options.append(argument)
            if argument in _WITH_VALUE:
                next(rest, None)
        else:
            words.append(argument)
    return words, options


def _names_a_file(options: Sequence[str]) -> bool:
    return any(option.startswith("-f") for option in options)


def _stand_in(program: str, arguments: list[str]) -> None:
    """Execute pcs on CIB_file, or on the file that the script itself names with -f."""
    path = os.environ.pop("CIB_file", "")  # some commands of pcs prefer it to -f
    try:
        if path and not _names_a_file(_split(arguments)[1]):
            arguments = on_file(arguments, path)
    except PlanError as error:
        print(f"ha plan: {error}", file=sys.stderr)
        sys.exit(error.code)
    os.execv(program, [program, *arguments])


if __name__ == "__main__":
    _stand_in(sys.argv[1], sys.argv[2:])
