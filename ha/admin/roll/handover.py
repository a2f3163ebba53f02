# SPDX-License-Identifier: GPL-2.0-or-later
"""Lets another node roll the node that runs the roll, which is about to be rebooted or upgraded.

The server on that successor prints each Event as a line of JSON, and continues if the connection is lost. It takes the
lock before its first step, while the coordinator still has it, so the lock is never free in between.

If nodes remain after the coordinator's, the successor goes on with them. When its own turn comes, it hands the roll
over in the same way, to a node that is done. That may be the first coordinator, which has given up the lock by then.
"""

from __future__ import annotations

import shlex
from collections.abc import Callable, Iterable, Sequence

import msgspec

from ha.admin import VERBS_OF_0_3_0
from ha.admin.kit.lock import ClusterLock, Holder
from ha.admin.kit.server import Reply
from ha.admin.kit.shell import REACH_TIMEOUT_S, Shell
from ha.admin.roll.job import Job
from ha.admin.roll.steps import Event
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.process.remote_shell import playground_node, remote_command_line
from ha.lib.errors import with_remedy

COMMAND = "ha cluster roll"
MAX_STEPS = 12
"""A node has fewer steps that may each take the job's timeout."""


class Request(msgspec.Struct, frozen=True):
    node: str
    job: Job
    holder: Holder | None = None
    """The coordinator's entry in the lock. Release 0.3.0 has none."""
    goes_on: bool = False
    """The successor also takes all nodes that remain. Release 0.3.0 ignores this."""


class _Rebooting(Exception):
    """The machine of this process is about to reboot."""


class Handover:
    """The side of the node that runs the roll. All methods raise ClientError."""

    def __init__(self, shell: Shell) -> None:
        self._shell = shell
        self._environment = f"unset SSH_AUTH_SOCK\n{shell.login.exports()}"
        """The successor logs in as this node does. A forwarded ssh agent would end with the connection."""

    def choose(self, candidates: Iterable[str], later: Sequence[str] = ()) -> str:
        """Return the first candidate that can reach this node, and the `later` ones, which it has to roll too."""
        own, failures = self._shell.own, []
        for node in candidates:
            ways = [(node, target) for target in (own, *later) if target != node]
            ways += [(own, node)] if node in later else []  # it will hand the roll back
            if not (failure := next(filter(None, (self._why_unreachable(*way) for way in ways)), "")):
                return node
            failures.append(failure)
        remedy = f"Another node rolls {own}, so root there must log in with ssh, without a password or an ssh agent."
        raise ClientError(Exit.UNAVAILABLE, "\n".join((*failures, "")), remedy)

    def _why_unreachable(self, source: str, target: str) -> str:
        if playground_node(self._shell.root, source, self._shell.login) is not None:
            return ""
        lines: list[str] = []
        script = self._environment + shlex.join(remote_command_line(self._shell.login, target, ["true"]))
        if (code := self._shell.stream(source, script, lines.append, REACH_TIMEOUT_S)) == 0:
            return ""
        remedy = self._shell.login.remedy(target, code, "\n".join(lines))
        return with_remedy(f"{source} cannot reach {target}: {' '.join(lines) or 'no answer'}", remedy)

    def hand_over(
        self, successor: str, job: Job, lock: ClusterLock, report: Callable[[Event], None], later: Sequence[str] = ()
    ) -> bool:
        """Follow the steps for this node and for the `later` ones.

        Return True when they are done, or False if they go on unseen, because a machine on the way is about to reboot.
        """
        own = self._shell.own
        others: list[str] = []
        replies: list[Reply] = []

        def on_line(line: str) -> None:
            try:
                message = msgspec.json.decode(line, type=dict)
                if "node" not in message:
                    replies.append(msgspec.convert(message, Reply))
                    return
                event = msgspec.convert(message, Event)
            except msgspec.MsgspecError:
                others.append(line)  # from a login script, or an error of ssh
                return
            if later:
                lock.release()
            report(event)
            if (event.kind, event.node) == ("reboot", own) and not self._shell.root.prefix:
                raise _Rebooting

        request = shlex.quote(msgspec.json.encode(Request(own, job, lock.holder, goes_on=bool(later))).decode())
        script = f"{self._environment}printf %s {request} | ha {' '.join(VERBS_OF_0_3_0['roll'])}"
        timeout_s = (1 + len(later)) * MAX_STEPS * job.timeout_s + REACH_TIMEOUT_S
        try:
            self._shell.stream(successor, script, on_line, timeout_s)
        except _Rebooting:
            return False
        if not replies:
            reason = " ".join(others).strip() or "no answer"
            raise ClientError(Exit.UNAVAILABLE, f"no result for {own} from {successor}: {reason}\n", "See ha status.")
        replies[-1].check()
        if later and replies[-1].answer is None:
            raise ClientError(Exit.ERROR, f"{successor} has an earlier release, and has stopped after {own}")
        return replies[-1].answer is not False
