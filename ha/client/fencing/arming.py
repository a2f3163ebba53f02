# SPDX-License-Identifier: GPL-2.0-or-later
"""The cluster option `fencing-disarmed-until`, which `ha fencing` sets and every stonithd honours."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from ha.client.errors import SourceError
from ha.client.exit_codes import Exit
from ha.client.source.cib import CibSource
from ha.machine import Message

Question = Callable[[str], Message]
"""A function that builds a request from its request id."""

OPTION = "fencing-disarmed-until"
PAIR_ID = f"cib-bootstrap-options-{OPTION}"


def write(cib: CibSource, until_s: int | None) -> None:
    """Set the option to this Unix time, or delete it if `until_s` is None. Raises SourceError if the write fails."""
    if until_s is None:
        written = cib.write("delete-all", xpath=f"/cib/configuration/crm_config//nvpair[@name='{OPTION}']")
    else:
        pair = f'<nvpair id="{PAIR_ID}" name="{OPTION}" value="{until_s}"/>'
        written = cib.write(
            "modify", scope="crm_config", allow_create=True,
            xml=f'<crm_config><cluster_property_set id="cib-bootstrap-options">{pair}</cluster_property_set>'
            "</crm_config>",
        )  # fmt: skip
    if written.outcome != "committed" and not (until_s is None and written.rc == Exit.NO_SUCH_OBJECT):
        raise SourceError(written.rc or Exit.ERROR, f"the change was {written.outcome}: {written.reason}")


def disarmed_for_s(options: Mapping[str, str], now_s: float) -> int:
    """Return for how many more seconds these cluster options suspend fencing, or 0 if it is armed."""
    text = options.get(OPTION, "0")
    return max(0, int(text) - int(now_s)) if text.isascii() and text.isdigit() and len(text) <= 15 else 0
