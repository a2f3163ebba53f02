# SPDX-License-Identifier: GPL-2.0-or-later
"""The cluster carries out a restart. The command only writes the request, and here it is gone after that write."""

from __future__ import annotations

import re
from itertools import groupby

import pytest

from ha.cib.language.parse import parse
from ha.cib.msg import Write
from ha.client.editing.draft import Draft
from ha.client.editing.editor import Editor
from ha.client.errors import ClientError
from ha.client.plan import restart
from ha.sim import stack
from ha.sim.agents import Misbehaviour
from ha.sim.cluster import Cluster
from ha.sim.configuration import to_xml
from ha.sim.remote.hosts import add_guest, add_remote_host

DUMMY = "ocf:heartbeat:Dummy op monitor interval=10s"
SITE = (f"primitive ip {DUMMY}", f"primitive web {DUMMY}", "group site ip web", "location home site 100: n2")
DATABASE = (
    "primitive db ocf:pacemaker:Stateful",
    "clone dbs db meta promotable=true",
    "location first dbs role=Promoted 100: n2",
)
WHOLE_SITE = ["web stop n2", "ip stop n2", "ip start n2", "web start n2"]
META_OF_SITE = """<configuration><resources><group id="site"><meta_attributes id="site-meta">
<nvpair id="site-{0}" name="{0}" value="{1}"/></meta_attributes></group></resources></configuration>"""
BUNDLE = """<configuration><resources><bundle id="box"><podman image="web" replicas="1"/>
<network ip-range-start="192.0.2.10"/><primitive id="web" class="ocf" provider="heartbeat" type="Dummy"/>
</bundle></resources></configuration>"""


class Site(Cluster):
    """n1 is the DC, unless a node has an earlier release."""

    def __init__(self, *lines, count=3, options=None, prepare=lambda site: None):
        self.names = [f"n{number}" for number in range(1, count + 1)]
        super().__init__(stack.make_world(self.names, options or {}, seed=1))
        self.start(self.names)
        prepare(self)
        self.run_until_idle()
        self.apply("primitive switch stonith:fence_switch", "rsc_defaults resource-stickiness=10")
        self.apply(*lines)
        self.run_until_idle()
        self._seen = len(self.world.trace)

    @property
    def entry(self):
        return self.powered()[-1].name

    def apply(self, *lines):
        xml = lines[0] if lines[0].startswith("<") else to_xml(list(lines))
        assert self.configure(self.entry, xml).outcome == "committed"

    def editor(self):
        return Editor(Draft(parse(self.query(self.entry).xml)))

    def request(self, name, node=None, at=None):
        wanted = restart.prepare(self.editor(), name, node)
        self.send(wanted, at)
        return wanted

    def send(self, wanted, at=None):
        xml = wanted.status_xml()
        write = Write(request_id=self.request_id(), operation="modify", scope="status", xml=xml, durable=True)
        assert self.write(at or self.entry, write).outcome == "committed"

    def outcome(self, wanted):
        """Let the cluster finish, and return the command's error, or ""."""
        self.world.run_for(15_000)
        self.run_until_idle()
        try:
            restart.check_outcome(self.editor(), wanted)
        except ClientError as error:
            return str(error)
        return ""

    def slow(self, name, operation):
        self.misbehave(Misbehaviour("slow", name, operation, extra_ms=3_000))

    def await_call(self, call):
        assert self.world.run_while(lambda: call not in self.calls, 20_000, poll_ms=10), self.calls

    @property
    def lines(self):
        return [str(line) for line in self.world.trace[self._seen :]]

    @property
    def calls(self):
        """The agents' calls since the set-up, without monitors."""
        found = (re.search(r"(\S+) +agent +(\S+ (?:start|stop|promote|demote|migrate_\w+))$", x) for x in self.lines)
        return [f"{each[2]} {each[1]}" for each in found if each]

    def replace_dc(self):
        self.kill(self.state(self.entry).dc, "crmd")


@pytest.mark.parametrize(("name", "calls"), [("site", WHOLE_SITE), ("ip", WHOLE_SITE), ("web", WHOLE_SITE[::3])])
def test_a_restart_happens_once_and_changes_no_configuration(name, calls):
    site = Site(*SITE)
    before = site.query("n1", "/cib/configuration").xml
    assert site.outcome(site.request(name)) == ""
    assert site.query("n1", "/cib/configuration").xml == before
    site.replace_dc()
    site.clean_up("web", "n2", only_failed=False)
    site.run_until_idle()
    assert site.calls == calls


@pytest.mark.heavy_repeats
@pytest.mark.parametrize("delay_ms", [0, 5, 15, 1_000, 3_040, 3_070, 3_100, 3_130])
@pytest.mark.parametrize("victim", ["n1", "n1 crmd", "n1 cib", "n2 crmd", "n2 lrmd", "n3"])
def test_it_survives_the_death_of_the_dc_of_a_worker_and_of_the_commands_node(victim, delay_ms):
    site = Site(*SITE)
    site.slow("web", "stop")
    wanted = site.request("site", at="n3")
    site.world.run_for(delay_ms)
    site.kill(*victim.split()) if " " in victim else site.power_off(victim)
    assert site.outcome(wanted) == ""
    assert [call for call, _ in groupby(site.calls)] == WHOLE_SITE, (
        "a new DC may only repeat a stop that has just ended"
    )


@pytest.mark.parametrize("count", [2, 3])
def test_a_request_that_the_dying_dc_has_not_begun_is_carried_out_by_the_next(count):
    site = Site(*SITE, count=count)
    site.freeze("n1", "crmd")
    wanted = site.request("site")
    site.power_off("n1")
    assert (site.outcome(wanted), site.calls[-4:]) == ("", WHOLE_SITE)


def test_a_hung_service_starts_elsewhere_when_the_commands_node_is_fenced_for_its_stop():
    site = Site(*SITE)
    site.misbehave(Misbehaviour("hangs", "web", "stop", "n2"))
    wanted = site.request("web", at="n2")
    site.world.run_for(30_000)
    assert site.outcome(wanted) == ""
    assert site.places()["web"] != ["n2"]


@pytest.mark.parametrize(
    ("slow", "calls"),
    [("web stop", WHOLE_SITE), ("ip stop", WHOLE_SITE), ("ip start", WHOLE_SITE[:3] + WHOLE_SITE[1:])],
)
def test_a_second_restart_joins_a_stop_and_repeats_a_start_that_has_begun(slow, calls):
    site = Site(*SITE)
    site.slow(*slow.split())
    first = site.request("site")
    site.await_call(f"{slow} n2")
    site.world.run_for(1_000)
    second = site.request("site")
    assert (site.outcome(first), site.outcome(second), site.calls) == ("", "", calls)


def test_a_second_restart_between_the_stop_and_the_start_waits_for_the_start():
    site = Site(*SITE)
    site.slow("ip", "stop")
    site.request("site")
    site.await_call("ip stop n2")
    site.world.run_for(100)
    assert (site.outcome(site.request("web")), site.calls) == ("", WHOLE_SITE)


def test_a_stop_meanwhile_wins_and_leaves_no_request():
    site = Site(*SITE)
    site.slow("web", "stop")
    wanted = site.request("site")
    site.await_call("web stop n2")
    site.apply(META_OF_SITE.format("target-role", "Stopped"))
    assert "disabled during the restart" in site.outcome(wanted)
    assert site.calls == WHOLE_SITE[:2]
    site.apply(META_OF_SITE.format("target-role", "Started"))
    site.run_until_idle()
    assert site.calls == WHOLE_SITE


def test_a_refresh_meanwhile_does_not_lose_the_request():
    site = Site(*SITE)
    site.slow("web", "stop")
    wanted = site.request("ip")
    site.await_call("web stop n2")
    site.clean_up("", "n1", only_failed=False)
    assert (site.outcome(wanted), site.calls) == ("", WHOLE_SITE)


@pytest.mark.parametrize(
    "setting", ["property maintenance-mode={}", META_OF_SITE.format("maintenance", "{}")], ids=["cluster", "resource"]
)
def test_a_request_that_maintenance_has_overtaken_is_withdrawn_and_can_be_repeated(setting):
    site = Site(*SITE)
    wanted = restart.prepare(site.editor(), "ip", None)
    site.apply(setting.format("true"))
    site.send(wanted)
    assert "ip did not stop" in site.outcome(wanted)
    site.apply(setting.format("false"))
    site.run_until_idle()
    assert site.calls == []
    assert (site.outcome(site.request("ip")), site.calls) == ("", WHOLE_SITE)


def test_a_request_behind_a_blocked_dependant_is_withdrawn_and_leaves_the_others_running():
    stuck = f"primitive stuck {DUMMY} op stop interval=0 on-fail=block"
    site = Site(f"primitive ip {DUMMY}", f"primitive web {DUMMY}", stuck, "order o ip web", "order p ip stuck")
    site.misbehave(Misbehaviour("fails", "stuck", "stop", count=1))
    assert "stuck did not stop" in site.outcome(site.request("stuck"))
    assert "ip did not stop" in site.outcome(site.request("ip"))
    assert "web" in site.places()
    site.replace_dc()
    site.run_until_idle()
    site.clean_up("stuck", "n1", only_failed=True)
    site.run_until_idle()
    assert not any(call.startswith("ip stop") for call in site.calls)


def test_a_failed_stop_ends_the_request():
    site = Site(f"primitive web {DUMMY} op stop interval=0 on-fail=block", "location home web 100: n2")
    site.misbehave(Misbehaviour("fails", "web", "stop", count=1))
    assert "web did not stop" in site.outcome(site.request("web"))
    site.clean_up("web", "n1", only_failed=True)
    site.run_until_idle()
    assert site.calls.count("web stop n2") == 1


def test_a_failed_start_is_reported():
    site = Site(*SITE)
    site.misbehave(Misbehaviour("fails", "web", "start"))
    assert "site was stopped, and runs again without web" in site.outcome(site.request("site"))


def test_a_resource_that_a_probe_has_found_restarts():
    site = Site(*SITE)
    site.clean_up("", "n1", only_failed=False)
    site.run_until_idle()
    assert (site.outcome(site.request("site")), site.calls) == ("", WHOLE_SITE)


def test_a_fence_device_restarts():
    site = Site(*SITE)
    assert site.outcome(site.request("switch")) == ""


def test_a_replica_restarts_alone_and_the_primary_keeps_its_role():
    site = Site(*DATABASE)
    assert (site.outcome(site.request("db", "n3")), site.calls) == ("", ["db stop n3", "db start n3"])
    assert site.outcome(site.request("dbs", "n2")) == ""
    assert site.calls[2:] == ["db demote n2", "db stop n2", "db start n2", "db promote n2"]


@pytest.mark.parametrize("interrupt", [lambda site: site.apply("property batch-limit=10"), Site.replace_dc])
def test_the_request_outlasts_a_demotion(interrupt):
    site = Site(*DATABASE)
    site.slow("db", "demote")
    wanted = site.request("dbs")
    site.await_call("db demote n2")
    interrupt(site)
    assert site.outcome(wanted) == ""
    restarts = [f"db {operation} {node}" for operation in ("stop", "start") for node in site.names]
    assert sorted(site.calls) == sorted(["db demote n2", "db promote n2", *restarts])


@pytest.mark.parametrize(
    ("change", "calls"),
    [("location first dbs role=Promoted 100: n3", ["db stop n2", "db start n2"]), (None, [])],
    ids=["a demotion", "another restart"],
)
def test_a_request_that_a_result_has_overtaken_holds_unless_the_instance_has_restarted(change, calls):
    site = Site(*DATABASE)
    wanted = restart.prepare(site.editor(), "db", "n2" if change else "n3")
    site.apply(change) if change else site.send(wanted)
    site.run_until_idle()
    earlier = len(site.calls)
    site.send(wanted)
    assert (site.outcome(wanted), site.calls[earlier:]) == ("", calls)


def test_a_restart_is_not_turned_into_a_live_migration():
    site = Site(f"primitive vm {DUMMY} meta allow-migrate=true", "location home vm 100: n2")
    site.freeze("n1", "pengine")
    wanted = site.request("vm")
    site.apply("location home vm 100: n3")
    site.kill("n1", "pengine")
    assert (site.outcome(wanted), site.calls) == ("", ["vm stop n2", "vm start n3"])


def test_restarts_by_an_operator_are_no_restart_loop():
    site = Site(*SITE)
    for _ in range(4):
        site.request("ip")
        site.run_until_idle()
    assert (site.calls, site.state("n1").restart_loops) == (4 * WHOLE_SITE, ())


@pytest.mark.parametrize(("name", "calls"), [("web", ["web stop r1", "web start r1"]), ("r1", [])])
def test_on_a_remote_node(name, calls):
    def add_host(site):
        add_remote_host(site.world, "r1")
        site.start(["r1"])

    lines = ("primitive r1 ocf:pacemaker:remote op monitor interval=10s", f"primitive web {DUMMY}", "node r1:remote")
    site = Site(*lines, "location home web 100: r1", prepare=add_host)
    wanted = site.request(name)
    site.replace_dc()
    assert site.outcome(wanted) == ""
    assert site.calls == calls
    assert any("disconnecting from r1" in line for line in site.lines) == (name == "r1")


def test_a_guests_resources_stop_before_its_machine():
    lines = (f"primitive vm {DUMMY} meta remote-node=g1 allow-migrate=true", f"primitive web {DUMMY}")
    places = ("location home vm 100: n2", "location inside web 100: g1")
    site = Site(*lines, *places, prepare=lambda site: add_guest(site.world, "g1", "vm", ""))
    assert site.outcome(site.request("vm")) == ""
    assert site.calls == ["web stop g1", "vm stop n2", "vm start n2", "web start g1"]


@pytest.mark.parametrize(("name", "stops"), [("web", ["web"]), ("box", ["web", "box-podman-0", "box-ip-192.0.2.10"])])
def test_in_a_bundle(name, stops):
    site = Site(BUNDLE, prepare=lambda site: add_guest(site.world, "box-0", "box-podman-0", "192.0.2.10"))
    assert site.outcome(site.request(name)) == ""
    calls = [each.rpartition(" ")[0] for each in site.calls]
    assert calls == [f"{each} stop" for each in stops] + [f"{each} start" for each in reversed(stops)]


def test_an_earlier_release_gets_no_request():
    site = Site(*SITE, options={"older": "n3"})
    with pytest.raises(ClientError, match="an earlier release runs on n3"):
        site.request("ip")

    site.shut_down("n3")
    site.world.run_for(5_000)
    site.misbehave(Misbehaviour("slow", "web", "stop", extra_ms=10_000))
    wanted = restart.prepare(Editor(Draft(parse(site.query("n1").xml))), "ip", None)
    site.send(wanted, "n1")
    site.await_call("web stop n2")
    site.start_workers("n3")
    assert "ip did not stop" in site.outcome(wanted)
    assert site.calls == WHOLE_SITE[::3]
