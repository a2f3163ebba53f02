# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads Heartbeat's classic configuration files: one directive and its value per line, with `#` for comments.

`ha.heartbeat.model` parses the full syntax of ha.cf. Modules that need only a few of its directives use this reader.
"""

from __future__ import annotations

from collections.abc import Iterator

from msgspec import Struct

from ha.lib.saved_text import MAX_CONFIG_BYTES as MAX_CONFIG_BYTES
from ha.lib.saved_text import ConfigError as ConfigError
from ha.lib.saved_text import decoded as decoded
from ha.lib.saved_text import decoded_with_raw_bytes as decoded_with_raw_bytes

TRUE_WORDS = frozenset({"true", "on", "yes", "y", "1"})
FALSE_WORDS = frozenset({"false", "off", "no", "n", "0"})


def refuse_large(text: str, source: str) -> None:
    if len(text) > MAX_CONFIG_BYTES:
        raise ConfigError(f"{source}: too large for a configuration file: the limit is {MAX_CONFIG_BYTES} bytes")


class Directive(Struct, frozen=True):
    name: str
    value: str
    where: str  # file:line, for messages

    @property
    def last_word(self) -> Directive:
        """This directive with only the last word of its value. In ha.cf, each further word overrides the one before."""
        return Directive(self.name, self.value.split()[-1] if self.value else "", self.where)


def directives(text: str, source: str) -> Iterator[Directive]:
    """Yield the `name value` lines of a file, without comments. `source` names the file in errors.

    Raises ConfigError for a text over MAX_CONFIG_BYTES.
    """
    refuse_large(text, source)
    for number, line in enumerate(text.split("\n"), 1):
        words = line.split("#", 1)[0].split(None, 1)
        if words:
            value = words[1].strip().strip(",").strip() if len(words) > 1 else ""
            yield Directive(words[0], value, f"{source}:{number}")


def boolean(directive: Directive) -> bool:
    word = directive.value.lower()
    if word in TRUE_WORDS:
        return True
    if word in FALSE_WORDS:
        return False
    raise ConfigError(f"{directive.where}: invalid {directive.name} {directive.value!r}: expected yes or no")


def milliseconds(directive: Directive, low: int, high: int) -> int:
    if not directive.value.isascii() or not directive.value.isdigit() or not low <= int(directive.value) <= high:
        raise ConfigError(
            f"{directive.where}: invalid {directive.name} {directive.value!r}: expected milliseconds from {low} to "
            f"{high}"
        )
    return int(directive.value)


def absolute_path(directive: Directive) -> str:
    if not directive.value.startswith("/") or "\0" in directive.value:
        raise ConfigError(f"{directive.where}: invalid {directive.name} {directive.value!r}: expected an absolute path")
    return directive.value
