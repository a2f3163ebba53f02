# SPDX-License-Identifier: GPL-2.0-or-later
"""Which values are secret, and how they are masked in other text."""

import base64
import json
import random
import shlex
from urllib.parse import quote

import pytest
from lxml import etree

from ha.lib.masking import MASK, RECIPIENT, declared_secret, is_secret_name, mask, mask_output, mask_value, secrets_in

SECRET = "Tr0ub4dor"
EMBEDDED = [
    ("postgres://app:{}@db/shop", "postgres://{}@db/shop"),
    ("redis://:{}@db:6379/0", "redis://{}@db:6379/0"),
    ("amqp://app:a@b/{}@mq/", "amqp://{}@mq/"),
    ("https://a.example/x?db=1&token={}", "https://a.example/x?{}"),
    ("http://a:80/,http://me:{}@b:80/", "http://a:80/,http://{}@b:80/"),
    ("https://hooks.example.org/services/T0/B0/{}", "https://hooks.example.org/{}"),
    ("https://api.example.org/bot12:AAH{}xyz/send", "https://api.example.org/{}"),
    *((same, same) for same in (
        "username=backup,password={},vers=3", "ro,pass={},noatime", "username=backup%{},ro", "name=admin,secret={}",
        "host=db password={} dbname=shop", "host=db password = '{}' port=1", 'DB_PASSWORD="{}" LANG=C', "password={}",
        "Server=db;Pwd={};Database=x", "jdbc:sqlserver://db:1433;user=sa;password={};encrypt=true", "-Ddb.password={}",
        "-u root -p {} -h db", "-u root -p{} -h db", "ipmitool -P {} chassis", "--password {}", "--password={} -v",
        "--api-key '{}'", "-e MYSQL_ROOT_PASSWORD={} -p 80:80", "curl -u me:{} host", "-U me%{}", "--requirepass {}",
        "app:{}@tcp(db:3306)/shop", "scott/{}@orcl", "-H 'Authorization: Bearer {}'",
        '{{"user": "a", "password": "{}"}}',
        "sh -c 'client --token={}'", "['client', '-p', '{}']", "AccountName=a;AccountKey={};x=1", "bindpw={}",
    )),
]  # fmt: skip


@pytest.mark.parametrize(("value", "shown"), EMBEDDED)
def test_a_secret_inside_a_value_is_masked(value, shown):
    assert mask_value("options", value.format(SECRET)) == shown.format(MASK)
    assert mask(shown.format(MASK)) == shown.format(MASK)
    assert any(SECRET in each for each in secrets_in([("options", value.format(SECRET))]))


@pytest.mark.parametrize("value", [
    "password=a,b;c&d", "password='a b,c'", "ro,password=a,,b,rw", "Server=x;Password=a b;Port=1", "Pwd={a;b=c};x=1",
    r"--password a\ b", "http://me:a#b?c@host/", "http://h:x/o?m=i@j&sig=abc",
])  # fmt: skip
def test_a_secret_may_contain_separators(value):
    assert not set("abc") & set(mask(value).lower().replace("password", ""))


@pytest.mark.parametrize("value", [
    "rw,noatime,vers=4.1", "-p 5432", "-p 8080:80/tcp", "-p /run/app.pid", "-port 80 -pidfile x", "user=backup",
    "credentials=/etc/cifs.cred", "--password-file /etc/app/pw", "http://localhost:8080/server-status", "bypass=1",
    "https://example.org:8443/users/@me", "admin@example.org", "n1:1;n2:2", "transition-key=3:1:0:abc", "-u 1000:1000",
    "registry.example/app@sha256:0123", "app:1.2@sha256:0123", "/dev/disk/by-id/wwn-0x5000c500a1b2c3d4",
    "--no-password db", "api-key: (hidden)", "params.api-key: resource db has no such parameter",
    "cannot read the secret: No such file", "iqn.2001-04.com.example:storage", "a password of 8 characters",
])  # fmt: skip
def test_other_values_stay(value):
    assert mask_value("options", value) == value
    assert secrets_in([("options", value)]) == set()


@pytest.mark.parametrize(("recipient", "shown"), [
    ("https://chat.example/in/abcdef", f"https://chat.example/{MASK}"), ("0a1b2c3d4e5f60718293a4b5", MASK),
    ("https://eo1x2.relay.example/", f"https://{MASK}"), ("chat.example/in/abcdef", f"chat.example/{MASK}"),
    ("root@example.org", "root@example.org"), ("/var/log/alerts.log", "/var/log/alerts.log"),
])  # fmt: skip
def test_recipients(recipient, shown):
    assert mask_value(RECIPIENT, recipient) == shown


def test_names():
    secret = "passwd snmp_priv_passwd API_TOKEN secret_key community hexadecimal_kg apikey bindpw api-key pin"
    secret += " pwd credential Authorization masterauth psk"
    assert [name for name in secret.split() if not is_secret_name(name)] == []
    assert [name for name in secret.split() if mask(f"first line\n{name}=x") != f"first line\n{name}={MASK}"] == []
    other = "passthrough passive ip keepalive pcmk_host_map login username monkey keyfile pinned"
    assert [name for name in other.split() if is_secret_name(name)] == []


def test_metadata():
    described = {
        "kg2": "Hexadecimal-encoded Kg key for IPMIv2 authentication", "word": "The password of the file server",
        "identity": "Identity file (private key) for SSH", "luks": "Key file", "plug": "Key to use for the operation",
        "sudo": "Use sudo (without password)", "who": "User name for password authentication",
    }  # fmt: skip
    xml = "".join(f'<parameter name="{n}"><shortdesc>{text}</shortdesc></parameter>' for n, text in described.items())
    xml += '<parameter name="phrase" private="1" obsoletes="old"/><parameter name="user" private="1"/>'
    xml += '<parameter name="typed"><content type="password"/></parameter>'
    xml += '<parameter name="flag"><shortdesc>Password is empty</shortdesc><content type="boolean"/></parameter>'
    declared = declared_secret(etree.fromstring(f"<resource-agent><parameters>{xml}</parameters></resource-agent>"))
    assert declared == {"kg2", "word", "phrase", "old", "typed", "user"}
    assert secrets_in([("user", "postgres"), ("phrase", SECRET)], declared) == {SECRET}


def test_settings_and_paths_are_not_searched_for():
    assert secrets_in([("use_password", "true"), ("password_file", "/etc/pw"), ("passwd", "lrm://")]) == set()


@pytest.mark.parametrize("printed", [
    str, shlex.quote, json.dumps, repr, quote, lambda text: base64.b64encode(text.encode()).decode(),
    lambda text: " ".join(text.split()),
])  # fmt: skip
def test_a_quoted_secret_is_found(printed):
    secret = 'it\'s  "Tr0ub\\4dor" é&'
    shown = mask(f"refused {printed(secret)} again", [secret])
    assert shown.replace("'", "").replace('"', "").replace("=", "") == f"refused {MASK} again"


def test_overlapping_secrets_leave_nothing():
    assert mask("1 abcdef 2 abcd", {"abcd", "cdef"}) == f"1 {MASK} 2 {MASK}"


def test_a_short_secret_is_masked_only_as_an_argument():
    assert mask("no such host: -w no, pw2=no, 'no'", {"no"}) == f"no such host: -w {MASK}, pw2={MASK}, '{MASK}'"


@pytest.mark.parametrize("cut", range(1, len(SECRET)))
def test_a_truncated_secret_is_masked(cut):
    assert mask_output(f"with {SECRET[:cut]}", {SECRET}, lacks_end=True) == f"with {MASK}"
    assert mask_output(f"{SECRET[cut:]} failed", {SECRET}, lacks_start=True) == f"{MASK} failed"


def test_a_secret_that_an_agent_wraps_or_shortens_is_masked():
    assert mask_output("with Tr0ub\n4dor, or Tr0ub4...", {SECRET}) == f"with {MASK}\n{MASK}, or {MASK}..."


def test_random_secrets_are_never_left_in_random_text():
    chance = random.Random(1)
    pieces = [*"ab1 =,;:'\"\\@/-&?\n{}%", "://", "password", " -p", "--token ", "é"]
    for _ in range(3_000):
        secret, before, after = ("".join(chance.choices(pieces, k=chance.randint(0, 9))) for _ in range(3))
        secret = f"Q{secret}Zz9"
        shown = mask_output(before + secret + after, secrets_in([("password", secret)]))
        assert not set("QZ") & set(shown), (before, secret, after)
