# SPDX-License-Identifier: GPL-2.0-or-later
"""The columns of the table in `meta_attributes`."""

from __future__ import annotations

from enum import Enum, auto

from msgspec import Struct

from ha.cib.language.device_parameters import Parameter
from ha.cib.language.value_types import ValueType
from ha.cib.language.values import exact_milliseconds


class Topic(Enum):
    """What an attribute is about. It selects the section of the manual and of the console's form."""

    PLACEMENT = auto()
    FAILURES = auto()
    CHECK = auto()
    LIMIT = auto()
    PREFLIGHT = auto()
    GROUP = auto()
    CLONE = auto()
    FENCE_DEVICE = auto()
    GUEST = auto()
    CONTAINER = auto()
    INTERNAL = auto()
    OPERATION = auto()
    """It is also an XML attribute of <op>."""
    OPERATION_META = auto()
    ALERT = auto()


class MetaType(Struct, frozen=True):
    name: str
    """The OCF type, as clients list it."""
    valid: ValueType | None = None
    """The rule for the value. None for free text, for `words`, and if the reader of the topic checks the value."""
    words: tuple[str, ...] = ()
    """The values of the type "select"."""
    older_words: tuple[str, ...] = ()
    """Further values that are valid, and that no client offers."""


class Loss(Struct, frozen=True):
    """What a user loses by taking one of our own attributes to Pacemaker."""

    effect: str
    advice: str = ""
    is_harmless: bool = False
    """A conversion counts as complete in spite of it."""
    shows_value: bool = False
    """The remark repeats the value, which therefore must never hold a secret."""


class MetaAttribute(Struct, frozen=True):
    name: str
    topic: Topic
    type: MetaType
    default: str
    """Empty if there is none, or if it depends on the resource."""
    meaning: str
    is_offered: bool = True
    """For a resource: the console's form and `crm_resource --list-options` have it, if they cover its topic."""
    is_usual: bool = False
    """The console's form shows it outside the advanced settings."""
    is_yaml_key: bool = False
    """In YAML, it may also stand beside `meta`, where an export puts it."""
    is_sent_to_lrmd: bool = False
    """For a resource: the scheduler copies it into every action. An action always has its operation's attributes."""
    loss: Loss | None = None
    no_effect: str = ""
    """If nothing acts on it: the reason, or what to do instead."""

    @property
    def default_ms(self) -> int:
        value = exact_milliseconds(self.default)
        assert value is not None, f"the default of {self.name} is not a duration"
        return value

    def as_parameter(self) -> Parameter:
        is_advanced = self.topic is Topic.LIMIT
        return Parameter(self.name, self.type.name, self.default, self.meaning, self.type.words, is_advanced)
