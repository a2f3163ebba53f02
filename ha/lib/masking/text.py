# SPDX-License-Identifier: GPL-2.0-or-later
"""Masks the secrets in a text or in a parameter's value, and lists the secret values of parameters."""

from __future__ import annotations

import base64
import json
import re
from collections.abc import Collection, Iterable, Iterator
from functools import lru_cache
from urllib.parse import quote, quote_plus, unquote

from ha.lib.masking import embedded
from ha.lib.masking.names import is_location, is_secret_name

MASK = "******"
STORED = "lrm://"
"""Stands in the CIB for a value that each node keeps in a file."""
RECIPIENT = "recipient"
"""The parameter name under which the recipient of an alert is passed to these functions."""
LEAST_SECRET_LENGTH = 4
"""A shorter secret is masked only where it follows an option or `=`, because "no" would match everywhere."""

_SETTING = re.compile(rf"true|false|yes|on|off|none|[01]|\d+(ms|s|min|h)|{STORED}|{re.escape(MASK)}", re.IGNORECASE)
"""Values that are not searched for although their names look secret, such as that of `use_password`."""
_WEBHOOK_NAME = re.compile(rf"hook|{RECIPIENT}$", re.IGNORECASE)
_BEFORE_SHORT_SECRET = r"""(?:[="']|(?<!\S)--?[A-Za-z][\w-]* |(?i:password|secret|token|key|pin):? )"""
_AT_LINE_END = re.compile(r"\r?\n|\.\.\.|…|\Z")

Span = tuple[int, int]


def mask(text: str, secrets: Iterable[str] = ()) -> str:
    """Return the text with masks for the secrets in its URLs, assignments and options, and for the given `secrets`.

    Never pass `secrets` for text that a caller has chosen: the result would confirm a guess.
    """
    return _replaced(text, [*_embedded(text), *_occurrences(text, secrets)])


def mask_value(name: str, value: str, declared: Collection[str] = (), secrets: Iterable[str] = ()) -> str:
    """Like `mask`, for a parameter's value. `declared` has the names that its agent declares secret."""
    if value and is_secret_name(name, declared):
        return MASK
    spans = _embedded(value, is_webhook=_WEBHOOK_NAME.search(name) is not None)
    return _replaced(value, [*spans, *_occurrences(value, secrets)])


def mask_output(text: str, secrets: Collection[str], *, lacks_start: bool = False, lacks_end: bool = False) -> str:
    """Like `mask`, for the output of an agent, in which a line may begin or end in the middle of a secret.

    Where the text was truncated, even one character of a secret is masked. Without secrets, the text is not examined.
    """
    if not text or not secrets:
        return text
    spans = [*_embedded(text), *_occurrences(text, secrets)]
    for secret in secrets:
        if len(secret) > LEAST_SECRET_LENGTH:
            spans += _beginnings(text, secret, lacks_end)
            ends = _beginnings(text[::-1], secret[::-1], lacks_start)
            spans += [(len(text) - end, len(text) - start) for start, end in ends]
    return _replaced(text, spans)


def secrets_in(parameters: Iterable[tuple[str, str]], declared: Collection[str] = ()) -> set[str]:
    """Return the secrets among (name, value) pairs and inside their values, to be searched for in other text."""
    found: set[str] = set()
    for name, value in parameters:
        found.update(_secrets_of(name, value, is_secret_name(name, declared)))
    return found


def occurring(secrets: Iterable[str], texts: Iterable[str]) -> set[str]:
    """Return the secrets that occur in these texts. Few do, so many texts are masked faster with this result."""
    joined = "\n".join(set(texts))
    return {secret for secret in secrets if any(_occurrences(joined, [secret]))}


@lru_cache(maxsize=4096)
def _secrets_of(name: str, value: str, is_secret: bool) -> tuple[str, ...]:
    parts = embedded.find(value, is_webhook=_WEBHOOK_NAME.search(name) is not None)
    found = [secret for part in parts for secret in part.secrets]
    if is_secret and not is_location(name, value):
        found.append(value)
    return tuple(secret for secret in found if secret.strip() and not _SETTING.fullmatch(secret))


def _embedded(text: str, *, is_webhook: bool = False) -> list[Span]:
    return [(found.start, found.end) for found in embedded.find(text, is_webhook=is_webhook)]


def _occurrences(text: str, secrets: Iterable[str]) -> Iterator[Span]:
    for secret in secrets:
        if len(secret) >= LEAST_SECRET_LENGTH:
            for form in _forms(secret):
                yield from ((start, start + len(form)) for start in _positions(text, form))
        elif secret and secret in text:
            pattern = rf"{_BEFORE_SHORT_SECRET}({re.escape(secret)})(?![\w-])"
            yield from (match.span(1) for match in re.finditer(pattern, text))


@lru_cache(maxsize=4096)
def _forms(secret: str) -> frozenset[str]:
    """Return the ways in which a program may print a secret: quoted for a shell, JSON, XML or a URL, or by lines."""
    data = secret.encode(errors="replace")
    forms = {
        secret, " ".join(secret.split()), *(line.strip() for line in secret.splitlines()),
        secret.replace("'", "'\\''"), secret.replace("'", "'\"'\"'"), re.sub(r"([^\w@%+=:./-])", r"\\\1", secret),
        json.dumps(secret)[1:-1], repr(secret)[1:-1],
        secret.replace("&", "&amp;").replace("<", "&lt;").replace(">", "&gt;").replace('"', "&quot;"),
        quote(data, safe=""), quote_plus(data), unquote(secret), base64.b64encode(data).decode().rstrip("="),
    }  # fmt: skip
    return frozenset(form for form in forms if len(form) >= LEAST_SECRET_LENGTH)


def _positions(text: str, part: str) -> Iterator[int]:
    position = text.find(part)
    while position >= 0:
        yield position
        position = text.find(part, position + len(part))


def _beginnings(text: str, secret: str, is_truncated: bool) -> Iterator[Span]:
    """Yield the places where a line ends with the beginning of the secret."""
    end = 0
    for start in _positions(text, secret[:LEAST_SECRET_LENGTH]):
        if start < end:
            continue
        end = start + LEAST_SECRET_LENGTH
        while end < len(text) and end - start < len(secret) and text[end] == secret[end - start]:
            end += 1
        if _AT_LINE_END.match(text, end):
            yield start, end
    if is_truncated:
        yield from ((len(text) - n, len(text)) for n in range(1, LEAST_SECRET_LENGTH) if text.endswith(secret[:n]))


def _replaced(text: str, spans: Iterable[Span]) -> str:
    """Return the text with one mask for each group of spans that overlap or touch."""
    pieces: list[str] = []
    done = 0
    for start, end in sorted(span for span in spans if span[0] < span[1]):
        if start > done or not pieces:
            pieces += (text[done:start], MASK)
        done = max(done, end)
    return "".join([*pieces, text[done:]])
