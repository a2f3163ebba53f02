# SPDX-License-Identifier: GPL-2.0-or-later
"""What reaches sendmail and a webhook, and how their failures are reported."""

import pytest
from msgspec.structs import replace

from ha.client.alerts import wording
from ha.client.alerts.delivery import DeliveryError, post, send_mail
from ha.config.alert_addresses import address_fault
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
        post(replace(SAMPLE, text=text), f"http://me:p%40w@127.0.0.1:{hook.port}/ü%2F?a=b&c=d", 60)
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
        post(SAMPLE, f"{hook.url}/hush", 0.1 if handler is Hanging else 60)


@pytest.mark.parametrize("address", [
    "hush", "file:///hush", "https:///hush", "https://a:hush/", "https://[hush", "https://a/hush\n", "https://a..b/hush",
])  # fmt: skip
def test_an_invalid_webhook_address_is_not_repeated(address):
    fault = address_fault("webhook", address)
    assert fault.startswith("invalid webhook address")
    assert "hush" not in fault
