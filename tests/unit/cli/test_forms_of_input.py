# SPDX-License-Identifier: GPL-2.0-or-later
"""Input as people type and save it is understood, or gets a message that leads to the right form."""

import re

import pytest
from click.testing import CliRunner

from ha.admin.setup.plan import Address, PlanError, read_node
from ha.cli.ha.root_group import main
from ha.client.check.node_files import file_findings
from ha.heartbeat.io import config
from tests.unit.cli.test_verbs import file, found, ha
from tests.unit.environment.test_files import node_with

__all__ = ["file"]

RESOURCE = "resources:\n  x:\n    agent: ocf:heartbeat:Dummy\n"


def apply(file, text, code=0):
    path = file.with_name("c.yaml")
    path.write_text(text)
    return ha(f"apply --merge --yes {path}", code).replace(str(path), "c.yaml")


@pytest.mark.parametrize("layout", ["params:\n      password: %s", "params: {password: %s}"])
@pytest.mark.parametrize(
    "password",
    ["*Zq", "!Zq", "!Zq!Zq", "!<Zq>", "!a%Zq", "{Zq}", "{Zq", "{Zq}Zq", "{Zq,Zq}", "{Zq: Zq}", "[Zq]", "|Zq", r'"\Zq"'],
)
def test_an_error_does_not_print_an_unquoted_password(file, layout, password):
    message = apply(file, f"{RESOURCE}    {layout % password}\n", 65)
    assert "c.yaml:" in message and "Z" not in message


@pytest.mark.parametrize(
    ("params", "message"),
    [
        (
            "{community: *Zq}",
            "the alias in column 25 has no complete anchor before it; quote text that begins with '*'",
        ),
        ("{code: {Zq}}", "params.code: expected text, or some of the keys id, id-ref, value, file, env; quote text"),
        ("{password: a,Zq}", "params.password: a key without a value follows this one; quote text that has a comma"),
        ("{state: {fiel: a}}", "unknown key 'fiel'; did you mean 'file'?"),
    ],
)
def test_the_error_gives_the_place_and_the_remedy(file, params, message):
    output = apply(file, f"{RESOURCE}    params: {params}\n", 65)
    assert message in output and "Zq" not in output


@pytest.mark.parametrize(
    ("password", "code", "sign"),
    [("&Zq", 0, "&"), ("!!Zq", 0, "!!"), ("&Zq Zq", 0, "&"), ("@Zq", 65, "@"), ("%Zq", 65, "%"), ("`Zq", 65, "`")],
)
def test_a_password_that_yaml_takes_as_syntax_gets_the_advice_to_quote_it(file, password, code, sign):
    output = apply(file, f"{RESOURCE}    params:\n      password: {password}\n", code)
    assert f"quote text that begins with '{sign}'" in output and "Zq" not in output
    assert "quote" not in apply(file, f"{RESOURCE}    params:\n      password: '{password}'\n")
    assert value_of(file, "password") == password


def test_an_anchor_that_is_used_is_no_mistake(file):
    assert "quote" not in apply(file, f"{RESOURCE}    params: {{password: &pw Zq, token: *pw}}\n")


@pytest.mark.parametrize(
    "lines",
    [
        "params: {password:Zq}",
        "params: {state: a, pasword=Zq}",
        "params: {password Zq}",
        "params: {pasword=Zq,Zq2}",
        "params: ip=192.0.2.1 password=Zq",
        "params: [password=Zq]",
        "params:\n      password:Zq",
        "monitor: {password=Zq,Zq2}",
    ],
)
def test_a_mistyped_pair_is_shown_without_its_value(file, lines):
    output = apply(file, f"{RESOURCE}    {lines}\n", 65)
    assert "with a space after the colon" in output and "Zq" not in output


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-be"])
def test_values_on_standard_input_may_come_from_a_file_of_windows(file, encoding):
    url, key = "https://hooks.example.org/a", "0123456789abcdef" * 2
    line = "alert add pager --webhook - --format pagerduty routing_key=-"
    result = CliRunner().invoke(main, line.split(), input=f"{url}\r\n{key}\r\n".encode(encoding))
    assert result.exit_code == 0, result.output
    assert found(file, "//recipient/@value") == [url]
    assert found(file, "//alert//nvpair[@name='routing_key']/@value") == [key]


def test_a_nodes_ipv6_address_may_have_brackets():
    addresses = read_node("n4=[2001:db8::4],[2001:db8:1::4]:695,2001:db8:2::4").addresses
    assert addresses == (Address("2001:db8::4", 0), Address("2001:db8:1::4", 695), Address("2001:db8:2::4", 0))
    with pytest.raises(PlanError, match="invalid IP address"):
        read_node("n4=[2001:db8::4]]")


def test_so_may_a_remote_nodes(file):
    ha("node add --remote r1 --address [2001:db8::4]")
    apply(file, "nodes: {r2: {remote: {address: '[2001:db8::5]'}}}")
    assert found(file, "//nvpair[@name='server']/@value") == ["2001:db8::4", "2001:db8::5"]


def value_of(file, name):
    (value,) = found(file, f"//nvpair[@name='{name}']/@value")
    return value


def test_days_in_a_file_are_stored_in_hours_which_every_node_can_read(file):
    text = f"options: {{resource-drill-interval: 1d}}\n{RESOURCE}    meta: {{failure-timeout: 1.5 days, note: 1d}}\n"
    assert "invalid" not in apply(file, text)
    assert [value_of(file, name) for name in ("resource-drill-interval", "failure-timeout", "note")] == [
        "24h",
        "36h",
        "1d",
    ]
    before = file.read_bytes()
    apply(file, text)
    assert file.read_bytes() == before


def test_so_are_days_in_a_command(file):
    ha("option set fencing-drill-interval=0.01d cluster-name=1d")
    ha("resource set a --meta failure-timeout=7d")
    names = ("fencing-drill-interval", "cluster-name", "failure-timeout")
    assert [value_of(file, name) for name in names] == ["864s", "1d", "168h"]


def test_days_that_the_cib_has_already_stay_until_they_are_changed(file):
    ha("option set resource-drill-interval=2h")
    file.write_text(file.read_text().replace('"2h"', '"1d"'))
    assert "write 24h" in apply(file, "options: {resource-drill-interval: 1d}")
    assert value_of(file, "resource-drill-interval") == "1d"


@pytest.mark.parametrize(
    ("line", "code", "values"),
    [
        ("monitor: 2d", 65, ["48h"]),
        ("monitor: 1m 30s", 65, ["90s"]),
        ("meta: {failure-timeout: 1h30m}", 78, ["90min"]),
        ("meta: {failure-timeout: 1w}", 78, ["168h"]),
        ("meta: {failure-timeout: 1h30}", 78, []),
        ("meta: {failure-timeout: 1month2d}", 78, []),
    ],
)
def test_a_duration_in_other_units_is_refused_with_the_value_to_write(file, line, code, values):
    assert re.findall(r"write (\S+)", apply(file, f"{RESOURCE}    {line}\n", code)) == values


def test_an_option_beyond_its_limit_gets_a_warning(file):
    assert "resource-drill-interval=168h counts as one day" in ha("option set resource-drill-interval=7d")


def test_a_period_that_looks_like_months_says_what_it_is_taken_for(file):
    assert "--for 2M is taken as 2min; for months, write 60d" in ha("resource ban a --for 2M --dry-run")
    assert "is taken as" not in ha("resource ban a --for 2m --dry-run")


@pytest.mark.parametrize(
    ("lines", "code", "example"),
    [
        ("meta: {tolerate-timeouts: 2}", 0, "monitor: {tolerate-timeouts: VALUE}"),
        ("tolerate-timeouts: 2", 65, "monitor: {tolerate-timeouts: VALUE}"),
        ("meta: {timeout: 2}", 0, "monitor: {timeout: VALUE}"),
        ("meta: {kill-if-stop-fails: 1}", 0, "operations: {stop: {meta: {kill-if-stop-fails: VALUE}}}"),
        ("monitor: {failure-timeout: 2}", 65, "meta: {failure-timeout: VALUE}"),
        ("monitor: {meta: {migration-threshold: 2}}", 0, "meta: {migration-threshold: VALUE}"),
        ("migration-threshold: 2", 65, "meta: {migration-threshold: VALUE}"),
        ("params: {migration-threshold: 2}", 0, "meta: {migration-threshold: VALUE}"),
        ("params: {interval: 2}", 0, "monitor: {interval: VALUE}"),
        ("meta: {state: /a}", 0, "params: {state: VALUE}"),
    ],
)
def test_a_misplaced_attribute_gets_an_example_that_works(file, lines, code, example):
    output = apply(file, f"{RESOURCE}    {lines}\n", code)
    assert re.findall("it belongs to .*, as in `(.*?)`", output) == [example]
    assert "did you mean" not in output
    assert "unknown" not in apply(file, f"{RESOURCE}    {example.replace('VALUE', '1')}\n")


DEVICE = "fencing: {devices: {f: {agent: fence_playground, %s}}}"


@pytest.mark.parametrize(
    ("text", "code", "remedy"),
    [
        ("options: {resource-stickiness: 100}", 0, "`defaults: {resource: {resource-stickiness: VALUE}}`"),
        ("options: {on-fail: block}", 0, "`defaults: {operation: {on-fail: VALUE}}`"),
        ("defaults: {resource: {no-quorum-policy: stop}}", 0, "`options: {no-quorum-policy: VALUE}`"),
        (DEVICE % "meta: {pcmk_host_map: 'n1:1'}", 0, "`params: {pcmk_host_map: VALUE}`"),
        (DEVICE % "pcmk_host_map: 'n1:1'", 65, "`params: {pcmk_host_map: VALUE}`"),
        (f"{RESOURCE}    state: /a", 65, "move a parameter of the agent to `params`"),
    ],
)
def test_an_attribute_of_another_section_is_sent_there(file, text, code, remedy):
    output = apply(file, text, code)
    assert remedy in output and "did you mean" not in output


def test_a_near_miss_is_still_taken_as_one(file):
    assert "did you mean 'maintenance-mode'?" in apply(file, "options: {maintenance: true}")
    assert "did you mean 'params'?" in apply(file, f"{RESOURCE}    parameters: {{state: /a}}", 65)


def test_operations_without_a_monitor_get_one_unless_it_is_declined(file):
    only_start = f"{RESOURCE}    operations: {{start: {{timeout: 2min}}}}\n"
    assert "monitor: interval 10s" in apply(file, only_start)
    assert "monitor: interval 10s" not in apply(file, f"{only_start}    monitor: false\n".replace("x:", "y:"))


def test_a_misplaced_default_is_sent_to_the_other_defaults(file):
    output = apply(file, "defaults: {resource: {on-fail: block}, operation: {failure-timeout: 2}}")
    assert re.findall(r"'(\S+)'; it belongs to (\w+)", output) == [
        ("on-fail", "operations"),
        ("failure-timeout", "resources"),
    ]


@pytest.mark.parametrize(
    ("line", "warnings"),
    [
        ("respawn root /bin/sleep 60", []),
        ("respawn root /opt/$APP/run", []),
        ("respawn root /no/such/program -v", ["respawn /no/such/program: the program is missing or not executable"]),
        ("failfast root /etc/passwd", ["failfast /etc/passwd: the program is missing or not executable"]),
        ("respawn no-such-user /bin/sleep 60", ["respawn /bin/sleep: there is no user no-such-user"]),
    ],
)
def test_a_respawn_line_that_cannot_start_gets_a_warning(tmp_path, line, warnings):
    files = {"ha.d/ha.cf": f"node n1 n2\nbcast eth0\ncrm off\n{line}\n", "ha.d/haresources": ""}
    root = node_with(tmp_path, files)
    problems = [each for each in file_findings(root, config.load(root)) if line.split()[2] in each.what]
    assert [(each.weight, each.what.split(": ", 1)[1].partition(",")[0]) for each in problems] == [
        ("warning", text) for text in warnings
    ]
