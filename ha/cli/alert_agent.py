# SPDX-License-Identifier: GPL-2.0-or-later
"""The program of the alert agents `mail` and `webhook`. The scripts in resource.d/alerts start it.

lrmd logs the last line of standard error if the exit status is not 0.
"""

from __future__ import annotations

import os
import sys
import time
from collections.abc import Mapping

from ha.client.alerts import delivery, wording
from ha.client.alerts.model import Notice
from ha.client.alerts.review import Review
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.status.reading import read_status
from ha.config.alert_addresses import AddressError
from ha.ipc.client import NotConnected
from ha.root import Root

NICENESS = 5
"""A recovery that is still running has priority over the report about it."""


def main(agent: str, environment: Mapping[str, str]) -> int:
    root, recipient = Root.choose(), environment["CRM_alert_recipient"]
    timeout_s = int(environment["CRM_alert_timeout"]) / 1000

    def send(notice: Notice) -> None:
        if agent == "mail":
            delivery.send_mail(notice, recipient, environment.get("from", ""), timeout_s)
        else:
            delivery.post(notice, recipient, timeout_s)

    try:
        if environment["CRM_alert_kind"] == "test":
            send(wording.sample(read_status(root).cluster, root.node_name(), time.time_ns() // 1_000_000))
        else:
            Review(root, environment["CRM_alert_receiver"]).run(int(environment["CRM_alert_since"]), send)
    except (delivery.DeliveryError, AddressError, ClientError, NotConnected) as error:
        print(" ".join(str(error).split()), file=sys.stderr)
        return Exit.ERROR
    return Exit.OK


if __name__ == "__main__":
    os.nice(NICENESS)
    sys.exit(main(sys.argv[1], os.environ))
