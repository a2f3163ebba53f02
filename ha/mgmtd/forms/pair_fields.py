# SPDX-License-Identifier: GPL-2.0-or-later
"""The fields for parameters and meta attributes: from an agent's metadata, the cluster's tables and what is stored."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable

from lxml.etree import _Element as Element
from msgspec.structs import replace

from ha.cib.language import meta_attributes
from ha.cib.language.device_parameters import DEVICE, Parameter
from ha.cib.language.meta_attribute import Topic
from ha.cib.language.meta_attributes import (
    PRIMITIVE_META,
    Table,
)
from ha.client.editing.values import META, PARAMETERS
from ha.config.agents import Agent, Metadata
from ha.config.validation.parameters import needed_parameters
from ha.config.validation.tree import Tree
from ha.lib.masking import STORED, is_secret_name
from ha.mgmtd.forms.model import FormField, FormSection

TAGS = {"params.": PARAMETERS, "meta.": META}
"""The kind of attribute set for each prefix of a key."""
UNFOLDED_PARAMETERS = 3
"""Resource agents list their main parameters first. Fence agents sort theirs by name."""
_USUAL_FOR_DEVICES = ("ip", "username", "password", "identity_file", "lanplus", "devices")
_ADVANCED = "Advanced parameters"


def _choices(kind: str, words: tuple[str, ...]) -> tuple[str, ...]:
    return ("true", "false") if kind == "boolean" else words


def _fields(prefix: str, table: Iterable[Parameter], fold: str = "", usual: Collection[str] = ()) -> list[FormField]:
    return [
        FormField(
            prefix + each.name, each.name, each.meaning, type=each.type, default=each.default,
            choices=_choices(each.type, each.words), fold="" if each.name in usual else fold,
        )
        for each in table
    ]  # fmt: skip


def _meta_fields(table: Table, fold: str = "") -> list[FormField]:
    offered = (row.as_parameter() for row in table.values() if row.is_offered)
    return _fields("meta.", offered, fold, [name for name, row in table.items() if row.is_usual])


def parameter_section(agent: Agent, metadata: Metadata) -> FormSection:
    """Return an agent's parameters, the required ones first."""
    is_device = agent.agent_class == "stonith"
    needed = {each.name for each in needed_parameters(agent, metadata)}
    current = [each.name for each in metadata.parameters if not each.deprecated and not each.advanced]
    usual = {*needed, *(_USUAL_FOR_DEVICES if is_device else current[:UNFOLDED_PARAMETERS])}
    fields = {}
    for each in sorted(metadata.parameters, key=lambda each: (each.name not in needed, each.deprecated)):
        choices = _choices(each.type, each.choices)
        kind = "string" if each.type == "select" and not choices else each.type
        details = "" if each.description == each.summary else each.description
        fields[each.name] = FormField(
            f"params.{each.name}", each.name, each.summary, details,
            type="password" if is_secret_name(each.name, metadata.secret_parameters) else kind,
            default=each.default, choices=choices, required=each.name in needed,
            fold="Deprecated parameters" if each.deprecated else "" if each.name in usual else _ADVANCED,
        )  # fmt: skip
    if is_device:
        fields.pop("action", None)  # stonithd sets it for each call
        common = _fields("params.", DEVICE, _ADVANCED, ("pcmk_host_list", "pcmk_host_map"))
        fields |= {each.label: each for each in common}
    about = ": ".join(filter(None, (str(agent), metadata.summary)))
    return FormSection("Parameters", list(fields.values()), about, prefix="params.")


def check_section(agent: Agent) -> FormSection:
    """Return the check. It is unfolded for a unit or an init script, whose monitor only looks for a process."""
    about = "A test of readiness and health, beside the agent's monitor. Give at most one kind."
    fields = _meta_fields(meta_attributes.about(Topic.CHECK), "Advanced check settings")
    return FormSection("Check", fields, about, columns=3, folded=agent.agent_class == "ocf")


def preflight_section() -> FormSection:
    about = "What a drill also tests on each node that may run the resource. A change restarts nothing."
    fields = _meta_fields(meta_attributes.about(Topic.PREFLIGHT))
    return FormSection("Preflight", fields, about, columns=3, folded=True)


def clone_section(needs: str = "") -> FormSection:
    return FormSection("Clone options", _meta_fields(meta_attributes.about(Topic.CLONE)), needs=needs)


def meta_section(tree: Tree) -> FormSection:
    """Return the meta attributes. target-role is left to the verbs, since a start also removes the fence guard."""
    section = tree.configuration.find("rsc_defaults")
    defaults = {} if section is None else tree.values(section, META)
    table = {name: replace(row, default=defaults.get(name, row.default)) for name, row in PRIMITIVE_META.items()}
    fields = [
        replace(each, locked="Start and Stop set this") if each.label == "target-role" else each
        for each in _meta_fields(table, "Advanced meta attributes")
    ]
    return FormSection("Meta attributes", fields, prefix="meta.", folded=True)


class StoredPairs:
    """The parameters and meta attributes of one resource. `shown` is its element in the masked copy of the CIB."""

    def __init__(self, tree: Tree, shown: Element, real: Element, declared: Collection[str]) -> None:
        self._declared = declared
        self._own: dict[str, str] = {}
        self._inherited: dict[str, str] = {}
        self._locks: dict[str, str] = {}
        referred = {each.get("id-ref") for each in tree.configuration.iterfind(".//*[@id-ref]")}
        for prefix, tag in TAGS.items():
            pairs = list(tree.pairs(shown, tag))
            self._own |= {prefix + pair.name: pair.value for pair in reversed(pairs)}
            self._inherited |= {prefix + name: value for name, value in tree.values(shown, tag).items()}
            plain = {
                pair.get("name"): pair.get("value")
                for block in real.iterfind(tag)
                if block.find("rule") is None and block.get("id") not in referred
                for pair in block.iterfind("nvpair[@id]")
                if pair.get("id") not in referred
            }
            for name, count in Counter(pair.name for pair in pairs).items():
                if count > 1 or name not in plain:
                    self._locks[prefix + name] = "it has a rule, is shared or is set twice; edit it as YAML"
                elif plain[name] == STORED:
                    command = f"cibsecret set {real.get('id')} {name}"
                    self._locks[prefix + name] = f"it is kept outside the CIB; change it with `{command}`"

    def fill(self, sections: list[FormSection]) -> list[FormSection]:
        """Return the sections with the stored values, and with a field for each stored pair that they lack."""
        unlisted = sorted(self._own.keys() - {field.key for section in sections for field in section.fields})
        filled = []
        for section in sections:
            keys = (key for key in unlisted if section.prefix and key.startswith(section.prefix))
            fields = [*section.fields, *(FormField(key, key.removeprefix(section.prefix)) for key in keys)]
            filled.append(replace(section, fields=list(map(self._filled, fields))))
        return filled

    def _filled(self, field: FormField) -> FormField:
        if not field.key.startswith(tuple(TAGS)):
            return field
        if field.key not in self._own:
            return replace(field, required=False, default=self._inherited.get(field.key, field.default))
        value, locked = self._own[field.key], self._locks.get(field.key, field.locked)
        kind = "password" if is_secret_name(field.label, self._declared) else field.type
        return replace(field, value=value, type=kind, fold="", locked=locked, required=field.required and bool(value))
