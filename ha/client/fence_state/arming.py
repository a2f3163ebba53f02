# SPDX-License-Identifier: GPL-2.0-or-later
"""The cluster option `fencing-disarmed-until`, which `ha fencing` sets and every stonithd honours."""

from __future__ import annotations

from ha.cib.language.options import ClusterOptions
from ha.client.errors import SourceError
from ha.client.exit_codes import Exit
from ha.client.source.cib import CibSource
from ha.client.source.option_pairs import OptionPairs

OPTION = ClusterOptions.fencing_disarmed_until_s.name


def write(cib: CibSource, until_s: int | None) -> None:
    """Set the option to this Unix time, or delete it if `until_s` is None. Raises SourceError if the write fails."""
    if until_s is not None:
        OptionPairs(cib).set(OPTION, str(until_s))
        return
    written = cib.write("delete-all", xpath=f"/cib/configuration/crm_config//nvpair[@name='{OPTION}']")
    if written.outcome != "committed" and written.rc != Exit.NO_SUCH_OBJECT:
        raise SourceError(written.rc or Exit.ERROR, f"the change was {written.outcome}: {written.reason}")


def disarmed_for_s(options: ClusterOptions, now_s: float) -> int:
    """Return for how many more seconds these cluster options suspend fencing, or 0 if it is armed."""
    return max(0, options.fencing_disarmed_until_s - int(now_s))
