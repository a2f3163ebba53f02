# SPDX-License-Identifier: GPL-2.0-or-later
"""Parses recoverymgrd.conf: which script runs, and as which user, when an application monitored by apphbd fails.

    nobody:nogroup /usr/lib/player/restart/player {
        APPHB_NOHB = "restart"       # an event, with the script's argument
        APPHB_HUP                    # an event without an argument
        runs = 5/60                  # at most 5 runs in 60 seconds; further runs are delayed
    }

A script applies to the application that is named like its base name. Source: Heartbeat 2.1's recoverymgrd. The
lower-case settings are extensions:

    instance = NAME     only this instance of the application                                         (all)
    uid = USER          the user that the application runs as, by name or number                      (USER, and root)
    gid = GROUP         the group that the application runs as                                        (any)
    kill = yes|no       after NOHB and HUP, kill the application's process first                      (yes)
    interval_ms = N     the minimum time between the starts of two runs                               (1000)
    runs = N/SECONDS    see above                                                                     (5/60)
    timeout_ms = N      a script that runs longer is killed, with its process group                   (60000)
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from msgspec import Struct

from ha.lib.directives import FALSE_WORDS, TRUE_WORDS, ConfigError, refuse_large

MAX_ACTIONS = 64
MAX_ARGUMENT_LENGTH = 1000

EVENTS = ("HUP", "NOHB", "HBAGAIN", "HBWARN", "HBUNREG")
"""The event names that apphbd reports. In the file they have the prefix APPHB_."""

_TOKEN = re.compile(r'(?P<blank>[ \t\r]+|#[^\n]*)|(?P<newline>\n)|"(?P<quoted>[^"\n]*)"|(?P<sign>[{}=])|[^\s{}="#]+')
_NUMBER = re.compile(r"[0-9]{1,9}")


class RecoveryStanza(Struct, frozen=True):
    """One block of recoverymgrd.conf. Its user and group names are not resolved yet."""

    where: str
    """file:line, for messages"""
    user: str
    group: str
    script: str
    arguments: dict[str, str | None] = {}
    """The script's argument for each event that it handles; None means no argument."""
    instance: str | None = None
    uid: str | None = None
    gid: str | None = None
    kill: bool = True
    interval_ms: int = 1_000
    max_runs: int = 5
    period_ms: int = 60_000
    timeout_ms: int = 60_000


class Account(Struct, frozen=True):
    """The user that a recovery script runs as, from the user database."""

    user: str
    uid: int
    gid: int
    groups: tuple[int, ...]
    home: str
    shell: str


class RecoveryAction(Struct, frozen=True):
    """A block of recoverymgrd.conf with its users and groups resolved."""

    stanza: RecoveryStanza
    account: Account
    uids: frozenset[int]
    """The script applies only to applications that run as one of these users."""
    gid: int | None

    @property
    def application(self) -> str:
        return self.stanza.script.rpartition("/")[2]

    def concerns(self, name: str, instance: str, uid: int, gid: int) -> bool:
        """Return True if this script applies to the application that registered with these values."""
        return (
            name == self.application
            and self.stanza.instance in {None, instance}
            and uid in self.uids
            and self.gid in {None, gid}
        )


class _Token(Struct, frozen=True):
    text: str
    line: int
    quoted: bool = False


def read_recoverymgrd_conf(text: str, source: str) -> tuple[RecoveryStanza, ...]:
    """Parse the file into its blocks. Raises ConfigError with the file and line."""
    refuse_large(text, source)
    tokens = _Tokens(text, source)
    stanzas: list[RecoveryStanza] = []
    while (token := tokens.take()) is not None:
        if len(stanzas) >= MAX_ACTIONS:
            raise ConfigError(f"{source}:{token.line}: more than {MAX_ACTIONS} scripts")
        stanzas.append(_stanza(token, tokens))
    return tuple(stanzas)


class _Tokens:
    def __init__(self, text: str, source: str) -> None:
        self._source = source
        self._tokens = list(self._split(text))
        self._next = 0

    def _split(self, text: str) -> Iterator[_Token]:
        line, at = 1, 0
        while at < len(text):
            found = _TOKEN.match(text, at)
            if found is None:
                # Only an unclosed quotation mark or an unusual whitespace character fails to match.
                what = (
                    "a quotation mark is not closed on its line"
                    if text[at] == '"'
                    else f"invalid character {text[at]!r}"
                )
                raise ConfigError(f"{self._source}:{line}: {what}")
            at = found.end()
            if found["newline"]:
                line += 1
            elif not found["blank"]:
                quoted = found["quoted"] is not None
                word = found["quoted"] if quoted else found[0]
                if not word.isprintable():
                    raise ConfigError(f"{self._source}:{line}: {word!r} contains an unprintable character")
                yield _Token(word, line, quoted)

    def take(self) -> _Token | None:
        """Return the next token, or None at the end of the file."""
        if self._next == len(self._tokens):
            return None
        self._next += 1
        return self._tokens[self._next - 1]

    def expect(self, what: str) -> _Token:
        token = self.take()
        if token is None:
            line = self._tokens[-1].line
            raise ConfigError(f"{self._source}:{line}: expected {what}, found the end of the file")
        return token

    def sign(self, sign: str) -> None:
        token = self.expect(repr(sign))
        if token.text != sign or token.quoted:
            raise self.error(token, f"expected {sign!r}, found {token.text!r}")

    def value(self) -> str | None:
        """Consume `= VALUE` and return the value. Return None if the next token is not `=`."""
        if self._next < len(self._tokens) and self._tokens[self._next].text == "=":
            self.sign("=")
            token = self.expect("a value")
            if not token.quoted and token.text in "{}=":
                raise self.error(token, f"expected a value after '=', found {token.text!r}")
            return token.text
        return None

    def error(self, token: _Token, text: str) -> ConfigError:
        return ConfigError(f"{self.where(token)}: {text}")

    def where(self, token: _Token) -> str:
        return f"{self._source}:{token.line}"


def _stanza(owner: _Token, tokens: _Tokens) -> RecoveryStanza:
    user, colon, group = owner.text.partition(":")
    if owner.quoted or not user or not colon or not group:
        raise tokens.error(owner, f"expected USER:GROUP, found {owner.text!r}")
    script = tokens.expect("a script")
    name = script.text.rpartition("/")[2]
    if not script.text.startswith("/") or name in {"", ".", ".."}:
        raise tokens.error(script, f"invalid script {script.text!r}: expected an absolute path")
    tokens.sign("{")
    arguments: dict[str, str | None] = {}
    settings: dict[str, str | int | bool] = {}
    seen: set[str] = set()
    while (token := tokens.expect("'}'")).text != "}" or token.quoted:
        if token.text in seen:
            raise tokens.error(token, f"{token.text} appears twice")
        seen.add(token.text)
        _entry(token, tokens.value(), arguments, settings, tokens)
    if not arguments:
        raise tokens.error(owner, f"{script.text} has no event: name one, such as APPHB_NOHB")
    return RecoveryStanza(tokens.where(owner), user, group, script.text, arguments, **settings)  # type: ignore[arg-type]


def _entry(
    token: _Token,
    value: str | None,
    arguments: dict[str, str | None],
    settings: dict[str, str | int | bool],
    tokens: _Tokens,
) -> None:
    event = token.text.removeprefix("APPHB_")
    if event in EVENTS and event != token.text:
        if value is not None and len(value) > MAX_ARGUMENT_LENGTH:
            raise tokens.error(token, f"the argument is longer than {MAX_ARGUMENT_LENGTH} characters")
        arguments[event] = value
        return
    if value is None:
        known = ", ".join(f"APPHB_{known}" for known in EVENTS)
        raise tokens.error(token, f"invalid event {token.text!r}: expected one of {known}")
    match token.text:
        case "instance" | "uid" | "gid":
            settings[token.text] = value
        case "kill" if value.lower() in TRUE_WORDS | FALSE_WORDS:
            settings["kill"] = value.lower() in TRUE_WORDS
        case "interval_ms" | "timeout_ms" if _NUMBER.fullmatch(value) and 0 < int(value) <= 86_400_000:
            settings[token.text] = int(value)
        case "runs" if (runs := _runs(value)) is not None:
            settings["max_runs"], settings["period_ms"] = runs
        case "kill" | "interval_ms" | "timeout_ms" | "runs":
            wanted = {"kill": "yes or no", "runs": "runs/seconds, such as 5/60"}.get(token.text, "1 to 86400000")
            raise tokens.error(token, f"invalid {token.text} {value!r}: expected {wanted}")
        case _:
            raise tokens.error(token, f"unknown setting {token.text!r}")


def _runs(value: str) -> tuple[int, int] | None:
    number, _, period_s = value.partition("/")
    if not _NUMBER.fullmatch(number) or not _NUMBER.fullmatch(period_s):
        return None
    if not 1 <= int(number) <= 1_000 or not 1 <= int(period_s) <= 86_400:
        return None
    return int(number), int(period_s) * 1_000
