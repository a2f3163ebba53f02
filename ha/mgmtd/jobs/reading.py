# SPDX-License-Identifier: GPL-2.0-or-later
"""The readers of a resource's details and of the history. They run as jobs, because they ask agents what is secret."""

from __future__ import annotations

from lxml import etree
from lxml.etree import _Element as Element
from msgspec import Struct
from msgspec.structs import replace

from ha.client.proposals import Proposer
from ha.client.secrets import masked_cib
from ha.client.secrets.declared import declared_secrets
from ha.lib.masking import mask
from ha.mgmtd.views import masked_history
from ha.mgmtd.views.past_operations import PastOperation, past_operations
from ha.mgmtd.views.resource_settings import ResourceSettings, resource_settings
from ha.root import Root


class ResourceDetails(Struct, frozen=True):
    id: str
    settings: ResourceSettings | None
    """None if the resource is deleted, or the cluster itself defines it."""
    past_operations: list[PastOperation]


def resource(root: Root, cib: Element, name: str) -> ResourceDetails:
    """Return the settings and the recorded operations of a resource."""
    found = Proposer(root).editor.reload(etree.tostring(cib)).resource(name)
    declared = declared_secrets(root, cib)
    secrets = masked_cib.secrets_of(cib, declared)
    past = [replace(each, reason=each.reason and mask(each.reason, secrets)) for each in past_operations(found)]
    return ResourceDetails(found.xml_id, resource_settings(masked_cib.masked(cib, declared), found.xml_id), past)


def revisions(root: Root, _cib: Element, limit: int) -> masked_history.Revisions:
    return masked_history.revisions(root, limit)


def comparison(root: Root, _cib: Element, old: str, new: str | None) -> masked_history.Comparison:
    return masked_history.compare(root, old, new)
