# SPDX-License-Identifier: GPL-2.0-or-later
"""The values that corosync checks while it reads corosync.conf. Any other key, known or not, takes any text.

Sources: corosync.conf(5), votequorum(5), and the behaviour of corosync 3.1.7 to 3.1.10.
"""

from __future__ import annotations

import re
from collections.abc import Sequence

from ha.corosync.model.conf import with_comment_rule
from ha.corosync.model.host import NEWEST_KNOWN, Host

_U8, _U16, _U32 = range(2**8), range(2**16), range(2**32)
_U64 = range(1 - 2**64, 2**64)
"""corosync lets a negative number wrap around."""
_INTEGER = re.compile(r"\s*[+-]?[0-9]+", re.ASCII)


def _each(section: str, keys: str, numbers: range) -> dict[str, range]:
    return {f"{section}.{key}": numbers for key in keys.split()}


NUMBERS = {
    **_each("totem", """
        version nodeid threads netmtu token token_coefficient token_retransmit token_warning hold join send_join
        token_retransmits_before_loss_const consensus merge downcheck fail_recv_const seqno_unchanged_const
        heartbeat_failures_allowed max_network_delay window_size max_messages miss_count_const knet_pmtud_interval
        knet_mtu knet_compression_threshold""", _U32),
    "totem.knet_compression_level": range(-(2**31), 2**31),
    "totem.config_version": _U64,
    **_each("totem.interface", "linknumber ttl knet_link_priority", _U8),
    "totem.interface.mcastport": _U16,
    **_each("totem.interface", "knet_ping_interval knet_ping_timeout knet_ping_precision knet_pong_count", _U32),
    **_each("nodelist.node", "nodeid quorum_votes", _U32),
    **_each("quorum", "expected_votes votes last_man_standing_window leaving_timeout", _U32),
    **_each("quorum", """
        two_node expected_votes_tracking allow_downscale wait_for_all auto_tie_breaker last_man_standing""", _U8),
    **_each("quorum.device", "timeout sync_timeout votes", _U32),
    "quorum.device.master_wins": _U8,
    "resources.watchdog_timeout": _U32,
    **_each("resources", """
        system.poll_period system.memory_used.poll_period process.poll_period process.memory_used.poll_period""", _U64),
}  # fmt: skip
_NUMBERS_BEFORE_3_1_10 = _each("totem", """
    rrp_token_expired_timeout rrp_problem_count_timeout rrp_problem_count_threshold rrp_problem_count_mcast_threshold
    rrp_autorecovery_check_timeout""", _U32)  # fmt: skip

_CHOICES = {
    "totem.ip_version": "ipv4 ipv6 ipv4-6 ipv6-4",
    "system.qb_ipc_type": "native shm socket",
    "system.sched_rr": "yes no",
    "system.move_to_root_cgroup": "yes no auto",
    "system.allow_knet_handle_fallback": "yes no",
}
_KNET_CHOICES = {
    "totem.crypto_model": "nss openssl",
    "totem.crypto_cipher": "none aes128 aes192 aes256",
    "totem.crypto_hash": "none md5 sha1 sha256 sha384 sha512",
    "totem.knet_compression_model": "zlib lz4 lz4hc lzo2 lzma bzip2 zstd",
}
"""Releases after NEWEST_KNOWN take whatever their libknet offers."""
_DSCP = re.compile(r"cs[0-7]|af[1-4][1-3]|ef|\+?([1-5]?[0-9]|6[0-3]|0+[0-7]{0,2}|0[xX]0*[0-3]?[0-9a-fA-F])|")


def checked(key: str, value: str, host: Host) -> str:
    """Return the value as corosync stores it. `key` has no number of a node or link. Raises ValueError."""
    if key in NUMBERS:
        return str(number(key, value, NUMBERS[key]))
    if key in _NUMBERS_BEFORE_3_1_10 and not is_number(value, _U32) and host.release() < (3, 1, 10):
        number(key, value, _U32)
    elif key in _CHOICES:
        require_choice(key, value, _CHOICES[key].split())
    elif key in _KNET_CHOICES and value not in _KNET_CHOICES[key].split() and host.release() <= NEWEST_KNOWN:
        require_choice(key, value, _KNET_CHOICES[key].split())
    elif key == "totem.ip_dscp" and not _DSCP.fullmatch(value) and host.release() >= (3, 1, 10):
        raise ValueError(invalid(key, value, "a number from 0 to 63, or a class such as cs5, af41 or ef"))
    return value


def is_number_key(key: str) -> bool:
    """Return True if corosync reads this key of cmap as a number, and so ignores text that is stored under it."""
    return re.sub(r"\.[0-9]+\.", ".", key) in NUMBERS


def is_number(value: str, numbers: range) -> bool:
    return _INTEGER.fullmatch(value) is not None and int(value) in numbers


def number(key: str, value: str, numbers: range = _U32) -> int:
    """Return the value as a number. Raises ValueError."""
    if not is_number(value, numbers):
        lowest = 0 if numbers is _U64 else numbers.start
        raise ValueError(invalid(key, value, f"a number from {lowest} to {numbers.stop - 1}"))
    return int(value)


def require_choice(key: str, value: str, choices: Sequence[str]) -> None:
    if value not in choices:
        raise ValueError(invalid(key, value, either(choices)))


def either(choices: Sequence[str]) -> str:
    return f"{', '.join(choices[:-1])} or {choices[-1]}"


def invalid(key: str, value: str, expected: str) -> str:
    return with_comment_rule(f"invalid {key.rpartition('.')[2]} {value!r}: expected {expected}", value)
