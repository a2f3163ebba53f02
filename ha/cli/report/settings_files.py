# SPDX-License-Identifier: GPL-2.0-or-later
"""Where ha.cf, corosync.conf, authkeys and rmd's stanzas keep secrets by position, which no name or syntax reveals."""

from __future__ import annotations

import re

from ha.heartbeat.model.tie_breaker import OPTIONS
from ha.lib.masking import MASK, mask, secrets_in

ADDRESS = re.compile(r"[0-9.]+|[0-9a-fA-F:]*:[0-9a-fA-F:]*")
DEVICE = re.compile(r"(?P<head>[#\s]*stonith_host\s+\S+\s+\S+)(?P<given>.*)", re.IGNORECASE)
TIE_BREAKER_KEY = re.compile(r"(?<=\s)(key=\S+)")
COROSYNC_KEY = re.compile(r"^(?P<head>[# \t]*(?:totem\.)?key[ \t]*:[ \t]*)(?P<key>\S.*?)[ \t\r]*$", re.MULTILINE)


def secrets_of_stanza(stanza: str) -> set[str]:
    """Return a stanza's secrets: password-like variables in its environment or command, and URL credentials."""
    return secrets_in([("", stanza)])


def masked_ha_cf(ha_cf: str) -> tuple[str, set[str]]:
    """Return (masked ha.cf, its secrets). The secrets are stonith_host parameters and the credentials in URLs."""
    lines, secrets = [], set()
    known = [line.split() for line in ha_cf.splitlines()]
    nodes = {name.lower() for words in known if words[:1] == ["node"] for name in words[1:]}
    for line in ha_cf.splitlines():
        if device := DEVICE.match(line):
            given = device["given"].split()
            if "#" not in device["head"]:  # a comment may be prose, whose words must not be masked elsewhere
                secrets |= {word for word in given if not ADDRESS.fullmatch(word) and word.lower() not in nodes}
            line = " ".join([device["head"], *(MASK for _ in given)])
        secrets |= _misplaced_credentials(line)
        # The `key` of a tie-breaker is the name of its entry in etcd, or a file.
        pieces = TIE_BREAKER_KEY.split(line) if "tie_breaker" in line else [line]
        secrets |= secrets_in(("", piece) for piece in pieces[::2])
        lines.append(pieces)
    shown = ("".join(each if n % 2 else mask(each, secrets) for n, each in enumerate(pieces)) for pieces in lines)
    return "\n".join(shown) + "\n", secrets


def _misplaced_credentials(line: str) -> set[str]:
    """Return the values of a tie_breaker line's invalid options: `password=...` belongs in the credentials file."""
    words = line.lstrip("# \t").split()
    options = (word.partition("=") for word in words[2:] if words[0] == "tie_breaker" and "://" not in word)
    valid = {name for names in OPTIONS.values() for name in names}
    return {
        value
        for name, _, value in options
        if value and (name.lower() not in valid or (name.lower() == "credentials" and not value.startswith("/")))
    }


def masked_corosync_conf(text: str) -> tuple[str, set[str]]:
    """Return (masked corosync.conf, its secrets). `key` in totem holds the key itself, also in a comment."""
    secrets = {match["key"] for match in COROSYNC_KEY.finditer(text)}
    return COROSYNC_KEY.sub(lambda match: match["head"] + MASK, text), secrets


def masked_keys(authkeys: str) -> tuple[str, set[str]]:
    """Return authkeys without its secrets and comments, and the secrets.

    A key is one word, which may contain `#`. Release 0.1.0 cut it there, so that part is a secret too.
    """
    lines, secrets = [], set()
    for line in authkeys.splitlines():
        words = line.split(None, 2)
        uncommented = line.partition("#")[0]  # a comment may hold an old or a future key
        if len(words) == 3 and words[0].isdigit():
            secrets |= {words[2].split()[0], words[2].partition("#")[0].strip()} - {"", "#"}
            lines.append(f"{words[0]} {words[1]} {MASK}")
        else:
            lines.append(uncommented if words[:1] == ["auth"] else "")
    return "\n".join(lines) + "\n", secrets
