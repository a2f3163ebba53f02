# SPDX-License-Identifier: GPL-2.0-or-later
"""The script's calls of the Python API. This program runs with the release under test, and prints the facts as JSON.

Its argument is that release's docs/reference/python.md.
"""

from __future__ import annotations

import dataclasses
import enum
import importlib
import inspect
import json
import re
import sys
from collections.abc import Iterator, Mapping
from pathlib import Path

import msgspec

from ha.client import (
    agents,
    changes,
    configuration,
    constraints,
    exporting,
    history,
    nodes,
    options,
    proposals,
    resources,
)
from ha.client.errors import ClientError
from ha.client.explanation import explain
from ha.client.fencing import requests
from ha.client.status.reading import read_status
from ha.log_events import LogEvent
from ha.root import Root
from tests.real.promise import facts


def as_data(value: object) -> object:
    """Return records as dictionaries of their attributes, under the names that a program uses."""
    if isinstance(value, msgspec.Struct):
        return {name: as_data(getattr(value, name)) for name in value.__struct_fields__}
    if dataclasses.is_dataclass(value):
        return {field.name: as_data(getattr(value, field.name)) for field in dataclasses.fields(value)}
    if isinstance(value, Mapping):
        return {str(key): as_data(each) for key, each in value.items()}
    if isinstance(value, list | tuple | set | frozenset):
        return [as_data(each) for each in value]
    return value.value if isinstance(value, enum.Enum) else value


def signature_facts(function: object) -> Iterator[str]:
    """Yield how the function can be called. A new parameter without a default changes the first fact."""
    parameters = inspect.signature(function).parameters.values()
    yield f"requires ({', '.join(each.name for each in parameters if each.default is each.empty)})"
    for position, each in enumerate(parameters, 1):
        yield f"takes {each.name}" + ("" if each.kind is each.KEYWORD_ONLY else f" at position {position}")
        if isinstance(each.default, int | float | str):
            yield f"{each.name} is {each.default!r} by default"


def event_facts(base: type[LogEvent]) -> Iterator[str]:
    for event in base.__subclasses__():
        yield from (f"{event.__struct_config__.tag}.{field}" for field in ("name", *event.__struct_fields__))
        yield from event_facts(event)


def offered_names(page: str) -> Iterator[tuple[str, object]]:
    for module, names in re.findall(r"^\| `(ha[\w.]+)` \| (.*) \|$", page, re.MULTILINE):
        for name in re.findall(r"`(\w+)`", names):
            yield f"{module}.{name}", getattr(importlib.import_module(module), name)


def calls(root: Root) -> Iterator[tuple[str, object]]:
    yield "read_status", read_status(root)
    yield "explain", explain(root, "web")
    yield "resources.details", resources.details(root, "first")
    yield "constraints.configured", constraints.configured(root)
    yield "nodes.node_list", nodes.node_list(root)
    yield "options.get", options.get(root, "stonith-enabled")
    yield "agents.describe", agents.describe(root, "Dummy")
    yield "requests.status", requests.status(root)
    yield "export_data", exporting.export_data(root)

    proposal = resources.create(root, "app", "Dummy", {"fake": "1"})
    yield "resources.create", proposal
    yield "commit", proposals.commit(root, proposal)
    proposals.commit(root, resources.move(root, "app", "n3"))
    yield (
        "statuses after a move",
        {each.id: dict.fromkeys(each.nodes) for each in resources.statuses(root, node="n3") if each.id == "app"},
    )
    yield "history.revisions", history.revisions(root, 2)

    planned = configuration.plan_form(root, configuration.read(Path("cluster.yaml")))
    yield "configuration.apply", configuration.apply(root, planned.plan)
    yield "changes.wait", changes.wait(root, planned.plan)
    try:
        resources.details(root, "app")
    except ClientError as error:
        yield "ClientError", {"code": int(error.code)}


def main() -> None:
    found = {name: set(signature_facts(each)) for name, each in offered_names(Path(sys.argv[1]).read_text())}
    found["ha.log_events.LogEvent"] = set(event_facts(LogEvent))
    found |= {name: set(facts.of_data(as_data(result))) for name, result in calls(Root.choose())}
    json.dump(found, sys.stdout, default=sorted)


if __name__ == "__main__":
    main()
