# SPDX-License-Identifier: GPL-2.0-or-later
"""A plan: a change of the configuration, the revision of the CIB it was made for, and the actions it leads to."""

from __future__ import annotations

from pathlib import Path
from typing import Literal

import msgspec

from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.saved_text import ConfigError, decoded

MAX_PLAN_BYTES = 64 * 1024 * 1024
"""The size limit of a plan file. It is that of a CIB, since a plan may replace the whole configuration."""


class PlanError(ClientError):
    """A plan cannot be made, read or applied."""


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

    @property
    def is_minor(self) -> bool:
        """Return True if the step does not change the state of a resource."""
        return self.is_probe or self.operation in {"monitor", "notify", "meta-data", "delete", "cancel"}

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
    made_at: int = 0
    """When the plan was made, in Unix seconds."""
    stop_first: tuple[str, ...] = ()
    """Ids of deleted elements that `patch` keeps until their resources have stopped; see `deletion`."""
    secrets: tuple[SecretSource, ...] = ()
    """The secrets to store. A plan never holds their values."""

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
        """Write the plan to a JSON file. Raises PlanError."""
        try:
            path.write_bytes(msgspec.json.format(msgspec.json.encode(self), indent=1) + b"\n")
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
