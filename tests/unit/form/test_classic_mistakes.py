# SPDX-License-Identifier: GPL-2.0-or-later
"""Mistakes that the CIB accepts get a warning with a remedy, and their correct neighbours get none."""

import pytest

from ha.config.agent_files import AgentFiles
from ha.config.agent_metadata import Agent
from ha.config.agents import Catalog, installed_catalog
from ha.config.validation.validator import validate, validate_node_attribute
from ha.root import Root
from tests.unit.form.samples import applied

METADATA = """<resource-agent><parameters>
  <parameter name="ip"/><parameter name="cidr_netmask"/><parameter name="nic"/><parameter name="directory"/>
  <parameter name="state" unique="1"/><parameter name="password" unique-group="secret"/>
  <parameter name="phrase" unique-group="private" private="1"/>
  <parameter name="host" unique-group="peer"/><parameter name="port" unique-group="peer"><content type="integer"/>
  </parameter><parameter name="wait"><content type="integer" default="20s"/></parameter>
  <parameter name="force"><longdesc>true, false or "safe"</longdesc><content type="boolean"/></parameter>
  <parameter name="mode"><content type="select"><option value="sync"/><option value="async"/></content></parameter>
  </parameters><actions><action name="monitor"/>{}</actions></resource-agent>"""


class AnyAgent:
    def has(self, agent):
        return True

    def script(self, agent):
        return ""

    def stop_limit_ms(self, agent):
        return None

    def command_to_disable(self, agent):
        return ""

    def metadata_xml(self, agent):
        return METADATA.format('<action name="promote"/>' if agent.type == "pg" else "")


def messages(text, before=None):
    old = None if before is None else applied(before)[0]
    findings = [each for each in validate(applied(text)[0], Catalog(AnyAgent()), old) if not each.existing]
    return [f"{each.severity}: {each}" for each in findings]


def one(settings, agent="app"):
    return f"resources: {{a: {{agent: {agent}, {settings}}}}}"


def two(agent, first, second, constraint=""):
    a, b = (f"{{agent: {agent}, params: {{{each}}}}}" for each in (first, second))
    return f"resources: {{a: {a}, g: {{group: [b: {b}]}}}}\nconstraints: [{constraint}]"


def constrained(constraint):
    return f"resources: {{a: {{agent: app}}, db: {{agent: pg, promotable: true}}}}\nconstraints: [{constraint}]"


NOT_PROMOTABLE = "cannot apply, because a is not promotable; correct or remove"
WARNINGS = [
    (one("params: {ip: 192.0.2.101/24}", "IPaddr2"), "write ip=192.0.2.101 and cidr_netmask=24"),
    (one("params: {ip: '2001:db8::1/64'}", "IPaddr2"), "write ip=2001:db8::1 and cidr_netmask=64"),
    (one("params: {ip: 192.0.2.300}", "IPaddr"), "ip=192.0.2.300 is not an IP address"),
    (one("params: {ip: 192.0.2.1, cidr_netmask: /24}", "IPaddr2"), "write a number from 1 to 32"),
    (one("params: {ip: 192.0.2.101/24}", "Address"), "write ip=192.0.2.101 and cidr_netmask=24"),
    (one("params: {ip: 192.0.2.300}", "Address"), "ip=192.0.2.300 is not an IP address"),
    (one("params: {ip: 192.0.2.1, cidr_netmask: 255.255.255.0}", "Address"), "write a number from 1 to 32"),
    (two("Address", "ip: 192.0.2.1", "ip: 192.0.2.1").replace("Address", "IPaddr2", 1), "both have the address"),
    (one("params: {port: http}"), "the value of port is not a number"),
    (one("params: {force: maybe}"), "the value of force is not true or false"),
    (one("params: {mode: snyc}"), "did you mean 'sync'?"),
    (two("IPaddr2", "ip: '2001:db8::1'", "ip: '2001:DB8:0::1'"), "a and b both have the address 2001:db8::1"),
    (two("Filesystem", "directory: /srv", "directory: /srv/"), "both have the mount point /srv"),
    (two("app", "state: /s", "state: /s"), "both have state=/s"),
    (two("app", "host: h, port: 1", "host: h, port: 1"), "both have host=h, port=1"),
    ("resources: {a: {agent: 'systemd:web'}, b: {agent: web.service}}", "both have the service web"),
    (one('params: {ip: "192.0.2.1\\u200b"}', "IPaddr2"), "ip contains the invisible character U+200B (ZERO WIDTH"),
    (one('params: {state: "/a\\u00a0b"}'), "U+00A0 (NO-BREAK SPACE)"),
    (one('params: {state: "/a\\r"}'), "U+000D"),
    (one('params: {state: "/a "}'), "ends with a space"),
    (one("params: {state: \u201c/a\u201d}"), "typographic quote U+201C"),
    ('nodes: {n1: {attributes: {"rack\\ufeff": a}}}', "node n1: the name 'rack\\ufeff' contains"),
    ('alerts: {a: {path: /a, recipients: ["me\\u2060"]}}', "U+2060"),
    ("options: {load-threshold: '0,8'}", "'0,8' would be invalid: expected a percentage such as 80%"),
    ("nodes: {n1: {attributes: {stanby: on}}}", "did you mean 'standby'?"),
    (one("meta: {notify: true}"), "notify has no effect: the resource is not a clone"),
    (one("meta: {ordered: false}"), "ordered has no effect: the resource is not a group"),
    (one("clone: true, meta: {clone-max: 2}"), "only the clone reads it; set it on a-clone"),
    (one("clone: true, meta: {globally-unique: true}"), "lose track of instances; remove it here"),
    (one("clone: {promoted-max: 2}"), "a-clone is not promotable"),
    (one("meta: {target-role: Promoted}"), NOT_PROMOTABLE),
    (one("monitor: {interval: 5s, role: Promoted}"), NOT_PROMOTABLE),
    (one("monitor: {interval: 5s, on-fail: demote}"), NOT_PROMOTABLE),
    (one("promotable: true"), "has no action 'promote'"),
    (one("meta: {allow-migrate: true}"), "has no action 'migrate_to'"),
    (one("operations: {monitr: {interval: 5s}}"), "did you mean 'monitor'?"),
    *((one(f"operations: {{{name}: {{interval: 10s, timeout: 5min}}}}"), f"settings of its {name} do not apply")
      for name in ("start", "stop", "promote", "demote", "migrate_to", "migrate_from", "reload-agent", "notify")),
    (one("monitor: [10s, {interval: 10, timeout: 1min}]"), "neither of them runs"),
    (one("promotable: true, monitor: [5s, {interval: 5s, role: Promoted}]", "pg"), "neither of them runs"),
    (one("operations: {stop: [timeout: 10s, timeout: 5min]}"), "only the first, a-stop, applies"),
    (one("operations: {stop: {on-fail: standby}}"), "on-fail=standby has no effect on a stop"),
    (one("operations: {stop: {timeout: 20000}}"), "5.6 hours, because a number without a unit means seconds"),
    (one("operations: {stop: {timeout: P5M}}"), "counts months"),
    (one("operations: {stop: {timeout: 0}}"), "does not turn the timeout off"),
    (one("monitor: 1000"), "write 1000ms"),
    (one("monitor: 10ms"), "for seconds, write 10s"),
    (one("meta: {failure-timeout: 60000}"), "write 60000ms"),
    (one("meta: {check-http: ''}"), "there is no check"),
    (one("check: {tcp: 'a:1', timeout: 1min}, operations: {monitor: 10s}"), "raise the monitor's timeout"),
    ("options: {stonith-timeout: 60000}", "write 60000ms"),
    (one("utilization: {cpu: 1}"), "ha option set placement-strategy"),
    (constrained("location: {resource: a, node: '', score: -INFINITY}"), "its node is empty"),
    (constrained("location: {resource: a, node: n1, role: Promoted}"), NOT_PROMOTABLE),
    (constrained("colocation: {resource: db, with: a, with-role: Master}"), NOT_PROMOTABLE),
    (constrained("colocation: {sets: [{resources: [a, db], role: Promoted}]}"), NOT_PROMOTABLE),
    (constrained("order: {first: db, first-action: promote, then: a, then-action: same}"), NOT_PROMOTABLE),
]  # fmt: skip


@pytest.mark.parametrize(("text", "words"), WARNINGS)
def test_a_mistake_gets_one_warning_when_it_is_new(text, words):
    [message] = messages(text)
    assert message.startswith("warning: ")
    assert words in message
    assert messages(text, before=text) == []


@pytest.mark.parametrize(
    "text",
    [
        one("operations: {stop: {timeout: 20ms}}"),
        one("check: {tcp: 'a:1', timeout: 20ms}"),
        "defaults: {operation: {timeout: 20ms}}",
        "options: {stonith-timeout: 20ms}",
    ],
)
def test_a_timeout_that_nothing_could_keep_is_refused_when_it_is_new(text):
    [message] = messages(text)
    assert message.startswith("error: ") and "for seconds, write 20s" in message
    assert not any(each.startswith("error: ") for each in messages(text, before=text))


@pytest.mark.parametrize(
    "text",
    [
        one("params: {ip: '::1', cidr_netmask: 128}", "IPaddr2"),
        one("params: {ip: 192.0.2.1, cidr_netmask: 255.255.255.0}", "IPaddr"),
        one("params: {force: safe, wait: 30s, port: 'lrm://', mode: SYNC}"),
        one('description: "a\\u00a0b ", params: {state: "M\u00fcller \u6570\u636e", host: "a\\n  b\\n"}'),
        one("operations: {start: {interval: 0, timeout: 3000}, stop: [timeout: 18000, timeout: 18000]}"),
        one("monitor: [500ms, 3600, 86400, 10000s], meta: {failure-timeout: 0}"),
        one("check: {tcp: 'a:1', timeout: 1min}, operations: {monitor: 10s}")
        + "\ndefaults: {operation: {timeout: 90}}",
        one("clone: {notify: true}, meta: {notify: yes}"),
        one("promotable: {promoted-max: 2}, meta: {target-role: Promoted}", "pg"),
        one("utilization: {cpu: 1}") + "\noptions: {placement-strategy: balanced}",
        two("IPaddr2", "ip: 'fe80::1', nic: eth0", "ip: 'fe80::1', nic: eth1"),
        two("portblock", "ip: 192.0.2.1", "ip: 192.0.2.1"),
        two("app", "host: h, port: 1", "host: h, port: 2"),
        two("Filesystem", "directory: /s", "directory: /s", "colocation: {resource: a, with: g, score: -INFINITY}"),
        constrained("colocation: {resource: a, with: db, with-role: Promoted}"),
        constrained("order: {first: db, first-action: promote, then: a}"),
        "resources: {b: {meta: {promotable: true}, bundle: {podman: {image: i}, network: {control-port: 3121}, "
        "resource: [db: {agent: pg, monitor: {interval: 5s, role: Promoted}}]}}}",
        "nodes: {n1: {attributes: {standby: off, site: a, maintainer: me}}}",
    ],
)
def test_a_correct_configuration_gets_no_warning(text):
    assert messages(text) == []


@pytest.mark.parametrize("parameter", ["password: guess", "phrase: guess", "state: 'https://me:guess@host'"])
def test_no_warning_confirms_the_guess_of_a_secret(parameter):
    assert messages(two("app", parameter, parameter)) == []


def test_a_warning_about_a_secret_does_not_show_it():
    [message] = messages(one('params: {password: "hunter2\\u200b"}'))
    assert "U+200B" in message
    assert "hunter2" not in message


@pytest.mark.parametrize(
    ("address", "owner"),
    [("192.0.2.2", "a cluster node"), ("192.0.2.110", "the fence device power"), ("192.0.2.100", ""), ("::1", "")],
)
def test_a_floating_address_that_another_machine_has_gets_a_warning(address, owner):
    device = "fencing: {devices: {power: {agent: fence_apc, params: {ip: 192.0.2.110}}}}\n"
    configuration = applied(device + one(f"params: {{ip: '{address}'}}", "IPaddr2"))[0]
    findings = validate(configuration, Catalog(AnyAgent()), node_addresses=["192.0.2.1", "192.0.2.2", "::1", "n3"])
    expected = f"resource a: {address} is the address of {owner}, which the resource would cut off from the network"
    assert [each.text for each in findings if each.kind == "conflict"] == ([expected] if owner else [])


def test_a_new_order_cycle_is_refused():
    text = two("app", "", "", "order: {first: a, then: g}, order: {first: g, then: a}")
    [message] = messages(text)
    assert message.startswith("error: the order constraints order-a-g, order-g-a form a cycle")
    assert messages(text, before=text) == []


def test_a_deleted_node_is_not_taken_for_a_misspelt_one():
    nodes = "nodes: {n1: {}, n2: {}}\n"
    [message] = messages(nodes + constrained("location: {resource: a, node: n3}"), before=nodes)
    assert "unknown node 'n3'; if that node was deleted, remove the reference" in message


def test_a_transient_attribute_gets_the_same_checks():
    [finding] = validate_node_attribute("n1", "standby", "maybe")
    assert str(finding) == "invalid standby 'maybe' in node n1: expected true or false"
    assert validate_node_attribute("n1", "standby", "on") == []


@pytest.mark.parametrize(
    ("agent", "link", "remedy"),
    [
        ("systemd:shop", "systemd/system/multi-user.target.wants/shop.service", None),
        ("service:store", "systemd/system/multi-user.target.wants/shop.service", None),
        ("lsb:store", "systemd/system/multi-user.target.wants/shop.service", "systemctl disable shop.service"),
        ("lsb:till", "rc2.d/S01till", "update-rc.d till disable"),
        ("lsb:till", "rc2.d/K01till", None),
        ("lsb:shop", "systemd/system/other.service.wants/shop.service", None),
    ],
)
def test_a_service_without_a_guard_that_starts_at_boot_gets_a_warning(short_path, agent, link, remedy):
    units = short_path / "etc/systemd/system"
    units.mkdir(parents=True)
    (units / "shop.service").touch()
    (units / "store.service").symlink_to("shop.service")
    (short_path / "etc" / link).parent.mkdir(exist_ok=True)
    (short_path / "etc" / link).symlink_to(units / "shop.service")
    findings = validate(applied(one("", f"'{agent}'"))[0], installed_catalog(Root.choose(str(short_path))))
    remedies = [each.remedy for each in findings if each.kind == "enabled-at-boot"]
    assert remedies == ([f"on every node, run: {remedy}"] if remedy else [])


def test_the_machines_boot_does_not_concern_a_node_with_its_own_root(short_path, monkeypatch):
    monkeypatch.setattr("ha.config.agent_files.UNIT_DIRECTORIES", (str(short_path),))
    (short_path / "shop.service").touch()
    (short_path / "multi-user.target.wants").mkdir()
    (short_path / "multi-user.target.wants/shop.service").symlink_to("../shop.service")
    shop = Agent("lsb", "", "shop")
    assert AgentFiles(Root("")).command_to_disable(shop) == "systemctl disable shop.service"
    assert AgentFiles(Root(str(short_path / "n1"))).command_to_disable(shop) == ""
