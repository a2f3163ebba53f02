# SPDX-License-Identifier: GPL-2.0-or-later
"""Does one job in a process of its own. Every text that it sends to mgmtd has its secrets masked.

A text that may quote the request is searched only for the request's own secrets, or else it would confirm a guess.
"""

from __future__ import annotations

import contextlib
import hashlib
import os
import pkgutil
import signal
import socket
import threading
import time
from collections.abc import Iterable

import msgspec
from lxml.etree import _Element as Element
from msgspec.structs import replace

from ha.client import changes
from ha.client.configuration import parse_form
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.exporting import masked_yaml
from ha.client.outages.assessing import assess
from ha.client.outages.model import Assessment, Harm, OutageRefused
from ha.client.plan.changed_checks import with_secrets
from ha.client.plan.model import Difference, Plan
from ha.client.process.signals import unwound_by_signals
from ha.client.proposals import commit
from ha.client.rehearsal.run import rehearse
from ha.client.secrets import masked_cib
from ha.client.secrets.declared import declared_secrets
from ha.client.source.delayed_writes import noting_delayed_writes
from ha.client.source.idle import Stalled
from ha.config.form.tree import Form
from ha.lib.masking import MASK, mask, mask_output
from ha.mgmtd.forms.model import FieldError
from ha.mgmtd.jobs import model
from ha.mgmtd.jobs.model import Answer, Change, ChangeJob, Job, Message, Operation, PlanJob, Tags, Yaml
from ha.mgmtd.jobs.proposing import Intent, propose
from ha.root import Root

MAX_ATTEMPTS = 3
"""How often a plan with an entity tag is made while others change the configuration."""
SOURCE = "request"


def serve(root: Root, link: socket.socket) -> None:
    """Read one job from mgmtd, and do it."""
    link.set_inheritable(False)
    with link.makefile("rb") as stream:
        line = stream.readline()
    if line.endswith(b"\n"):
        with contextlib.suppress(ConnectionError):  # mgmtd has gone, so nobody wants the answer
            Work(root, link).do(msgspec.json.decode(line, type=Job))


def etag_of(cib: Element) -> str:
    """Return the entity tag of a CIB's configuration, from its version and the time of its last change.

    A digest of the configuration would let a viewer test guesses of a masked password.
    """
    stamp = " ".join(cib.get(name, "") for name in ("admin_epoch", "cib-last-written", "update-origin"))
    return f'"{cib.get("epoch")}-{hashlib.sha256(stamp.encode()).hexdigest()[:12]}"'


class Work:
    """One job, and the secrets that it has seen."""

    def __init__(self, root: Root, link: socket.socket) -> None:
        self._root = root
        self._link = link
        self._secrets: set[str] = set()
        """The secrets in the request."""
        self._stored_secrets: set[str] = set()
        self._is_written = False

    def do(self, job: Job) -> None:
        """Do the job, and send its last message."""
        try:
            self._send(self._change(job) if isinstance(job, ChangeJob) else self._read(job))
        except ClientError as error:
            fields = error.fields if isinstance(error, FieldError) else {}
            masked = {key: self._masked(text) for key, text in fields.items()}
            harms = tuple(error.harms) if isinstance(error, OutageRefused) else ()  # `_shown` has masked them
            self._send(model.Refused(error.code, self._masked(str(error)), masked, self._masked(error.remedy), harms))

    def _read(self, job: PlanJob | model.ExportJob | model.ReadJob | model.RehearsalJob) -> Message:
        self._end_with_mgmtd()
        cib = self._current(job.tags if isinstance(job, PlanJob) else None)
        if isinstance(job, model.ExportJob):
            return model.Exported(masked_yaml(self._root, cib, group_lists=job.group_lists), etag_of(cib))
        if isinstance(job, model.ReadJob):
            document = pkgutil.resolve_name(job.reader)(self._root, cib, *job.arguments)
            return model.Document(msgspec.Raw(msgspec.json.encode(document)), etag_of(cib))
        if isinstance(job, PlanJob):
            return self._dry_run(self._subject(job.subject, cib), job.tags)
        form = self._form(Yaml(job.data, job.merge), cib) if job.data else None
        with unwound_by_signals():  # so that the workers' semaphores are removed
            report = rehearse(self._root, form, lose=job.lose, on_progress=lambda *at: self._send(model.Progress(*at)))
        problems = tuple(replace(each, text=self._masked(each.text)) for each in report.problems)
        report = replace(report, warnings=tuple(each.text for each in problems), problems=problems)
        return model.Rehearsed(msgspec.Raw(msgspec.json.encode(report)))

    def _dry_run(self, subject: Operation | Form, tags: Tags) -> Answer:
        intent, cib = self._plan(subject, tags, for_writing=False)
        plan = intent.proposal.plan
        if any(MASK in each.check.target for each in plan.checks):  # any query in a URL is masked
            plan = with_secrets(plan, self._propose(subject).proposal.plan, cib, int(time.time()))
        return Answer(self._shown(intent._replace(proposal=replace(intent.proposal, plan=plan))), etag_of(cib))

    def _change(self, job: ChangeJob) -> Answer:
        subject = self._subject(job.subject, self._current(job.tags))
        with changes.written_by(job.author):  # an acceptance records its author
            intent = self._propose(subject) if job.tags is None else self._plan(subject, job.tags, for_writing=True)[0]

        def again() -> Plan:
            nonlocal intent
            intent = self._propose(subject)
            return intent.proposal.plan

        def attempt(plan: Plan) -> Change:
            return self._commit(intent._replace(proposal=replace(intent.proposal, plan=plan)), job)

        with changes.written_by(job.author), noting_delayed_writes(self._on_delayed), unwound_by_signals():
            plan = intent.proposal.plan
            change = changes.write_replanned(plan, again, attempt) if job.tags is None else attempt(plan)
        return Answer(change, etag_of(changes.current_cib(self._root)))

    def _propose(self, subject: Operation | Form) -> Intent:
        return propose(self._root, subject, for_writing=True)

    def _commit(self, intent: Intent, job: ChangeJob) -> Change:
        shown = replace(self._shown(intent), outcome="pending")
        Assessment(shown.refusals).enforce(job.force)
        ends_move = intent.proposal.move is not None and job.wait  # that must not depend on the request's timeout
        self._send(model.Writing(shown, intent.awaits_stop or ends_move))
        timeout_s = changes.DEFAULT_TIMEOUT_S if ends_move else job.timeout_s
        plan = intent.proposal.plan
        # A stop may outlast the request's timeout. The plan is assessed above, so nothing is tried twice.
        write = intent.act or (lambda: changes.write(self._root, plan, force=True))
        try:
            result = commit(
                self._root, replace(intent.proposal, plan=replace(plan, patch="")), wait=job.wait,
                timeout_s=timeout_s, before=write, action=self._on_written, reviewed=True, force=True,
            )  # fmt: skip
        except ClientError as error:
            if not self._is_written:
                raise
            texts = self._about_failures(str(error).splitlines())
            if isinstance(error, Stalled):
                return replace(shown, outcome="failed", failures=texts)
            return replace(shown, notes=shown.notes + texts)
        if not job.wait:
            return shown
        try:
            intent.check_outcome()
        except ClientError as error:
            result = replace(result, failures=(str(error), *result.failures))
        return replace(
            shown, outcome="failed" if result.failures else "done", failures=self._about_failures(result.failures),
            placements=tuple(model.Moved(each.resource, each.before, each.after) for each in result.placements),
            stopped=result.stopped, notes=shown.notes + self._about_failures(result.notes),
        )  # fmt: skip

    def _on_delayed(self) -> None:
        with contextlib.suppress(ConnectionError):  # a change that has begun to write goes on without mgmtd
            self._send(model.Delayed())

    def _on_written(self) -> None:
        self._is_written = True
        self._send(model.Written())
        self._end_with_mgmtd()

    def _plan(self, subject: Operation | Form, tags: Tags, *, for_writing: bool) -> tuple[Intent, Element]:
        """Return the plan, and a CIB with the configuration that it was made for."""
        for _ in range(MAX_ATTEMPTS):
            cib = self._current(tags)
            intent = propose(self._root, subject, for_writing=for_writing)
            if intent.proposal.plan.configuration == changes.configuration_digest(cib):
                return intent, cib
        raise ClientError(Exit.TRY_AGAIN, "others keep changing the configuration; nothing was changed. ", "Try again")

    def _current(self, tags: Tags) -> Element:
        cib = changes.current_cib(self._root)
        self._stored_secrets |= masked_cib.secrets_of(cib, declared_secrets(None, cib))
        if tags is not None and etag_of(cib) not in tags:
            text = "the configuration is not the one that If-Match names; nothing was changed. "
            raise ClientError(Exit.OLD, text, "Read or plan it again")
        return cib

    def _subject(self, subject: Operation | Yaml, cib: Element) -> Operation | Form:
        return self._form(subject, cib) if isinstance(subject, Yaml) else subject

    def _form(self, text: Yaml, cib: Element) -> Form:
        try:
            form = replace(parse_form(text.data, SOURCE, merge=text.merge), is_remote=True)
        except ClientError:
            self._secrets |= masked_cib.secrets_of_yaml(text.data.decode(errors="replace"))
            raise
        self._secrets |= masked_cib.secrets_of_form(form, declared_secrets(self._root, cib))
        return form

    def _shown(self, intent: Intent) -> Change:
        """Assess the plan, and return it for the caller. A route needs the same role to plan as to write.

        A restart, a cleanup and a fencing bring their own assessment, because their plan is never written.
        """
        plan = intent.proposal.plan
        found = intent.assessment if intent.act else assess(self._root, plan, transient=intent.proposal.transient)
        return Change(
            changed=not intent.proposal.is_empty, revision=plan.revision, steps=plan.steps, rests=plan.rests,
            differences=tuple(map(self._masked_difference, plan.differences)),
            warnings=self._all_masked((*intent.proposal.warnings, *found.warnings)),
            failed_checks=self._all_masked(found.failed_checks), notes=self._about_failures(intent.notes),
            refusals=tuple(map(self._masked_harm, found.harms)),
        )  # fmt: skip

    def _masked_harm(self, harm: Harm) -> Harm:
        return replace(harm, text=self._masked(harm.text), remedy=self._masked(harm.remedy))

    def _masked_difference(self, difference: Difference) -> Difference:
        """Mask copies of secrets: those of the CIB in the old values, and those of the request in the new ones."""
        details = []
        for line in difference.details:
            old, arrow, new = line.partition(" -> ")
            is_stored = difference.action == "change" and arrow and not old.endswith("(not set)")
            old = mask(old, self._stored_secrets if is_stored else self._secrets)
            details.append(old + arrow + mask(new, self._secrets))
        return replace(difference, details=tuple(details))

    def _masked(self, text: str) -> str:
        return mask_output(text, self._secrets) if self._secrets else mask(text)

    def _all_masked(self, texts: Iterable[str]) -> tuple[str, ...]:
        return tuple(map(self._masked, texts))

    def _about_failures(self, texts: Iterable[str]) -> tuple[str, ...]:
        """Mask sentences that never quote the request, but may quote an exit reason from an earlier release."""
        return tuple(mask(text, self._secrets | self._stored_secrets) for text in texts)

    def _send(self, message: Message) -> None:
        self._link.sendall(msgspec.json.encode(message) + b"\n")

    def _end_with_mgmtd(self) -> None:
        """End this process and its children as soon as mgmtd closes the socket."""

        def watch() -> None:
            with contextlib.suppress(ConnectionError):  # closed with messages unread
                self._link.recv(1)
            os.killpg(os.getpid(), signal.SIGTERM)

        threading.Thread(target=watch, daemon=True).start()
