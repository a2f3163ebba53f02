# SPDX-License-Identifier: GPL-2.0-or-later
"""Digests of an operation's parameters, by which the scheduler notices that a definition has changed.

The controller records up to three with each result, and the scheduler computes them again from the configuration:

    op-digest           all parameters, and the timeout, check and tolerate-timeouts of a recurring operation
    op-restart-digest   only the parameters listed in op-force-restart: those that the agent declares and cannot reload
    op-secure-digest    all parameters except those listed in op-secure-params

A digest is the MD5 of one XML element that has the parameters as sorted attributes. The format is Pacemaker's.

The status outlives an upgrade, so `matches` also accepts digests in the spelling of the controller of release 0.1.0.
What is written is the spelling that the scheduler of 0.1.0 expects, so a node of that release can still be the DC.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from functools import lru_cache
from hashlib import md5

from ha.cib.language import checks, tolerance
from ha.cib.language.values import MEMO_SIZE, integer

META_PREFIX = "CRM_meta_"
TIMEOUT = "CRM_meta_timeout"
CHECKS = tuple(META_PREFIX + name for name in checks.OPERATION_ATTRIBUTES)
_OF_RECURRING = {name: META_PREFIX + name for name in ("timeout", *checks.OPERATION_ATTRIBUTES, tolerance.IN_OPERATION)}
"""The meta-attributes that the op-digest of a recurring operation covers, with their names as parameters."""
_BOOKKEEPING = frozenset(("id", "crm_feature_set", "op-digest", "on_node", "on_node_uuid", "pcmk_external_ip"))
_MARKUP = {ord("&"): "&amp;", ord("<"): "&lt;", ord(">"): "&gt;", ord('"'): "&quot;"}
_ESCAPES = {**_MARKUP, **{code: f"&#x{code:02X};" for code in (*range(32), 127)}}
_ESCAPES_OF_0_1_0 = {**_MARKUP, **{code: f"&#{code};" for code in b"\t\n\r"}}


@lru_cache(maxsize=MEMO_SIZE)
def xml_attribute(value: str) -> str:
    """Return `value` escaped for an XML attribute in double quotes."""
    return value if value.isalnum() else value.translate(_ESCAPES)


def operation_digest(parameters: Mapping[str, str]) -> str:
    """Return the digest of exactly these parameters."""
    return _md5_of_element(parameters, xml_attribute)


def matches(recorded: str, parameters: Mapping[str, str]) -> bool:
    """Return True if `recorded` is the digest of these parameters, as this or an earlier release writes it."""
    return recorded == operation_digest(parameters) or recorded == _md5_of_element(
        parameters, lambda value: value.translate(_ESCAPES_OF_0_1_0)
    )


def _md5_of_element(parameters: Mapping[str, str], escape: Callable[[str], str]) -> str:
    attributes = "".join(f' {name}="{escape(parameters[name])}"' for name in sorted(parameters))
    return md5(f" <parameters{attributes}/>\n".encode(), usedforsecurity=False).hexdigest()


def digested_parameters(
    parameters: Mapping[str, str], interval_ms: int = 0, meta: Mapping[str, str] | None = None
) -> dict[str, str]:
    """Return what op-digest covers: the parameters, and a few meta-attributes of a recurring operation."""
    kept = {
        name: value
        for name, value in parameters.items()
        if name not in _BOOKKEEPING and not name.startswith(META_PREFIX)
    }
    if interval_ms > 0 and meta:
        kept.update((key, meta[name]) for name, key in _OF_RECURRING.items() if name in meta)
    return kept


def digested_attributes(attributes: Mapping[str, str]) -> dict[str, str]:
    """Return what op-digest covers of an action whose parameters and meta-attributes are in one mapping."""
    interval_ms = integer(attributes.get("CRM_meta_interval")) or 0
    meta = {name: attributes[key] for name, key in _OF_RECURRING.items() if key in attributes} if interval_ms else None
    return digested_parameters(attributes, interval_ms, meta)


def restart_parameters(digested: Mapping[str, str], force_restart: str | None) -> dict[str, str]:
    """Return what op-restart-digest covers, given the text of op-force-restart. Without a list, that is everything."""
    if force_restart is None:
        return dict(digested)
    listed = set(force_restart.split(" "))
    return {name: value for name, value in digested.items() if name in listed}


def public_parameters(digested: Mapping[str, str], secure_params: str) -> dict[str, str]:
    """Return what op-secure-digest covers, given the text of op-secure-params. Meta-attributes never count."""
    private = {*secure_params.split(" "), *_OF_RECURRING.values()}
    return {name: value for name, value in digested.items() if name not in private}


def name_list(names: Iterable[str]) -> str:
    """Return the text of op-force-restart or op-secure-params: each name has a space on both sides."""
    return "".join(f" {name} " for name in names)
