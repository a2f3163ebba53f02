# SPDX-License-Identifier: GPL-2.0-or-later
"""Generates messages that are well-formed but semantically invalid, so they pass the codec and reach a worker's core.

They are derived from the message types, so new messages and fields are covered automatically.
"""

from __future__ import annotations

from functools import cache
from random import Random
from typing import Any

from msgspec import inspect

from ha.ipc import codec
from ha.lib.machine import Message

PACKAGES = {
    "apphbd": "apphbd", "logd": "logd", "heartbeat": "heartbeat", "ccm": "ccm", "cib": "cib",
    "stonithd": "stonith", "lrmd": "lrm", "attrd": "attrd", "crmd": "crm",
}  # fmt: skip
"""The workers that serve clients, and the packages of their messages. rmd is omitted: its requests only stop workers.
"""

ODD_TEXTS = (
    "", " ", "\0", "a\0b", "\x01", "\ufffe", "\n", "a\nb", "'\"", "<&>", "]]>", "ä\u0663", "..", "../..", "/", "a/b",
    "-", "%s{}", "a:b", "a#b_1", "*", "(", "[", "-1", "9" * 30, "1e400", "nan", "x" * 300, "x" * 5000,
)  # fmt: skip
ODD_NUMBERS = (-(2**63), -1, 2**31, 2**53, 2**63 - 1, 2**64 - 1)
NUMBERS = (0, 1, 2, 7, 1000, 20_000)

TEXTS = {
    ("node", "target", "member", "writer"): ("n1", "n2", "n3", "n4", "N2"),
    ("resource", "device", "id"): ("web", "ip", "site", "replica:0", "fence", "other"),
    ("operation", "action"): ("start", "stop", "monitor", "promote", "migrate_to", "notify", "reload", "list", "off"),
    ("class",): ("ocf", "lsb", "heartbeat", "stonith", "service", "systemd"),
    ("provider", "module"): ("heartbeat", "test", "crmd", "cib"),
    ("type",): ("Dummy", "fence_switch", "recorder", "status"),
    ("name", "pattern"): ("pingd", "fail-count-web#monitor_10000", "last-failure-web#start_0", "shutdown", "terminate",
                          "standby", "maintenance", "master-replica", "#uname", "n3", ".*"),
    ("value",): ("0", "1", "true", "INFINITY", "value++", "value+=5", "1700000000"),
    ("scope",): ("status", "configuration", "resources", "nodes", "constraints", "crm_config", "cib"),
    ("xpath",): ("/cib", "/cib/status", "//node_state", "//nvpair", "//primitive[@id='web']", "//lrm_rsc_op", "//@id",
                 "//node", "count(//*)", "//lrm_resource[@id='web']"),
    ("xml",): ("<cib/>", "<status/>", "<resources/>", "<diff format='2'/>", "<node id='9' uname='n9'/>",
               "<node_state id='1'/>", "<node_state id='2' uname='n3' in_ccm='maybe'/>", "<nvpair id='a' name='b'/>",
               "<primitive id='web'/>", "<lrm_rsc_op id='web_last_0' call-id='x' rc-code=''/>",
               "<primitive id='other' class='ocf' provider='heartbeat' type='Dummy'/>"),
}  # fmt: skip
"""Plausible values for fields whose names contain these words. Pure garbage would fail the first check."""
ANY_TEXTS = tuple(text for texts in TEXTS.values() for text in texts)

ODD_SHARE = 0.15
LEFT_OUT_SHARE = 0.4
"""The share of fields with a default that are omitted."""
STRANGE_SHARE = 0.05
"""The share of messages that are meant for another worker."""
MAX_ITEMS = 3
MAX_DEPTH = 6


def senseless(chance: Random, worker: str) -> Message:
    """Return a random message that the codec accepts."""
    while True:
        kind = chance.choice(codec.MESSAGES if chance.random() < STRANGE_SHARE else _own(worker))
        try:
            return codec.decode(codec.encode(_value(chance, _described(kind), "", 0)))
        except (codec.CodecError, ValueError, AssertionError):
            continue  # its type has limits or checks of its own


@cache
def _own(worker: str) -> tuple[type[Message], ...]:
    return tuple(kind for kind in codec.MESSAGES if kind.__module__ == f"ha.{PACKAGES[worker]}.msg")


@cache
def _described(kind: type[Message]) -> inspect.Type:
    return inspect.type_info(kind)


@cache
def _texts_for(field: str) -> tuple[str, ...]:
    if field == "request_id":
        return tuple(f"request-{number}" for number in range(10_000))
    return next((texts for words, texts in TEXTS.items() if any(word in field for word in words)), ANY_TEXTS)


def _value(chance: Random, kind: inspect.Type, field: str, depth: int) -> Any:
    def part(inner: inspect.Type, name: str = field) -> Any:
        return _value(chance, inner, name, depth + 1)

    is_odd = chance.random() < ODD_SHARE
    items = range(chance.randint(0, MAX_ITEMS) if depth < MAX_DEPTH else 0)
    match kind:
        case inspect.StructType(cls=cls, fields=fields):
            given = [each for each in fields if each.required or chance.random() >= LEFT_OUT_SHARE]
            return cls(**{each.name: part(each.type, each.name) for each in given})
        case inspect.UnionType(types=types):
            return part(chance.choice(types))
        case inspect.StrType():
            return chance.choice(ODD_TEXTS if is_odd else _texts_for(field))
        case inspect.BytesType():
            return chance.choice((*ODD_TEXTS, *ANY_TEXTS)).encode()
        case inspect.IntType() | inspect.FloatType():
            return chance.choice(ODD_NUMBERS if is_odd else NUMBERS)
        case inspect.BoolType():
            return chance.random() < 0.5
        case inspect.LiteralType(values=values):
            return chance.choice(values)
        case inspect.AnyType():
            return part(inspect.type_info(chance.choice((str, bytes, int, None, list[int], dict[int, str]))))
        case inspect.NoneType():
            return None
        case inspect.DictType(key_type=keys, value_type=values):
            return {part(keys, "name"): part(values, "value") for _ in items}
        case inspect.TupleType(item_types=types):
            return tuple(map(part, types))
        case inspect.CollectionType(item_type=inner):
            return [part(inner) for _ in items]
    raise TypeError(f"no value is made for {field} of {kind}")
