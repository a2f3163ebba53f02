# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha keys rotate`, on nodes that load their key file late."""

from functools import partial
from itertools import count

import pytest

from ha.admin import keys
from ha.admin.rotation import node
from ha.admin.rotation.steps import Rotation
from ha.client.errors import ClientError
from ha.corosync.io.conf import Conf
from ha.heartbeat.msg import NodeLine, Nodes
from tests.unit.backup.machines import NAMES, FakeShell


class SlowNode(node.Node):
    """Loads a changed file when it is asked for the third time, and checks that no packet would be refused then."""

    def __init__(self, root, members):
        super().__init__(root)
        self.members, self.in_use, self.asked, self.state = members, keys.load(root), 0, "active"

    def ask_heartbeat(self):
        self.asked += keys.load(self._root) != self.in_use
        if self.asked == 3:
            self.in_use, self.asked = keys.load(self._root), 0
        used = [each.in_use for each in self.members.values()]
        assert all(sender.key(sender.signing) in receiver.keys for sender in used for receiver in used)
        lines = [NodeLine(node=name, kind="normal", state=each.state, links={}) for name, each in self.members.items()]
        numbers = tuple(key.number for key in self.in_use.keys)
        return Nodes(nodes=lines, signing_key=self.in_use.signing, accepted_keys=numbers)


@pytest.fixture
def shell(old, monkeypatch):
    monkeypatch.setattr(node, "POLL_S", 0)
    members = {}
    members.update({name: SlowNode(root, members) for name, root in old.roots.items()})
    return FakeShell(members)


def rotate(shell, method=None):
    Rotation(shell, NAMES, method).run(print)


def only_key(shell):
    (key,) = {key for each in shell.servers.values() for key in each.in_use.keys}
    return key


def test_a_rotation_can_be_interrupted_anywhere(shell):
    for at in count():
        former = only_key(shell)
        if not shell.interrupts(partial(rotate, shell), at):
            break
        rotate(shell)
        assert only_key(shell).secret != former.secret
    assert at > 20


def test_the_method_stays_unless_it_is_heartbeat_3s(shell):
    for given, expected in ((None, "chacha20-poly1305"), ("hmac-sha256", "hmac-sha256"), (None, "hmac-sha256")):
        rotate(shell, given)
        assert only_key(shell).method == expected


def test_a_rotation_that_another_has_overtaken_stops(shell):
    with pytest.raises(ClientError, match="another command"):
        Rotation(shell, NAMES, None).run(lambda _: rotate(shell))
    assert only_key(shell).number == 3


@pytest.mark.parametrize("fault", [
    lambda shell: shell.unreachable.add("n3"), lambda shell: setattr(shell.servers["n3"], "state", "dead"),
])  # fmt: skip
def test_nothing_changes_while_a_node_is_away(old, shell, fault):
    fault(shell)
    before = old.files()
    with pytest.raises(ClientError, match=r"(route to|old key:) n3"):
        rotate(shell)
    assert old.files() == before


@pytest.mark.parametrize(
    ("totem", "cause"), [("", "uses no key"), ("secauth: on\nkey: abc", "written in corosync.conf")]
)
def test_corosync_needs_a_key_file(totem, cause):
    with pytest.raises(ClientError, match=cause):
        node.require_key_reload(Conf(f"totem {{\nversion: 2\n{totem}\n}}\n", "corosync.conf"))
