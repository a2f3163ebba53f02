# SPDX-License-Identifier: GPL-2.0-or-later
"""Masks the CIBs of a report, and collects their secrets for its other files.

A report goes to outsiders, so account names are masked too, and each secret is searched for in all texts. A value that
is also the name of a node, resource or agent is masked only in its own attribute: a resource mysql, run by user mysql,
must stay readable in the logs.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator
from functools import cache

from lxml import etree
from lxml.etree import _Element as Element

from ha.cib.language.history import AGENT_MESSAGE
from ha.cib.language.parse import parse_own
from ha.cib.language.refusal import Refusal
from ha.cib.language.saved_xml import to_utf8
from ha.cib.language.web_tokens import token_entries
from ha.cli.report.digests import Digests
from ha.client.secrets.masked_cib import FREE_TEXTS, name_of, object_names
from ha.lib.masking import (
    ACCOUNT_NAME,
    MASK,
    STORED,
    is_counter,
    is_secret_name,
    mask,
    mask_value,
    occurring,
    secrets_in,
)

_OF_AGENTS = ("exit-reason", AGENT_MESSAGE)


def parsed(cib: bytes) -> Element | None:
    """Return the CIB's root, or None for invalid XML, whose secrets cannot be identified."""
    try:
        return parse_own(to_utf8(cib), comments=True)
    except (Refusal, etree.XMLSyntaxError):
        return None


class Cibs:
    """`secrets` are those that are known from other files. `names` matches further parameters to mask."""

    def __init__(self, secrets: set[str], names: re.Pattern[str] = ACCOUNT_NAME) -> None:
        self.secrets = set(secrets)
        """The values to mask in every file, from all CIBs seen so far."""
        self._names = names
        self._digests = Digests()

    def learn(self, cib: Element, declared: Collection[str] = ()) -> None:
        """Add the secrets of a CIB to `secrets`. `declared` is a result of `declared_secrets`."""
        named = ((name_of(element, key), text) for element, key, text in _texts(cib) if key not in _OF_AGENTS)
        found = secrets_in(named, declared) | {pair.get("value", "") for pair in self._further_pairs(cib)}
        self.secrets |= found - object_names(cib) - {"", MASK, STORED}

    def masked(self, cib: Element, declared: Collection[str] = ()) -> bytes:
        """Learn the secrets of a CIB, mask them in place, and return its text."""
        self.learn(cib, declared)
        texts = list(_texts(cib))
        public = (text for element, key, text in texts if not is_secret_name(name_of(element, key), declared))
        copied = occurring(self.secrets, public)

        @cache  # a large CIB has many duplicates
        def without_secrets(name: str, text: str, is_searched: bool) -> str:
            return mask_value(name, text, declared, copied if is_searched else ())

        further = set(self._further_pairs(cib))
        changes = []
        for element, attribute, text in texts:
            name = name_of(element, attribute)
            if element in further and attribute == "value":
                shown = MASK
            else:
                shown = without_secrets(name, text, not _is_word_for_the_cluster(element, name, text))
            if MASK in shown and text != STORED:  # the digests of an earlier release cover what it masked
                changes.append((element, attribute, shown))
        self._digests.replace(cib, [(element, shown) for element, key, shown in changes if key == "value"])
        for element, attribute, shown in changes:
            element.set(attribute, shown)
        for comment in cib.iter(etree.Comment):
            comment.text = mask(comment.text or "", self.secrets)
        for token in token_entries(cib):
            token.set("sha256", MASK)
        return etree.tostring(cib, pretty_print=True)

    def _further_pairs(self, cib: Element) -> Iterator[Element]:
        return (pair for pair in cib.iter("nvpair") if self._names.search(pair.get("name", "")))


def _texts(cib: Element) -> Iterator[tuple[Element, str, str]]:
    for element in cib.iter("*"):
        if element.tag == "nvpair" and _is_counter(element):
            continue
        for attribute in _OF_AGENTS if element.tag == "lrm_rsc_op" else FREE_TEXTS:
            if text := element.get(attribute):
                yield element, attribute, text


def _is_counter(pair: Element) -> bool:
    is_node_attribute = next(pair.iterancestors("status", "nodes"), None) is not None
    return is_node_attribute and is_counter(pair.get("name", ""), pair.get("value", ""))


def _is_word_for_the_cluster(element: Element, name: str, text: str) -> bool:
    """Return True for a value that a replay needs, such as `stop`, even if a weak password is a part of it."""
    holder = element.getparent()
    is_option = bool(name) and (holder is None or holder.tag != "instance_attributes")
    return name.startswith(("pcmk_", "#")) or (is_option and text.replace("-", "").isalpha())
