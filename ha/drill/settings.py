# SPDX-License-Identifier: GPL-2.0-or-later
"""Which files are a service's configuration, and what counts in them. Pure functions.

Problem. The configuration of two healthy nodes differs in comments, in host names and addresses, in keys and
certificates, and in the copies that editors and administrators leave behind.

Rule. None of that is compared. A certificate only has to exist and to be valid.
"""

from __future__ import annotations

import posixpath
import re
from collections.abc import Iterable

from ha.drill.model import is_below
from ha.drill.places import PATH_IN_TEXT

MAX_CERTIFICATES = 5
"""A file with more is a list of authorities, of which some have always expired."""

_GENERAL = re.compile(
    r"(ba|da|k|z)?sh|busybox|coreutils|util-linux.*|systemd.*|perl.*|(lib|platform-)?python[\d.]*(-minimal|-libs)?"
    r"|env|sleep|tail|true|touch|mkdir|install|chown|chmod|rm|test|su|runuser|setpriv|sudo|logger|start-stop-daemon"
    r"|dpkg|grep|sed|iproute2?|ip|procps.*|kmod|mount|resource-agents.*|heartbeat-ha"
)
"""The programs and packages that any service may use, and whose versions and settings say nothing about it."""
_LEFT_BEHIND = re.compile(
    r"^[.#]|~$|\d{6}|\d{4}-\d\d|\.\w+\.\d$|(?i:[._-](ba?kp?|backup|old|prev|orig|save|new|tmp|copy|disabled|dist)\d*\b)"
    r"|\.(sample|example)$|\.(dpkg-|ucf-|rpm)|-available$|^README"
)
_OF_ONE_NODE = re.compile(
    r"^(ssh_host_|rndc\.|debian\.cnf|initiatorname)|snakeoil\.pem$|\.(key|pub|db|jnl|lock|pid|log|state)$"
    r"|^zz-heartbeat-role\.conf$"  # The PostgreSQL agent writes this file for the server's current role.
)
_OF_THE_SYSTEM = re.compile(
    r"/etc/?|/etc/(ssl|pki|systemd|security|network|NetworkManager|ppp|ufw|init|apt|alternatives|logcheck|ha\.d"
    r"|cron\.\w+|(init|pam|logrotate|apparmor|rsyslog|sysctl|modprobe|profile|sudoers|insserv\.conf)\.d)(/.*)?"
    r"|/etc/(default|sysconfig)"
)
_OF_THE_HOST = re.compile(r"/etc/(hosts|hostname|mailname|machine-id|resolv\.conf|passwd|group|fstab|localtime)")
_COMMENTS = ("#", ";", "//")
_BLOCK_COMMENT = re.compile(r"(?ms)^[ \t]*/\*[\s*].{0,4000}?\*/")
_SERVER_ID = re.compile(r"(?m)^server[-_]id ?=.*")
"""Each MariaDB server must have another one."""
_INDENTED = (".py", ".yaml", ".yml")
_INSTALLED = ("/etc", "/opt", "/srv", "/usr/local", "/var/www")
_PEM = b"-----BEGIN "


def is_general(name: str) -> bool:
    """Return True for the name of a program or package that is no part of any one service."""
    return _GENERAL.fullmatch(name) is not None


def is_unused(path: str) -> bool:
    """Return True for a file or folder that no service reads, unless a link leads there."""
    return "-available/" in path or _LEFT_BEHIND.search(posixpath.basename(path)) is not None


def is_of_one_node(path: str) -> bool:
    """Return True for a file that differs between healthy nodes, such as a host key."""
    return _OF_ONE_NODE.search(posixpath.basename(path)) is not None or _OF_THE_HOST.fullmatch(path) is not None


def is_configuration(path: str) -> bool:
    """Return True for a path in /etc that can belong to one service."""
    return is_below(path, ["/etc"]) and not _OF_THE_SYSTEM.fullmatch(path)


def usual_places(names: Iterable[str]) -> list[str]:
    """Return where the configuration of a service with these names of programs, units and packages would be."""
    names = [name for name in names if name and not is_general(name)]
    stems = dict.fromkeys((*names, *(name.rstrip("0123456789") for name in names)))
    forms = ("{}", "default/{}", "sysconfig/{}", *(f"{{}}.{x}" for x in ("conf", "cfg", "ini", "toml", "yaml", "yml")))
    return [path for stem in stems for form in forms if is_configuration(path := "/etc/" + form.format(stem))]


def is_text(content: bytes) -> bool:
    return b"\0" not in content


def is_key_or_certificate(content: bytes) -> bool:
    return _PEM in content


def meaning(content: bytes, path: str = "", node_words: re.Pattern[str] | None = None) -> str:
    """Return a text without comment lines and spacing, and with a mark in place of the nodes' names and addresses.

    A script's first line counts exactly, as it does for the kernel. Indentation counts where it has a meaning.
    """
    text = content.decode("utf-8-sig", "backslashreplace")
    interpreter = text.partition("\n")[0] if content.startswith(b"#!") else ""
    is_indented = "python" in interpreter or path.endswith(_INDENTED)
    lines = (line for line in _BLOCK_COMMENT.sub("", text).splitlines() if line.strip())
    kept = (
        " " * (len(line) - len(line.lstrip()) if is_indented else 0) + " ".join(line.split())
        for line in lines
        if not line.lstrip().startswith(_COMMENTS)
    )
    text = _SERVER_ID.sub("server_id", "\n".join((interpreter, *kept)))
    return node_words.sub("@", text) if node_words else text


def pattern_of(words: Iterable[str]) -> re.Pattern[str] | None:
    """Return a pattern that finds any of these as a whole word, or None if there are none."""
    choices = "|".join(map(re.escape, sorted(filter(None, words), key=lambda word: (-len(word), word))))
    return re.compile(rf"(?i)(?<![a-z\d])(?:{choices})(?![a-z\d])") if choices else None


def paths_in(content: bytes) -> list[str]:
    """Return the paths in a configuration file that are neither data nor part of a package."""
    paths = (posixpath.normpath(each.rstrip(":>)]}")) for each in PATH_IN_TEXT.findall(meaning(content)))
    return [each for each in paths if is_installed(each) and "snakeoil" not in each]


def is_installed(path: str) -> bool:
    """Return True for a path at which an administrator puts things, and a service does not."""
    return is_below(path, _INSTALLED) and path not in _INSTALLED


def expiry_s(content: bytes) -> int:
    """Return the Unix time at which the first certificate in a file expires, or 0 if the file has none."""
    if not 0 < content.count(_PEM + b"CERTIFICATE-") <= MAX_CERTIFICATES:
        return 0
    from cryptography import x509  # slow to import, and most drills meet no certificate

    try:
        return int(x509.load_pem_x509_certificate(content).not_valid_after_utc.timestamp())
    except (ValueError, x509.InvalidVersion):
        return 0
