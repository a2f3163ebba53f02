# SPDX-License-Identifier: GPL-2.0-or-later
"""The directives of etcd and S3, their credentials, and that no message repeats a secret."""

from __future__ import annotations

import pytest

from ha.ccm.io.credentials import read_credentials
from ha.ccm.io.race import claim_trouble
from ha.ccm.io.s3 import KEY_ID, SECRET_KEY, signed_headers
from ha.cli.report.settings_files import masked_ha_cf
from ha.heartbeat.model.tie_breaker import TieBreakerConfig, parse
from tests.real.support.tie_breaker_servers import protected, register
from tests.unit.ccm.test_register import store  # noqa: F401

KEYS = "[default]\naws_access_key_id = ID\naws_secret_access_key = s3cret\naws_session_token = s3cret-token\n"


@pytest.mark.parametrize("urls", ["https://a:1,https://b:1", "https://a:1, https://b:1", "https://a:1 https://b:1"])
def test_endpoints_are_separated_by_commas_or_blanks(urls):
    assert parse(f"ETCD {urls} key=/ha/x 3 CA=/ca.pem".split()) == TieBreakerConfig(
        "etcd", "https://a:1,https://b:1", 3_000, key="/ha/x", ca="/ca.pem"
    )


@pytest.mark.parametrize(
    ("directive", "cause"),
    [
        ("etcd http://a:1", "needs key="),
        ("etcd , key=k", "1 to 9 URLs"),
        ("etcd a:1 key=k", "invalid etcd endpoint"),
        ("etcd http://a:1/v3 key=k", "invalid etcd endpoint"),
        ("etcd http://a:1 key=k key=l", "one printable value"),
        ("etcd http://a:1 key=k ca=/ca.pem", "need https"),
        ("etcd https://a:1 key=k cert_key=/k", "needs cert="),
        ("etcd http://a:1 key=k password=s3cret", "invalid option 'password'"),
        ("etcd http://a:1 key=k credentials=ha:s3cret", "absolute path"),
        ("etcd http://a:1,http://ha:s3cret@b:1 key=k", "user names"),
        ("s3 https://h/b/o", "needs credentials="),
        ("s3 https://h/b/o credentials=/c region=a/b", "invalid region"),
        ("s3 https://h/b/o?X-Amz-Signature=s3cret credentials=/c", "no query"),
        ("http https://h?sig=s3cret", "invalid URL"),
        ("http https://h:port/o?mail=a@b&sig=s3cret", "invalid host or port"),
        ("http https://h/o 1 2", "too many words"),
        ("lease /share ca=/ca.pem", "expected none"),
    ],
)
def test_a_mistake_is_named_without_its_secret(directive, cause):
    with pytest.raises(ValueError, match=cause) as raised:
        parse(directive.split())
    assert "s3cret" not in str(raised.value)
    assert "s3cret" not in masked_ha_cf(f"tie_breaker {directive}\n")[0]


def test_a_report_keeps_a_valid_directive():
    line = "tie_breaker etcd https://a:1,https://b:1 key=/ha/x credentials=/etc/ha.d/etcd\n"
    assert masked_ha_cf(line) == (line, set())


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_credentials_are_read_in_the_encodings_that_editors_use(tmp_path, encoding):
    path = protected(tmp_path / "c", "")
    path.write_bytes("# etcd\r\nUser=ha\r\n\r\npassword = a#b = ü \r\n".encode(encoding))
    assert read_credentials(str(path), ("user", "password")) == {"user": "ha", "password": "a#b = ü"}


@pytest.mark.parametrize(
    ("content", "mode", "cause"),
    [
        (b"user=ha\npassword=s3cret", 0o640, "chmod 600"),
        (b"user=ha\ns3cret", 0o600, ":2: invalid line"),
        (b"password=s3cret", 0o600, "lacks user"),
        (b"user=ha\npassword=s3cret\xff", 0o600, "not a text"),
        (b"s3cret" * 10_000, 0o600, "at most"),
    ],
    ids=range(5),
)
def test_bad_credentials_are_named_without_their_content(tmp_path, content, mode, cause):
    path = tmp_path / "c"
    path.write_bytes(content)
    path.chmod(mode)
    with pytest.raises(OSError, match=cause) as raised:
        read_credentials(str(path), ("user", "password"))
    assert "s3cret" not in str(raised.value)


def test_s3_shows_only_the_code_of_an_error(request, tmp_path):
    server = request.getfixturevalue("store")
    server.status, server.error_body = 403, b"<Code>ExpiredToken</Code><Token-0>s3cret-token</Token-0>"
    s3 = register(f"s3 {server.url} region=eu-west-1 credentials={protected(tmp_path / 'c', KEYS)}")
    assert claim_trouble(s3) == f"GET {server.url} is answered 403 ExpiredToken"
    headers = server.requests[0][2]
    assert headers["x-amz-security-token"] == "s3cret-token"
    assert "/eu-west-1/s3/aws4_request" in headers["authorization"]


def test_s3_names_the_right_without_which_a_missing_object_is_forbidden(request, tmp_path):
    server = request.getfixturevalue("store")
    server.status, server.error_body = 403, b"<Code>AccessDenied</Code>"
    s3 = register(f"s3 {server.url} credentials={protected(tmp_path / 'c', KEYS)}")
    assert "s3:ListBucket" in claim_trouble(s3)


def test_s3_sends_nothing_without_its_credentials_file(request, tmp_path, monkeypatch):
    server = request.getfixturevalue("store")
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "ID")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "s3cret")
    assert "cannot read" in claim_trouble(register(f"s3 {server.url} credentials={tmp_path}/absent"))
    assert server.requests == []


def test_s3_signs_as_amazons_documentation_shows():
    """The example "GET Object" for Signature Version 4 in the S3 API reference, with its made-up keys."""
    keys = {KEY_ID: "AKIAIOSFODNN7EXAMPLE", SECRET_KEY: "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"}
    url = "https://examplebucket.s3.amazonaws.com/test.txt"
    headers = signed_headers("GET", url, {"Range": "bytes=0-9"}, b"", keys=keys, region="us-east-1", now_s=1369353600)
    assert headers["authorization"] == (
        "AWS4-HMAC-SHA256 Credential=AKIAIOSFODNN7EXAMPLE/20130524/us-east-1/s3/aws4_request, "
        "SignedHeaders=host;range;x-amz-content-sha256;x-amz-date, "
        "Signature=f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41"
    )
