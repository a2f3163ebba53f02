# SPDX-License-Identifier: GPL-2.0-or-later
"""The shipped alert agents, with Debian's msmtp as sendmail and with receivers on the lab's network."""

import contextlib

from tests.lab.hosts import wait_until
from tests.lab.machines import images, power_switch
from tests.machines.cluster import TIMEOUT_S
from tests.machines.page import fetching, serving
from tests.real.support.receivers import Hanging, Smtp, Webhook, receiving

HOST = power_switch.ADDRESS
ALERTS = """
alerts:
  hanging: {{webhook: "{hanging}/in/hush", meta: {{timeout: 1h}}}}
  team: {{mail: ops@example.org}}
  pager: {{webhook: "{hook}/in/hush"}}
"""


def test_a_power_cut_of_the_dc_gives_two_messages_and_planned_work_gives_none():
    image = images.with_product(images.with_packages(images.debian(), "msmtp-mta"))
    with serving("heartbeat", image) as cluster, contextlib.ExitStack() as stack:
        with cluster.machines.network():
            sink, hook, hanging = (stack.enter_context(receiving(each, HOST)) for each in (Smtp, Webhook, Hanging))
        for machine in cluster.machines:
            machine.write("/etc/msmtprc", f"account default\nhost {HOST}\nport {sink.port}\nfrom %U@example.org\n")
        cluster["n1"].write("/root/alerts.yaml", ALERTS.format(hanging=hanging.url, hook=hook.url))
        cluster.run("n1", "ha apply alerts.yaml && ha alert test team pager")
        assert sink.messages.pop()["From"] == "hacluster@example.org"
        assert hook.messages.pop()["state"] == "test"
        client = stack.enter_context(fetching(cluster))

        first = cluster.status("n1")["dc"]
        with cluster.disturbing(*cluster.nodes):
            cluster.run(first, f"ha node standby {first}")
            cluster[first].reboot()
            cluster.await_nodes(cluster.nodes)
            dc = cluster.status("n1")["dc"]
            cluster.run(first, f"ha node online {first} && ha constraint location web {dc}")
        assert client.await_page() == dc

        with cluster.disturbing(*cluster.nodes):
            cluster.cut_power(dc)
        successor = cluster.status("n1")["dc"]

        def await_messages(count):
            wait_until(
                lambda: min(len(sink.messages), len(hook.messages)) >= count, TIMEOUT_S, every=0.5, what="the messages"
            )

        await_messages(2)
        # Messages arrive in order, so that of the next failure shows that the node's return has caused no third.
        with cluster.disturbing(server := client.await_page()):
            cluster.run(server, "systemctl stop nginx")
            await_messages(3)

        print(*(each["text"] for each in hook.messages), sep="\n\n")
        loss, failure = f"{dc} was lost", f"monitor of nginx failed on {server}"
        expected = [("problem", loss), ("over", loss), ("problem", failure)]
        assert [(each["state"], each["cause"]) for each in hook.messages[:3]] == expected
        subjects = [each["Subject"].partition(" (")[0] for each in sink.messages[:3]]
        assert subjects == [f"[lab] {state.upper()}: {cause}" for state, cause in expected]
        over = hook.messages[1]
        assert f"fenced: {dc}" in over["effect"]
        assert "nginx" in over["effect"]
        assert over["duration_ms"] > 0
        assert len(hanging.requests) == 1, "all this has happened while the first request was unanswered"
        seen = cluster[successor].run("cat /proc/*/cmdline /var/log/heartbeat/*log; journalctl", check=False).stdout
        assert "alert_agent" in seen
        assert "hush" not in seen
