# SPDX-License-Identifier: GPL-2.0-or-later
"""What reaches sendmail and a webhook, and how their failures are reported."""

import email.message
import email.utils
import ssl
import time

import pytest
from msgspec.structs import replace

from ha.client.alerts import wording
from ha.client.alerts.mail import send_mail
from ha.client.alerts.model import DeliveryError, Refused
from ha.client.alerts.pauses import pause_s
from ha.client.alerts.webhook import post
from ha.config.alert_addresses import address_fault
from ha.lib.tls_client import verifying_context
from tests.real.support.receivers import Hanging, Smtp, Webhook, install_sendmail, parsed_mail, receiving

SAMPLE = wording.sample("lab", "n1", 0)


@pytest.fixture(autouse=True)
def without_proxy(monkeypatch):
    monkeypatch.setenv("no_proxy", "*")


@pytest.fixture
def mailed(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", install_sendmail(tmp_path))

    def send(notice, recipient="ops@example.org", sender=""):
        send_mail(notice, recipient, sender, 60)
        return (tmp_path / "sendmail.arguments").read_text().split(), (tmp_path / "sendmail.mail").read_bytes()

    return send


@pytest.mark.parametrize(("name", "shown"), [
    ("Zürich 東京", "Zürich 東京"), ("a\r\nBcc: x@example.org", "a\\r\\nBcc: x@example.org"), ("a\u2028b", "a\\u2028b"),
    ("=?utf-8?q?a=0ABcc:_x?=", "= ?utf-8?q?a=0ABcc:_x?="), ("$(x) `y` %s", "$(x) `y` %s"),
])  # fmt: skip
def test_text_stays_inside_the_subject(mailed, name, shown):
    _, data = mailed(wording.sample(name, "n1", 0))
    assert data.isascii()
    assert parsed_mail(data)["Subject"] == f"[{shown}] TEST: a sample alert from n1"
    assert "Bcc" not in parsed_mail(data)


def test_a_lone_dot_does_not_end_a_mail(mailed):
    arguments, data = mailed(replace(SAMPLE, text="a\n.\nü"), '"Öps, night" <ops@example.org>', "ha@example.org")
    assert arguments == ["-i", "-f", "ha@example.org", "--", "ops@example.org"]
    assert parsed_mail(data).get_content() == "a\n.\nü\n"
    assert [each.display_name for each in parsed_mail(data)["To"].addresses] == ["Öps, night"]


@pytest.mark.parametrize("address", ["root", "o'neil+ha@example.org", "jörg@büro.example"])
def test_unusual_mail_addresses(mailed, address):
    arguments, data = mailed(SAMPLE, address)
    assert arguments[-1] == address
    assert f"To: {address}\n" in data.decode()


@pytest.mark.parametrize(
    "address", ["", "-bv", "x <-bv>", "|cat", "/tmp/x", "a@b\nBcc: c@d", "a@b, c@d", "a@", "a@b\n"]
)
def test_invalid_mail_addresses(address):
    assert address_fault("mail", address).startswith("invalid mail address")


@pytest.mark.parametrize(("script", "timeout_s", "error"), [
    ("echo no relay >&2; exit 78", 60, "exited with 78: no relay"), ("exec sleep 60", 0.1, "not finished within 0.1 s"),
])  # fmt: skip
def test_failures_of_sendmail(tmp_path, monkeypatch, script, timeout_s, error):
    monkeypatch.setenv("PATH", install_sendmail(tmp_path, script))
    with pytest.raises(DeliveryError, match=error):
        send_mail(SAMPLE, "root", "", timeout_s)


def test_a_webhook_gets_the_text_the_path_and_the_account():
    text = 'a "b" \\ \n\x00 ü", "state": "over'
    with receiving(Webhook) as hook:
        post(replace(SAMPLE, text=text), f"http://me:p%40w@127.0.0.1:{hook.port}/ü%2F?a=b&c=d", {}, 60)
    [(path, headers)] = hook.requests
    assert [(each["text"], each["state"]) for each in hook.messages] == [(text, "test")]
    assert (path, headers["Authorization"]) == ("/%C3%BC%2F?a=b&c=d", "Basic bWU6cEB3")


@pytest.mark.parametrize(("handler", "code", "error"), [
    (Webhook, 404, "with HTTP 404 Not Found$"), (Webhook, 302, "with HTTP 302 Found$"), (Smtp, 0, "is not HTTP$"),
    (Hanging, 0, "has not answered within 0.1 s$"),
])  # fmt: skip
def test_failures_of_a_webhook(handler, code, error):
    with receiving(handler) as hook, pytest.raises(DeliveryError, match=error):
        hook.refusals.append(code)
        post(SAMPLE, f"{hook.url}/hush", {}, 0.1 if handler is Hanging else 60)


@pytest.mark.parametrize("address", [
    "hush", "file:///hush", "https:///hush", "https://a:hush/", "https://[hush", "https://a/hush\n", "https://a..b/hush",
])  # fmt: skip
def test_an_invalid_webhook_address_is_not_repeated(address):
    fault = address_fault("webhook", address)
    assert fault.startswith("invalid webhook address")
    assert "hush" not in fault


def failure(code, retry_after="", path="", form="json"):
    with receiving(Webhook) as hook, pytest.raises(DeliveryError) as raised:
        hook.refusals, hook.retry_after = [code], retry_after
        post(SAMPLE, hook.url + path, {"format": form}, 60)
    return raised.value


@pytest.mark.parametrize(("code", "is_final"), [(301, True), (400, True), (410, True), (429, False), (503, False)])
def test_which_answers_are_final(code, is_final):
    assert isinstance(failure(code), Refused) == is_final


@pytest.mark.parametrize(
    ("header", "seconds"), [("120", 120), ("1.5", 1.5), ("-1", 0), ("soon", 0), ("Sun, 06 Nov 1994 08:49:37 GMT", 0)]
)
def test_retry_after(header, seconds):
    assert failure(429, header).pause_s == seconds


@pytest.mark.parametrize(("form", "path", "seconds"), [
    ("discord", "/api/webhooks/1/a", 1.7), ("discord", "/api/v6/webhooks/1/a", 1.7), ("discord", "/relay", 1.7),
    ("slack", "/api/webhooks/1/a/slack", 1.7), ("discord", "/api/v10/webhooks/1/a", 1700),
    ("slack", "/services/a", 1700), ("json", "/api/webhooks/a", 1700), ("alertmanager", "/api/v2/alerts", 1700),
])  # fmt: skip
def test_only_the_earlier_api_of_discord_counts_milliseconds(form, path, seconds):
    assert failure(429, "1700", path, form).pause_s == seconds


@pytest.mark.parametrize(("headers", "seconds"), [
    ("Retry-After: 43000\nX-RateLimit-Reset-After: 2", 43), ("Retry-After: 2\nX-RateLimit-Reset-After: 1.7", 1.7),
    ("X-RateLimit-Reset-After: 5", 5), ("Retry-After: 3000\nX-RateLimit-Reset-After: nan", 3), ("", 0),
    ("Retry-After: Tue, 14 Nov 2023 22:13:50 GMT", 30), ("Retry-After: Tue Nov 14 22:13:50 2023", 30),
    ("Retry-After: Tue, 14 Nov 2023 23:13:50 +0100", 30), ("Retry-After: 1700000030", 30),
    ("Retry-After: Tue, 14 Nov 2023 23:00:30 GMT\nDate: Tue, 14 Nov 2023 23:00:00 GMT", 30),
    ("Retry-After: Tue, 14 Nov 2023 22:13:50 GMT\nDate: today", 30), ("Retry-After: 1600000000", 0),
])  # fmt: skip
def test_the_forms_of_a_pause(headers, seconds):
    assert pause_s(email.message_from_string(headers), "/api/webhooks/1/a", "discord", 1_700_000_000) == seconds


def test_retry_after_a_date():
    assert 3_000 < failure(503, email.utils.formatdate(time.time() + 3_600, usegmt=True)).pause_s <= 3_600


@pytest.mark.parametrize(
    ("exempt", "is_direct"), [("example.org, 127.0.0.0/8", True), ("127.0.0.1", True), ("10.0.0.0/8,::1/128", False)]
)
def test_a_network_in_no_proxy_is_reached_directly(monkeypatch, exempt, is_direct):
    with receiving(Webhook) as hook, receiving(Webhook) as proxy:
        monkeypatch.setenv("no_proxy", exempt)
        monkeypatch.setenv("http_proxy", proxy.url)
        post(SAMPLE, hook.url, {}, 60)
    assert (len(hook.messages), len(proxy.messages)) == (is_direct, not is_direct)


def test_a_socks_proxy_gets_no_http(monkeypatch):
    with receiving(Webhook) as hook, receiving(Webhook) as proxy:
        monkeypatch.setenv("no_proxy", "example.org")
        monkeypatch.setenv("http_proxy", f"socks5://me:hush@127.0.0.1:{proxy.port}")
        with pytest.raises(DeliveryError, match="SOCKS is not supported") as raised:
            post(SAMPLE, hook.url, {}, 60)
    assert hook.requests == proxy.requests == [] and "hush" not in str(raised.value)


def test_tls_clients_verify_their_server_alike_under_the_defaults_of_python_3_13(monkeypatch):
    strict = ssl.create_default_context()
    strict.verify_flags |= ssl.VERIFY_X509_STRICT
    monkeypatch.setattr(ssl, "create_default_context", lambda cafile: strict)
    context = verifying_context()
    assert (context.verify_mode, context.check_hostname) == (ssl.CERT_REQUIRED, True)
    assert not context.verify_flags & ssl.VERIFY_X509_STRICT
