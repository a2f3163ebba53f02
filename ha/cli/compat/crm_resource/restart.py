# SPDX-License-Identifier: GPL-2.0-or-later
"""--restart: have the cluster stop a resource and start it again."""

from __future__ import annotations

from ha.cli.compat.crm_resource.operations import wait_timeout_s
from ha.cli.compat.crm_resource.session import Session
from ha.client.editing.failures import PROGRAM
from ha.client.plan import restart as restarting
from ha.client.source.cib import catch_up


def restart(session: Session) -> None:
    """Restart --resource; with --node, only a clone's instance there."""
    timeout_s = wait_timeout_s(session)
    catch_up(session.root, PROGRAM)
    session.editor.reload()
    session.whole_resource()
    wanted = restarting.prepare(session.editor, session.options.resource, session.options.node)
    restarting.request(session.root, wanted, PROGRAM)
    restarting.await_end(session.root, wanted, timeout_s)
    restarting.check_outcome(session.editor.reload(), wanted)
