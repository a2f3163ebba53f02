# SPDX-License-Identifier: GPL-2.0-or-later
"""A simulated pacemaker-remoted, which speaks the real frames and XML.

* A new connection does not end an older one. The older client gets `lrmd_rsc_new_client`, and is still served.
* Tools on the host use the newest client. The only simulated tool is attrd_updater.
* On SIGTERM the daemon asks the cluster to stop its resources, and exits when its last client has gone.

Not simulated: alerts, `lrmd_check`, and `lrmd_rsc_info`. Source: daemons/execd of Pacemaker 2.1.5.
"""

from __future__ import annotations

import errno
from collections.abc import Mapping

from lxml import etree

from ha.remote.model import frames
from ha.sim.agenda import SECOND, Ticket
from ha.sim.agents import AgentCall, call_of
from ha.sim.environment import Environment
from ha.sim.host import Host
from ha.sim.remote.executor import Command, Executor, Registration, Result
from ha.sim.remote.tcp import Socket

NOTIFY_REQUESTER_ONLY, DROP_RECURRING, NOTIFY_CHANGES_ONLY = 0x2, 0x3, 0x4
"""The values of `lrmd_callopt`."""

WAITS_FOR_RESPONSE = 0x200
"""A flag in a tool's request."""

SHUTDOWN_ACK_US = 20 * SECOND
"""The daemon exits if its shutdown request is not acknowledged in this time."""

META = "CRM_meta_"


class Client:
    def __init__(self, socket: Socket) -> None:
        self.socket = socket
        self.decoder = frames.Decoder()
        self.is_registered = False
        self._frames = 0

    def send(self, element: etree._Element, kind: str, message_id: str = "0") -> None:
        element.set("lrmd_remote_msg_id", message_id)
        element.set("lrmd_remote_msg_type", kind)
        self._frames += 1
        self.socket.write(b"".join(frames.encode(etree.tostring(element), self._frames)))


class Daemon:
    """One process of pacemaker-remoted. Resources outlive it; its registrations and operations do not."""

    def __init__(self, env: Environment, host: Host) -> None:
        self.is_alive = True
        self.is_frozen = False
        self.is_shutting_down = False
        self.clients: list[Client] = []
        self.executor = Executor(env.agenda, host.agents, self._on_result)
        self.pokes = 0
        self._env = env
        self._host = host
        self._call_id = 0
        self._requesters: dict[int, Client] = {}
        """By call id, for the commands whose result goes to no other client."""
        self._unreported: list[tuple[Command, Result]] = []
        self._tools: dict[str, Client] = {}
        """The sessions of tools that wait for a response."""
        self._exit_timer: Ticket | None = None

    # Signals ---------------------------------------------------------------------------------------------------------

    def kill(self) -> None:
        self.is_alive = False
        self.executor.kill()
        for client in self.clients:
            client.socket.close()
        self.clients.clear()

    def stop(self) -> None:
        """Handle SIGTERM."""
        provider = self._provider()
        if provider is None:
            self._exit()
        elif not self.is_shutting_down:
            self.is_shutting_down = True
            provider.send(_proxy_message("shutdown_req", "0"), "notify")
            self._exit_timer = self._env.agenda.after(SHUTDOWN_ACK_US, self._exit)

    def freeze(self) -> None:
        self.is_frozen = True
        self.work()

    def thaw(self) -> None:
        self.is_frozen = False
        self.work()

    def _exit(self) -> None:
        if self.is_alive:
            self._env.log(self._host.name, "remoted", "exits")
            self.kill()

    # Connections -----------------------------------------------------------------------------------------------------

    def accept(self, socket: Socket) -> None:
        """Take a connection whose TLS handshake is complete."""
        self._env.log(self._host.name, "info", f"remoted accepts a connection from {socket.peer.computer.name}")
        self._notify(self.clients, "lrmd_rsc_new_client", {})
        self.clients.append(Client(socket))
        socket.on_readable = self.work

    def work(self) -> None:
        """Handle all results and requests that wait, unless the daemon or its host is frozen."""
        self.executor.is_held = self.is_frozen or self._host.paused
        if self.executor.is_held or not self.is_alive:
            return
        while self._unreported:
            self._on_result(*self._unreported.pop(0))
        self.executor.start_agents()
        for client in list(self.clients):
            for payload in client.decoder.feed(client.socket.read()):
                self._on_request(client, etree.fromstring(payload))
            if client.socket.has_ended and self.is_alive:
                self._drop(client)

    def _drop(self, client: Client) -> None:
        self._env.log(self._host.name, "info", f"remoted loses a connection from {client.socket.peer.computer.name}")
        client.socket.close()
        self.clients.remove(client)
        if not self.clients:
            self.executor.on_last_client_gone()
        if self.is_shutting_down and self._provider() is None:
            self._exit()

    def _notify(self, clients: list[Client], operation: str, fields: Mapping[str, object]) -> None:
        for client in clients:
            if client.is_registered:
                client.send(_element("lrmd_notify", {**fields, "op": operation}), "notify")

    # Requests --------------------------------------------------------------------------------------------------------

    def _on_request(self, client: Client, request: etree._Element) -> None:
        self._call_id += 1
        operation = request.attrib["lrmd_op"]
        if operation == "lrmd_check":
            return
        rc = self._serve(client, request)
        fields: dict[str, object] = {"rc": rc, "callid": self._call_id}
        version = {"op": operation, "protocol_version": "1.1"} if operation == "register" else {}
        reply = _element("lrmd_reply", {**fields, **version})
        for resource_id, action, interval_ms in self.executor.recurring if operation == "lrmd_get_recurring" else ():
            reply.append(_element("lrmd_rsc", {"rsc_id": resource_id}))
            reply[-1].append(_element("lrmd_rsc_op", {"rsc_action": action, "rsc_interval": interval_ms}))
        client.send(reply, "reply", str(request.attrib["lrmd_remote_msg_id"]))
        if operation in ("lrmd_rsc_register", "lrmd_rsc_unregister", "lrmd_rsc_poke"):
            self._notify(self.clients, str(operation), fields)

    def _serve(self, client: Client, request: etree._Element) -> int:
        """Carry out a request, and return the `lrmd_rc` of its reply."""
        operation, arguments = request.get("lrmd_op"), request.find("lrmd_calldata/lrmd_rsc")
        if operation == "register":
            client.is_registered = True
        elif operation == "ipc_fwd":
            self._on_forwarded(client, request)
        elif operation == "lrmd_rsc_poke":
            self.pokes += 1
        elif operation != "lrmd_get_recurring":
            assert arguments is not None, f"{operation} has no arguments"
            return self._serve_resource(client, str(operation), int(request.get("lrmd_callopt", "0")), arguments)
        return 0

    def _serve_resource(self, client: Client, operation: str, options: int, arguments: etree._Element) -> int:
        def text(name: str) -> str:
            return arguments.get(f"lrmd_{name}", "")

        match operation:
            case "lrmd_rsc_register":
                agent = (text("class"), text("provider"), text("type"))
                registration = Registration(agent, drops_recurring=options & DROP_RECURRING == DROP_RECURRING)
                return self.executor.register(text("rsc_id"), registration)
            case "lrmd_rsc_unregister":
                return self.executor.unregister(text("rsc_id"))
            case "lrmd_rsc_cancel":
                return self.executor.cancel(text("rsc_id"), text("rsc_action"), int(text("rsc_interval")))
            case "lrmd_rsc_exec":
                if options & NOTIFY_REQUESTER_ONLY:
                    self._requesters[self._call_id] = client
                changes_only = bool(options & NOTIFY_CHANGES_ONLY)
                command = Command(_call_in(arguments), self._call_id, text("rsc_userdata_str"), changes_only)
                return self.executor.execute(command)
        return -errno.EOPNOTSUPP

    def _on_result(self, command: Command, result: Result) -> None:
        if self.executor.is_held:
            self._unreported.append((command, result))
            return
        call, requester = command.call, self._requesters.get(command.call_id)
        fields = {
            "timeout": call.timeout_ms, "rsc_interval": call.interval_ms, "exec_rc": result.rc,
            "exec_op_status": result.status, "callid": command.call_id, "exec_time": result.exec_ms, "queue_time": 0,
            "rsc_id": call.resource_id, "rsc_action": call.operation, "rsc_userdata_str": command.user_data,
            **({"rsc_exit_reason": result.reason} if result.reason else {}),
        }  # fmt: skip
        self._notify([client for client in self.clients if requester in (None, client)], "lrmd_rsc_exec", fields)

    # The proxy -------------------------------------------------------------------------------------------------------

    def _provider(self) -> Client | None:
        return next((client for client in reversed(self.clients) if client.is_registered), None)

    def update_attribute(self, name: str, value: str) -> bool:
        """Send the request of `attrd_updater --update`. Return False if no cluster node is connected."""
        provider = self._provider()
        if provider is None:
            return False
        session = f"tool-{self._env.next_serial()}"
        self._tools[session] = provider
        provider.send(_proxy_message("new", session, ipc_server="attrd"), "notify")
        request = _proxy_message("request", session, ipc_user="root", ipc_msg_id=1, ipc_msg_flags=WAITS_FOR_RESPONSE)
        update = {"t": "attrd", "task": "update", "attr_name": name, "attr_value": value}
        etree.SubElement(etree.SubElement(request, "lrmd_ipc_msg"), "create_attrd_op", update)
        provider.send(request, "notify")
        return True

    def _on_forwarded(self, client: Client, message: etree._Element) -> None:
        operation, session = message.get("lrmd_ipc_op"), message.get("lrmd_ipc_session", "")
        if operation not in ("shutdown_ack", "shutdown_nack"):
            self._tools.pop(session, client).send(_proxy_message("destroy", session), "notify")
        elif self._exit_timer is not None:
            self._exit_timer.cancel()
            self._exit_timer = self._env.agenda.after(0, self._exit) if operation == "shutdown_nack" else None


def _element(tag: str, fields: Mapping[str, object]) -> etree._Element:
    return etree.Element(tag, {f"lrmd_{name}": str(value) for name, value in fields.items()})


def _proxy_message(operation: str, session: str, **fields: object) -> etree._Element:
    return _element("lrmd_ipc_proxy", {"ipc_op": operation, "ipc_session": session, **fields})


def _call_in(arguments: etree._Element) -> AgentCall:
    """Return the agent call that the arguments of an lrmd_rsc_exec describe."""
    parameters = [(str(name), str(value)) for each in arguments.iterfind("attributes") for name, value in each.items()]
    meta = {name.removeprefix(META): value for name, value in parameters if name.startswith(META)}
    interval_ms, timeout_ms = int(arguments.attrib["lrmd_rsc_interval"]), int(arguments.attrib["lrmd_timeout"])
    return call_of(
        arguments.get("lrmd_rsc_id", ""), arguments.get("lrmd_rsc_action", ""), interval_ms, timeout_ms, meta
    )
