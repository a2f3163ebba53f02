# SPDX-License-Identifier: GPL-2.0-or-later
"""What `corosync -t` refuses in the keys of a well-formed file, apart from the rules in `links`.

Sources: corosync.conf(5), and the behaviour of corosync 3.1.7 to 3.1.10.
"""

from __future__ import annotations

import posixpath
import re
from collections.abc import Iterator, Mapping
from typing import TypeAlias

from ha.corosync.model.host import Host
from ha.corosync.model.keys import crypto_of, number_of, timeouts_of
from ha.corosync.model.values import either, invalid

Problem: TypeAlias = tuple[str, str]
"""The key to which a mistake belongs, which need not be set, and the mistake."""

MIN_TIMEOUT_MS, MIN_HOLD_MS = 30, 14
MIN_KEY_BYTES = 128
MAX_SUBSYSTEM_LENGTH = 63
DEFAULT_KEY_FILE, DEFAULT_STATE_DIR = "/etc/corosync/authkey", "/var/lib/corosync"

_TOTEM = {"transport": "knet udp udpu", "link_mode": "passive active rr"}
_LOG_FORMAT = {"fileline": "on off", "function_name": "on off", "blackbox": "on off", "timestamp": "on off hires"}
_PRIORITIES = ("syslog_priority", "syslog_level", "logfile_priority")
"""The only keys whose values may be in upper case."""
_LOGGER = {
    **dict.fromkeys(("to_stderr", "to_syslog", "to_logfile", "to_file"), "yes no on off"),
    **dict.fromkeys(_PRIORITIES, "emerg alert crit err error warning notice info debug"),
    "debug": "on off trace",
    "syslog_facility": "auth authpriv cron daemon ftp kern lpr mail news syslog user uucp "
    "local0 local1 local2 local3 local4 local5 local6 local7",
}
_SUBSYSTEM = re.compile(r"(logging\.logger_subsys\.([^.]+)\.)subsys")


def problems(keys: Mapping[str, str], host: Host) -> Iterator[Problem]:
    """Yield the mistakes that can be found without the network. The keys' numbers must be valid."""
    if keys.get("totem.version") != "2":
        yield "totem.version", "the totem section needs `version: 2`"
    yield from _choices(keys, "totem.", _TOTEM)
    yield from _timeouts(keys)
    yield from _crypto(keys, host)
    yield from _choices(keys, "logging.", _LOG_FORMAT)
    yield from _logger(keys, "logging.", host)
    for match in filter(None, map(_SUBSYSTEM.fullmatch, keys)):
        if len(match[2]) > MAX_SUBSYSTEM_LENGTH:
            yield match[0], invalid("subsys", match[2], f"at most {MAX_SUBSYSTEM_LENGTH} characters")
        yield from _logger(keys, match[1], host)
    if (folder := keys.get("system.state_dir")) is not None and not (folder and host.is_directory(folder)):
        yield "system.state_dir", invalid("state_dir", folder, "a directory that exists")


def _choices(keys: Mapping[str, str], prefix: str, table: Mapping[str, str]) -> Iterator[Problem]:
    for name, choices in table.items():
        value = keys.get(prefix + name)
        if value is not None and (value.lower() if name in _PRIORITIES else value) not in choices.split():
            yield prefix + name, invalid(name, value, either(choices.split()))


def _logger(keys: Mapping[str, str], prefix: str, host: Host) -> Iterator[Problem]:
    yield from _choices(keys, prefix, _LOGGER)
    path = keys.get(f"{prefix}logfile")
    if path is not None and (not path or host.is_directory(path) or not host.is_directory(posixpath.dirname(path))):
        yield f"{prefix}logfile", invalid("logfile", path, "a file in a directory that exists")


def _timeouts(keys: Mapping[str, str]) -> Iterator[Problem]:
    """Yield the first timeout that is too short, because the defaults of the later ones follow from it."""
    if (percent := number_of(keys, "totem.token_warning")) > 100:
        yield "totem.token_warning", invalid("token_warning", str(percent), "a percentage from 0 to 100")
    token_ms, consensus_ms = timeouts_of(keys)
    retransmits = number_of(keys, "totem.token_retransmits_before_loss_const") or 4
    retransmit_ms = number_of(keys, "totem.token_retransmit") or int(token_ms / (retransmits + 0.2))
    join_ms = number_of(keys, "totem.join") or 50
    rules = [
        ("token", token_ms, MIN_TIMEOUT_MS),
        ("token_retransmit", retransmit_ms, MIN_TIMEOUT_MS),
        ("join", join_ms, MIN_TIMEOUT_MS),
        ("consensus", consensus_ms, join_ms),
        *((name, ms, MIN_HOLD_MS if name == "hold" else MIN_TIMEOUT_MS)
          for name in ("hold", "merge", "downcheck", "max_network_delay") if (ms := number_of(keys, f"totem.{name}"))),
    ]  # fmt: skip
    for name, ms, least_ms in rules:
        if ms >= least_ms:
            continue
        least = f"at least {least_ms} ms" + (", the value of join" if name == "consensus" else "")
        if number_of(keys, f"totem.{name}"):
            yield f"totem.{name}", f"{name} is {ms} ms: expected {least}"
        else:
            yield "totem.token", f"a token of {token_ms} ms makes {name} {ms} ms: expected {least}"
        return


def _crypto(keys: Mapping[str, str], host: Host) -> Iterator[Problem]:
    cipher, digest = crypto_of(keys)
    if cipher == digest == "none":
        return
    key = "totem.crypto_cipher" if "totem.crypto_cipher" in keys else "totem.secauth"
    if keys.get("totem.transport") in ("udp", "udpu"):
        yield "totem.transport", "only transport knet has crypto_cipher, crypto_hash and secauth"
    elif digest == "none":
        yield key, f"crypto_cipher {cipher} needs a crypto_hash other than none"
    elif "totem.key" in keys and "totem.keyfile" not in keys:
        if len(keys["totem.key"].encode()) + 1 < MIN_KEY_BYTES:
            yield "totem.key", f"the key is shorter than {MIN_KEY_BYTES - 1} bytes"
    else:
        folder = keys.get("system.state_dir", DEFAULT_STATE_DIR)
        path = posixpath.join(folder, keys.get("totem.keyfile", DEFAULT_KEY_FILE))
        if (size := host.file_size(path)) is not None and size < MIN_KEY_BYTES:
            problem = f"the key file {path!r} is missing or shorter than {MIN_KEY_BYTES} bytes"
            yield "totem.keyfile", f"{problem}: copy it from another node, or create it with corosync-keygen"
