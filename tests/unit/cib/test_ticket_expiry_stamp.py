# SPDX-License-Identifier: GPL-2.0-or-later
"""The cib records whether a ticket's expiry lay in the future when it was written."""

import pytest

from ha.cib.language.tickets import EXPIRY_STAMP, binding_expiry, visible_state
from ha.cib.model.acl import User
from ha.cib.model.document import Document
from ha.cib.model.edit import Transaction
from ha.cib.model.ticket_writes import TicketWrite
from ha.cib.model.tickets import append_state, states_in
from ha.cib.model.validated_write import apply_write
from ha.cib.schema import load
from tests.unit.cib.test_tickets import modify, of_tickets, state


def after(*writes, stored=None):
    """Return the state of T after these writes, each of which comes with its Unix time."""
    document = Document.empty()
    if stored is not None:
        append_state(Transaction(document), {"id": "T", **stored})
    for at_s, write in writes:
        tickets = TicketWrite(document.root, write, at_s * 1000, is_read_only=False)
        apply_write(document, write, load(), User("root"), is_live=True, tickets=tickets)
    return states_in(document.root)["T"]


def grant(expires):
    return modify(state(f'granted="true" expires="{expires}"'))


@pytest.mark.parametrize(
    ("writes", "ends_at"),
    [
        pytest.param([(100, grant(160))], 160, id="grant"),
        pytest.param([(100, grant(160)), (130, grant(190))], 190, id="renewal"),
        pytest.param([(100, grant(160)), (200, grant(190))], 190, id="late renewal"),
        pytest.param([(100, grant(160)), (200, grant(160))], 160, id="repeated"),
        pytest.param([(100, grant(160)), (200, modify(state('granted="true"')))], 160, id="grant without an expiry"),
        pytest.param([(100, grant(160)), (200, of_tickets("replace", state('expires="160"')))], 160, id="replaced"),
        pytest.param([(100, grant(160)), (200, of_tickets("replace", state('granted="true"')))], None, id="deleted"),
        pytest.param([(100, grant(50))], None, id="manual"),
        pytest.param([(100, grant(50)), (200, grant(150))], None, id="manual, from a host that has booted later"),
        pytest.param([(100, grant(160)), (130, grant(50))], None, id="changed to manual"),
        pytest.param([(100, modify(state(f'expires="50" {EXPIRY_STAMP}="1"')))], None, id="stamp in the write"),
    ],
)
def test_an_expiry_binds_if_it_was_written_before_its_time(writes, ends_at):
    assert binding_expiry(after(*writes)) == ends_at


def test_an_expiry_of_the_release_before_binds_from_its_next_renewal():
    stored = {"granted": "true", "expires": "160"}
    assert EXPIRY_STAMP not in after((100, modify(state('owner="7"'))), stored=stored)
    assert binding_expiry(after((130, grant(190)), stored=stored)) == 190


def test_tools_do_not_see_the_stamp():
    assert visible_state(after((100, grant(160)))) == {"granted": "true", "expires": "160"}
