# SPDX-License-Identifier: GPL-2.0-or-later
"""Unusual forms of ha.cf, authkeys and haresources mean what they mean to Heartbeat 3.0.6."""

import pytest
from msgspec.structs import replace

from ha.apphbd.model import read_apphbd_cf, watchdog_of_ha_cf
from ha.haresources.model.haresources import HaresourcesError, parse_resource
from ha.haresources.model.haresources import parse as parse_haresources
from ha.heartbeat.model.authkeys import AuthKeysError, parse_file, render
from ha.heartbeat.model.ha_cf import HaCfError
from ha.heartbeat.model.ha_cf_parser import parse
from ha.logd.model import Settings, read_ha_cf

LEAST = "node a b\nbcast eth0\n"


def meaning(text):
    return replace(parse(LEAST + text, "f"), warnings=(), parameters={})


@pytest.mark.parametrize(
    ("form", "plain", "warning"),
    [
        ("node c,d, e", "node c d e", ""),
        ("udp eth1,eth2", "bcast eth1 eth2", ""),
        ("deadtime 30000MS\nkeepalive 500msecs", "deadtime 30\nkeepalive 0.5", ""),
        ("autojoin NONE\nauto_failback LEGACY\nmsgfmt Classic", "msgfmt classic", ""),
        ("ping6 2001:DB8::1", "ping 2001:db8::1", ""),
        ("ping GW\ntie_breaker PING GW", "ping gw\ntie_breaker ping gw", ""),
        ("env A=1 B=2", "env A=1\nenv B=2", ""),
        ("deadtime 5\ndeadtime 7", "deadtime 7", ""),
        ("deadtime 5 7", "deadtime 7", "the last one counts"),
        ("deadtime 1,5", "deadtime 5", "'1,5' is read as 5: the directive takes one value, and the last one counts"),
        ("deadtime 1,5", "deadtime 5", "for a fraction, write 1.5"),
        ("initdead 60, 50", "initdead 50", "for a fraction, write 60.50"),
        ("deadtime 1,500ms", "deadtime 0.5", "Write 1500ms, without a separator"),
        ("max_rexmit_delay 1 200", "max_rexmit_delay 200", "Write 1200, without a separator"),
        ("rtprio 1,5", "rtprio 5", "Write only one"),
        ("deadtime", "", "no value"),
        ("node A", "", "listed twice"),
        ("bcast eth0", "", "listed twice"),
        ("ping 10.0.0.1\nping 10.0.0.1", "ping 10.0.0.1", "listed twice"),
        ("ucast eth1 10.0.0.1 10.0.0.2", "ucast eth1 10.0.0.1", "the rest of the line is ignored: '10.0.0.2'"),
        ("ucast eth1 10.0.001.010", "ucast eth1 10.0.1.8", "octal"),
        ("max_rexmit_delay 100ms", "max_rexmit_delay 100", "read as 100"),
        ("keepalive 2", "keepalive 2\ndeadtime 30", "deadtime of 30 s"),
        ("warntime 10", "warntime 10\ndeadtime 30", "deadtime of 30 s"),
        ("warntime 20\ndeadtime 10", "deadtime 10", "exceeds deadtime"),
        ("serial /dev/ttyS0\nbaud 9600", "serial /dev/ttyS0", "stays 19200"),
        ("nice_failback on", "auto_failback legacy", "write `auto_failback off`"),
        ("auto_failback on\nnice_failback on", "auto_failback off", "obsolete"),
    ],
)
def test_a_form_means_the_same_as_its_plain_spelling(form, plain, warning):
    assert meaning(form) == meaning(plain)
    assert [warning in each for each in parse(LEAST + form, "f").warnings] == [True] * bool(warning)


def test_each_kind_of_medium_keeps_the_port_of_its_first_line():
    ha_cf = parse(LEAST + "udpport 700\nbcast eth1\nucast eth2 10.0.0.1\n", "f")
    assert [(medium.port, medium.bind_port) for medium in ha_cf.media] == [(694, 694), (694, 694), (700, 700)]
    assert ha_cf.warnings[0].startswith("f:3: udpport: bcast stays on port 694")
    assert not parse(LEAST + "udpport 694\n", "f").warnings


def test_scripts_get_the_last_value_of_a_repeated_directive():
    assert parse(LEAST + "deadtime 5\ndeadtime 7\n", "f").parameters["deadtime"] == "7"


def test_the_other_readers_of_ha_cf_agree():
    text = "logfacility LOCAL0\nlogfile /a /b\ndebugfile\ndebug 00\nwatchdog /dev/watchdog\nwatchdog\n"
    parse(LEAST + text, "f")
    assert read_ha_cf(text, "f", Settings()) == Settings(facility="local0", logfile="/b")
    assert watchdog_of_ha_cf(text, "f") == "/dev/watchdog"


def test_apphbd_cf_ignores_further_words():
    assert read_apphbd_cf("watchdog_interval_ms 500 ms\n", "f").watchdog_interval_ms == 500


def test_a_node_may_have_no_resources_but_a_stray_word_is_refused():
    assert [group.key for group in parse_haresources("A\nb web\n", "f", ("a", "b")).groups] == ["web"]
    with pytest.raises(HaresourcesError, match="f:2: "):
        parse_haresources("b web\n  mail\n", "f", ("a", "b"))


def test_empty_arguments_of_a_resource_are_dropped():
    assert parse_resource("Filesystem::/dev/sda1::::/mnt::").arguments == ("/dev/sda1", "/mnt")


@pytest.mark.parametrize(
    ("text", "secret", "warnings"),
    [
        ("auth 1\n1 sha1 Se#cret # note", b"Se#cret", 0),
        ("auth 1#note\n1 sha1 #secret\n2 crc # note\n3 crc#note", b"#secret", 0),
        ("auth 1\n1 sha1 0123abcd  -", b"0123abcd", 1),
        ('auth 1\n1 sha1 "two words"', b'"two', 1),
        ("auth 1\n1 sha1 # note", b"#", 1),
        ("auth 1\n1 sha1 gr\udcfcn", b"gr\xfcn", 0),
        ("auth 1\n1 sha1 a\xa0b\xa0", b"a\xc2\xa0b\xc2\xa0", 0),
        (" auth 01 x\n\t01 SHA1\tkey", b"key", 0),
        ("1 sha1 key\nauth 1", b"key", 0),
        ("auth 1\n1 sha1 old\n1 sha1 new", b"new", 1),
        ("auth 1\n1 sha1 one\nauth 2\n2 md5 two", b"two", 0),
        ("auth 1\n1 sha1 one\n2 md5 two\nauth 2", b"one", 1),
        (f"auth 1\n1 aes-256-gcm {'ab' * 32}#note", b"\xab" * 32, 0),
    ],
)
def test_the_signing_key(text, secret, warnings):
    content = parse_file(text, "f")
    assert (content.keys.signing_key().secret, len(content.warnings)) == (secret, warnings)
    assert parse_file(render(content.keys), "f").keys == content.keys


def test_a_comment_sign_is_not_a_valid_sha256_key():
    with pytest.raises(AuthKeysError, match="f:2: hmac-sha256 takes a key"):
        parse_file("auth 1\n1 sha256 # to do\n", "f")


@pytest.mark.parametrize("line", ["keepalive 0,5", "keepalive 1,5\ndeadtime 4"])
def test_a_refusal_that_a_decimal_comma_causes_names_the_comma(line):
    with pytest.raises(HaCfError, match=r"for a fraction, write [01]\.5"):
        parse(LEAST + line, "f")
