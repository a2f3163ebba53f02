# SPDX-License-Identifier: GPL-2.0-or-later
"""The program of the alert agents `mail` and `webhook`. The scripts in resource.d/alerts start it.

lrmd logs the last line of standard error if the exit status is not 0.
"""

from __future__ import annotations

import os
import sys
import time
from collections.abc import Mapping

from ha.client.alerts import wording
from ha.client.alerts.courier import Courier
from ha.client.alerts.formats import needs_repeats
from ha.client.alerts.mail import send_mail
from ha.client.alerts.model import DeliveryError, Notice
from ha.client.alerts.review import Review
from ha.client.alerts.webhook import post
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.source.alert_deliveries import address_digest
from ha.client.status.reading import read_status
from ha.config.alert_addresses import AddressError
from ha.config.alert_parameters import SENDER
from ha.ipc.client import NotConnected
from ha.lrm.model.alerts import REVIEW_FAILED
from ha.root import Root

NICENESS = 5
"""A recovery that is still running has priority over the report about it."""


def main(agent: str, environment: Mapping[str, str]) -> int:
    root, recipient = Root.choose(), environment["CRM_alert_recipient"]
    timeout_s = int(environment["CRM_alert_timeout"]) / 1000

    def send(notice: Notice) -> None:
        if agent == "mail":
            send_mail(notice, recipient, environment.get(SENDER, ""), timeout_s)
        else:
            post(notice, recipient, environment, timeout_s)

    try:
        if environment["CRM_alert_kind"] == "test":
            send(wording.sample(read_status(root).cluster, root.node_name(), time.time_ns() // 1_000_000))
        else:
            # Until the node is reloaded after an upgrade, lrmd gives no settings.
            courier = Courier(root, send, environment.get("CRM_alert_settings", "-"), address_digest(environment))
            review = Review(root, environment["CRM_alert_receiver"])
            repeats = agent == "webhook" and needs_repeats(environment)
            review.run(int(environment["CRM_alert_since"]), courier, repeats=repeats)
    except (DeliveryError, AddressError, ClientError, NotConnected) as error:
        print(" ".join(str(error).split()), file=sys.stderr)
        return REVIEW_FAILED
    return Exit.OK


if __name__ == "__main__":
    os.nice(NICENESS)
    sys.exit(main(sys.argv[1], os.environ))
