# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the secrets inside a text: in URLs, in assignments such as `password=x`, and in command-line options."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import NamedTuple

from ha.lib.masking.names import STEMS, is_location, is_secret_name


class Found(NamedTuple):
    """A part of a text that must be masked."""

    start: int
    end: int
    secrets: tuple[str, ...]
    """What an agent may repeat of it. For `me:x` in a URL, that is `x`."""


_QUOTED = r""""(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'"""
_WORD = rf"""{_QUOTED}|(?:\\.|[^\s\\])+"""
_URL = re.compile(r"""(?<=[a-z0-9])://(?P<rest>(?:(?![,;|][a-z][a-z0-9+]{0,15}://)[^\s"<>])+)""", re.IGNORECASE)
_USER = re.compile(r"[^/?#]+(?=@)")
_UNESCAPED_USER = re.compile(r"[^/:?#@\[]*:(?!\d+[/?#]).*(?=@)")
"""User information whose password has a character that should have been escaped, such as a slash."""
_ADDRESS = re.compile(r"(?P<host>[^/?#]*)/?(?P<path>[^?]*)\??(?P<query>.*)")
_WEBHOOK = re.compile(r"hook", re.IGNORECASE)
_ENDPOINT = re.compile(r"((web)?hook|alert|event|message|notification|incident)s?|notify|enqueue", re.IGNORECASE)
"""Usual ends of a webhook's path. They are no secrets, and searching for them would garble ordinary sentences."""
_WITHOUT_SCHEME = re.compile(r"(?:https?:?/+)?[\w-]+(?:\.[\w-]+)+(?::\d+)?[/?#](?P<path>\S+)")
_TOKEN = re.compile(
    r"(?<![\w-])(?:(?=[\w-]*[A-Z])(?=[\w-]*[a-z])[\w-]{12,}|[\w-]*[^\W_]{16}[\w-]*|[0-9a-f-]{36})", re.A
)
_ASSIGNMENT = re.compile(r"""(?<![\w.-])(?P<name>[\w.-]+)(?: = |= ?(?=["'])|=|["'] ?: ?(?=["']))""")
_BRACED = re.compile(rf"{_QUOTED}|\{{[^}}\n]*\}}")
_IN_CONNECTION_STRING = re.compile(r"[^;=\n]*(?=;)")
_IN_OPTION_LIST = re.compile(r"(?:,,|\\.|[^\s,])+")
_UNQUOTED = re.compile(r"(?:(?![,;&](?:[\w.-]+=|\s|$))(?:\\.|\S))+")
_OPTION = re.compile(rf"""(?<![^\s"'=,])(?P<name>--?[A-Za-z][\w-]*)(?:[ \t]+|["'], ?)(?=(?P<value>{_WORD}))""")
_ATTACHED = re.compile(
    r"""(?<![^\s"'])-p(?!["'],|ass|wd|ort|id|rint|ath|rune|ro[tfcx]|re[fs]|lugin|erm|ool|ub)"""
    rf"""(?P<value>{_QUOTED}|[^\s"']{{4,}})"""
)
_NOT_A_PASSWORD = re.compile(r"\d{1,5}|[\d.:]+:\d+(/\w+)?|\.?/[\w./-]*|tcp|udp|[\w.]+\.[\w.]+=.*|[A-Za-z]+=.*")
"""What else follows `-p`: a port, a port mapping, a path, a protocol or a property."""
_WITH_ACCOUNT = re.compile(
    r"""(?:(?<![^\s"'])(?:-[uU] ?|--(?:proxy-)?user[ =])["']?[A-Za-z][\w.@\\/-]*[:%]|\buser(?:name)?=[\w./-]+%)"""
    r"""(?P<value>(?!\d{1,5}(?!\S))[^\s,"']+)"""
)
_DSN = re.compile(
    r"""(?<![^\s"'=])\w[\w.-]*(?::(?!//)(?P<value>[^\s@]{1,256})|/(?P<oracle>[^\s@/]+))@(?!sha256:)[\w/(\[]"""
)
_HEADER = re.compile(
    r"""(?<![\w.])(?:(?:Authorization|X-[\w-]*(?:Key|Token|Secret)|Private-Token|Api-?Key): *"""
    r"""(?:(?:Basic|Bearer|Token) +)?|Bearer +)(?P<value>[^\s"'(][^\s"']*)""",
    re.IGNORECASE,
)
_SIGNS = (*STEMS, "://", "@", "-p", "-u", "user", "bearer")
"""A line without any of these matches no pattern above. Most lines of a log are skipped in this way."""


def find(text: str, *, is_webhook: bool = False) -> Iterator[Found]:
    """Yield the secret parts of a text, which may overlap. `is_webhook` makes the path of every URL a secret."""
    if is_webhook and _is_token(text) and re.fullmatch(r"[\w:-]+", text):
        yield Found(0, len(text), (text,))
    if is_webhook and (mistyped := _WITHOUT_SCHEME.fullmatch(text)):
        yield Found(*mistyped.span("path"), ())
    offset = 0
    for line in text.split("\n"):
        if any(map(line.lower().__contains__, _SIGNS)):
            for found in _in_line(line, is_webhook):
                yield Found(offset + found.start, offset + found.end, found.secrets)
        offset += len(line) + 1


def _in_line(text: str, is_webhook: bool) -> Iterator[Found]:
    if "://" in text:
        for url in _URL.finditer(text):
            yield from _in_url(url["rest"].rstrip(",;)'"), url.start("rest"), is_webhook)
    if "=" in text or '":' in text or "':" in text:
        yield from _in_assignments(text)
    if "-" in text:
        yield from _in_options(text)
    for pattern, marks in ((_WITH_ACCOUNT, ":%"), (_DSN, "@"), (_HEADER, ": ")):
        if any(mark in text for mark in marks):
            yield from (_value(text, *match.span(match.lastgroup or 0)) for match in pattern.finditer(text))


def _in_url(rest: str, start: int, is_webhook: bool) -> Iterator[Found]:
    """Yield the user information, the query and a secret path. `rest` follows `://`, at `start` in the text."""
    users = [pattern.match(rest) for pattern in (_USER, _UNESCAPED_USER)]
    for user in filter(None, users):
        name, _, password = user[0].partition(":")
        yield Found(start, start + user.end(), (password, name) if _is_token(name) else (password,))
    # An `@` may end the user information or be a part of the query, so both readings count.
    for host_at in {user.end() + 1 for user in users if user} | (set() if users[0] else {0}):
        yield from _in_address(rest, host_at, start, is_webhook)


def _in_address(rest: str, host_at: int, start: int, is_webhook: bool) -> Iterator[Found]:
    address = _ADDRESS.match(rest, host_at)
    assert address is not None
    path, query = address["path"], address["query"]
    values = [pair.rpartition("=") for pair in re.split("[&;]", query)]
    in_query = (query, *(value for name, _, value in values if is_secret_name(name) or _is_token(value)))
    tokens = tuple(part for part in path.split("/") if _is_token(part))
    if path and address["host"] and (is_webhook or tokens or _WEBHOOK.search(address["host"] + path)):
        name = path.rstrip("/").rpartition("/")[2]
        last = () if tokens or query or _ENDPOINT.fullmatch(name) else (name,)
        yield Found(start + address.start("path"), start + len(rest), (*last, *tokens, *in_query))
    elif query:
        yield Found(start + address.start("query"), start + len(rest), in_query)
    elif is_webhook and not host_at and not path:  # some services put the token into the host's name
        yield Found(start, start + len(rest), ())


def _is_token(text: str) -> bool:
    """Return True if the text has a long run of letters and digits that looks generated."""
    return any(re.search(r"\d", word) and re.search("[A-Za-z]", word) for word in _TOKEN.findall(text))


def _in_assignments(text: str) -> Iterator[Found]:
    end = 0
    for assignment in _ASSIGNMENT.finditer(text):
        name, start = assignment["name"], assignment.end()
        if start < end or not is_secret_name(name):
            continue
        before = text[assignment.start() - 1 : assignment.start()]
        value = _BRACED.match(text, start) or (_IN_OPTION_LIST if before == "," else _UNQUOTED).match(text, start)
        if value is None or is_location(name, value[0].strip("\"'")):
            continue
        spaced = None if _BRACED.match(text, start) else _IN_CONNECTION_STRING.match(text, start)
        end = max(value.end(), spaced.end() if spaced else 0)
        found = _value(text, start, end)
        # It is unknown whether the program that gets the value ends it at a separator.
        first = re.split("[,;&]", found.secrets[0])[0]
        yield found._replace(secrets=(*found.secrets, first))


def _in_options(text: str) -> Iterator[Found]:
    for option in _OPTION.finditer(text):
        name, value = option["name"], option["value"].strip("\"'")
        if name in ("-p", "-P"):
            is_secret = not _NOT_A_PASSWORD.fullmatch(value)
        else:
            is_secret = is_secret_name(name) and not is_location(name, value) and not name.startswith("--no-")
        if is_secret and not value.startswith("-"):
            yield _value(text, *option.span("value"))
    for option in _ATTACHED.finditer(text):
        if not _NOT_A_PASSWORD.fullmatch(option["value"]):
            yield _value(text, *option.span("value"))


def _value(text: str, start: int, end: int) -> Found:
    """Return a value without its quotes, or without the quote that closes the text around it."""
    if end - start > 1 and text[start] + text[end - 1] in ('""', "''", "{}"):
        start, end = start + 1, end - 1
    elif text[end - 1] in "\"'" and text.count(text[end - 1], text.rfind("\n", 0, start) + 1, start) % 2:
        end -= 1
    value = text[start:end]
    return Found(start, end, (value, re.sub(r"\\(.)", r"\1", value)))
