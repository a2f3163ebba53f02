# SPDX-License-Identifier: GPL-2.0-or-later
"""The cluster as one YAML file: read a file, validate it, plan it and apply it.

    proposal = plan_form(root, read(Path("cluster.yaml")))
    apply(root, proposal.plan)
    outcome = changes.wait(root, proposal.plan)

All functions work on the running cluster, or on the file that CIB_file names. They raise ClientError.
"""

from __future__ import annotations

import contextlib
import io
import os
import re
import sys
from collections.abc import Collection, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

import msgspec
from lxml import etree
from lxml.etree import _Element as Element

from ha.cib.language.parse import parse
from ha.cib.language.refusal import Refusal
from ha.cib.language.saved_xml import compression_of
from ha.cib.model.document import Document
from ha.cib.model.replication_state import drop_records, keep_records, records_in
from ha.cib.model.sections import configuration_of
from ha.client import changes
from ha.client.editing import failures
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.outages.assessing import assess
from ha.client.plan import failed_starts, handover, model
from ha.client.plan.current import cib_to_change
from ha.client.plan.model import Difference, Plan, SecretSource
from ha.client.secrets import stored as stored_secrets
from ha.client.secrets.declared import declared_secrets
from ha.client.secrets.masked_cib import merge_remote
from ha.client.source import dlm
from ha.client.source.cluster_layer import node_addresses
from ha.client.source.xml_input import read_stream
from ha.config.agents import installed_catalog
from ha.config.alert_addresses import address_fault
from ha.config.form import merging
from ha.config.form.absent_nodes import skip_absent_nodes
from ha.config.form.export import EXPORTED_SECTIONS
from ha.config.form.merging import Merged
from ha.config.form.reading import read_form
from ha.config.form.tree import Form
from ha.config.validation.finding import Finding
from ha.config.validation.validator import validate
from ha.ipc.client import listens
from ha.lib.masking import MASK
from ha.lib.saved_text import ConfigError, decoded_with_raw_bytes
from ha.lib.ssh import REQUIREMENT
from ha.lib.whole_file import read_text
from ha.lrm.model.alerts import STORED_WEBHOOK
from ha.pe.io.collector import paused_collector
from ha.root import Root
from ha.runner.secrets import MAGIC, SecretError, check

MAX_LISTED_ERRORS = 30
_SAVED_PLAN = re.compile(r'\s*\{\s*"(format|revision|patch|summary|steps|rests)"')
_HEAD_BYTES = 1024


class Proposal(NamedTuple):
    """The plan for a file, and the warnings about the file."""

    plan: Plan
    warnings: tuple[str, ...]


class Compiled(NamedTuple):
    """A YAML file compiled to a <configuration> element, with the sources of its secrets and its warnings."""

    configuration: Element
    secrets: tuple[SecretSource, ...]
    warnings: tuple[str, ...]


class Initial(NamedTuple):
    """The configuration for a new cluster."""

    xml: bytes
    """A <configuration> or <cib> in UTF-8."""
    secrets: tuple[SecretSource, ...] = ()
    """The secrets to pass to `store_secrets`."""
    warnings: tuple[str, ...] = ()


class Applied(NamedTuple):
    """The CIB's new revision, and the warnings about secrets that some node lacks."""

    revision: str
    warnings: tuple[str, ...]


def read(path: Path, *, merge: bool = False) -> Form | Plan | bytes:
    """Return a YAML file as a Form, a saved plan as a Plan, and XML as its bytes. "-" is standard input.

    With `merge`, the file must be YAML. Its entries are added or replace those of their names, and all others stay.
    """
    name = "standard input" if str(path) == "-" else str(path)
    try:
        with contextlib.nullcontext(sys.stdin.buffer) if str(path) == "-" else path.open("rb") as stream:
            data = stream.read(model.MAX_PLAN_BYTES + 1)
    except OSError as error:
        raise ClientError(Exit.NO_INPUT, f"{name} cannot be read: {error.strerror}") from error
    try:
        head = decoded_with_raw_bytes(data[:_HEAD_BYTES], name)
    except ConfigError:
        head = ""  # cut within a character, or not text: the reader says which
    if _SAVED_PLAN.match(head):
        if merge:
            text = f"{name} is a saved plan, whose change is fixed, so it cannot be merged. "
            raise ClientError(Exit.USAGE, text, "Give --merge when you make the plan, and not when you apply it")
        return model.decode(data, name)
    if head.lstrip().startswith("<") or compression_of(data[:8]):
        if merge:
            raise ClientError(Exit.DATA_ERROR, f"{name} is XML, and only YAML can be merged")
        return data
    return parse_form(data, name, merge=merge)


def parse_form(data: bytes, name: str, *, merge: bool = False) -> Form:
    """Return the Form of YAML text. `name` names it in messages. `merge` is as for `read`."""
    with ClientError.wrapping(ConfigError, Exit.DATA_ERROR), paused_collector():
        return msgspec.structs.replace(read_form(data, name), is_partial=merge)


def merge_form(
    root: Root, form: Form, cib: Element, *, nodes: Sequence[str] = (), offline: bool = False,
    for_writing: bool = False, is_initial: bool = False,
) -> tuple[Merged, tuple[str, ...]]:  # fmt: skip
    """Return the form merged into `cib`, and the warnings. Fails if it has errors. No secret's source is read.

    `nodes` names cluster nodes that `cib` does not list yet. With `offline`, what depends on this machine's agents or
    on the cluster's nodes is only a warning. The secrets that a remote form gives in full are kept only `for_writing`.
    With `is_initial`, the form begins a cluster, and a whole export is taken with the mistakes of its former cluster.
    """
    catalog = installed_catalog(root)
    with ClientError.wrapping(ConfigError, Exit.DATA_ERROR), paused_collector():
        if form.is_remote:
            merged = merge_remote(form, cib, catalog, declared_secrets(root, cib), for_writing=for_writing)
        else:
            merged = merging.merge(form, cib, catalog)
        merged, skipped = (merged, []) if offline else skip_absent_nodes(merged, nodes)
        nodes = (*nodes, *skipped)
        of_marks = drop_records(merged.configuration) if is_initial else []
        of_marks += [] if is_initial or offline else keep_records(configuration_of(cib), merged.configuration)
        before, addresses = cib.find("configuration"), node_addresses(root)
        findings = validate(
            merged.configuration,
            catalog,
            before,
            nodes=nodes,
            offline=offline,
            node_addresses=addresses,
            dlm_fault=lambda: dlm.fence_fault(root),
        )
    if is_initial and all(name in form.sections for name in EXPORTED_SECTIONS):
        findings = [msgspec.structs.replace(each, severity="warning") for each in findings]
    if form.is_remote and not for_writing:
        findings = [each for each in findings if MASK not in each.value]
    if errors := [each for each in findings if each.severity == "error"]:
        listed, more = errors[:MAX_LISTED_ERRORS], errors[MAX_LISTED_ERRORS:]
        lines = [_located(each, merged) for each in listed] + ([f"and {len(more)} more errors"] if more else [])
        raise ClientError(Exit.CONFIGURATION, "\n".join(lines)).quoting(each.advice for each in listed)
    warnings = (_located(each, merged) for each in findings if each.severity != "error")
    return merged, (*map(str, merged.warnings), *warnings, *of_marks)


def compile_form(
    root: Root, form: Form, cib: Element, *, nodes: Sequence[str] = (), offline: bool = False, for_writing: bool = False
) -> Compiled:
    """Return the configuration of `merge_form`, with the sources of its secrets, which must be readable."""
    return _with_secrets(*merge_form(root, form, cib, nodes=nodes, offline=offline, for_writing=for_writing))


def _with_secrets(merged: Merged, warnings: tuple[str, ...]) -> Compiled:
    sources = []
    for secret in merged.secrets:
        file = os.path.abspath(os.path.expanduser(secret.file)) if secret.file else ""
        sources.append(SecretSource(secret.resource, secret.parameter, file, secret.env or ""))
        try:
            value = value_of(sources[-1])
        except ClientError as error:
            raise ClientError(error.code, f"{secret.place}: {error}") from error
        is_webhook = secret.parameter == STORED_WEBHOOK and secret.resource in _alert_names(merged.configuration)
        if is_webhook and (fault := address_fault("webhook", value)):
            raise ClientError(Exit.DATA_ERROR, f"{secret.place}: {fault}")
    return Compiled(merged.configuration, tuple(sources), warnings)


def _alert_names(configuration: Element) -> set[str | None]:
    return {each.get("id") for each in configuration.iterfind("alerts/alert")}


def read_initial(root: Root, path: Path, nodes: Sequence[str]) -> Initial:
    """Read the configuration for a new cluster of these nodes from YAML, which is validated, or from XML."""
    content = read(path)
    if isinstance(content, Plan):
        raise ClientError(Exit.DATA_ERROR, f"{path} is a saved plan: expected a configuration in YAML or XML")
    if isinstance(content, bytes):
        return _initial_of_xml(read_stream(io.BytesIO(content), str(path)))
    compiled = _with_secrets(*merge_form(root, content, Document.empty().root, nodes=nodes, is_initial=True))
    return Initial(etree.tostring(compiled.configuration, encoding="utf-8"), compiled.secrets, compiled.warnings)


def _initial_of_xml(xml: bytes) -> Initial:
    """Return saved XML without its state of replication. Other XML keeps its text, and so the numbers of its lines."""
    try:
        saved = parse(xml)
    except Refusal:
        return Initial(xml)  # the cluster's first CIB is refused with that mistake
    configuration = configuration_of(saved) if saved.tag == "cib" else saved
    if not records_in(configuration):
        return Initial(xml)
    warnings = drop_records(configuration)
    return Initial(etree.tostring(saved, encoding="utf-8", pretty_print=True), warnings=tuple(warnings))


def plan_form(root: Root, form: Form, *, for_writing: bool = False, nodes: Sequence[str] = ()) -> Proposal:
    """Return the plan that replaces the configuration's sections, or with a partial form its entries, by the form's.

    The plan of a remote form may only be shown, unless it is made `for_writing`. `nodes` names cluster nodes that are
    yet to be added.
    """
    cib = cib_to_change(root)
    base = handover.without_overrides(cib) if "resources" in form.sections else cib
    compiled = compile_form(root, form, base, nodes=nodes, offline=not changes.is_live(), for_writing=for_writing)
    warnings = list(compiled.warnings)
    new = [each for each in compiled.secrets if _stored(root, each) != value_of(each)]
    if new and not changes.is_live() and listens(root.socket_address("cib")):
        warnings.append("secrets are not stored: CIB_file is set, and they would replace those of the running cluster")
        new = []
    if changes.is_live() and not form.is_remote:  # mgmtd may not read the stored secrets
        warnings += _missing_secrets(root, compiled)

    def replace(copy: Element) -> None:
        present = copy.find("configuration")
        if present is None:
            copy.insert(0, compiled.configuration)
        else:  # in its place: after a comment, moving it would count as a change
            copy.replace(present, compiled.configuration)

    retried = _retried(cib, new)
    plan = changes.plan_edit(root, replace, cib=failed_starts.after_cleanup(cib, retried))
    differences = (*plan.differences, *(_secret_difference(root, each, retried) for each in new))
    started = {model.configured_name(step.resource) for step in plan.steps if step.operation == "start"}
    failed = failed_starts.failed_starts(cib, {each.resource for each in new} - started - set(retried))
    warnings += map(failed_starts.retry_advice, failed)
    return Proposal(msgspec.structs.replace(plan, differences=differences, secrets=tuple(new)), tuple(warnings))


def _retried(cib: Element, secrets: Sequence[SecretSource]) -> list[str]:
    return failed_starts.retried_devices(cib, secrets) if changes.is_live() else []


def apply(root: Root, plan: Plan, *, timeout_s: float = changes.DEFAULT_TIMEOUT_S, force: bool = False) -> Applied:
    """Store the plan's secrets on all nodes, then `changes.write` it. A refused write restores the old secrets.

    A fence device whose start has failed is cleaned up, so that it is tried with its new secret.
    """
    if not plan.secrets:
        return Applied(changes.write(root, plan, timeout_s=timeout_s, force=force), ())
    cib = changes.current_cib(root)
    changes.check_current(plan, cib)
    if not force:
        assess(root, plan, will_write=True).enforce()  # before a secret is stored
    old = [(each.resource, each.parameter, _stored(root, each)) for each in plan.secrets]
    try:
        warnings = store_secrets(root, plan.secrets, cib if changes.is_live() else None)
        revision = changes.write(root, plan, timeout_s=timeout_s, force=True)
    except ClientError as error:
        if error.code == Exit.OLD or changes.configuration_digest(changes.current_cib(root)) == plan.configuration:
            if changes.is_live():
                stored_secrets.send(root, cib, old)
            stored_secrets.store(
                root, [entry for entry in old if stored_secrets.stored_value(root, *entry[:2]) != entry[2]]
            )
        raise
    retried = _retried(cib, plan.secrets)
    changed = {resource for resource, _, value in old if value is not None}
    warnings += tuple(map(failed_starts.drill_advice, sorted(failed_starts.fence_devices(cib, changed) - set(retried))))
    for name in retried:
        try:
            failures.forget_primitive(root, name)
        except ClientError as error:
            warnings += (f"{error}; {failed_starts.retry_advice(name)}",)
    return Applied(revision, warnings)


def store_secrets(root: Root, sources: Sequence[SecretSource], cib: Element | None) -> tuple[str, ...]:
    """Store secrets on this node and on the nodes that are online in `cib`. Return warnings about the other nodes."""
    return store_values(root, [(each.resource, each.parameter, value_of(each)) for each in sources], cib)


def store_values(root: Root, entries: Sequence[stored_secrets.Entry], cib: Element | None) -> tuple[str, ...]:
    """Like `store_secrets`, for values that the caller has."""
    stored_secrets.store(root, entries)
    if cib is None or not entries:
        return ()
    delivery = stored_secrets.send(root, cib, entries)
    if delivery.failed:
        reasons = "; ".join(delivery.failed.values())
        remedy = f"To send secrets to the other nodes, {REQUIREMENT}"
        raise ClientError(Exit.ERROR, f"cannot send the secrets ({reasons}); the configuration is unchanged. ", remedy)
    return tuple(f"node {node} is offline and lacks the new secrets; when it is back, run: cibsecret sync"
                 for node in delivery.offline)  # fmt: skip


def store_own_secrets(root: Root, form: Form, *, dry_run: bool = False) -> tuple[Difference, ...]:
    """Store the form's secrets on this node alone, and return what changes. The node need not have the agents."""
    if not changes.is_live():
        raise ClientError(Exit.USAGE, "secrets are not stored: they belong to the running cluster, and CIB_file is set")
    compiled = compile_form(root, form, changes.current_cib(root), offline=True)
    new = [each for each in compiled.secrets if _stored(root, each) != value_of(each)]
    differences = tuple(_secret_difference(root, each) for each in new)
    if not dry_run:
        store_secrets(root, new, None)
    return differences


def value_of(source: SecretSource) -> str:
    """Return a secret's value: the file's text without its final line end, or the environment variable."""
    origin = source.file or f"the environment variable {source.variable}"
    try:
        value = read_text(source.file, comment=None).rstrip("\n") if source.file else os.environ.get(source.variable)
        if not value:
            raise ClientError(Exit.NO_INPUT, f"no secret in {origin}: it is {'not set' if value is None else 'empty'}")
        check(source.resource, source.parameter, value)
    except OSError as error:
        raise ClientError(Exit.NO_INPUT, f"cannot read the secret in {origin}: {error.strerror}") from error
    except (ConfigError, SecretError) as error:
        raise ClientError(Exit.DATA_ERROR, f"invalid secret in {origin}: {error}") from error
    return value


def _stored(root: Root, source: SecretSource) -> str | None:
    return stored_secrets.stored_value(root, source.resource, source.parameter)


def _secret_difference(root: Root, source: SecretSource, retried: Collection[str] = ()) -> Difference:
    name, origin = f"{source.resource} {source.parameter}", f"from {source.file or '$' + source.variable}"
    if _stored(root, source) is None:
        return Difference("add", "secret", name, (origin,))
    effect = "is tried again with it" if source.resource in retried else "is not restarted for it"
    return Difference("change", "secret", name, (origin, f"{source.resource} {effect}"))


def _missing_secrets(root: Root, compiled: Compiled) -> Iterator[str]:
    given = {(each.resource, each.parameter) for each in compiled.secrets}
    paths = (
        "resources//primitive/instance_attributes/nvpair",
        "alerts//instance_attributes/nvpair",
        "alerts//recipient",
    )
    for pair in (each for path in paths for each in compiled.configuration.iterfind(f"{path}[@value='{MAGIC}']")):
        resource, name = next(pair.iterancestors("primitive", "alert")).get("id", ""), pair.get("name", STORED_WEBHOOK)
        if (resource, name) not in given and stored_secrets.stored_value(root, resource, name) is None:
            yield f"cannot read the secret {name} of {resource} on this node; run: cibsecret set {resource} {name}"


def _located(finding: Finding, merged: Merged) -> str:
    """Return the finding's sentence, after its file, line and key if the file is its source."""
    place = merged.place(finding.source_id) if finding.source_id else None
    place = place or merged.place(finding.element, finding.key or None) or merged.place(finding.element)
    return f"{place}: {finding}" if place is not None else str(finding)
