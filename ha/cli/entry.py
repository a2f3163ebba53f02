# SPDX-License-Identifier: GPL-2.0-or-later
"""The entry point of every command: `[project.scripts]` names `ha.cli.entry:COMMAND`, with `_` for `-`.

It gives all commands the same behaviour: UTF-8 streams, a quiet end of `crm_mon -1 | head -1`, and no traceback after
Ctrl-C, or if a file or a standard stream cannot be used.

A command imports only what it uses. On a running node, `ha.toolsd` forks the common commands with their modules
already loaded. It keeps all these modules in memory, so the commands that it serves must not import click, rich or
ruamel.yaml at module level.
"""

from __future__ import annotations

import contextlib
import gc
import importlib
import os
import signal
import sys
from collections.abc import Callable
from typing import NoReturn

from ha.cli.utf8 import is_text, use_utf8_streams
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.ipc.other_cluster import other_cluster_refusal

Main = Callable[[], int | None]

FUNCTIONS = {
    "ha": ("ha.cli.ha.start", "main"),
    "pacemaker_based": ("ha.cli.compat.daemon_metadata", "based"),
    "pacemaker_controld": ("ha.cli.compat.daemon_metadata", "controld"),
    "pacemaker_fenced": ("ha.cli.compat.daemon_metadata", "fenced"),
    "pacemaker_schedulerd": ("ha.cli.compat.daemon_metadata", "schedulerd"),
}
"""Command -> (module, function), for commands that are not `main` in ha.cli.compat.COMMAND."""

USAGE_STATUS = {"cl_status": 11, "crm_master": 1, "crm_node": 2, "crm_report": 1, "ha": 2, "haresources2cib": 2}
"""The exit code after an invalid option, for commands that do not use 64."""
TEXT_VARIABLES = ("CIB_user", "OCF_RESOURCE_INSTANCE")
"""Environment variables that commands read, and that are not paths."""
NODE_COMMANDS = ("cibsecret", "cl_status", "crm_report", "hb_standby", "hb_takeover")
"""Commands that work on the node without its CIB, so that nothing else would notice a CIB_server or CIB_port."""
_ABOUT = {"-h", "-?", "--help", "-$", "--version"}

GARBAGE_THRESHOLD = 50_000
"""Allocations between garbage collections. Python's default of 700 causes 30 collections during imports alone."""


def __getattr__(name: str) -> Main:
    """Return the entry function for the command `name` (PEP 562). Raises AttributeError for a private name."""
    if name.startswith("_"):
        raise AttributeError(name)

    def command() -> NoReturn:
        _open_closed_streams()
        use_utf8_streams()
        try:
            _exit_now(enter(name))
        finally:
            gc.freeze()  # after SystemExit, the interpreter's shutdown would search all loaded code for garbage

    return command


def _open_closed_streams() -> None:
    """Put /dev/null in the place of each standard stream that the caller has closed.

    Python leaves such a stream as None, and its descriptor would go to the next file or socket that is opened.
    """
    for name, mode in (("stdin", "r"), ("stdout", "w"), ("stderr", "w")):
        if getattr(sys, name) is None:
            stream = open(os.devnull, mode)  # noqa: SIM115 (it gets the lowest free descriptor, and stays open)
            os.set_inheritable(stream.fileno(), True)
            setattr(sys, name, stream)
            setattr(sys, f"__{name}__", stream)


def enter(name: str) -> int:
    """Import and run a command, and return its exit code: 128 + the signal's number after a broken pipe or Ctrl-C."""
    gc.set_threshold(GARBAGE_THRESHOLD)
    try:
        try:
            with _answering(name):
                return _run(name)
        finally:
            sys.stdout.flush()
            sys.stderr.flush()
    except BrokenPipeError:
        return 128 + signal.SIGPIPE  # the reader has closed the pipe
    except OSError as error:
        return _fail_in_system(name, error)
    except KeyboardInterrupt:
        return 128 + signal.SIGINT


def _answering(name: str) -> contextlib.AbstractContextManager[None]:
    """Return the context that makes the JSON of `ha`. It begins before the imports, which Ctrl-C may interrupt."""
    if name != "ha":
        return contextlib.nullcontext()
    from ha.cli.render.json_answer import answering  # the other commands do not need it

    return answering(sys.argv[1:])


def _run(name: str) -> int:
    module, function = locate_command(name)
    try:
        if culprit := _not_utf8(name):
            return _refuse(name, culprit)
        if name in NODE_COMMANDS and _ABOUT.isdisjoint(sys.argv[1:2]) and (refusal := other_cluster_refusal()):
            raise ClientError(Exit.NOT_CONNECTED, str(refusal)) from refusal
        main: Main = getattr(importlib.import_module(module), function)
        return main() or 0
    except ClientError as error:
        return _fail(name, error)
    except BrokenPipeError:
        raise
    except OSError as error:
        return _fail_in_system(name, error)  # here, so that it becomes a part of the JSON
    except UnicodeEncodeError as error:  # a variable that the command reads, or a path that it must send
        given = (*sys.argv[1:], *os.environ.values())
        if not any(not is_text(each) and each in error.object for each in given):
            raise
        return _refuse(name, "an argument or environment variable")


def _not_utf8(name: str) -> str | None:
    """Return a description of the first argument or variable that must be UTF-8 and is not, or None."""
    for variable in TEXT_VARIABLES:
        if not is_text(os.environ.get(variable, "")):
            return f"the environment variable {variable}"
    if all(map(is_text, sys.argv[1:])):
        return None
    # Imported here to keep click out of toolsd and out of the compatible tools.
    from ha.cli.arguments import first_invalid

    return first_invalid(name, sys.argv[1:])


def _refuse(name: str, culprit: str) -> int:
    code = USAGE_STATUS.get(name, Exit.USAGE)
    return _fail(name, ClientError(code, f"{culprit} is not valid UTF-8: ", "set the terminal or the script to UTF-8"))


def _fail_in_system(name: str, error: OSError) -> int:
    """Report an error of the operating system that the command has not handled, and return the exit code."""
    subject = "cannot write the output" if _discard_unwritable_output() else error.filename
    cause = error.strerror or str(error)
    code = Exit.NO_PERMISSION if isinstance(error, PermissionError) else Exit.IO_ERROR
    try:
        _fail(name, ClientError(code, f"{subject}: {cause}" if subject else cause))
    except OSError:  # standard error fails too, so only the exit code can report it
        _discard_unwritable_output()
    return code


def _discard_unwritable_output() -> bool:
    """Redirect each output stream that cannot be flushed to /dev/null. Return True if there was one."""
    has_failed = False
    for stream in (sys.stdout, sys.stderr):
        try:
            stream.flush()
        except OSError:
            has_failed = True
            with open(os.devnull, "wb") as null:
                os.dup2(null.fileno(), stream.fileno())
    return has_failed


def _fail(name: str, error: ClientError) -> int:
    from ha.cli.render import terminal  # only a failure needs it

    return terminal.error(name.replace("pacemaker_", "pacemaker-"), str(error), error.code, error.remedy)


def locate_command(name: str) -> tuple[str, str]:
    """Return the (module, function) that implements a command."""
    return FUNCTIONS.get(name, (f"ha.cli.compat.{name}", "main"))


def _exit_now(code: int) -> NoReturn:
    """Exit without the interpreter's shutdown, which takes a sixth of a small tool's time. No command uses atexit."""
    os._exit(code)
