# SPDX-License-Identifier: GPL-2.0-or-later
"""Detects a release of supervisor that changes the internals which rmd overrides or calls.

They are not a stable API, which is why pyproject.toml pins the minor release.
"""

from __future__ import annotations

import inspect

import pytest
from supervisor import loggers, options, process, rpcinterface, supervisord
from supervisor.medusa import asyncore_25


@pytest.mark.parametrize(
    ("owner", "name", "parameters"),
    [
        (options.ServerOptions, "_processes_from_section", ["self", "parser", "section", "group_name", "klass"]),
        (options.ServerOptions, "usage", ["self", "msg"]),
        (options.ServerOptions, "fork", ["self"]),
        (options.ServerOptions, "setsignals", ["self"]),
        (options.ServerOptions, "make_logger", ["self"]),
        (options.ServerOptions, "openhttpservers", ["self", "supervisord"]),
        (options.ServerOptions, "get_socket_map", ["self"]),
        (options.ServerOptions, "set_rlimits_or_exit", ["self"]),
        (options.ProcessConfig, "make_process", ["self", "group"]),
        (process.Subprocess, "get_execv_args", ["self"]),
        (process.Subprocess, "spawn", ["self"]),
        (process.Subprocess, "_spawn_as_parent", ["self", "pid"]),
        (process.Subprocess, "_spawn_as_child", ["self", "filename", "argv"]),
        (process.Subprocess, "_prepare_child_fds", ["self"]),
        (process.Subprocess, "set_uid", ["self"]),
        (process.Subprocess, "finish", ["self", "pid", "sts"]),
        (process.Subprocess, "give_up", ["self"]),
        (process.Subprocess, "transition", ["self"]),
        (process.Subprocess, "change_state", ["self", "new_state", "expected"]),
        (process.Subprocess, "stop", ["self"]),
        (process.ProcessGroupBase, "stop_all", ["self"]),
        (process.ProcessGroupBase, "get_unstopped_processes", ["self"]),
        (supervisord.Supervisor, "run", ["self"]),
        (supervisord.Supervisor, "runforever", ["self"]),
        (supervisord.Supervisor, "reap", ["self", "once", "recursionguard"]),
        (supervisord.Supervisor, "handle_signal", ["self"]),
        (supervisord.Supervisor, "tick", ["self", "now"]),
        (supervisord.Supervisor, "add_process_group", ["self", "config"]),
        (supervisord.Supervisor, "remove_process_group", ["self", "name"]),
        (supervisord.Supervisor, "shutdown_report", ["self"]),
        (supervisord.Supervisor, "get_process_map", ["self"]),
        (supervisord.Supervisor, "diff_to_active", ["self"]),
        (rpcinterface.SupervisorNamespaceRPCInterface, "_update", ["self", "text"]),
        (rpcinterface.SupervisorNamespaceRPCInterface, "_getAllProcesses", ["self", "lexical"]),
        (rpcinterface.SupervisorNamespaceRPCInterface, "_getGroupAndProcess", ["self", "name"]),
        (rpcinterface.SupervisorNamespaceRPCInterface, "_interpretProcessInfo", ["self", "info"]),
        (loggers.Handler, "emit", ["self", "record"]),
        (loggers, "handle_file", ["logger", "filename", "fmt", "rotating", "maxbytes", "backups"]),
        (options.ServerOptions, "close_logger", ["self"]),
    ],
)
def test_supervisor_has_the_methods_that_rmd_uses(owner: type, name: str, parameters: list[str]) -> None:
    assert list(inspect.signature(getattr(owner, name)).parameters) == parameters


def test_asyncore_has_the_socket_map_and_exit_now() -> None:
    assert isinstance(asyncore_25.socket_map, dict)
    assert issubclass(asyncore_25.ExitNow, Exception)
