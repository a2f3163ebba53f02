# SPDX-License-Identifier: GPL-2.0-or-later
"""The form for the cluster options, and its plan. A field's key is an option's name. Both raise ClientError."""

from __future__ import annotations

import time
from typing import Any

from lxml.etree import _Element as Element

from ha.cib.language.option import Option
from ha.cib.language.option_sets import cluster_options
from ha.cib.language.options import OPTIONS, ClusterOptions, description
from ha.client.proposals import Proposal, Proposer, readable_configuration
from ha.client.secrets.declared import declared_secrets
from ha.client.secrets.masked_cib import masked
from ha.client.source.option_pairs import OptionPairs
from ha.mgmtd.forms.entries import at_their_fields, checked
from ha.mgmtd.forms.model import Entries, FormField, FormSection, WebForm
from ha.root import Root

_USUAL = (
    ClusterOptions.maintenance_mode, ClusterOptions.no_quorum_policy, ClusterOptions.fencing_enabled,
    ClusterOptions.fencing_action, ClusterOptions.fencing_drill_interval_ms, ClusterOptions.resource_drill_interval_ms,
)  # fmt: skip
_NOT_BY_HAND = (
    ClusterOptions.dc_version,
    ClusterOptions.cluster_infrastructure,
    ClusterOptions.fencing_disarmed_until_s,
)


def form(_root: Root, cib: Element) -> WebForm:
    """Return the form. The options that are set, and the usual ones, are unfolded."""
    configuration = readable_configuration(masked(cib, declared_secrets(None, cib)))
    values = cluster_options(configuration, int(time.time()))
    ruled = {each.get("name") for each in configuration.iterfind("crm_config/cluster_property_set[rule]/nvpair")}
    shown = (each for each in OPTIONS if each not in _NOT_BY_HAND and (each.has_effect or values.given(each)))
    fields = [_field(each, values, has_rule=not ruled.isdisjoint(each.names)) for each in shown]
    return WebForm("Cluster options", [FormSection("Options", fields)], "Only the fields that you change are written.")


def _field(option: Option[Any], values: ClusterOptions, *, has_rule: bool) -> FormField:
    kind, value = option.kind.ocf_type, values.given(option) or ""
    return FormField(
        option.name, option.name, description(option), type=kind, value=value, default=option.default,
        choices=("true", "false") if kind == "boolean" else option.kind.words,
        locked="it has a rule; edit it as YAML" if has_rule else "",
        fold="" if value or option in _USUAL else "More options",
    )  # fmt: skip


def edit(root: Root, _name: str, values: Entries) -> Proposal:
    """Plan changes of the cluster options."""
    proposer = Proposer(root)
    entries, pairs = checked(form(root, proposer.before), values), OptionPairs(proposer.editor.cib)
    for name, value in entries.items():
        if value:
            pairs.set(name, value)
        else:
            pairs.unset(name)
    with at_their_fields(lambda finding: finding.key if finding.key in entries else ""):
        return proposer.propose(check=True)
