# SPDX-License-Identifier: GPL-2.0-or-later
"""A ticket that booth has not renewed counts as lost."""

import pytest

from ha.client.explanation import explain_cib
from ha.client.status.from_cib import status_of
from ha.config.validation.attributes import option_findings
from ha.config.validation.effects import effect_findings
from ha.config.validation.tree import Tree
from ha.pe.core.engine import schedule
from ha.pe.view import view_of
from tests.unit.form.samples import applied
from tests.unit.pe.following import Follower
from tests.unit.pe.small_cib import NOW, absent, cib, plan, primitive, running

OTHERS = [f"other{number}" for number in range(8)]
STOP = {"a_stop_0@n1"}


def site(expires, *, written=NOW - 1000, option=None, policy="stop", granted="true", is_running=True):
    """Return a CIB in which the resource `a` depends on a ticket, beside enough others for partial scheduler runs."""
    names = [*OTHERS, "a"]
    text = cib(
        options={"enforce-ticket-expiry": option} if option else {},
        resources="".join(primitive(name, meta={"resource-stickiness": "100"}) for name in names),
        constraints=f'<rsc_ticket id="t" rsc="a" ticket="site" loss-policy="{policy}"/>',
        history=[
            *(running(name, "n1") if is_running or name != "a" else absent(name, ["n1"]) for name in names),
            *(absent(name, ["n2"]) for name in names),
        ],
    )
    expiry = "" if expires is None else f' expires="{expires}"'
    expiry += "" if written is None else f' ha-expires-written="{written}000"'
    state = f'<ticket_state id="site" granted="{granted}" last-granted="{NOW - 1000}"{expiry}/>'
    return text.replace(b"</status>", f"<tickets>{state}</tickets></status>".encode())


@pytest.mark.parametrize(
    ("expires", "actions"),
    [(NOW + 1, set()), (NOW, STOP), (NOW - 1, STOP), (-1, set()), (None, set()), ("soon", set()), (10**15, set())],
)
def test_the_ticket_is_lost_from_its_expiry(expires, actions):
    assert plan(site(expires)).executed() == actions


@pytest.mark.parametrize("option", [None, "true", "false"])
def test_only_an_expiry_that_was_written_before_its_time_counts(option):
    assert plan(site(NOW - 10, written=NOW - 11, option=option)).executed() == STOP
    assert plan(site(NOW - 10, written=NOW - 10, option=option)).executed() == set()


@pytest.mark.parametrize(("option", "actions"), [(None, set()), ("false", set()), ("true", STOP)])
def test_the_upgrade_neither_ends_nor_revives_a_ticket(option, actions):
    assert plan(site(NOW - 1, written=None, option=option)).executed() == actions


def test_the_loss_policy_applies_as_for_a_revoked_ticket():
    for policy in ("stop", "freeze", "demote", "fence"):
        assert plan(site(NOW, policy=policy)).names == plan(site(NOW, policy=policy, granted="false")).names


def test_the_scheduler_runs_again_at_the_expiry():
    assert schedule(site(NOW + 30), NOW).recheck_at_s == NOW + 30
    assert schedule(site(NOW + 30, granted="false"), NOW).recheck_at_s is None


def test_the_incremental_scheduler_notices_the_expiry_without_a_change_of_the_cib():
    follower = Follower(site(NOW + 30))
    for now_s in (NOW, NOW + 29, NOW + 30):
        follower.check_graph(now_s)
    assert b"a_stop_0" in follower.model.schedule(NOW + 30).graph_xml


def test_the_explanation_names_the_expiry():
    cause = explain_cib(site(NOW - 1, is_running=False), "a", None, NOW).causes[0]
    assert cause.text == "on n1, n2: ticket site has expired" and "boothd" in cause.remedy


def ticket_problems(text):
    return [each.text for each in status_of(view_of(text, NOW)).problems if each.text.startswith("ticket")]


def test_the_status_reports_an_expired_ticket():
    expired = "ticket site expired at 2023-11-14 22:13:19Z"
    assert ticket_problems(site(NOW - 1)) == [f"{expired}, so it counts as lost"]
    assert ticket_problems(site(NOW - 1, written=None)) == [
        f"{expired} but is still granted, so its resources may run at another site too"
    ]


def test_the_status_is_silent_about_valid_revoked_and_manual_tickets():
    for text in (site(NOW + 1), site(NOW - 1, granted="false"), site(NOW - 2000)):
        assert ticket_problems(text) == []


def test_a_file_with_the_former_option_still_loads():
    tree = Tree(applied("options: {enforce-ticket-expiry: true}")[0])
    assert list(option_findings(tree)) == []
    assert [(each.severity, each.kind) for each in effect_findings(tree)] == [("warning", "no-effect")]
