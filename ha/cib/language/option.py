# SPDX-License-Identifier: GPL-2.0-or-later
"""One cluster option, and the rule that gives it its value. `options` has the table."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Generic, Literal, Self, TypeVar, overload

from ha.cib.language.option_types import OptionType

T = TypeVar("T")
Daemon = Literal["schedulerd", "controld", "based"]


class Option(Generic[T]):
    """A row of the table. As an attribute of an `OptionValues` instance, it is the option's typed value."""

    def __init__(
        self, name: str, daemon: Daemon, kind: OptionType[T], default: str, meaning: str, *,
        newer: str = "", older: str = "", has_effect: bool = True,
    ) -> None:  # fmt: skip
        self.name = name
        """The name that Pacemaker 2.1 and all of our releases know. Our commands write this one."""
        self.newer = newer
        """The name that Pacemaker 3 introduced, or ""."""
        self.older = older
        """A name that Pacemaker 2.1 still accepts, or ""."""
        self.names = tuple(filter(None, (newer, name, older)))
        """All names. The first one that is set decides, in whichever set, and even if its value is invalid."""
        self.daemon = daemon
        """Pacemaker's daemon in whose metadata clients look for the option."""
        self.kind = kind
        self.default = default
        self.meaning = meaning
        self.has_effect = has_effect
        """False if the option is only accepted, so that clients and configurations of Pacemaker keep working."""
        default_value = kind.read(default)
        assert default_value is not None, f"invalid default of {name}"
        self._default_value: T = default_value

    def __set_name__(self, _owner: type, attribute: str) -> None:
        self.attribute = attribute

    @overload
    def __get__(self, values: None, _owner: type) -> Self: ...

    @overload
    def __get__(self, values: OptionValues, _owner: type) -> T: ...

    def __get__(self, values: OptionValues | None, _owner: type) -> Self | T:
        if values is None:
            return self
        value = vars(values)[self.attribute] = self.value_of(values.given(self))  # later reads find it in the instance
        return value

    def value_of(self, text: str | None) -> T:
        """Return the value that a text stands for. That is the default if the text is absent or invalid."""
        value = None if text is None else self.kind.read(text)
        return self._default_value if value is None else value


class OptionValues:
    """The options that are set, as texts by name. It does not change."""

    def __init__(self, texts: Mapping[str, str] | None = None) -> None:
        self._texts = dict(texts or {})

    def __eq__(self, other: object) -> bool:
        return isinstance(other, OptionValues) and self._texts == other._texts

    def __hash__(self) -> int:
        return hash(frozenset(self._texts.items()))

    def __repr__(self) -> str:
        return f"{type(self).__name__}({self._texts!r})"

    def given_name(self, option: Option[T]) -> str | None:
        """Return the name that decides the option's value, or None if the option is not set."""
        return next((name for name in option.names if name in self._texts), None)

    def given(self, option: Option[T]) -> str | None:
        """Return the option's text as it is configured, valid or not, or None if the option is not set."""
        name = self.given_name(option)
        return None if name is None else self._texts[name]

    def text(self, option: Option[T]) -> str:
        """Return the text that is in effect: the configured one if it can be read, or else the default."""
        given = self.given(option)
        return option.default if given is None or option.kind.read(given) is None else given

    def replaced(self, option: Option[T], text: str) -> Self:
        """Return a copy in which the option has this text."""
        return type(self)({**self._texts, self.given_name(option) or option.name: text})
