# SPDX-License-Identifier: GPL-2.0-or-later
"""The types of cluster options: how the text in the CIB becomes a value, and which texts the checks accept."""

from __future__ import annotations

from collections.abc import Callable
from typing import Generic, NamedTuple, TypeVar

from ha.cib.language import scores, value_types, values
from ha.cib.language.value_types import ValueType

T = TypeVar("T")
Word = TypeVar("Word", bound=str)

AUTO = -1
"""The value of a duration that the cluster computes itself."""
DAY_MS = 24 * 3_600_000
MAX_UNIX_S = 1 << 40
"""A later Unix time was probably given in milliseconds."""
_OCF_TYPES = {
    "boolean": "boolean", "duration": "time", "count": "integer", "score": "integer", "word": "select",
    "text": "string",
}  # fmt: skip


class OptionType(NamedTuple, Generic[T]):
    unit: str
    """The type's name in the manual."""
    read: Callable[[str], T | None]
    """Returns the normalised value, or None if the option's default applies. It is as lenient as Pacemaker."""
    valid: ValueType
    """The strict check, by which `crm_verify` reports a text that is not wholly understood."""
    words: tuple[str, ...] = ()
    """For a choice: every accepted word, including synonyms."""

    @property
    def ocf_type(self) -> str:
        """The type in the metadata by which pcs and crmsh check values."""
        return _OCF_TYPES[self.unit]


def choice(words: tuple[Word, ...], **synonyms: Word) -> OptionType[Word]:
    """Return the type of one of these words, in any case. A synonym is read as the word that it stands for."""
    meanings: dict[str, Word] = {**{word: word for word in words}, **synonyms}
    return OptionType("word", lambda text: meanings.get(text.lower()), value_types.one_of(*meanings), tuple(meanings))


def duration(*, most_ms: int = values.UINT_MAX, zero_is_default: bool = False) -> OptionType[int]:
    """Return the type of a duration, whose value is in ms. A negative duration is invalid."""

    def read(text: str) -> int | None:
        value_ms = values.milliseconds(text)
        if value_ms is None or value_ms < 0 or (value_ms == 0 and zero_is_default):
            return None
        return min(value_ms, most_ms)

    return OptionType("duration", read, value_types.DURATION)


def _whole_number(expected: str, most: int | None = None) -> OptionType[int]:
    def read(text: str) -> int | None:
        value = values.integer(text) if value_types.COUNT.accepts(text) else None
        return None if value is None or (most is not None and value > most) else value

    return OptionType("count", read, ValueType(expected, lambda text: read(text) is not None))


TEXT: OptionType[str] = OptionType("text", str, ValueType("any text", lambda _text: True))
BOOLEAN: OptionType[bool] = OptionType("boolean", values.boolean, value_types.BOOLEAN)
SCORE: OptionType[int] = OptionType("score", scores.parse, value_types.SCORE)
LIMIT: OptionType[int] = OptionType("count", scores.parse, value_types.SCORE)
"""A count that may be negative or INFINITY, as in Pacemaker."""
COUNT = _whole_number(value_types.COUNT.expected)
UNIX_TIME = _whole_number("a Unix time in seconds, or 0", MAX_UNIX_S)
DURATION = duration()
DURATION_UP_TO_A_DAY = duration(most_ms=DAY_MS)
DURATION_OR_AUTO: OptionType[int] = OptionType(
    "text", lambda text: AUTO if text.lower() == "auto" else DURATION.read(text),
    value_types.or_word("auto", value_types.DURATION),
)  # fmt: skip
DURATION_OR_NEGATIVE: OptionType[int] = OptionType(
    "duration", lambda text: AUTO if text.strip().startswith("-") else DURATION_UP_TO_A_DAY.read(text),
    value_types.SIGNED_DURATION,
)  # fmt: skip
"""Every negative duration is read as AUTO."""
