# SPDX-License-Identifier: GPL-2.0-or-later
"""usage: wait.py SECONDS [NODE...]

Waits until the cluster has quorum and a DC, and the nodes are online. Without a node, waits until the cluster is idle,
and fails if an error keeps a resource from running. Prints the cluster's problems as JSON.
"""

from __future__ import annotations

import json
import subprocess
import sys
import time
from typing import Any

POLL_S = 1


def obstacle(status: dict[str, Any], nodes: list[str]) -> str:
    """Return what is still awaited, or ""."""
    if "error" in status:
        return status["error"]["text"]
    online = {node["name"] for node in status["nodes"] if node["state"] in ("online", "standby", "maintenance")}
    if missing := sorted(set(nodes) - online):
        return f"not online: {', '.join(missing)}. Check that UDP port 694, or 5405 for corosync, is open"
    if not status["quorum"] or not status["dc"]:
        return "the cluster has no quorum or no DC"
    is_busy = status["planned"] or status["actions"] or status["waiting"]
    return "the cluster is still busy" if is_busy and not nodes else ""


def main(seconds: int, nodes: list[str]) -> None:
    deadline = time.monotonic() + seconds
    while True:
        done = subprocess.run(["ha", "status", "--output-as", "json"], capture_output=True, check=False)
        status = json.loads(done.stdout)
        problems = [f"{each['severity']}: {each['text']} ({each['remedy']})" for each in status.get("problems", [])]
        if not (awaited := obstacle(status, nodes)):
            break
        if time.monotonic() > deadline:
            sys.exit("\n".join([f"timeout after {seconds} s: {awaited}", *problems]))
        time.sleep(POLL_S)
    down = [each["id"] for each in status["resources"] if each["wanted"] and not each["running"]]
    if down and not nodes and any(each["severity"] == "error" for each in status["problems"]):
        sys.exit("\n".join([f"the file is applied, but these resources do not run: {', '.join(down)}", *problems]))
    print(json.dumps({"problems": problems}))


if __name__ == "__main__":
    main(int(sys.argv[1]), sys.argv[2:])
