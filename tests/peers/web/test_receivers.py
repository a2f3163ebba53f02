# SPDX-License-Identifier: GPL-2.0-or-later
"""A real Alertmanager and a real ntfy take the messages of a webhook. Both listen only on the loopback interface."""

import contextlib
import json
import socket
import subprocess
import time

import httpx
import pytest
from msgspec.structs import replace

from ha.client.alerts import firing, wording
from ha.client.alerts.model import Refused
from ha.client.alerts.webhook import post
from tests.lab.machines import images
from tests.monitoring_kit import needs
from tests.real.support.receivers import Webhook, receiving
from tests.real.support.waiting import wait_for

SUBJECT = "[lab] PROBLEM: Zürich was lost"


@pytest.fixture(autouse=True)
def without_proxy(monkeypatch):
    monkeypatch.setenv("no_proxy", "*")


def notice(state, **fields):
    now_ms = time.time_ns() // 1_000_000
    sample = wording.sample("lab", "n1", now_ms)
    usual = {"text": f"{SUBJECT}\n\nCause: *a* <b>", "incident": "one", "began_ms": now_ms}
    return sample if state == "test" else replace(sample, state=state, **(usual | fields))


@contextlib.contextmanager
def serving(command, health):
    """Run a server whose command ends with the option for its address, and yield its URL."""
    with socket.create_server(("127.0.0.1", 0)) as free:
        address = f"127.0.0.1:{free.getsockname()[1]}"

    def answers():
        assert server.poll() is None
        with contextlib.suppress(httpx.TransportError):
            return httpx.get(f"http://{address}{health}").is_success
        return False

    with subprocess.Popen([*command, address]) as server:
        try:
            wait_for(answers, "the server", timeout_s=60)
            yield f"http://{address}"
        finally:
            server.kill()


def alertmanager(folder, route, receiver):
    (folder / "settings").write_text(
        json.dumps({"route": {"receiver": "a", **route}, "receivers": [{"name": "a", **receiver}]})
    )
    options = f"--config.file={folder}/settings", f"--storage.path={folder}", "--cluster.listen-address="
    return serving(["prometheus-alertmanager", *options, "--web.listen-address"], "/-/ready")


@needs("prometheus-alertmanager")
def test_alertmanager_notifies_of_an_incident_that_is_over_at_once_and_then_of_its_end(tmp_path):
    route, record = {"group_wait": "1s", "group_interval": "1s"}, {}
    with (
        receiving(Webhook) as person,
        alertmanager(tmp_path, route, {"webhook_configs": [{"url": person.url}]}) as server,
    ):

        def send(message, record):
            message, record = firing.outgoing(record, message, time.time_ns() // 1_000_000)
            post(message, f"{server}/api/v2/alerts", {"format": "alertmanager"}, 60)
            return record

        for state in ("problem", "over"):
            record = send(notice(state), record)
        wait_for(lambda: person.messages, "the notification", timeout_s=60)
        assert len(httpx.get(f"{server}/api/v2/alerts").json()) == 1
        aged = {key: replace(each, since_ms=each.since_ms - firing.LEAST_FIRING_MS) for key, each in record.items()}
        send(*firing.ends(aged, []), aged)
        wait_for(lambda: len(person.messages) > 1, "the notification of the end", timeout_s=60)
    assert [each["status"] for each in person.messages] == ["firing", "resolved"]


@needs("prometheus-alertmanager")
def test_alertmanager_has_one_alert_for_each_incident_until_its_end(tmp_path):
    with alertmanager(tmp_path, {}, {}) as server:
        url = f"{server}/api/v2/alerts"

        def firing_after(message):
            post(message, url, {"format": "alertmanager"}, 60)
            alerts = httpx.get(url).json()
            return sorted((each["labels"]["alertname"], each["annotations"]["summary"]) for each in alerts)

        with pytest.raises(Refused, match="400"):
            post(notice("problem"), url, {}, 60)
        first, warning = notice("problem"), {"incident": "two", "severity": "warning"}
        assert firing_after(first) == firing_after(replace(first, at_ms=first.at_ms + 1)) == [("HaIncident", SUBJECT)]
        assert firing_after(notice("update", text="more", began_ms=first.began_ms)) == [("HaIncident", "more")]
        assert firing_after(notice("problem", **warning)) == [("HaIncident", "more"), ("HaNotReady", SUBJECT)]
        assert firing_after(notice("over", began_ms=first.began_ms)) == [("HaNotReady", SUBJECT)]
        assert firing_after(notice("over", **warning)) == []
        assert [name for name, _ in firing_after(notice("test"))] == ["HaTest"]


@pytest.mark.skipif(bool(images.why_not()), reason=images.why_not())
def test_ntfy_shows_the_subject_the_text_and_the_priority(tmp_path):
    (tmp_path / "settings").write_text("{}")
    command = [*images.ntfy(), "serve", "--config", f"{tmp_path}/settings", "--listen-http"]
    long, encoded = "\n".join(["long", *["ü" * 400] * 20]), "=?UTF-8?Q?a?="
    with serving(command, "/v1/health") as server:
        for each in (
            notice("problem"),
            notice("over"),
            notice("problem", text=f"{encoded}\n\n{long}", severity="warning"),
        ):
            post(each, f"{server}/topic", {"format": "ntfy"}, 60)
        problem, over, warning = map(json.loads, httpx.get(f"{server}/topic/json?poll=1").text.splitlines())
    assert (problem["title"], problem["message"], problem["priority"]) == (SUBJECT, "Cause: *a* <b>", 4)
    assert (over["priority"], over["tags"]) == (3, ["white_check_mark"])
    assert (warning["title"], warning["priority"], "attachment" in warning) == (encoded, 3, False)
    assert long.startswith(warning["message"].removesuffix("..."))
