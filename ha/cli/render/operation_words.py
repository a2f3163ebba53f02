# SPDX-License-Identifier: GPL-2.0-or-later
"""The descriptions of an operation's exit code and execution status, which Pacemaker 3 has reworded."""

from __future__ import annotations

from ha.cli.render.api_form import ApiForm
from ha.client.exit_codes import words
from ha.pe.view import RC_WORDS

STATUS_WORDS = {
    -1: "pending", 0: "complete", 1: "Cancelled", 2: "Timed Out", 3: "NOT SUPPORTED", 4: "Error", 5: "Hard error",
    6: "Fatal error", 7: "Not installed", 8: "Internal communication failure", 9: "Cannot execute now",
    10: "No fence device", 11: "No secrets",
}  # fmt: skip
"""An operation's op-status -> its description."""
_STATUS_WORDS_3 = STATUS_WORDS | {
    -1: "Pending", 0: "Done", 2: "Timed out", 3: "Unsupported", 11: "CIB secrets unavailable",
}  # fmt: skip


def rc_in_xml(rc: int, form: ApiForm) -> str:
    return words(rc) if form.is_pacemaker_3 else RC_WORDS.get(rc, "unknown")


def status_words(status: int | None, form: ApiForm, unknown: str = "unknown") -> str:
    known = _STATUS_WORDS_3 if form.is_pacemaker_3 else STATUS_WORDS
    return unknown if status is None else known.get(status, unknown)
