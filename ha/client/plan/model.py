# SPDX-License-Identifier: GPL-2.0-or-later
"""A plan: a change of the configuration, the revision of the CIB it was made for, and the actions it leads to."""

from __future__ import annotations

import os
import stat
from pathlib import Path
from typing import Literal

import msgspec

from ha.cib.language.checks import Check
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.lib.saved_text import ConfigError, decoded

MAX_PLAN_BYTES = 64 * 1024 * 1024
"""The size limit of a plan file. It is that of a CIB, since a plan may replace the whole configuration."""


class PlanError(ClientError):
    """A plan cannot be made, read or applied."""


def configured_name(instance: str) -> str:
    """Return a resource's name without the number of a clone instance."""
    name, colon, number = instance.rpartition(":")
    return name if colon and number.isdecimal() else instance


class Step(msgspec.Struct, frozen=True, kw_only=True):
    """One action that a plan predicts."""

    transition: int
    """1 if the change causes the action at once. Later transitions follow an event or cluster-recheck-interval."""
    operation: str
    """The agent action (start, stop, monitor, promote, ...), or "fence"."""
    resource: str = ""
    node: str
    interval_ms: int = 0
    is_probe: bool = False
    write: int = 1
    """2 if the action follows the second write of a plan that has a preparation."""
    is_due: bool = False
    """The cluster would take this action without the change too, for example as a part of a recovery or a roll."""

    @property
    def is_minor(self) -> bool:
        """Return True if the step does not change the state of a resource."""
        return self.is_probe or self.operation in {"monitor", "notify", "meta-data", "delete", "cancel"}

    @property
    def applies_parameters(self) -> bool:
        return self.operation in ("start", "reload", "reload-agent")

    @property
    def is_interruption(self) -> bool:
        """Return True if the step interrupts a service."""
        return self.operation in ("stop", "demote", "fence")

    def __str__(self) -> str:
        operation = "probe" if self.is_probe else self.operation
        every = f" every {self.interval_ms / 1000:g} s" if self.interval_ms else ""
        return f"{operation:<12} {self.resource:<24} {self.node}{every}".rstrip()


class Difference(msgspec.Struct, frozen=True):
    """One object of the configuration that a plan adds, changes or deletes."""

    action: Literal["add", "change", "delete"]
    kind: str
    """For example "resource", "group", "option" or "location constraint"."""
    name: str
    details: tuple[str, ...] = ()
    unsets: tuple[str, ...] = ()
    """The settings that a changed object loses."""

    def __str__(self) -> str:
        return f"{self.action} {self.kind} {self.name}".rstrip()


class SecretSource(msgspec.Struct, frozen=True):
    """Where the value of a secret parameter is read from: a file, or else an environment variable."""

    resource: str
    parameter: str
    file: str = ""
    variable: str = ""


class Preparation(msgspec.Struct, frozen=True, kw_only=True):
    """The two writes by which a plan is made if a service passes to another definition; see `handover`."""

    resources: tuple[str, ...]
    """The resources that must have stopped before the second write."""
    patch: str
    """The first write, which disables them. Empty if an interrupted run has done that."""
    configuration: str
    """The digest of the configuration after the first write."""
    completion: str
    """The second write. Both together equal the plan's `patch`."""


class Snapshot(msgspec.Struct, frozen=True, kw_only=True):
    """The state of an idle cluster."""

    placements: dict[str, tuple[str, ...]]
    """The nodes of each primitive that runs."""
    scores: str
    """A digest of the node attributes that placement depends on. Agents set many of them."""
    events: str
    """A digest of quorum, tickets, failures and the states of the nodes."""
    unpromoted: tuple[str, ...] = ()
    """The promotable primitives that run and have no promoted instance."""


class Forecast(msgspec.Struct, frozen=True, kw_only=True):
    """What the outcome of a plan is compared with; see `deviations`."""

    end: Snapshot
    epoch: int
    """The CIB's epoch after the plan's last write, if nobody else writes."""
    starts: dict[str, str]
    """Identifies the starts that happened before the plan."""
    is_firm: bool
    """False if the result depends on timing, for example because the cluster was busy when the plan was made."""
    is_binding: bool = True
    """False for a verb, which promises its goal and no particular node: another event may move its resources."""


class ChangedCheck(msgspec.Struct, frozen=True):
    """A check that a plan adds or changes, and the cluster nodes on which to try it; see `ha.client.check_trial`."""

    resource: str
    check: Check
    running_on: tuple[str, ...]
    """The nodes on which the resource runs, and on which the plan leaves it running."""
    possible_on: tuple[str, ...]
    """The other nodes that may run the resource. Empty unless the check is a command."""
    possible_dcs: tuple[str, ...] = ()
    """All cluster nodes if the check has keys that a DC of release 0.3.0 would drop. Otherwise empty."""


class Plan(msgspec.Struct, frozen=True, kw_only=True):
    """A change of the configuration, and the actions that it causes."""

    format: Literal[1] = 1
    revision: str
    """The version of the CIB that the plan was made for: admin_epoch.epoch.num_updates."""
    patch: str
    """A v2 diff; empty if the configuration stays as it is."""
    summary: tuple[str, ...]
    """One line for every resource or node that changes its state."""
    steps: tuple[Step, ...]
    rests: bool
    """True if the cluster is idle after the last step. Otherwise `steps` has only the first transitions."""
    differences: tuple[Difference, ...] = ()
    configuration: str = ""
    """The digest of the configuration that the plan applies to. If empty, the CIB must be at exactly `revision`."""
    status: str = ""
    """The digest of the status from which the steps are predicted."""
    made_at: int = 0
    """When the plan was made, in Unix seconds."""
    stop_first: tuple[str, ...] = ()
    """Ids of deleted elements that `patch` keeps until their resources have stopped; see `deletion`."""
    secrets: tuple[SecretSource, ...] = ()
    """The secrets to store. A plan never holds their values."""
    interim: str = ""
    """With `stop_first`, the digest of the configuration after `patch`. An interrupted plan resumes from there."""
    preparation: Preparation | None = None
    forecast: Forecast | None = None
    """None if the plan changes nothing, or was saved by an earlier release."""
    insists: bool = False
    """The patch is written to any configuration that it fits; see `changes.write_replanned`."""
    checks: tuple[ChangedCheck, ...] = ()
    """Empty unless the plan is for a running cluster."""

    @property
    def awaits_stop(self) -> bool:
        """Return True if resources must stop before the plan's last write."""
        return bool(self.stop_first) or self.preparation is not None

    @property
    def is_empty(self) -> bool:
        """Return True if the plan changes nothing."""
        return not self.patch and not self.secrets

    @property
    def deletions(self) -> tuple[Difference, ...]:
        """The objects that the plan deletes."""
        return tuple(difference for difference in self.differences if difference.action == "delete")

    @property
    def interruptions(self) -> tuple[Step, ...]:
        """The steps that stop or demote a resource, or fence a node."""
        return tuple(step for step in self.steps if step.is_interruption)

    def save(self, path: Path) -> None:
        """Write the plan to a JSON file that only its owner can read, since it may hold passwords. Raises PlanError.

        A pipe, a device or a file whose mode this user may not change keeps its mode.
        """
        try:
            with open(path, "wb", opener=lambda name, flags: os.open(name, flags, 0o600)) as stream:
                found = os.fstat(stream.fileno())
                if stat.S_ISREG(found.st_mode) and os.geteuid() in (0, found.st_uid):
                    os.fchmod(stream.fileno(), 0o600)
                stream.write(msgspec.json.format(msgspec.json.encode(self), indent=1) + b"\n")
        except OSError as error:
            raise PlanError(Exit.CANNOT_CREATE, f"{path} cannot be written: {error.strerror}") from error


def load(path: Path) -> Plan:
    """Read a saved plan. Raises PlanError if the file is missing, too large or invalid."""
    try:
        with path.open("rb") as stream:
            return decode(stream.read(MAX_PLAN_BYTES + 1), str(path))
    except OSError as error:
        raise PlanError(Exit.NO_INPUT, f"{path} cannot be read: {error.strerror}") from error


def decode(data: bytes, name: str) -> Plan:
    """Return the plan in a file's bytes. Raises PlanError."""
    try:
        return msgspec.json.decode(decoded(data, name, MAX_PLAN_BYTES, comment=None), type=Plan)
    except (msgspec.DecodeError, ConfigError) as error:
        raise PlanError(Exit.DATA_ERROR, f"{name} is not a plan of 'ha plan --save': {error}") from error
