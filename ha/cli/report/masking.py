# SPDX-License-Identifier: GPL-2.0-or-later
"""Which values are secret, and texts without them.

A CIB tells where its secrets are: in values named like passwords, and in those that an agent declared private
(op-secure-params in the history). What is secret there is taken out of every text, wherever an agent repeated it; but
not what nodes, resources and agents are called too: mysql, run by the user mysql, has to be found in the logs.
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


def secrets_of(cib: bytes, names: re.Pattern[str] = SECRET_NAME) -> set[str]:
    """The values of a CIB that no text may have; of what is no XML, none: it has to be left out."""
    root = _parsed(cib)
    return set() if root is None else _without_names(root, _secret_pairs(root, names))


def mask_cib(cib: bytes, names: re.Pattern[str] = SECRET_NAME) -> bytes | None:
    """The same CIB with every secret value masked; None for what is no XML: nobody knows what is secret in it."""
    root = _parsed(cib)
    if root is None:
        return None
    pairs = _secret_pairs(root, names)
    known = _without_names(root, pairs)
    for pair in pairs:
        pair.set("value", MASK)
    for token in token_entries(root):
        token.set("sha256", MASK)
    # A large CIB has half a million values, most of them many times: each is looked through once, all in one text.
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
    """The values of these pairs and the credentials of alerts, but for what something configured is called."""
    named = root.iterfind("configuration//*")
    names = {element.get(name) for element in named for name in ("id", "uname", "type", "provider")}
    recipients = " ".join(each.get("value", "") for each in root.iterfind("configuration/alerts/alert/recipient"))
    return ({pair.get("value", "") for pair in pairs} | secrets_in_urls(recipients)) - names


def secrets_of_stanza(stanza: str) -> set[str]:
    """What is given by a name like a password's, in `environment=` or in a command. `user=` is none."""
    return assigned_secrets(stanza, SECRET_NAME) | secrets_in_urls(stanza)


def masked_ha_cf(ha_cf: str) -> tuple[str, set[str]]:
    """ha.cf without its secrets, and these: what fence devices of stonith_host are given, and who a URL says to be."""
    lines, secrets = [], set()
    known = [line.split() for line in ha_cf.splitlines()]
    nodes = {name.lower() for words in known if words[:1] == ["node"] for name in words[1:]}
    for line in ha_cf.splitlines():
        if device := DEVICE.match(line):
            given = device["given"].split()
            if "#" not in device["head"]:  # a comment may be prose: its words are not looked for elsewhere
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


def masked_keys(authkeys: str) -> tuple[str, set[str]]:
    """Return authkeys without its secrets and comments, and the secrets.

    A key is one word, which may contain `#`. Release 0.1.0 cut it there, so that part is a secret too.
    """
    lines, secrets = [], set()
    for line in authkeys.splitlines():
        words = line.split(None, 2)
        uncommented = line.partition("#")[0]  # a comment may be the key of yesterday, or of tomorrow
        if len(words) == 3 and words[0].isdigit():
            secrets |= {words[2].split()[0], words[2].partition("#")[0].strip()} - {"", "#"}
            lines.append(f"{words[0]} {words[1]} {MASK}")
        else:
            lines.append(uncommented if words[:1] == ["auth"] else "")
    return "\n".join(lines) + "\n", secrets
