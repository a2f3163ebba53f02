# SPDX-License-Identifier: GPL-2.0-or-later
"""The `rmd` command: starts, stops, reloads and checks a node."""

from __future__ import annotations

import argparse
import contextlib
import os
import select
import signal
import sys
import tempfile
import uuid
from collections.abc import Sequence
from pathlib import Path

from setproctitle import setproctitle

import ha
from ha.apphbd.io import stop_notice
from ha.apphbd.io.settings import read_settings as read_apphbd_settings
from ha.ipc.other_cluster import forget_other_cluster
from ha.lib import system_calls, whole_file
from ha.lib.directives import ConfigError
from ha.lib.environment.settings import pass_to_workers
from ha.lib.sbd.settings import refuse_shared_watchdog
from ha.rmd.core.handover import Handover
from ha.rmd.io import corosync_unit, handover, image, log_files, pidfile
from ha.rmd.io.announcement import announce
from ha.rmd.io.config_check import refused, verify
from ha.rmd.io.configuration import read_settings
from ha.rmd.io.directories import KEPT_STANZAS, DirectoryError, check_space, keep_stanzas, prepare, stanzas
from ha.rmd.io.layer import forget_layer, record_layer
from ha.rmd.io.leftovers import discard_leftovers
from ha.rmd.io.loop import RootSupervisor
from ha.rmd.io.mode import cluster_layer, haresources_mode, node_name_at_start
from ha.rmd.io.options import CONFIGURATION, RootOptions, write_configuration
from ha.rmd.io.pacemaker import running_pacemaker
from ha.rmd.io.pidfile import AlreadyRunning, PidFile
from ha.rmd.io.stopping import (
    STOP_ASKED,
    TAKEOVER_WAIT_MS,
    leave_stop_request,
    reset_warning,
    running_rmd,
    stop_and_wait,
)
from ha.rmd.io.systemd import Systemd
from ha.rmd.model import Settings
from ha.rmd.model.timeouts import START_TIMEOUT_MS
from ha.rmd.msg import PAIR_VARIABLE
from ha.root import NAME_IN_USE, Root, RootError

EXIT_FAILED = 1
EXIT_NOT_RUNNING = 7
EXIT_CONFIG = 78
EXIT_GAVE_UP = 75
"""The node cannot run, or had to be reset. The init system must not just restart rmd."""

READY_TIMEOUT_S = START_TIMEOUT_MS // 1000 + 30
"""How long the start command waits for rmd's report, which includes the departure after a failed start."""


def main_cli(arguments: Sequence[str] | None = None) -> int:
    try:
        try:
            return _run(arguments)
        finally:
            log_files.WRITER.flush(log_files.LAST_LINES_S)  # after an exception, the last lines may explain it
            if sys.stdout is not None:  # None if the caller has closed it
                sys.stdout.flush()
    except BrokenPipeError:
        # The reader has gone. Python flushes once more at exit, and would report the same error then.
        os.dup2(os.open(os.devnull, os.O_WRONLY), 1)
        return 128 + signal.SIGPIPE


def _run(arguments: Sequence[str] | None) -> int:
    options = parser().parse_args(arguments)
    # systemd retries after other statuses, and `systemctl status` then shows the next attempt instead of the cause.
    exit_unusable = EXIT_GAVE_UP if _is_start_of_unit(options) else EXIT_FAILED
    try:
        root = Root.choose(options.root)
        os.environ["HA_ROOT"] = root.prefix
        forget_other_cluster()
        if not options.status and options.takeover is None and (lacking := system_calls.lacking()):
            print(f"rmd: {lacking}", file=sys.stderr)
            return exit_unusable
        if options.stop:
            return _stop(root)
        if options.reload:
            return _reload(root)
        if options.check:
            verify(root)
            return 0
        if options.update_unit:
            corosync_unit.follow_layer(root)
            return 0
        if options.status:
            return _status(root)
        return _start(root, foreground=options.foreground, takeover=options.takeover)
    except (RootError, DirectoryError, AlreadyRunning) as error:
        print(f"rmd: {error}", file=sys.stderr)
        return EXIT_FAILED if isinstance(error, AlreadyRunning) else exit_unusable
    except ConfigError as error:
        print(f"rmd: configuration: {error}", file=sys.stderr)
        return EXIT_CONFIG
    except BrokenPipeError:
        raise
    except OSError as error:
        print(f"rmd: {error.filename or 'system'}: {error.strerror}", file=sys.stderr)
        return EXIT_FAILED


def _is_start_of_unit(options: argparse.Namespace) -> bool:
    """Return True if systemd has started this rmd, and it replaces no other."""
    is_successor = options.takeover is not None or handover.HANDOVER_VARIABLE in os.environ
    return options.foreground and not is_successor and Systemd(os.environ).present


def parser() -> argparse.ArgumentParser:
    p = argparse.ArgumentParser(
        prog="rmd", description="Starts and supervises every process of this cluster node.",
        epilog="ha supervisorctl lists and restarts the workers. To stop the node with its "
        "resources left running, put it into maintenance before --stop (crm_attribute -N NODE -n maintenance -v true), "
        "and end that after the next start (the same with -D instead of -v true).",
    )  # fmt: skip
    p.add_argument("--root", metavar="DIR", help="the node's root directory (default: HA_ROOT, else the machine)")
    p.add_argument("--foreground", action="store_true", help="do not detach; log lines go to standard error too")
    p.add_argument("--stop", action="store_true", help="stop the resources and the node cleanly, and wait")
    p.add_argument("--status", action="store_true", help="exit with 0 if rmd is running, else with 3")
    p.add_argument("--reload", action="store_true", help="reload code and stanzas, and wait; resources keep running")
    p.add_argument("--check", action="store_true", help="check the configuration as a start or a reload would")
    p.add_argument("--update-unit", action="store_true", help=argparse.SUPPRESS)  # for an upgrade's installation
    p.add_argument("--takeover", metavar="REASON", help=argparse.SUPPRESS)
    p.add_argument("--version", action="version", version=f"rmd {ha.__version__}")
    return p


# Start ---------------------------------------------------------------------------------------------------------------


def _start(root: Root, *, foreground: bool, takeover: str | None) -> int:
    former = handover.inherited()
    systemd = Systemd(os.environ)
    if foreground and systemd.present and takeover is None and former is None:
        # Before any file is read: a half-edited configuration must not leave a running node outside its unit.
        pid_file = root.run_dir / "rmd.pid"
        if (running := pidfile.holder(pid_file)) is not None:
            corosync_unit.follow_layer(root)  # it may have been started outside its unit
            return _adopt(systemd, AlreadyRunning(pid_file, running))
    if takeover is None and former is None and (pacemaker := _competing_pacemaker(root)) is not None:
        print(
            f"rmd: not starting: Pacemaker is running on this machine (pid {pacemaker}), and both would manage the "
            "same services. Follow docs/howto/from-pacemaker.md, or stop it with its services: "
            "systemctl disable --now pacemaker", file=sys.stderr,
        )  # fmt: skip
        return EXIT_CONFIG  # systemd does not retry, so the node does not start unasked once Pacemaker has stopped
    node = _node_name(root, is_fresh=takeover is None and former is None)
    try:
        prepare(root, takeover=takeover is not None)
    except DirectoryError as error:
        if takeover is None:
            raise
        print(f"rmd: {error}", file=sys.stderr)  # the workers still run, as far as the disk allows
    tempfile.tempdir = str(root.run_dir)  # supervisor needs one; on a read-only system only this is writable
    settings = read_settings(root, takeover=takeover is not None)
    # Report an error in apphbd.cf here, where the operator sees it, and not only in apphbd's log.
    watchdog = read_apphbd_settings(root).watchdog_device if takeover is None else ""
    configuration = _read_stanzas(root, foreground=foreground, takeover=takeover is not None)
    if takeover is None and former is None:
        if pidfile.holder(root.run_dir / "rmd.pid") is None:
            check_space(root)
            refuse_shared_watchdog(root, watchdog)
        if systemd.present:
            corosync_unit.follow_layer(root, start_corosync=True)
        if _is_refused(root, has_watchdog=bool(watchdog)):
            return EXIT_CONFIG
    lock = PidFile(root.run_dir / "rmd.pid", wait_ms=TAKEOVER_WAIT_MS if takeover else 0)
    if takeover is None and former is None:
        os.environ[PAIR_VARIABLE] = uuid.uuid4().hex
    pass_to_workers(root, is_node_start=takeover is None and former is None)
    if foreground:
        try:
            if former is not None:
                lock.adopt(former.lock)
            else:
                lock.acquire()
        except AlreadyRunning as error:
            return _adopt(systemd, error)
        try:
            return _serve(
                root, node, settings, systemd, configuration, lock, takeover=takeover, former=former, ready_pipe=None
            )
        finally:
            lock.release()
    running = pidfile.holder(lock.path)
    if running is not None:
        raise AlreadyRunning(lock.path, running)
    return _detach(root, node, settings, systemd, configuration, lock)


def _node_name(root: Root, *, is_fresh: bool) -> str:
    """Return the node's name. A fresh start takes the name and the cluster layer from the configuration."""
    if not is_fresh or pidfile.holder(root.run_dir / "rmd.pid") is not None:
        return root.node_name()
    forget_layer(root)
    return node_name_at_start(root)


def _competing_pacemaker(root: Root) -> int | None:
    """Return the pid of a Pacemaker that forbids a start. A node with its own root directory does not compete."""
    if root.prefix or pidfile.holder(root.run_dir / "rmd.pid") is not None:
        return None
    return running_pacemaker()


def _is_refused(root: Root, *, has_watchdog: bool) -> bool:
    """Check the configuration before a start that could reset the machine. Return True if the check fails.

    A worker that cannot start resets a node without a CRM, or one whose watchdog cannot be stopped (nowayout). A typing
    error would then do so at every boot. Other nodes skip the check and start faster, because their workers report the
    error. So does a second rmd, which starts nothing.

    On corosync the check also admits the workers' user to corosync, which only root can do.
    """
    is_needed = has_watchdog or haresources_mode(root) or cluster_layer(root) == "corosync"
    return is_needed and pidfile.holder(root.run_dir / "rmd.pid") is None and refused(root)


def _read_stanzas(root: Root, *, foreground: bool, takeover: bool) -> Path:
    """Write and validate supervisor's configuration file, and return its path. Raises ConfigError.

    A takeover must succeed even while a stanza is being edited, so it falls back to the copy that the previous rmd
    saved.
    """
    try:
        configuration = write_configuration(root, stanzas(root))
        RootOptions(root, foreground=foreground).realize(["-c", str(configuration)], doc="rmd", progname="rmd")
    except (ConfigError, DirectoryError) as error:
        if not takeover:
            raise
        print(f"rmd: using the stanzas of the previous rmd: {error}", file=sys.stderr)
        return write_configuration(root, root.run_dir / KEPT_STANZAS)
    except OSError as error:  # /run is full
        if not takeover:
            raise
        print(f"rmd: using the configuration of the previous rmd: {error.strerror}", file=sys.stderr)
        return root.run_dir / CONFIGURATION
    try:
        keep_stanzas(root)
    except OSError as error:  # only a later takeover needs the copy
        print(f"rmd: cannot save the stanzas for a takeover: {error}", file=sys.stderr)
    return configuration


def _adopt(systemd: Systemd, error: AlreadyRunning) -> int:
    """Point systemd at the rmd that is already running, because apphbd replaced the old one before systemd did.

    Without systemd, raise `error`.
    """
    if not systemd.present or error.pid is None:
        raise error
    systemd.tell("READY=1", f"MAINPID={error.pid}", "STATUS=taken over by apphbd")
    return 0


def _detach(root: Root, node: str, settings: Settings, systemd: Systemd, configuration: Path, lock: PidFile) -> int:
    """Run rmd as a daemon. The calling process returns an exit status once the workers are ready or have failed."""
    # Imported here to keep it out of the image of an rmd in the foreground, as under systemd.
    import daemon

    read, write = os.pipe()
    pid = os.fork()
    if pid != 0:
        os.close(write)
        return _await_ready(read)
    os.close(read)
    try:
        context = daemon.DaemonContext(pidfile=lock, files_preserve=[write], umask=0o022)  # type: ignore[no-untyped-call]
        with context:
            status = _serve(
                root, node, settings, systemd, configuration, lock, takeover=None, former=None, ready_pipe=write
            )
    except (AlreadyRunning, OSError, ConfigError) as error:
        os.write(write, f"rmd: {error}".encode())
        os._exit(EXIT_FAILED)
    os._exit(status)


def _await_ready(read: int) -> int:
    if not select.select([read], [], [], READY_TIMEOUT_S)[0]:
        print(f"rmd: the workers are not ready after {READY_TIMEOUT_S} s: see its log", file=sys.stderr)
        return EXIT_FAILED
    report = os.read(read, 4096)
    if report == b"ready":
        return 0
    print(report.decode("utf-8", "replace") or "rmd exited during startup: see its log", file=sys.stderr)
    return EXIT_FAILED


def _serve(
    root: Root,
    node: str,
    settings: Settings,
    systemd: Systemd,
    configuration: Path,
    lock: PidFile,
    *,
    takeover: str | None,
    former: Handover | None,
    ready_pipe: int | None,
) -> int:
    """Run the supervisor until the node stops, and return the exit status. A reload does not return."""
    setproctitle(f"ha-rmd {node}")
    if takeover is None and former is None:
        (root.run_dir / STOP_ASKED).unlink(missing_ok=True)  # under the lock: see `leave_stop_request`
        discard_leftovers(root)
    if takeover is None:
        with contextlib.suppress(OSError):  # a full /run: then the host's name must not change
            whole_file.replace(root.run_dir / NAME_IN_USE, f"{node}\n".encode(), mode=0o644, durable=False)
            record_layer(root)
    # After a takeover, standard error already leads to the log.
    options = RootOptions(root, foreground=ready_pipe is None and takeover is None)
    options.realize(["-c", str(configuration)], doc="rmd", progname="rmd")
    options.make_logger()
    options.set_rlimits_or_exit()
    supervisor = RootSupervisor(options, node=node, settings=settings, systemd=systemd, rmd_main=main_cli)
    if takeover is not None:
        supervisor.continue_after_takeover(takeover)
    if former is not None:
        supervisor.continue_after_reload(former)
    image.preload()
    ended = supervisor.run() if ready_pipe is None else supervisor.run(lambda: _report_start(ready_pipe, "ready"))
    should_restart = supervisor.has_outlasted_stall and not (root.run_dir / STOP_ASKED).exists()
    if ended == "stopped":
        forget_layer(root)
        for name in (STOP_ASKED, NAME_IN_USE):
            (root.run_dir / name).unlink(missing_ok=True)
    notice = stop_notice.load(root) if ended == "stopped" else None
    if notice is not None:
        announce(root, notice, options.logger.critical if notice.is_certain else options.logger.warn)
    if supervisor.failure and ready_pipe is not None:
        _report_start(ready_pipe, f"rmd: {supervisor.failure}" + (f"\nrmd: {notice.text}" if notice else ""))
    options.close_logger()
    if ended == "reload":
        handover.re_execute(root, supervisor.hand_over(lock.fileno()))
    if should_restart:
        return EXIT_FAILED  # systemd restarts the unit after this status
    return EXIT_GAVE_UP if supervisor.failure else 0


def _report_start(pipe: int, text: str) -> None:
    try:
        os.write(pipe, text.encode())
    except BrokenPipeError:
        return  # the start command is no longer waiting


# Stop, reload and status ---------------------------------------------------------------------------------------------


def _stop(root: Root) -> int:
    """Stop the node and wait until it has stopped, without a timeout and even if rmd is replaced meanwhile."""
    pid = running_rmd(root) or leave_stop_request(root)
    if pid is None:
        print("rmd: not running", file=sys.stderr)
        return 0
    if warning := reset_warning(root):
        print(f"rmd: {warning}", file=sys.stderr, flush=True)
    has_stopped = stop_and_wait(root, pid)
    if (notice := stop_notice.load(root)) is not None:
        print(f"rmd: {notice.text}", file=sys.stderr)
    if not has_stopped:
        print("rmd died while stopping the node: see its log", file=sys.stderr)
        return EXIT_FAILED
    return 0


def _reload(root: Root) -> int:
    pid = pidfile.holder(root.run_dir / "rmd.pid")
    if pid is None:
        print("rmd: not running", file=sys.stderr)
        return EXIT_NOT_RUNNING
    corosync_unit.follow_layer(root)  # an older release has not done so at its start
    verify(root)  # rmd repeats this check, but an older release reports a failure only in its log
    # Imported here to keep it out of rmd's image.
    from ha.rmd.io.reloading import NodeReload, ReloadFailed

    try:
        NodeReload(root, pid).run()
    except ReloadFailed as error:
        print(f"rmd: {error}", file=sys.stderr)
        return EXIT_FAILED
    return 0


def _status(root: Root) -> int:
    pid = pidfile.holder(root.run_dir / "rmd.pid")
    print(f"rmd is running with pid {pid}" if pid else "rmd is not running")
    return 0 if pid else 3
