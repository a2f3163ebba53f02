# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides which parameters are secret, from their names and from their agent's metadata."""

from __future__ import annotations

import re
from collections.abc import Collection
from functools import lru_cache
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from lxml.etree import _Element as Element

ACCOUNT_NAME = re.compile(r"login(?![_-]?timeout)|^user(name)?$", re.IGNORECASE)
"""Matches the names of accounts. Only reports mask them, because reports are given to outsiders."""

_CREDENTIAL = re.compile(
    r"(?<!by)pass(?!_?(ive|through)|ed\b|es\b)|pwd|secret|token|credential|community|authorization|masterauth|pw$"
    r"|(priv(ate)?|auth|api|app|access|account|shared|master|client|crypt(ion)?|licen[cs]e|routing|signing)[_-]?key"
    r"|(^|[_ .-])((?<!transition.)(?<!operation.)key|pin|psk|kg)$",
    re.IGNORECASE,
)
STEMS = ("pass", "pw", "secret", "token", "credential", "community", "auth", "key", "pin", "psk", "kg")
"""Each name that `_CREDENTIAL` matches contains one of these."""
_LOCATION = re.compile(r"(file|path|dir|script|credentials)$", re.IGNORECASE)
_PATH = re.compile(r"/[\w./@+-]*")
_COUNTER = re.compile(r"(fail-count|last-failure|master)-.*=[+-]?(\d+|INFINITY)")
_SECRET_WORD = re.compile(r"\b(pass(word|phrase|code)|secret|token|key|pin|credentials?)\b", re.IGNORECASE)
_OTHER_SUBJECT = re.compile(
    r"\b(file(name)?|path|script|command|directory|location|url|name|id|type|method|protocol|algorithm|length|size"
    r"|timeout|lifetime|prompt|prefix|value pairs?|whether|if|use|without|options?)s?\b",
    re.IGNORECASE,
)
_TARGETS = ("plug", "port")
"""The parameters that name a fence agent's target. For fence_mpath, that is a reservation "key"."""


def is_secret_name(name: str, declared: Collection[str] = ()) -> bool:
    """Return True if the parameter holds a password, token or key. `declared` is a result of `declared_secret`."""
    return _is_credential(name) or (name in declared and not ACCOUNT_NAME.search(name))


def is_location(name: str, value: str) -> bool:
    """Return True if the value only says where a secret is kept, as in `password_file=/etc/app/password`."""
    return _LOCATION.search(name) is not None and _PATH.fullmatch(value) is not None


def is_counter(attribute: str, value: str) -> bool:
    """Return True if a node attribute is a resource's fail count, time of failure or promotion score.

    Its name contains the resource's id, which may look like the name of a secret.
    """
    return _COUNTER.fullmatch(f"{attribute}={value}") is not None


def declared_secret(metadata: Element) -> frozenset[str]:
    """Return the parameters that an agent's <resource-agent> element marks or describes as secret.

    A deprecated parameter is secret if its successor is.
    """
    found: set[str] = set()
    for parameter in metadata.iter("parameter"):
        if _is_declared(parameter) or _is_credential(parameter.get("name", "")):
            found.update((parameter.get("name", ""), *parameter.get("obsoletes", "").split()))
    return frozenset(found - {""})


@lru_cache(maxsize=4096)
def _is_credential(name: str) -> bool:
    return _CREDENTIAL.search(name) is not None


def _is_declared(parameter: Element) -> bool:
    content = parameter.find("content")
    kind = "string" if content is None else content.get("type", "string")
    if parameter.get("private", "").lower() not in ("", "0", "false") or kind in ("password", "secret"):
        return True
    if kind != "string" or parameter.get("name") in _TARGETS:
        return False
    return _describes_secret(parameter.findtext("shortdesc") or parameter.findtext("longdesc") or "")


def _describes_secret(description: str) -> bool:
    """Return True for "Kg key for IPMIv2 authentication", but not for "Path to the key" or "Key file"."""
    sentence = " ".join(description.split()).partition(". ")[0]
    word = _SECRET_WORD.search(sentence)
    if word is None:
        return False
    other = _OTHER_SUBJECT.search(sentence)
    return other is None or other.start() > word.end() + 1
