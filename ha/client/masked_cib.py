# SPDX-License-Identifier: GPL-2.0-or-later
"""The configuration as a remote user sees it, with masks for its secrets, and the way back.

A remote user's YAML is merged into the masked copy, so that its elements are matched with what the user was shown.
Then each mask gets the value that the element with the same id has in the real CIB.
"""

from __future__ import annotations

import copy
import re
from collections.abc import Collection, Iterator

from lxml.etree import _Element as Element

from ha.client.masking import (
    ACCOUNT_NAME,
    CREDENTIAL_NAME,
    MASK,
    assigned_secrets,
    mask_text,
    private_names,
    secrets_in_urls,
)
from ha.config.agents import Catalog
from ha.config.form.merging import Merged, merge
from ha.config.form.mistakes import MAX_MISTAKES, FormError, Mistake, Place, shortened
from ha.config.form.reading import Form, Node
from ha.runner.secrets import MAGIC

_YAML_PAIR = re.compile(r"""(?<![\w-])([\w-]+)["']?: +(?=["']?[*!&]?([^\s,}"']+))""")
_SETTING = re.compile(r"true|false|none|\d{1,5}(ms|s|min|h)?", re.IGNORECASE)
_NO_SOURCES = "a secret cannot come from a file or the environment over HTTP; run cibsecret or ha apply on a node"
_NOTHING_STORED = f"the mask {MASK} stands for no stored value here; write the whole value"


def masked(cib: Element) -> Element:
    """Return a copy of a <cib> in which the secrets of the configuration are masks."""
    shown = copy.deepcopy(cib)
    private, known = _private(cib), secrets_of(cib)
    texts: dict[str, str] = {}
    for element, attribute, text in _free_texts(shown):
        if _is_secret(element, attribute, private):
            element.set(attribute, MASK)
        else:
            if text not in texts:
                texts[text] = mask_text(text, known)
            element.set(attribute, texts[text])
    return shown


def secrets_of(cib: Element) -> set[str]:
    """Return the secret values of a <cib>, except plain settings such as `true`, and the CIB's ids and names."""
    private, found = _private(cib), set()
    for element, attribute, text in _free_texts(cib):
        found |= {text} if _is_secret(element, attribute, private) else _embedded(text)
    found = {text for text in found if not _SETTING.fullmatch(text)}
    named = cib.iterfind("configuration//*")
    return found - {each.get(name) for each in named for name in ("id", "uname", "type", "provider")} - {MAGIC}


def secrets_of_yaml(text: str) -> set[str]:
    """Return what looks like a secret in YAML text, which may be malformed, for masking the messages about it."""
    pairs = (value for name, value in _YAML_PAIR.findall(text) if CREDENTIAL_NAME.search(name))
    return {*pairs, *_embedded(text)}


def secrets_of_form(form: Form, cib: Element) -> set[str]:
    """Return the values in a form that will be secrets of this <cib>."""
    private = _private(cib)

    def walk(node: Node, name: str) -> Iterator[str]:
        if isinstance(node.value, str):
            yield from [node.value] if name in private or CREDENTIAL_NAME.search(name) else _embedded(node.value)
        elif isinstance(node.value, list):
            yield from (found for item in node.value for found in walk(item, ""))
        elif node.value is not None:
            given = node.value.get("name", Node(None)).value
            for key, item in node.value.items():
                yield from walk(item, key if key != "value" else given if isinstance(given, str) else name)

    return set(walk(Node(form.sections), ""))


def without_secrets(message: str, secrets: Collection[str]) -> str:
    """Mask secrets in a message, which may quote only the beginning of a long value."""
    return mask_text(message, [*secrets, *map(shortened, secrets)])


def merge_remote(form: Form, cib: Element, catalog: Catalog) -> Merged:
    """Like `merge`, but a mask keeps the stored value, and files and variables are refused. Raises FormError."""
    shown = masked(cib)
    merged = merge(form, shown, catalog)
    mistakes = [Mistake(secret.place, _NO_SOURCES) for secret in merged.secrets]
    stored = {
        _identity(element, attribute): (text, seen)
        for (element, attribute, text), (_, _, seen) in zip(_free_texts(cib), _free_texts(shown), strict=True)
    }
    for element, attribute, text in _free_texts(merged.configuration):
        if MASK not in text:
            continue
        real, seen = stored.get(_identity(element, attribute), (None, None))
        if real is not None and text in (seen, MASK):
            element.set(attribute, real)
        elif attribute == "value" or real != seen:
            mistakes.append(Mistake(merged.place(element.get("id", "")) or Place(form.source), _NOTHING_STORED))
    if mistakes:
        raise FormError(*mistakes[:MAX_MISTAKES])
    return merged


def _free_texts(root: Element) -> Iterator[tuple[Element, str, str]]:
    """Yield element, attribute and value for the texts of a configuration that may hold a secret."""
    for configuration in [root] if root.tag == "configuration" else root.iterchildren("configuration"):
        for element in configuration.iter("*"):
            for attribute in ("value", "description", "options"):
                if text := element.get(attribute):
                    yield element, attribute, text


def _identity(element: Element, attribute: str) -> tuple[object, ...]:
    return element.tag, element.get("id"), element.get("name"), attribute


def _private(cib: Element) -> set[str]:
    return {name for name in private_names(cib) if not ACCOUNT_NAME.search(name)}


def _is_secret(element: Element, attribute: str, private: Collection[str]) -> bool:
    name = element.get("name", "")
    is_named = name in private or CREDENTIAL_NAME.search(name) is not None
    return (element.tag, attribute) == ("nvpair", "value") and (is_named or element.get("value") == MAGIC)


def _embedded(text: str) -> set[str]:
    return secrets_in_urls(text) | assigned_secrets(text, CREDENTIAL_NAME)
