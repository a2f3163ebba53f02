# SPDX-License-Identifier: GPL-2.0-or-later
"""Names what the environment files set without effect. No finding contains a value, which may be a password.

Sources: the sysconfig files of Pacemaker 2.1.5 and 3.0. The settings for valgrind and malloc in them are ordinary
variables, which agents get.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterator

from msgspec import Struct

from ha.cib.language.values import integer
from ha.client.problems import Problem, error, warning
from ha.crm.model.start_state import STANDBY_VALUES
from ha.lib.directives import FALSE_WORDS
from ha.lib.environment.files import NodeEnvironment, is_reserved, own_file, read_environment
from ha.lib.environment.settings import ACTION_LIMIT, KEY_LOCATION, START_STATE, TLS_PRIORITIES
from ha.lib.environment.syntax import Assignment
from ha.lib.saved_text import ConfigError
from ha.lib.ssh import SSH_VARIABLE, USER_VARIABLE, is_user_name, shell_words
from ha.lib.whole_file import config_text
from ha.rmd.io.mode import haresources_mode
from ha.root import Root

SYSTEMD_FILES = ("system/pacemaker.service.d/*.conf", "system/heartbeat.service.d/*.conf", "system.conf",
                 "system.conf.d/*.conf")  # fmt: skip
"""Below /etc/systemd, the files in which administrators set variables that Pacemaker's agents would inherit."""


class Ignored(Struct, frozen=True):
    """A setting of Pacemaker that Heartbeat does not honour."""

    consequence: str
    remedy: str = "remove the line"
    defaults: tuple[str, ...] = ()
    """The values, in lower case, that ask for nothing."""


_OFF = tuple(FALSE_WORDS)
_DEBUG = "for more detail in the log, set `debug 1` in ha.cf"
_RESET = 'to reset the node when a worker cannot be kept alive, set HA_ESCALATION="reset" in its stanza'
_TRACE = Ignored("Heartbeat has no trace messages", _DEBUG)
_BLACKBOX = Ignored("Heartbeat keeps no blackbox", "`ha report` collects the logs and the evidence of failures", _OFF)
_CERTIFICATES = Ignored(
    "this node connects to remote nodes only with the pre-shared key, and the CIB has no TLS port",
    "give the remote hosts the key of `ha keys remote`, and remove the certificates from their settings",
)
_REMOTE_HOST = Ignored("it is a setting of pacemaker-remoted, on a remote host")
_IPC = Ignored("the workers use Unix sockets with fixed limits", defaults=("shared-mem",))
_VALGRIND = Ignored("the workers do not run under valgrind", defaults=_OFF)

IGNORED = {
    "logfacility": Ignored("only agents log to that facility", "set `logfacility` in ha.cf", ("daemon",)),
    "logpriority": Ignored(
        "it does not filter the cluster's messages", "filter them in the syslog daemon", ("notice",)
    ),
    "logfile": Ignored("the cluster logs to /var/log/heartbeat", "set `logfile` in ha.cf"),
    "logfile_mode": Ignored("it does not set the mode of the cluster's log", "set `logmode` in logd.cf"),
    "debug": Ignored("the cluster logs no debug messages", f"{_DEBUG}; for agents, set HA_debug=1", _OFF),
    "stderr": Ignored("the workers do not log to standard error", "run `rmd --foreground`", _OFF),
    **dict.fromkeys(("trace_functions", "trace_files", "trace_formats", "trace_tags"), _TRACE),
    **dict.fromkeys(("blackbox", "trace_blackbox"), _BLACKBOX),
    "fail_fast": Ignored("a worker that fails is restarted, and the node is not reset", _RESET, _OFF),
    "panic_action": Ignored(
        "a node that resets itself reboots at once, without a sync or a crash dump", "remove the line", ("reboot",)
    ),
    "remote_port": Ignored(
        "this node connects to port 3121 of remote nodes", "set the parameter `port` of each connection", ("3121",)
    ),
    **dict.fromkeys(("remote_address", "remote_pid1", "remote_schema_directory", "dh_max_bits"), _REMOTE_HOST),
    **dict.fromkeys(("ca_file", "cert_file", "crl_file", "key_file"), _CERTIFICATES),
    "dh_min_bits": Ignored(
        "GnuTLS chooses the least size of Diffie-Hellman primes", f"choose a profile in {TLS_PRIORITIES}"
    ),
    **dict.fromkeys(("ipc_type", "ipc_buffer"), _IPC),
    "cluster_type": Ignored("ha.cf chooses the cluster layer", "set `cluster_layer` in ha.cf"),
    "schema_directory": Ignored("Heartbeat validates the CIB with its own schema"),
    **dict.fromkeys(("valgrind_enabled", "callgrind_enabled"), _VALGRIND),
}
"""By the name after PCMK_."""

_NO_LOGIN = "its value is invalid, so commands cannot reach other nodes"
_UNKNOWN = Ignored("neither Heartbeat nor Pacemaker has such a setting", "check its spelling and its case")
_RESERVED = Ignored("the cluster decides what agents get in this variable")


def environment_findings(root: Root) -> Iterator[Problem]:
    """Yield the files that cannot be read, their mistakes, and the settings that have no effect."""
    environment = read_environment(root)
    node = root.node_name()
    for failure in environment.unreadable:
        if isinstance(failure.__cause__, PermissionError) and os.geteuid() != 0:
            text = f"{failure}: the file was not checked"
            yield warning("environment", [node, "file"], text, "run the check as root")
        else:
            text = f"{failure}: agents do not get its variables, and its settings are ignored"
            yield error("environment", [node, "file"], text)
    yield from (warning("environment", [node, "syntax"], mistake) for mistake in environment.mistakes)
    for each in environment.assignments.values():
        ignored = _why_ignored(root, each) if each.value else None
        if ignored is not None and each.value.lower() not in ignored.defaults:
            text = f"{each.place}: {each.name} is ignored: {ignored.consequence}"
            yield warning("environment", [node, each.name], text, ignored.remedy)
    if not environment.unreadable:
        yield from _systemd_findings(root, environment)


def _why_ignored(root: Root, assignment: Assignment) -> Ignored | None:
    name, value = assignment.name, assignment.value
    setting = re.sub("^HA_(?!debug$)", "PCMK_", name)  # Pacemaker accepts both prefixes; agents read HA_debug
    if setting == START_STATE:
        if value.lower() not in STANDBY_VALUES:
            return Ignored("its value is invalid, so the node joins as it left", "set it to standby, online or default")
        lacking = Ignored("haresources mode has no standby attribute", "set `auto_failback off` in ha.cf", ("default",))
        return lacking if haresources_mode(root) else None
    if setting == ACTION_LIMIT:
        return Ignored("its value is not a number", "set it to a count, or to 0") if integer(value) is None else None
    if name == USER_VARIABLE and not is_user_name(value):
        return Ignored(_NO_LOGIN, "set it to the name of an account")
    if name == SSH_VARIABLE and shell_words(value) is None:
        return Ignored(_NO_LOGIN, "close its quotes, and do not end it with a backslash")
    if setting in (KEY_LOCATION, TLS_PRIORITIES):
        return None
    if setting.startswith("PCMK_") and (ignored := IGNORED.get(setting.removeprefix("PCMK_"))):
        return ignored
    if is_reserved(name):
        return _RESERVED
    return _UNKNOWN if name.startswith("PCMK_") else None


def _systemd_findings(root: Root, environment: NodeEnvironment) -> Iterator[Problem]:
    """Yield the variables that are set only through systemd. Agents inherit nothing from the unit."""
    for path in (each for pattern in SYSTEMD_FILES for each in sorted(root.path("/etc/systemd").glob(pattern))):
        subjects = [root.node_name(), str(path)]
        try:
            text = config_text(path, comment="[#;]")
        except ConfigError as failure:
            yield warning("environment", subjects, f"{failure}: the file was not checked for variables")
            continue
        lines = re.findall(r"(?m)^[ \t]*(?:Default)?Environment[ \t]*=(.*)", text.replace("\\\n", " "))
        words = re.findall(r"""(?:"[^"]*"|'[^']*'|\S)+""", " ".join(lines))
        names = (found[1] for word in words if (found := re.match(r"""["']?(\w+)=""", word)))
        is_own_unit = "heartbeat.service.d" in path.parts  # there, HA_ variables are meant for the workers
        lost = [n for n in names if n not in environment.assignments and not (is_own_unit and n.startswith("HA_"))]
        if lost:
            what = f"{path}: agents do not get {', '.join(lost)}"
            yield warning("environment", subjects, what, f"set them in {own_file(root)}")
        for file in re.findall(r"(?m)^[ \t]*EnvironmentFile[ \t]*=[ \t]*-?(/\S+)", text):
            if not re.fullmatch("/etc/(default|sysconfig)/(pacemaker|sbd|heartbeat)", file):
                what = f"{path}: agents do not get what {file} sets"
                yield warning("environment", [*subjects, file], what, f"set it in {own_file(root)}")
