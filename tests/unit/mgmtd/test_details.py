# SPDX-License-Identifier: GPL-2.0-or-later
"""What the console's pages read about a resource, a node and earlier configurations."""

import pytest
from lxml import etree

from ha.client import changes
from ha.client.source.member_reports import MemberReport
from ha.crm.msg import NodeReport, State
from ha.mgmtd.jobs import reading
from ha.mgmtd.views import masked_history
from ha.mgmtd.views.node_details import from_report, node_details
from ha.mgmtd.views.resource_settings import ConfiguredOperation, Setting, resource_settings
from ha.rmd.msg import WorkerLine
from tests.unit.cli.test_remote_nodes import file, root  # noqa: F401 (fixtures)

INHERITING = """<cib><configuration><resources>
  <template id="t"><operations id="ops"><op id="o" name="stop" timeout="9s"/></operations></template>
  <group id="g">
    <meta_attributes id="m"><nvpair id="p" name="priority" value="5"/></meta_attributes>
    <primitive id="a" template="t"><instance_attributes id="i">
      <rule id="r" score="0"><expression id="e" attribute="rack" operation="eq" value="1"/></rule>
      <nvpair id-ref="p" name="weight"/>
    </instance_attributes></primitive>
  </group></resources>
  <rsc_defaults><meta_attributes id="d">
    <rule id="dr" score="INFINITY"><rsc_expression id="de" type="Dummy"/></rule><nvpair id="q" name="x" value="1"/>
  </meta_attributes></rsc_defaults>
</configuration></cib>"""


@pytest.fixture
def home(root, file):  # noqa: F811
    """A node whose CIB is a file with remote nodes and a bundle."""
    return root


def test_inherited_and_conditional_settings_name_their_source_and_rule():
    found = resource_settings(etree.fromstring(INHERITING), "a")
    assert found.parameters == (Setting("weight", "5", "", "rack eq 1"),)
    assert found.meta == (Setting("priority", "5", "group g"), Setting("x", "1", "the defaults", "type is Dummy"))
    assert found.operations == (ConfiguredOperation("stop", (Setting("timeout", "9s"),), "template t"),)


@pytest.mark.parametrize(
    ("operation", "interval", "expected_rc", "rc", "status", "shown"),
    [
        ("monitor", 0, 7, 0, 0, ("probe", "ok", "ok")),
        ("monitor", 0, 7, 5, 0, ("probe", "failed", "not installed")),
        ("monitor", 5000, 0, 7, 0, ("monitor", "failed", "not running")),
        ("monitor", 5000, 8, 8, 0, ("monitor", "ok", "promoted")),
        ("monitor", 5000, 0, 190, 0, ("monitor", "ok", "degraded")),
        ("stop", 0, 0, 1, 2, ("stop", "failed", "timeout")),
        ("start", 0, 0, 193, -1, ("start", "pending", "pending")),
    ],
)
def test_a_past_operation_is_judged_by_its_expected_result(home, operation, interval, expected_rc, rc, status, shown):
    cib = changes.current_cib(home)
    done = cib.find("status/node_state[@uname='r1']//lrm_resource[@id='app']/lrm_rsc_op")
    recorded = {
        "operation": operation, "interval": interval, "transition-key": f"1:1:{expected_rc}:x", "rc-code": rc,
        "op-status": status, "exit-reason": "ran with password=hunter22", "last-rc-change": 2**32,
    }  # fmt: skip
    done.attrib.update({name: str(value) for name, value in recorded.items()})
    newest = reading.resource(home, cib, "app").past_operations[0]
    assert (newest.operation, newest.outcome, newest.result) == shown
    assert (newest.node, newest.reason) == ("r1", "ran with password=******")


def test_the_connection_of_a_guest_has_operations_but_no_settings(home):
    found = reading.resource(home, changes.current_cib(home), "g1")
    assert found.settings is None
    assert "start" in {each.operation for each in found.past_operations}


def test_a_remote_node_gives_the_reason_for_what_is_missing(home):
    remote = node_details(home, "R1")
    assert (remote.name, remote.links, remote.workers) == ("r1", None, None)
    assert "pacemaker-remoted" in remote.unknown[0]


def test_only_a_worker_that_should_run_is_down():
    states = {"lrmd": "RUNNING", "attrd": "FATAL", "pengine": "STOPPED"}
    lines = tuple(WorkerLine(worker=name, pid=0, state=state, restarts=0, ready_ms=0) for name, state in states.items())
    report = NodeReport(release="0.3.0", workers=lines, silent=("lrmd",))
    found = from_report(MemberReport("n2", State(request_id="", node="n2", fsm="S_NOT_DC", dc="n1", report=report)))
    assert {each.name: each.state for each in found.workers if each.is_down} == {
        "lrmd": "not answering",
        "attrd": "down",
    }
    assert found.unknown == ("The own links of n2 are not known, because its heartbeat does not answer.",)


def define(home, **parameters):
    """Replace the parameters of the resource app, and return the number of the new configuration."""

    def edit(cib):
        app = cib.find(".//primitive[@id='app']")
        etree.strip_elements(app, "instance_attributes")
        block = etree.SubElement(app, "instance_attributes", id="given")
        for name, value in parameters.items():
            etree.SubElement(block, "nvpair", id=f"given-{name}", name=name, value=value)

    changes.write(home, changes.plan_edit(home, edit))
    return changes.current_cib(home).get("epoch")


def test_the_history_hides_copies_of_former_secrets_and_values_that_became_stored_secrets(home):
    define(home, password="hunter22")
    old = define(home, password="hunter33", note="it was hunter22", plain="hunter44")
    define(home, password="hunter55", note="none", plain="lrm://")
    listed, plan = masked_history.revisions(home, 2), masked_history.restore(home, old).plan
    assert (len(listed.configurations), listed.more) == (2, True)
    for shown in map(str, (listed, masked_history.compare(home, old, None), plan.differences)):
        assert "it was ******" in shown
        assert "hunter" not in shown
    changes.write(home, plan)
    assert changes.current_cib(home).find(".//nvpair[@id='given-password']").get("value") == "hunter33"
