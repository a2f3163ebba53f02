# SPDX-License-Identifier: GPL-2.0-or-later
"""The parsers to fuzz, by their folder in the corpus, each with the exceptions that it may raise."""

from __future__ import annotations

import base64
import contextlib
import gzip
import hashlib
import io
import tempfile
import zlib
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from ha.admin.setup import invitation
from ha.apphbd.model import notices, read_apphbd_cf, registrations, watchdog_of_ha_cf
from ha.apphbd.model.applications import ProtocolError, Requests
from ha.cib.language.refusal import Refusal
from ha.cib.model import acl_xpath
from ha.cib.model.document import Document
from ha.cib.model.query import select
from ha.cib.schema import load as load_schema
from ha.client.source import log_lines
from ha.client.source.report_archive import ArchiveError, read_archive
from ha.config.convert import corosync
from ha.config.convert.model import ConversionError
from ha.crm.core.member.agent_metadata import read_metadata
from ha.gateway.core.gatewayd import build as build_gateway
from ha.gateway.model.connections import Caller, Chunk
from ha.haresources.model.haresources import HaresourcesError
from ha.haresources.model.haresources import parse as parse_haresources
from ha.heartbeat.model import hostcache
from ha.heartbeat.model.authkeys import AuthKeysError
from ha.heartbeat.model.authkeys import parse as parse_authkeys
from ha.heartbeat.model.ha_cf import HaCfError
from ha.heartbeat.model.ha_cf_parser import parse
from ha.heartbeat.model.stream import from_fields
from ha.heartbeat.model.wire import WireError, decode_unsigned, pack, unpack
from ha.heartbeat.model.wire.line import MAX_LINE_PACKET_BYTES, Splitter
from ha.ipc import codec
from ha.ipc.frames import FrameError, FrameReader
from ha.lib.directives import ConfigError
from ha.lib.machine import Finished, Started
from ha.logd import model as logd
from ha.lrm.io.results import agent_result
from ha.lrm.model import metadata, records
from ha.pe.core.reading import read as read_for_scheduler
from ha.pe.model.document import CibError
from ha.rmd.io.gateway import SERVERS
from ha.rmd.model import read_rmd_cf, recovery
from ha.rmd.model.notify import notify_settings
from ha.rmd.model.recoverymgrd import read_recoverymgrd_conf
from ha.runner.model import End, Job
from ha.runner.spool import Spool, SpoolError
from ha.stonith.model.agent_metadata import MetadataError, parse_metadata
from ha.toolsd import request
from tests.unit.gateway.wire import new_chunk, old_chunk

CORPUS = Path(__file__).parent / "corpus"
KEYS = parse_authkeys(f"auth 1\n1 crc\n2 hmac-sha256 k\n3 chacha20-poly1305 {'5e' * 32}\n", "authkeys")
MAX_FRAME_BYTES = 4096
NOW_S = 1_700_000_000


@dataclass(frozen=True, slots=True)
class Target:
    """A parser to fuzz. `take` must return or raise one of `refusals`; anything else is a bug."""

    take: Callable[[bytes], object]
    refusals: tuple[type[Exception], ...] = ()


def corpus(name: str) -> list[bytes]:
    """Return an empty sample, and then the target's samples sorted by name."""
    return [b"", *(path.read_bytes() for path in sorted((CORPUS / name).iterdir()))]


def _text(take: Callable[[str], object]) -> Callable[[bytes], object]:
    """Adapt a parser of UTF-8 files. Other encodings are rejected before they reach it."""
    return lambda data: take(data.decode("utf-8", "replace"))


def _packet(data: bytes) -> None:
    """Parse the packet as it is, and as if its signature were valid, which random input would never achieve."""
    with contextlib.suppress(WireError):
        unpack(data, KEYS)
    fields, framing = decode_unsigned(data)
    unpack(pack(fields, KEYS, framing), KEYS)
    from_fields(fields)


def _serial_line(data: bytes) -> None:
    splitter = Splitter()
    for at in range(0, len(data), 100):
        splitter.feed(data[at : at + 100])
        assert len(splitter.buffer) <= 2 * MAX_LINE_PACKET_BYTES


def _frames(data: bytes) -> None:
    for body in FrameReader(MAX_FRAME_BYTES).feed(data):
        codec.decode(body)


def _tool_request(data: bytes) -> None:
    """Parse the request with the current version, because any other version is rejected immediately."""
    request.unpack(request.OPENING + data)


def _cib(data: bytes) -> None:
    document = Document.from_bytes(data)
    if load_schema().check(document) is None:
        read_for_scheduler(data, NOW_S)
    document.snapshot()


def _scheduler(data: bytes) -> None:
    read_for_scheduler(data, NOW_S)


def _agent_output(data: bytes) -> None:
    for agent_class in ("ocf", "lsb", "heartbeat"):
        for operation in ("monitor", "start"):
            end = End(fate="exited", code=data[0] if data else 0, stdout=data[1:], stderr=data[1:])
            assert agent_result(agent_class, operation, end).status == "done"


def _spooled_job(data: bytes) -> None:
    with tempfile.TemporaryDirectory() as folder:
        (Path(folder) / "j1.job").write_bytes(data)
        spool = Spool(Path(folder))
        assert isinstance(spool.read_job("j1"), Job)


def _environment(text: str) -> None:
    pairs = dict(line.split("=", 1) for line in text.splitlines() if "=" in line)
    recovery(pairs, "worker")
    notify_settings(pairs, "program")


def _pacemaker_request(data: bytes) -> None:
    """Serve the chunk on each socket, as it is and with a valid header, which a changed length would not have."""
    texts = data[40:].removesuffix(b"\0").decode("utf-8", "replace")
    for chunk in (data, old_chunk(texts), new_chunk(texts)):
        for server in SERVERS:
            core = build_gateway(node="n1")
            caller = Caller(connection=1, server=server, pid=1, uid=0, gid=0, program="tool")
            events = [Started("n1-1", 1), Finished("accept", caller), *[Finished("receive 1", Chunk(chunk))] * 2]
            for event in events:
                core.step(event, 0)


def _invitation(data: bytes) -> None:
    """Parse the invitation as it is, and with a valid checksum, which anyone can compute."""
    with contextlib.suppress(invitation.InvitationError):
        invitation.read_invitation(data.decode("utf-8", "replace"))
    packed = zlib.compress(data) + hashlib.sha256(data).digest()[: invitation.CHECK_BYTES]
    invitation.read_invitation(invitation.PREFIX + base64.urlsafe_b64encode(packed).decode())


def _report(data: bytes) -> None:
    """Parse the report as it is, and compressed, because corrupted gzip data rarely yields a tar archive."""
    with contextlib.suppress(ArchiveError):
        read_archive(io.BytesIO(data))
    read_archive(io.BytesIO(gzip.compress(data, 1)))


def _acl_xpath(xpath: str) -> None:
    """Check that evaluating the XPath step by step finds the same elements as libxml2."""
    root = Document.from_bytes((CORPUS / "cib" / "cluster.xml").read_bytes()).root
    assert acl_xpath.selected(root, xpath) == set(select(root, xpath))


TARGETS: dict[str, Target] = {
    "packet": Target(_packet, (WireError,)),
    "serial-line": Target(_serial_line),
    "ipc": Target(_frames, (FrameError, codec.CodecError)),
    "ipc-message": Target(codec.decode, (codec.CodecError,)),
    "tool-request": Target(_tool_request, (request.RequestError,)),
    "pacemaker-ipc": Target(_pacemaker_request),
    "apphb": Target(lambda data: Requests().feed(data), (ProtocolError,)),
    "notify": Target(lambda data: notices.parse(data, "program", 1), (notices.NoticeError,)),
    "applications": Target(registrations.decode, (registrations.RegistrationsError,)),
    "lrm-record": Target(lambda data: records.decode(data, records.ResourceRecord), (records.RecordError,)),
    "lrm-ticket": Target(lambda data: records.decode(data, records.Ticket), (records.RecordError,)),
    "spooled-job": Target(_spooled_job, (SpoolError,)),
    "log-line": Target(log_lines.parse),
    "cib": Target(_cib, (Refusal, CibError)),
    "scheduler": Target(_scheduler, (CibError,)),
    "ha.cf": Target(_text(lambda text: parse(text, "ha.cf")), (HaCfError,)),
    "authkeys": Target(_text(lambda text: parse_authkeys(text, "authkeys")), (AuthKeysError,)),
    "haresources": Target(_text(lambda text: parse_haresources(text, "haresources")), (HaresourcesError,)),
    "rmd.cf": Target(_text(lambda text: read_rmd_cf(text, "rmd.cf")), (ConfigError,)),
    "apphbd.cf": Target(_text(lambda text: read_apphbd_cf(text, "apphbd.cf")), (ConfigError,)),
    "watchdog": Target(_text(lambda text: watchdog_of_ha_cf(text, "ha.cf")), (ConfigError,)),
    "logd.cf": Target(_text(lambda text: logd.read_logd_cf(text, "logd.cf", logd.Settings())), (logd.ConfigError,)),
    "recoverymgrd.conf": Target(_text(lambda text: read_recoverymgrd_conf(text, "r")), (ConfigError,)),
    "stanza": Target(_text(_environment), (ConfigError,)),
    "acl-xpath": Target(_text(_acl_xpath), (Refusal,)),
    "corosync.conf": Target(_text(lambda text: corosync.convert(("corosync.conf", text))), (ConversionError,)),
    "invitation": Target(_invitation, (invitation.InvitationError,)),
    "hostcache": Target(hostcache.decode, (ValueError,)),
    "report": Target(_report, (ArchiveError,)),
    "agent-output": Target(_agent_output),
    "agent-metadata": Target(_text(read_metadata)),
    "fence-metadata": Target(parse_metadata, (MetadataError,)),
    "lsb-header": Target(_text(lambda text: metadata.lsb_metadata("agent", text))),
}
