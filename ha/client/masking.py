# SPDX-License-Identifier: GPL-2.0-or-later
"""The rule for which values are secret. Reports, plans and the HTTP API all use it."""

from __future__ import annotations

import re
from collections.abc import Iterable

from lxml.etree import _Element as Element

MASK = "******"
CREDENTIAL_NAME = re.compile(
    r"pass(?!_?(ive|through))|pwd|secret|token|credential|community|(priv(ate)?|auth|api|access)[_-]?key"
    r"|(^|[_ -])(key|pin|psk)$",
    re.IGNORECASE,
)
"""Matches the names of passwords, tokens and keys."""
ACCOUNT_NAME = re.compile(r"login|^user(name)?$", re.IGNORECASE)
SECRET_NAME = re.compile(f"{CREDENTIAL_NAME.pattern}|{ACCOUNT_NAME.pattern}", re.IGNORECASE)
"""Matches credentials and also account names. It is used for reports, which are given to outsiders."""
URL = re.compile(
    r"[a-z]://(?:(?P<user>[^/\s@]+)@)?(?:(?!https?://)[^\s?])*(?:\?(?P<query>\S+))?", re.IGNORECASE
)  # fmt: skip
ASSIGNMENT = re.compile(r"""\b(?P<name>\w+) *= *(?=(?P<value>"[^"\n]*"|'[^'\n]*'|[^\s,]+))""")
LEAST_SECRET_LENGTH = 4
"""A shorter secret is masked in its own field but not searched for in other text, where "no" would match everywhere."""


def private_names(cib: Element) -> set[str]:
    """Return the parameters that some agent declares private, according to the operation history."""
    return {name for done in cib.iter("lrm_rsc_op") for name in (done.get("op-secure-params") or "").split()}


def secrets_in_urls(text: str) -> set[str]:
    """Return the credentials and the queries of the URLs in a text."""
    return {found[part] for found in URL.finditer(text) for part in ("user", "query") if found[part]}


def assigned_secrets(text: str, names: re.Pattern[str]) -> set[str]:
    """Return the values of each `name=value` in a text whose name matches. `user=` never counts."""
    named = ((found["name"], found["value"].strip("\"'")) for found in ASSIGNMENT.finditer(text))
    return {value for name, value in named if name != "user" and names.search(name)}


def mask_text(text: str, secrets: Iterable[str]) -> str:
    """Replace each secret that is long enough to be told from other words, the longest first."""
    for secret in sorted((s for s in set(secrets) if len(s) >= LEAST_SECRET_LENGTH), key=len, reverse=True):
        for form in {secret, _xml_escaped(secret)}:
            text = text.replace(form, MASK)
    return text


def _xml_escaped(text: str) -> str:
    return text.replace("&", "&amp;").replace("<", "&lt;").replace(">", "&gt;").replace('"', "&quot;")
