# SPDX-License-Identifier: GPL-2.0-or-later
"""The notifications for the instances in the mark of a fenced node."""

from ha.client.plan.prediction import predict
from tests.unit.pe.following import Follower
from tests.unit.pe.small_cib import NOW, absent, cib, plan, primitive, running

CLONE = (
    '<clone id="C"><meta_attributes id="C-m"><nvpair id="C-p" name="promotable" value="true"/>'
    f'<nvpair id="C-n" name="notify" value="true"/></meta_attributes>{primitive("db")}</clone>'
)


def fenced(mark, *, is_back=False):
    history = [running("db", "n1"), running("other", "n1")]
    text = cib(
        down=[] if is_back else ["n2"],
        resources=CLONE + primitive("other"),
        history=[*history, running("db", "n2"), absent("other", ["n2"])] if is_back else history,
        transient={"n1": {"master-db": "5"}},
    )
    return text.replace(b'<node_state id="n2"', f'<node_state shutdown="{mark}" id="n2"'.encode())


def test_the_promotion_waits_for_the_notifications_and_lists_the_fenced_instance():
    graph = plan(fenced("db=promoted"))
    order = ["db_post_notify_demote_0@n1", "db_post_notify_stop_0@n1", "db_promote_0@n1"]
    assert graph.is_after(order[1], order[0]) and graph.is_after(order[2], order[1])
    given = graph.attributes("db_promote_0@n1")
    lists = {name: given[f"CRM_meta_notify_{name}_uname"] for name in ("active", "promoted", "demote", "stop")}
    assert lists == {"active": "n1 n2", "promoted": "n2", "demote": "n2", "stop": "n2"}


def test_an_instance_that_runs_again_is_not_reported_as_stopped():
    assert not [name for name in plan(fenced("db", is_back=True)).executed() if "stop" in name]


def test_a_prediction_sends_them_once():
    assert predict(fenced("db"), NOW).rests


def test_the_incremental_scheduler_agrees():
    follower = Follower(fenced("", is_back=True))
    for text in (fenced("", is_back=True), fenced("db"), fenced("db").replace(b'"5"', b'"6"'), fenced("")):
        follower.follow(text)
        follower.check(NOW)
