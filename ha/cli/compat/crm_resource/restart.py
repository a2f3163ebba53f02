# SPDX-License-Identifier: GPL-2.0-or-later
"""--restart: stop a resource and start it again. The stop is undone however the program ends, except by SIGKILL."""

from __future__ import annotations

from ha.cli.compat.crm_resource.constraints import end_of_lifetime
from ha.cli.compat.crm_resource.operations import wait
from ha.cli.compat.crm_resource.session import Session
from ha.client.editing.restart import restart as restart_resource
from ha.client.process.signals import unwound_by_signals


def restart(session: Session) -> None:
    """Restart --resource; with --node, only a clone's instance there."""
    session.whole_resource()
    name, node = session.options.resource, session.options.node
    with unwound_by_signals():
        restart_resource(session.editor, name, node, lambda: wait(session), end=lambda: end_of_lifetime(session))
