# SPDX-License-Identifier: GPL-2.0-or-later
"""The errors that an earlier release did not know. In a YAML file they are warnings, so that a stored file still opens.

Every new rule that yields an error must be covered here, and so must every new option and meta attribute: a name that
was merely unknown can become a misspelling of it, or have an invalid value.
"""

from __future__ import annotations

from msgspec.structs import replace

from ha.cib.language import checks, preflight, tolerance
from ha.cib.language.options import ClusterOptions
from ha.cib.language.required_links import REQUIRES_LINK
from ha.config.validation.finding import Finding

LATER_KINDS = frozenset({"constraint", "parameter-value"})
"""Release 0.2.0, the first that read YAML, had no findings of these kinds."""
LATER_NAMES = frozenset({
    *checks.ATTRIBUTES.values(), "description", "detect-power-off", "on-fail-when-enabled", "trial",
    "crmd-finalization-timeout", "crmd-integration-timeout", "fence-absent-peer", "fencing-max-attempts",
    "fencing-reaction", "fencing-watchdog-timeout", *preflight.ATTRIBUTES.values(),
    ClusterOptions.resource_drill_interval_ms.name, tolerance.NAME, REQUIRES_LINK,
})  # fmt: skip
"""The options and meta attributes that release 0.2.0 did not know, or as `description`, not everywhere."""


def as_in_a_file(finding: Finding, *, is_whole_export: bool) -> Finding:
    """Return the finding with the severity that it has in a YAML file.

    An export has every mistake of its cluster, because `cibadmin` and --force check none.
    """
    return replace(finding, severity="warning") if is_whole_export or _was_accepted(finding) else finding


def _was_accepted(finding: Finding) -> bool:
    if finding.kind in ("meta", "option"):
        return finding.suggestion in LATER_NAMES
    return finding.kind in LATER_KINDS or (finding.kind == "value" and finding.key in LATER_NAMES)
