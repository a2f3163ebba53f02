# SPDX-License-Identifier: GPL-2.0-or-later
"""Adding, listing, testing and deleting alerts."""

import errno
import grp
import os
import pwd
from types import SimpleNamespace

import pytest

from ha.client import changes
from ha.client.alerts import configuration
from ha.client.alerts.sample import Sample, send_samples
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.proposals import commit
from ha.client.secrets import stored
from ha.client.source import alert_deliveries
from ha.client.source.cib import open_cib
from ha.root import Root
from ha.runner.model import End
from tests.unit.fake_node import running_node
from tests.unit.pe.small_cib import cib

HOOK, MASKED = "https://hooks.example.org/in/hushhush", "https://hooks.example.org/******"
ALERTS = f"""<alerts>
<alert id="own" path="/bin/true"><recipient id="own-1" value="ops"/><recipient id="own-2" value="boss"/>
<instance_attributes id="own-p"><nvpair id="own-password" name="password" value="hushhush"/></instance_attributes>
</alert>
<alert id="pager" path="{configuration.SHIPPED_PATHS["webhook"]}"><recipient id="pager-1" value="{HOOK}"/></alert>
<alert id="off" path="/bin/true">
<meta_attributes id="off-m"><nvpair id="off-enabled" name="enabled" value="false"/></meta_attributes></alert>
</alerts>"""
CIB = (
    cib()
    .replace(b'<node id="n1"', b'<node id="7"')
    .replace(b'dc-uuid="n1"', b'dc-uuid="7"')
    .replace(b"</configuration>", f"{ALERTS}</configuration>".encode())
)


class Agents:
    """Stands for the runner. The first calls have the given ends, and the others succeed."""

    def __init__(self, *ends):
        self.jobs, self._ends = [], list(ends)

    def __call__(self, job):
        self.jobs.append(job)
        return self._ends.pop(0) if self._ends else End(fate="exited")

    def got(self, *names):
        return [tuple(job.environment.get(f"CRM_alert_{name}") for name in names) for job in self.jobs]


@pytest.fixture
def node(short_path):
    with running_node(short_path, CIB) as made:
        yield made


def test_each_recipient_of_an_enabled_alert_gets_a_sample_of_its_kind(node):
    agents = Agents()
    assert list(send_samples(node.root, run_job=agents)) == [
        Sample("own", "ops", True), Sample("own", "boss", True), Sample("pager", MASKED, True),
    ]  # fmt: skip
    assert agents.got("recipient", "kind", "node", "nodeid", "desc") == [
        ("ops", "node", "n1", "7", "member"), ("boss", "node", "n1", "7", "member"), (HOOK, "test", None, None, None),
    ]  # fmt: skip
    assert "hushhush" not in str([(job.argv, job.title) for job in agents.jobs])


def test_a_dry_run_of_one_alert_runs_no_agent(node):
    agents = Agents()
    assert list(send_samples(node.root, ["pager"], dry_run=True, run_job=agents)) == [Sample("pager", MASKED, False)]
    assert agents.jobs == []


@pytest.mark.parametrize(
    ("end", "error"),
    [
        (End(fate="exited", code=1, stderr=b"trying\nlogin with hushhush refused\n"), "login with ****** refused"),
        (End(fate="exited", code=22), "the agent has exited with 22"),
        (End(fate="timeout", exec_ms=30_000), "alert did not finish within 30000 ms"),
        (End(fate="not started", code=errno.EACCES), "cannot execute the agent: Permission denied"),
    ],
)
def test_a_failed_agent_is_reported_and_the_next_recipient_is_tried(node, end, error):
    samples = list(send_samples(node.root, ["own"], run_job=Agents(end)))
    assert samples == [Sample("own", "ops", False, error), Sample("own", "boss", True)]


@pytest.mark.parametrize(("name", "code"), [("off", Exit.CONFIGURATION), (HOOK, Exit.NO_SUCH_OBJECT)])
def test_a_disabled_or_unknown_alert_is_refused_before_any_sample(node, name, code):
    agents = Agents()
    with pytest.raises(ClientError) as refusal:
        list(send_samples(node.root, ["own", name], run_job=agents))
    assert (refusal.value.code, agents.jobs) == (code, []) and "hushhush" not in str(refusal.value)


def test_on_a_machine_of_its_own_only_root_runs_an_agent_and_as_the_clusters_user(tmp_path, monkeypatch):
    (file := tmp_path / "cib.xml").write_bytes(CIB)
    monkeypatch.setenv("CIB_file", str(file))
    monkeypatch.setenv("ROOTS_OWN", "private")
    monkeypatch.setattr(pwd, "getpwnam", {"hacluster": SimpleNamespace(pw_uid=189)}.__getitem__)
    monkeypatch.setattr(grp, "getgrnam", {"haclient": SimpleNamespace(gr_gid=190)}.__getitem__)
    agents = Agents()
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    with pytest.raises(ClientError, match="only root"):
        list(send_samples(Root(""), ["pager"], run_job=agents))
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    list(send_samples(Root(""), ["pager"], run_job=agents))
    assert [(job.owner, "ROOTS_OWN" in job.environment) for job in agents.jobs] == [((189, 190), False)]


def test_alerts_are_listed_without_secrets_and_deleted_by_their_own_name(node):
    commit(node.root, configuration.add(node.root, "team", "mail", ["root", "root"]), wait=False)
    assert [(each.id, each.agent, each.recipients, each.enabled) for each in configuration.configured(node.root)] == [
        ("own", "/bin/true", ("ops", "boss"), True), ("pager", "webhook", (MASKED,), True),
        ("off", "/bin/true", (), False), ("team", "mail", ("root",), True),
    ]  # fmt: skip
    with pytest.raises(ClientError, match="team"):
        configuration.add(node.root, "team", "mail", ["root"])
    with pytest.raises(ClientError, match="own-1"):
        configuration.delete(node.root, ["own-1"])
    commit(node.root, configuration.delete(node.root, ["own", "pager", "team"]), wait=False)
    assert [each.id for each in configuration.configured(node.root)] == ["off"]
    with pytest.raises(ClientError, match="there is no enabled alert"):
        list(send_samples(node.root, run_job=Agents()))


def test_an_alert_that_cannot_be_sent_is_added_with_a_warning(node, tmp_path):
    def warnings(agent, *recipients):
        return " ".join(configuration.add(node.root, "new", agent, recipients, params={"PATH": str(tmp_path)}).warnings)

    assert "install a mail transport" in warnings("mail", "root")
    (tmp_path / "sendmail").touch(0o755)
    assert warnings("mail", "root") == ""
    assert "install the agent" in warnings("/missing")


def test_the_outcome_of_a_sample_is_recorded_for_the_status(node):
    for end, error in (End(fate="exited", code=75, stderr=b"HTTP 404"), "HTTP 404"), (End(fate="exited"), ""):
        list(send_samples(node.root, ["pager"], run_job=Agents(end)))
        assert [(each.node, each.error) for each in alert_deliveries.load(node.root, 60_000).values()] == [
            ("n1", error)
        ]


def test_a_sample_that_cannot_be_recorded_fails_with_the_code_of_the_cause(node, monkeypatch):
    def time_out(*_):
        raise ClientError(Exit.TIMEOUT, "attrd does not answer")

    monkeypatch.setattr(alert_deliveries, "store", time_out)
    with pytest.raises(ClientError, match="cannot record the outcome of the sample: attrd does not answer") as raised:
        list(send_samples(node.root, ["pager"], run_job=Agents()))
    assert raised.value.code == Exit.TIMEOUT


@pytest.mark.parametrize("path", ["hook", "cert"])
def test_a_word_in_the_address_does_not_garble_the_error_of_a_webhook(node, path):
    commit(node.root, configuration.add(node.root, "new", "webhook", [f"https://example.org/{path}"]), wait=False)
    error = "the webhook's certificate is not trusted"
    (sample,) = send_samples(node.root, ["new"], run_job=Agents(End(fate="exited", code=75, stderr=error.encode())))
    assert sample.error == error


def test_stored_secrets_reach_only_the_agent(node):
    recipients, params, secrets = configuration.split_secrets("webhook", [HOOK], {"routing_key": "hush-key-1"})
    proposal = configuration.add(node.root, "new", "webhook", recipients, params=params, format="pagerduty")
    assert "n1 lacks the stored secret webhook" in " ".join(proposal.warnings)
    commit(node.root, proposal, wait=False)
    assert "of new is not on this node" in next(send_samples(node.root, ["new"], run_job=Agents())).error
    stored.store(node.root, [("new", *each) for each in secrets.items()])
    agents = Agents(End(fate="exited", code=1, stderr=f"{HOOK} has no hush-key-1".encode()))
    (sample,) = send_samples(node.root, ["new"], run_job=agents)
    given = agents.jobs[0].environment
    assert (given["CRM_alert_recipient"], given["routing_key"], given["format"]) == (HOOK, "hush-key-1", "pagerduty")
    assert "hush" not in sample.recipient + sample.error + node.configuration.partition('id="new"')[2]


def test_cibsecret_finds_the_webhook_and_the_parameters_of_an_alert(node):
    def change(alert, name, value):
        stored.set_parameter(open_cib(node.root, "test"), changes.current_cib(node.root), alert, name, value)
        return stored.parameter_in(changes.current_cib(node.root), alert, name)

    assert stored.parameter_in(changes.current_cib(node.root), "pager", "webhook") == HOOK
    for alert, name in ("pager", "webhook"), ("pager", "routing_key"), ("own", "password"):
        assert [change(alert, name, value) for value in ("lrm://", None, "lrm://")] == ["lrm://", "", "lrm://"]
    assert "hushhush" not in node.configuration


@pytest.mark.parametrize(("agent", "recipient", "name", "advice"), [
    ("webhook", HOOK, "fromat", "did you mean"), ("mail", "root", "subject", "its parameters are from"),
])  # fmt: skip
def test_an_unknown_parameter_of_a_shipped_agent_gets_a_warning(node, agent, recipient, name, advice):
    warning = configuration.add(node.root, "new", agent, [recipient], params={name: "hush"}).warnings[0]
    assert f"no parameter '{name}'" in warning and advice in warning.lower() and "hush" not in warning
    assert configuration.add(node.root, "new", "/bin/true", params={name: "x"}).warnings == ()


@pytest.mark.parametrize(("params", "error"), [
    ({"format": "pagerduty"}, "routing_key"), ({"format": "irc"}, "invalid format"),
    ({"https_proxy": "socks5://proxy"}, "SOCKS"),
])  # fmt: skip
def test_unusable_parameters_are_refused(node, params, error):
    with pytest.raises(ClientError, match=error):
        configuration.add(node.root, "new", "webhook", [HOOK], params=params)


@pytest.mark.parametrize(("form", "error"), [("pagerduty", "routing_key"), ("irc", "invalid format")])
def test_an_unusable_format_is_refused_as_an_argument_of_its_own(node, form, error):
    with pytest.raises(ClientError, match=error):
        configuration.add(node.root, "new", "webhook", [HOOK], format=form)
