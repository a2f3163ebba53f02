# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads a scenario's file. Its configuration has our YAML form, and every stack gets the same XML made from it."""

from __future__ import annotations

import difflib
from fnmatch import fnmatch
from pathlib import Path
from typing import Any, Literal

import msgspec
from lxml import etree
from ruamel.yaml import YAML, YAMLError

from ha.config.form.merging import merge
from ha.config.form.mistakes import FormError
from ha.config.form.tree import form_of
from tests.twins.script import ScenarioError, Step, parse_steps

FOLDER = Path(__file__).parent / "scenarios"
EMPTY_CIB = (
    '<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config/>'
    "<nodes/><resources/><constraints/></configuration><status/></cib>"
)
Layer = Literal["builtin", "corosync"]
LAYERS: tuple[Layer, ...] = ("builtin", "corosync")


class Scenario(msgspec.Struct, forbid_unknown_fields=True, kw_only=True):
    """tests/twins/README.md describes the keys."""

    name: str
    about: str
    covers: list[str] = []
    difference: str = ""
    layers: tuple[Layer, ...] = LAYERS
    gate: Layer | None = None
    nodes: int = 2
    remotes: int = 0
    show: list[Literal["queries", "senders"]] = []
    variables: list[str] = []
    repeats: bool = False
    config: dict[str, Any] = {}
    steps: str = ""

    @property
    def recorded(self) -> Path:
        """The file with Pacemaker's outcome."""
        return FOLDER / f"{self.name}.pacemaker"

    @property
    def expected(self) -> Path:
        """The file with the outcome that we must have."""
        return FOLDER / f"{self.name}.ours" if self.difference else self.recorded

    def script(self) -> list[Step]:
        """Return the steps. The first loads the configuration, unless one of them says `configure`."""
        steps = parse_steps(self.steps)
        is_explicit = any(instruction.verb == "configure" for step in steps for instruction in step)
        return steps if is_explicit else [*parse_steps("configure"), *steps]

    def configuration(self) -> etree._Element:
        """Return <configuration>, with the default agents, and with the device `power` if no other is named."""
        fencing = {"devices": {"power": {}}, **self.config.get("fencing", {})}
        fencing["devices"] = {
            name: {"agent": "fence_twin", **device, "params": {"device": name, **device.get("params", {})}}
            for name, device in fencing["devices"].items()
        }
        sections = {**self.config, "fencing": fencing, "resources": _with_agents(self.config.get("resources", {}))}
        return merge(form_of(sections, self.name), etree.fromstring(EMPTY_CIB)).configuration


def _with_agents(resources: dict[str, Any]) -> dict[str, Any]:
    def complete(resource: dict[str, Any]) -> dict[str, Any]:
        if "group" in resource:
            return {**resource, "group": _with_agents(resource["group"])}
        return resource if "template" in resource else {"agent": "ocf:twin:service", **resource}

    return {name: complete(resource) for name, resource in resources.items()}


def parse(name: str, text: str) -> Scenario:
    """Raises ScenarioError, which names the scenario."""
    try:
        data = YAML(typ="base").load(text)
        if not isinstance(data, dict):
            raise ScenarioError("expected a mapping with about, config and steps")
        scenario = msgspec.convert({**data, "name": name}, Scenario, strict=False)
        scenario.script()
        scenario.configuration()
    except (YAMLError, msgspec.ValidationError, FormError, ScenarioError) as error:
        raise ScenarioError(f"{name}: {error}") from error
    return scenario


def names(*patterns: str) -> list[str]:
    """Return the names of the scenarios that match a shell pattern, or of all. A name is FOLDER/FILE without .yaml."""
    found = sorted(str(path.relative_to(FOLDER).with_suffix("")) for path in FOLDER.glob("*/*.yaml"))
    for pattern in patterns:
        if not any(fnmatch(name, pattern) for name in found):
            raise ScenarioError(f"no scenario matches {pattern!r}")
    return [name for name in found if not patterns or any(fnmatch(name, pattern) for pattern in patterns)]


def load(name: str) -> Scenario:
    return parse(name, (FOLDER / f"{name}.yaml").read_text(encoding="utf-8"))


def difference(expected: str, outcome: str) -> str:
    return "\n".join(list(difflib.unified_diff(expected.splitlines(), outcome.splitlines(), n=4, lineterm=""))[2:])
