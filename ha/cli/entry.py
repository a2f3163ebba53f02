# SPDX-License-Identifier: GPL-2.0-or-later
"""How every command is entered: `[project.scripts]` names `ha.cli.entry:COMMAND`, with `_` for `-`.

Here is what all of them share and none should have to think of: `crm_mon -1 | head -1` ends quietly, Ctrl-C leaves no
traceback, and a process that lives for some milliseconds does not look for garbage.

Shells and agents start these commands by the hundred, and a start is mostly imports. So, in whatever a common call
imports:

* What only some calls need is imported by the function that needs it.
* What only mypy needs stands below `if TYPE_CHECKING:`, with `TYPE_CHECKING = False` above: `typing` itself is dear.
* A class of a few fields, elsewhere a Struct, is a NamedTuple or written out, as msgspec is dear to import.
* Messages are plain (`ha.ipc.plain`); lxml, msgspec, pathlib and socket wait until they cannot be done without.
* Who looks at a cluster reads it (`ha.pe.core.reading`), and does not load what decides for it
  (`ha.pe.core.late_modules`), nor kinds of resources that it does not have (`ha.pe.core.kinds`).

tests/real/test_starts.py holds the common calls to it. On a node that runs, most of them do not even start Python: a
worker that has everything loaded does the work (`ha.toolsd`).
"""

from __future__ import annotations

import gc
import os
import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import NoReturn

    Main = Callable[[], int | None]

SIGINT, SIGPIPE = 2, 13
"""By POSIX; the module `signal` makes a table of all."""

FUNCTIONS = {
    "ha": ("ha.cli.ha.start", "main"),
    "pacemaker_based": ("ha.cli.compat.daemon_metadata", "based"),
    "pacemaker_controld": ("ha.cli.compat.daemon_metadata", "controld"),
    "pacemaker_fenced": ("ha.cli.compat.daemon_metadata", "fenced"),
    "pacemaker_schedulerd": ("ha.cli.compat.daemon_metadata", "schedulerd"),
}
"""Commands that are not `main` of the module of their name."""

USAGE_STATUS = {"cl_status": 11, "crm_master": 1, "crm_node": 2, "crm_report": 1, "ha": 2, "haresources2cib": 2}
"""Commands that do not end with 64 after an invalid option."""
TEXT_VARIABLES = ("CIB_user", "OCF_RESOURCE_INSTANCE")
"""Environment variables that commands read, and that are not paths."""

GARBAGE_THRESHOLD = 50_000
"""New objects between two looks for garbage; Python's own 700 is 30 looks in an import of lxml and the scheduler."""


def __getattr__(name: str) -> Main:
    """The command of that name (PEP 562). Raises AttributeError where there is none."""
    if name.startswith("_"):
        raise AttributeError(name)

    def command() -> NoReturn:
        speak_utf8()
        leave(enter(name))

    return command


def speak_utf8() -> None:
    """A CIB may hold any character, and who reads our output expects UTF-8, whatever the locale."""
    for stream, errors in (
        (sys.stdin, "surrogateescape"), (sys.stdout, "surrogateescape"), (sys.stderr, "backslashreplace"),
    ):  # fmt: skip
        if stream is not None:  # closed by the caller
            stream.reconfigure(encoding="utf-8", errors=errors)  # type: ignore[union-attr]


def enter(name: str) -> int:
    """Import and run a command. Returns its exit code; 128 + the signal's number when a signal would have ended it."""
    import importlib

    module, function = place_of(name)
    gc.set_threshold(GARBAGE_THRESHOLD)
    try:
        try:
            if culprit := _not_utf8(name):
                return _refuse(name, culprit)
            main: Main = getattr(importlib.import_module(module), function)
            return main() or 0
        finally:
            sys.stdout.flush()
            sys.stderr.flush()
    except BrokenPipeError:
        return 128 + SIGPIPE  # whoever read us has seen enough
    except KeyboardInterrupt:
        return 128 + SIGINT
    except UnicodeEncodeError as error:  # a variable that the command was told to read, or a path that it must send
        given = (*sys.argv[1:], *os.environ.values())
        if not any(not is_text(each) and each in error.object for each in given):
            raise
        return _refuse(name, "an argument or environment variable")


def is_text(word: str) -> bool:
    """Return False for an argument or a variable with bytes that Python could not decode."""
    return word.isascii() or not any("\udc80" <= character <= "\udcff" for character in word)


def _not_utf8(name: str) -> str | None:
    """Return how a message names the first argument or variable that should be text and is not; else None."""
    for variable in TEXT_VARIABLES:
        if not is_text(os.environ.get(variable, "")):
            return f"the environment variable {variable}"
    if all(map(is_text, sys.argv[1:])):
        return None
    from ha.cli.arguments import first_invalid

    return first_invalid(name, sys.argv[1:])


def _refuse(name: str, culprit: str) -> int:
    program = name.replace("pacemaker_", "pacemaker-")
    message = f"{program}: {culprit} is not valid UTF-8: set the terminal or the script to UTF-8"
    print(message, file=sys.stderr, flush=True)
    return USAGE_STATUS.get(name, 64)


def place_of(name: str) -> tuple[str, str]:
    """(module, function) of a command."""
    return FUNCTIONS.get(name, (f"ha.cli.compat.{name}", "main"))


def leave(code: int) -> NoReturn:
    """End at once. Python would take its modules apart first, a sixth of a small tool's time. Commands leave nothing
    to be done at exit."""
    os._exit(code)
