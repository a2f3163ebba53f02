# SPDX-License-Identifier: GPL-2.0-or-later
"""The configuration as a remote user sees it, with masks for its secrets, and the way back.

A copy of a secret in another stored text, such as a description, is masked too. The text of a request is never compared
with a stored secret, because the result would confirm a guess.

A remote user's YAML is merged into the masked copy, so that its elements are matched with what the user was shown.
Then each mask gets the value that the element with the same id has in the real CIB.
"""

from __future__ import annotations

import copy
import re
from collections import Counter
from collections.abc import Collection, Iterator

from lxml.etree import _Element as Element

from ha.config.agents import Catalog
from ha.config.form.merging import Merged, merge
from ha.config.form.mistakes import MAX_MISTAKES, FormError, Mistake, Place
from ha.config.form.tree import Form, Node
from ha.lib.masking import MASK, RECIPIENT, STORED, is_secret_name, mask_value, occurring, secrets_in

FREE_TEXTS = ("value", "description", "options", "run-command")
"""The attributes of a configuration that may hold a secret."""

_YAML_PAIR = re.compile(r"""(?<![\w-])([\w-]+)["']?: +(?=["']?[*!&]?([^\s,}"']+))""")
_NO_SOURCES = "a secret cannot come from a file or the environment over HTTP", "run cibsecret or ha apply on a node"
_NOTHING_STORED = f"the mask {MASK} stands for no stored value here", "write the whole value"
_AMBIGUOUS = f"the mask {MASK} stands for one of several recipients that look alike", "write the whole value"


def masked(cib: Element, declared: Collection[str]) -> Element:
    """Return a copy of a <cib> in which the secrets of the configuration are masks.

    `declared` is a result of `declared_secrets`, here and below.
    """
    shown = copy.deepcopy(cib)
    texts = [(element, key, name_of(element, key), text) for element, key, text in _free_texts(shown)]
    public = (text for _, _, name, text in texts if not is_secret_name(name, declared))
    copied = occurring(secrets_of(cib, declared), public)
    for element, attribute, name, text in texts:
        element.set(attribute, MASK if text == STORED else mask_value(name, text, declared, copied))
    return shown


def name_of(element: Element, attribute: str) -> str:
    """Return the parameter name that decides how an attribute is masked, or "" if only its text does."""
    if attribute != "value":
        return ""
    return RECIPIENT if element.tag == "recipient" else element.get("name") or element.get("attribute", "")


def secrets_of(cib: Element, declared: Collection[str]) -> set[str]:
    """Return the secret values of a <cib>'s configuration, to be searched for in other text."""
    found = secrets_in(((name_of(element, key), text) for element, key, text in _free_texts(cib)), declared)
    return found - object_names(cib) if found else found


def object_names(cib: Element) -> set[str | None]:
    """Return the names of nodes, resources and agents. They stay readable, even if a weak password is the same word."""
    return {each.get(key) for each in cib.iterfind("configuration//*") for key in ("id", "uname", "type", "provider")}


def secrets_of_yaml(text: str) -> set[str]:
    """Return what looks like a secret in YAML text, which may be malformed, for masking the messages about it."""
    return secrets_in([*_YAML_PAIR.findall(text), ("", text)])


def secrets_of_form(form: Form, declared: Collection[str]) -> set[str]:
    """Return the values in a form that will be secrets, for masking the messages about it."""

    def walk(node: Node, name: str) -> Iterator[tuple[str, str]]:
        if isinstance(node.value, str):
            yield name, node.value
        elif isinstance(node.value, list):
            inner = RECIPIENT if name in ("recipients", "webhook") else ""
            yield from (found for item in node.value for found in walk(item, inner))
        elif node.value is not None:
            given = node.value.get("name", Node(None)).value
            for key, item in node.value.items():
                yield from walk(item, key if key != "value" else given if isinstance(given, str) else name)

    return secrets_in(walk(Node(form.sections), ""), declared)


def merge_remote(form: Form, cib: Element, catalog: Catalog, declared: Collection[str], *, for_writing: bool) -> Merged:
    """Like `merge`, but a mask keeps the stored value, and files and variables are refused. Raises FormError.

    Unless `for_writing`, a secret that the form gives in full is replaced by a mask. It then differs from the stored
    value in any case, so a plan is the same for a right guess and for a wrong one.
    """
    shown = masked(cib, declared)
    merged = merge(form, shown, catalog)
    mistakes = [Mistake(secret.place, *_NO_SOURCES) for secret in merged.secrets]
    mistakes += (Mistake(_place(merged, each, form), *_AMBIGUOUS) for each in _ambiguous(merged.configuration, shown))
    stored = {
        _identity(element, attribute): (text, seen)
        for (element, attribute, text), (_, _, seen) in zip(_free_texts(cib), _free_texts(shown), strict=True)
    }
    for element, attribute, text in _free_texts(merged.configuration):
        real, seen = stored.get(_identity(element, attribute), (None, None))
        if MASK not in text:
            if not for_writing and text != STORED:
                element.set(attribute, for_plan(name_of(element, attribute), text, real, seen, declared))
        elif real is not None and text in (seen, MASK):
            element.set(attribute, real)
        elif attribute == "value" or real != seen:
            mistakes.append(Mistake(_place(merged, element, form), *_NOTHING_STORED))
    if mistakes:
        raise FormError(*mistakes[:MAX_MISTAKES])
    return merged


def for_plan(name: str, text: str, real: str | None, seen: str | None, declared: Collection[str]) -> str:
    """Return a remote user's value as a plan takes it. It replaces `real`, which the user was shown as `seen`."""
    had_copy = real is not None and seen != mask_value(name, real, declared) and real != STORED
    return MASK if had_copy else mask_value(name, text, declared)


def _place(merged: Merged, element: Element, form: Form) -> Place:
    return merged.place(element.get("id", "")) or Place(form.source)


def _ambiguous(configuration: Element, shown: Element) -> list[Element]:
    """Return the masked recipients of which a form keeps only some that look alike. It is unknown which it means."""

    def look(recipient: Element) -> tuple[object, ...]:
        pairs = tuple((pair.get("name"), pair.get("value")) for pair in recipient.iter("nvpair"))
        return next(recipient.iterancestors()).get("id"), recipient.get("value"), recipient.get("description"), pairs

    kept = [each for each in configuration.iter("recipient") if MASK in each.get("value", "")]
    dropped = Counter(map(look, shown.iter("recipient"))) - Counter(map(look, kept))
    return [each for each in kept if look(each) in dropped]


def _free_texts(root: Element) -> Iterator[tuple[Element, str, str]]:
    """Yield element, attribute and value for the texts of a configuration that may hold a secret."""
    for configuration in [root] if root.tag == "configuration" else root.iterchildren("configuration"):
        for element in configuration.iter("*"):
            for attribute in FREE_TEXTS:
                if text := element.get(attribute):
                    yield element, attribute, text


def _identity(element: Element, attribute: str) -> tuple[object, ...]:
    return element.tag, element.get("id"), element.get("name"), attribute
