# SPDX-License-Identifier: GPL-2.0-or-later
"""A webhook for the manual's examples. It prints its URL, accepts one message, refuses the next, and exits."""

from tests.real.support.receivers import Receiver, Webhook

if __name__ == "__main__":
    with Receiver("127.0.0.1", Webhook) as server:
        server.daemon_threads, server.timeout = False, 120
        server.refusals = [204, 404]
        print(f"{server.url}/hooks/abc", flush=True)
        server.handle_request()
        server.handle_request()
