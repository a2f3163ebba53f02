# SPDX-License-Identifier: GPL-2.0-or-later
"""Tokens in a live CIB change only on purpose, and only for root."""

import pytest

from ha.cib.language.refusal import Rc, Refusal
from ha.cib.model.acl import User
from ha.cib.model.document import Document
from ha.cib.model.validated_write import apply_write
from ha.cib.msg import Write
from ha.cib.schema import load
from ha.cli.report.cibs import Cibs, parsed
from ha.client.tokens import stored_tokens

ROOT = User("root", privileged=True)
PATH = "/cib/status/tickets"


def entry(name, role="viewer"):
    return f'<ticket_state id="ha-web-token.{name}" sha256="hash-of-{name}" role="{role}" created="1"/>'


def cib(tickets, epoch=1):
    return (
        f'<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="{epoch}" num_updates="0"><configuration>'
        f"<crm_config/><nodes/><resources/><constraints/></configuration><status>{tickets}</status></cib>"
    )


def after(user, **write):
    document = Document.from_bytes(cib(f"<tickets>{entry('kept')}</tickets>"))
    apply_write(document, Write(request_id="1", **write), load(), user, is_live=True)
    return {token.name: token.role for token in stored_tokens(document.snapshot().to_bytes()).values()}


@pytest.mark.parametrize("user", [ROOT, User("alice", ("haclient",))])
@pytest.mark.parametrize(
    "write",
    [
        {"operation": "erase", "force": True},
        {"operation": "replace", "xml": cib("", 9)},
        {"operation": "replace", "xml": cib(f"<tickets>{entry('revoked')}{entry('kept', 'admin')}</tickets>", 9)},
        {"operation": "replace", "scope": "status", "xml": "<status/>"},
        {"operation": "modify", "xml": cib(f"<tickets>{entry('revoked')}</tickets>")},
        {"operation": "delete", "scope": "status", "xml": "<tickets/>"},
        {"operation": "delete-all", "xpath": "//ticket_state"},
    ],
)
def test_other_writes_neither_drop_nor_revive_tokens(user, write):
    assert after(user, **write) == {"kept": "viewer"}


def test_root_creates_and_revokes_tokens():
    added = after(ROOT, operation="modify", xpath=PATH, xml=f"<tickets>{entry('new', 'admin')}</tickets>")
    assert added == {"kept": "viewer", "new": "admin"}
    assert after(ROOT, operation="delete", xpath=f"{PATH}/ticket_state[@id='ha-web-token.kept']") == {}


@pytest.mark.parametrize(
    ("user", "name", "rc"),
    [
        (User("alice", ("haclient",)), "new", Rc.PRIVILEGE),
        (User("hacluster", privileged=True), "new", Rc.PRIVILEGE),
        (ROOT, "kept", Rc.EXISTS),
    ],
)
def test_a_token_write_by_another_user_or_with_an_existing_name_is_refused(user, name, rc):
    with pytest.raises(Refusal) as refusal:
        after(user, operation="modify", xpath=PATH, xml=f"<tickets>{entry(name, 'admin')}</tickets>")
    assert refusal.value.rc == rc


def test_only_valid_status_entries_are_tokens():
    text = cib(f"<tickets>{entry('odd', 'emperor')}<ticket_state id='site'/>{entry('good')}</tickets>")
    text = text.replace("<nodes/>", f"<nodes><!--<tickets>{entry('comment')}</tickets>--></nodes>")
    assert list(stored_tokens(text.encode())) == ["hash-of-good"]


def test_a_report_masks_token_hashes():
    masked = Cibs(set()).masked(parsed(cib(f"<tickets>{entry('kept')}</tickets>").encode()))
    assert b"ha-web-token.kept" in masked
    assert b"hash-of-kept" not in masked
