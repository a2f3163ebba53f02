# SPDX-License-Identifier: GPL-2.0-or-later
"""The errors that an earlier release did not know. They are warnings, so that its files and calls keep working.

Every new rule that yields an error must be covered here, and so must every new option: a name that was merely unknown
can become a misspelling of it, or have an invalid value. For a meta attribute, the column `since` of its table does so.
"""

from __future__ import annotations

from msgspec.structs import replace

from ha.cib.language import checks
from ha.cib.language.meta_attributes import (
    ALL_META,
)
from ha.cib.language.options import ClusterOptions
from ha.config.alert_parameters import PARAMETERS
from ha.config.validation.finding import Finding

LATER_KINDS = frozenset({"constraint", "parameter-value"})
"""Release 0.2.0, the first that read YAML, had no findings of these kinds."""
_OF_HTTP_CHECKS = tuple(checks.ATTRIBUTES[key] for key in checks.HTTP_KEYS)
META_AFTER_0_3_0 = frozenset(row.name for row in ALL_META if row.since > (0, 3))
"""The meta attributes that release 0.3.0 did not know. No option is needed here: the verbs refuse unknown ones."""
LATER_NAMES = frozenset({
    *(row.name for row in ALL_META if row.since > (0, 2)),
    "crmd-finalization-timeout", "crmd-integration-timeout", "fence-absent-peer", "fencing-max-attempts",
    "fencing-reaction", "fencing-watchdog-timeout", ClusterOptions.resource_drill_interval_ms.name,
})  # fmt: skip
"""The options and meta attributes that release 0.2.0 did not know, or as `description`, not everywhere."""


def as_in_a_file(finding: Finding, *, is_whole_export: bool) -> Finding:
    """Return the finding with the severity that it has in a YAML file.

    An export has every mistake of its cluster, because `cibadmin` and --force check none.
    """
    return replace(finding, severity="warning") if is_whole_export or _was_accepted(finding) else finding


def as_in_a_command(finding: Finding) -> Finding:
    """Return the finding with the severity that it has in a verb of `ha`, and in its function and its route.

    An invalid value or constraint that release 0.3.0 has refused stays an error.
    """
    if finding.kind == "value" and finding.key in META_AFTER_0_3_0:
        effect = "the check does not run" if finding.key in _OF_HTTP_CHECKS else "it has no effect"
        return replace(finding, severity="warning", remedy=f"{effect} until you correct that")
    is_misspelt = finding.kind == "meta" and _was_accepted(finding)
    is_of_webhook = finding.kind == "parameter-value" and finding.key in PARAMETERS["webhook"]
    return replace(finding, severity="warning") if is_misspelt or is_of_webhook else finding


def _was_accepted(finding: Finding) -> bool:
    if finding.kind in ("meta", "option"):
        return finding.suggestion in LATER_NAMES
    return finding.kind in LATER_KINDS or (finding.kind == "value" and finding.key in LATER_NAMES)
