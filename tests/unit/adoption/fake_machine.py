# SPDX-License-Identifier: GPL-2.0-or-later
"""A machine with real files in a root directory and a fake systemd, on which the real node side of a move runs."""

from ha.admin import command_names
from ha.admin.adoption import node
from ha.cib.io.pacemaker_folder import FOLDER
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.root import Root
from tests.unit.fake_clock import FakeClock

CRM_MON = f"{command_names.SBIN}/crm_mon"


class FakeMachine:
    def __init__(self, folder, running="Pacemaker"):
        self.root, self.clock = Root(str(folder)), FakeClock()
        self.cib_xml = self.root.path(FOLDER) / "cib.xml"
        for each in (self.cib_xml.parent, self.root.path("/run/systemd/system")):
            each.mkdir(parents=True)
        self.write(CRM_MON, "Pacemaker's")
        self.running = running
        self.is_started_by_hand = self.is_stopping = self.cannot_start = self.is_retrying = self.has_wrong_key = False
        self.enabled, self.tried = {"pacemaker.service"}, []
        self.drop_ins = {}
        """As systemd has loaded them."""

    def write(self, path, text):
        (file := self.root.path(path)).parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
        return file

    def answer(self, data):
        return node.Node(self.root, self).answer(data)

    @property
    def provider(self):
        """The manager that has the command names, and that pacemaker.service would start."""
        return "Heartbeat" if self.root.path(CRM_MON).is_symlink() else "Pacemaker"

    # What the node side uses

    def require_own(self):
        """The root directory stands for the whole machine."""

    def manager(self):
        return self.running

    def query(self, manager):
        assert manager == self.running
        return self.cib_xml.read_bytes()

    def is_enabled(self, unit):
        return unit in self.enabled

    def stop_heartbeat(self):
        assert self.running == "Heartbeat" and self.is_started_by_hand
        self.running = None

    def check_connection(self, connection):
        self.tried.append(connection.id)
        if self.has_wrong_key:
            raise ClientError(Exit.UNAVAILABLE, f"cannot connect to the remote node {connection.id}")

    def systemctl(self, verb, *units, timeout_s=node.TIMEOUT_S):
        assert timeout_s is None or verb not in ("start", "stop"), "a manager may take any time"
        match verb:
            case "list-jobs":
                return "7 pacemaker.service stop running\n" if self.is_stopping else ""
            case "start" if self.cannot_start:
                self.is_retrying = True
                raise ClientError(Exit.ERROR, "'systemctl start' failed")
            case "start":
                self.running = self.running or self.provider
            case "stop":
                self.is_retrying = False
                unit = "heartbeat.service" if self.provider != self.running else "pacemaker.service"
                if unit in units and not self.is_started_by_hand:
                    self.running = None
            case "enable":
                self.enabled.update(units)
            case "disable":
                self.enabled.difference_update(units)
                assert self.enabled, "after an interruption here, no manager would start at boot"
            case _:
                assert verb == "daemon-reload"
                files = self.root.path("/run/systemd/system").glob("*.d/*.conf")
                self.drop_ins = {f"{each.parent.name}/{each.stem}": each.read_text() for each in files}
        return ""
