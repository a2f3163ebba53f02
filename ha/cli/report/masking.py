# SPDX-License-Identifier: GPL-2.0-or-later
"""Find the secrets in a node's configuration, and mask them.

In a CIB, a value is secret if its name looks like a password's, or if its agent declares it private (op-secure-params
in the history). Such values are masked in every file, because agents may log them. A value that is also the name of a
node, resource or agent is masked only in its own attribute: a resource mysql, run by user mysql, must stay readable in
the logs.
"""

from __future__ import annotations

import re
from collections.abc import Iterable

from lxml import etree
from lxml.etree import _Element as Element

from ha.cib.language.parse import parse_own
from ha.cib.language.refusal import Refusal
from ha.cib.language.saved_xml import to_utf8
from ha.cib.language.web_tokens import token_entries
from ha.client.masking import MASK, SECRET_NAME, assigned_secrets, mask_text, private_names, secrets_in_urls
from ha.heartbeat.model.tie_breaker import OPTIONS

ADDRESS = re.compile(r"[0-9.]+|[0-9a-fA-F:]*:[0-9a-fA-F:]*")
DEVICE = re.compile(r"(?P<head>[#\s]*stonith_host\s+\S+\s+\S+)(?P<given>.*)", re.IGNORECASE)
COROSYNC_KEY = re.compile(r"^(?P<head>[# \t]*(?:totem\.)?key[ \t]*:[ \t]*)(?P<key>\S.*?)[ \t\r]*$", re.MULTILINE)


def secrets_of(cib: bytes, names: re.Pattern[str] = SECRET_NAME) -> set[str]:
    """Return the values in a CIB that must be masked in every file. Invalid XML gives none, and must be left out."""
    root = _parsed(cib)
    return set() if root is None else _without_names(root, _secret_pairs(root, names))


def mask_cib(cib: bytes, names: re.Pattern[str] = SECRET_NAME) -> bytes | None:
    """Return the CIB with every secret masked. Return None for invalid XML, whose secrets cannot be identified."""
    root = _parsed(cib)
    if root is None:
        return None
    pairs = _secret_pairs(root, names)
    known = _without_names(root, pairs)
    for pair in pairs:
        pair.set("value", MASK)
    for token in token_entries(root):
        token.set("sha256", MASK)
    # A large CIB has half a million values, mostly duplicates. Mask each distinct value once, in one joined text.
    given = {str(value) for element in root.iter(etree.Element) for value in element.attrib.values()}
    texts = ["", *(given - {""})]
    masked = dict(zip(texts, mask_text("\0".join(texts), known).split("\0"), strict=True))
    changed = {text for text, without in masked.items() if text != without}
    for element in root.iter(etree.Element) if changed else ():
        for name, value in element.attrib.items():
            if value in changed:
                element.set(name, masked[str(value)])
    return etree.tostring(root, pretty_print=True)


def _parsed(cib: bytes) -> Element | None:
    try:
        return parse_own(to_utf8(cib), comments=True)
    except (Refusal, etree.XMLSyntaxError):
        return None


def _secret_pairs(root: Element, names: re.Pattern[str]) -> list[Element]:
    private = private_names(root)
    named = ((pair, pair.get("name") or "") for pair in root.iter("nvpair") if pair.get("value"))
    return [pair for pair, name in named if name in private or names.search(name)]


def _without_names(root: Element, pairs: Iterable[Element]) -> set[str]:
    """Return the values of `pairs` and the credentials in alert URLs, except names of configured objects."""
    named = root.iterfind("configuration//*")
    names = {element.get(name) for element in named for name in ("id", "uname", "type", "provider")}
    recipients = " ".join(each.get("value", "") for each in root.iterfind("configuration/alerts/alert/recipient"))
    return ({pair.get("value", "") for pair in pairs} | secrets_in_urls(recipients)) - names


def secrets_of_stanza(stanza: str) -> set[str]:
    """Return a stanza's secrets: password-like variables in its environment or command, and URL credentials."""
    return assigned_secrets(stanza, SECRET_NAME) | secrets_in_urls(stanza)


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
        secrets |= secrets_in_urls(line) | _misplaced_credentials(line)
        lines.append(line)
    return mask_text("\n".join(lines) + "\n", secrets), secrets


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
