# SPDX-License-Identifier: GPL-2.0-or-later
"""Makes the cluster forget a resource that is blocked by a failure, so that it can be deleted.

If an agent fails every probe and every stop, a cleanup only blocks the resource again. The cluster cannot stop it for
a deletion, and without its fence guard, if it has one, the nodes would be fenced. So probes are turned off first.
"""

from __future__ import annotations

import copy
from collections.abc import Sequence

from lxml import etree

from ha.cib.model.sections import configuration_of
from ha.client.editing import failures, fence_guard
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.proposals import Proposal, Proposer, commit, proposes
from ha.client.source.workers import require_running_cluster
from ha.pe import view
from ha.root import Root


@proposes
def propose(root: Root, names: Sequence[str]) -> Proposal:
    """Return the change that bans the resources from all nodes, without probes. Raises ClientError."""
    proposer = Proposer(root)
    configuration, guarded = copy.deepcopy(configuration_of(proposer.before)), fence_guard.guarded_ids(proposer.before)
    parts = view.primitives(proposer.editor.cluster.resources)
    blocked = {each.xml_id for each in parts if view.is_blocked_by_failure(each)}
    (constraints,) = configuration.findall("constraints")
    for name in dict.fromkeys(names):
        resource = proposer.editor.whole_resource(name)
        placed = resource.outermost if resource.outermost.is_clone else resource
        for part in view.primitives([placed]):
            if part.xml_id not in guarded | blocked or (part.active and not view.is_blocked_by_failure(part)):
                text = f"{part.xml_id} is not blocked by a failure, or it still runs on another node"
                remedy = f"first stop it, or delete it as usual: ha resource delete {name}"
                raise ClientError(Exit.UNSAFE, text, remedy)
        identity = proposer.editor.unused_id(name, "abandoned")
        ban = etree.SubElement(
            constraints, "rsc_location", {"id": identity, "rsc": placed.id, "resource-discovery": "never"}
        )
        rule = etree.SubElement(ban, "rule", id=f"{identity}-rule", score="-INFINITY")
        etree.SubElement(rule, "expression", id=f"{identity}-all", attribute="#uname", operation="defined")
    return proposer.propose(configuration=configuration)


def abandon(root: Root, names: Sequence[str], *, timeout_s: float) -> None:
    """Turn the probes of the resources off, and delete their history. Raises ClientError."""
    require_running_cluster("--abandon")

    def forget() -> None:
        editor = Proposer(root).editor
        for part in (each for name in names for each in view.instances(editor.resource(name))):
            failures.forget(root, editor, part.id, None, only_failed=False, alone=True)

    commit(root, propose(root, names), timeout_s=timeout_s, action=forget)
