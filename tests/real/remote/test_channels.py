# SPDX-License-Identifier: GPL-2.0-or-later
"""connectd's TLS adapter, against servers on loopback."""

import contextlib
import datetime
import os
import queue
import random
import socket
import ssl
import struct
import threading

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from ha.remote.io import gnutls
from ha.remote.io.adapter import ChannelAdapter
from ha.remote.io.key import MAX_KEY_BYTES, key_path
from ha.remote.io.opening import Opening
from ha.remote.io.stream import Stream
from ha.remote.io.trial import try_connection
from ha.remote.model.channel import (
    MAX_READ_BYTES,
    MAX_UNSENT_BYTES,
    Close,
    Done,
    Failed,
    Open,
    Opened,
    Read,
    Write,
)
from ha.root import Root
from tests.real.support.psk_server import TIMEOUT_MS, Driver, PskPeer, serving, why_no_gnutls

pytestmark = pytest.mark.skipif(bool(why_no_gnutls()), reason=why_no_gnutls() or "-")

KEY = bytes(range(256)) * 16
TLS_1_2 = "NORMAL:-VERS-TLS1.3:+PSK"


@pytest.fixture
def root(short_path, monkeypatch):
    monkeypatch.delenv("PCMK_authkey_location", raising=False)
    monkeypatch.delenv("PCMK_tls_priorities", raising=False)
    root = Root(str(short_path))
    key_path(root).parent.mkdir(parents=True)
    key_path(root).write_bytes(KEY)
    return root


@pytest.fixture
def driver(root):
    driver = Driver(root)
    yield driver
    driver.close()


@pytest.fixture
def finished():
    """An event for which a server waits if it is to keep its connection open."""
    event = threading.Event()
    yield event
    event.set()


def echo(key=KEY, **options):
    return lambda connection: PskPeer(connection, key, **options).echo()


def closed_port():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return listener.getsockname()[1]


def assert_failed(outcome, cause, text):
    assert isinstance(outcome, Failed) and outcome.cause == cause and text in outcome.reason, outcome


def has_ipv6():
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        return False
    return True


@pytest.mark.parametrize("key", [b"k", b"secret\n", KEY, b"\0" * MAX_KEY_BYTES], ids=len)
@pytest.mark.parametrize("priorities", ["NORMAL:+DHE-PSK:+PSK", "NORMAL:+ECDHE-PSK", TLS_1_2])
def test_every_byte_of_the_file_is_the_key(driver, root, key, priorities):
    key_path(root).write_bytes(key)
    with serving(echo(key, priorities=priorities)) as port:
        assert driver.open(port) == Opened()
        assert driver.do(Write(1, (b"hello",))) == Done()
        assert driver.read(5) == b"hello"


@pytest.mark.parametrize(
    ("address", "host"),
    [
        ("127.0.0.1", "localhost"),
        pytest.param("::1", "::1", marks=pytest.mark.skipif(not has_ipv6(), reason="no IPv6")),
    ],
)
def test_names_and_ipv6(driver, address, host):
    with serving(echo(), address) as port:
        assert driver.open(port, host=host) == Opened()


def test_the_addresses_are_tried_in_turn(driver):
    """The first refuses, and the second drops the SYN because its backlog is full."""
    with serving(echo()) as port, socket.create_server(("127.0.0.3", port), backlog=0):
        with socket.create_connection(("127.0.0.3", port)):
            opening = Opening(driver.loop, Open(1, "host", port, 2_000), lambda each: driver.loop.finish("open", each))
            addresses = [(socket.AF_INET, (f"127.0.0.{number}", 0)) for number in (2, 3, 1)]
            opening.connect(gnutls.Session(gnutls.load(), KEY, "NORMAL"), addresses)
            stream = driver.wait("open")
        assert isinstance(stream, Stream), stream
        stream.close()


def test_each_item_is_a_record_and_close_sends_what_is_queued(driver):
    seen = queue.Queue()

    def record(connection):
        peer = PskPeer(connection, KEY)
        seen.put(peer.identity)
        seen.put(list(iter(peer.receive, b"")))

    with serving(record) as port:
        driver.open(port)
        assert seen.get(timeout=20) == b"lrmd"
        driver.do(Write(1, (b"h" * 40, b"", b"p" * 20_000)))
        driver.do(Close(1))
        assert seen.get(timeout=20) == [b"h" * 40, b"p" * 16_384, b"p" * 3_616]


def data_packets_received(connection):
    """Return tcpi_data_segs_in of the kernel's struct tcp_info."""
    return struct.unpack_from("I", connection.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 160), 152)[0]


def test_the_records_of_a_small_write_arrive_in_one_packet(driver):
    seen = queue.Queue()

    def count(connection):
        peer = PskPeer(connection, KEY)
        seen.put(data_packets_received(connection))
        records = [peer.receive(), peer.receive()]
        seen.put((records, data_packets_received(connection)))

    with serving(count) as port:
        driver.open(port)
        before = seen.get(timeout=20)
        driver.do(Write(1, (b"header", b"payload")))
        assert seen.get(timeout=20) == ([b"header", b"payload"], before + 1)


def test_more_data_than_the_sockets_hold_arrives_in_order(driver):
    data = random.Random(1).randbytes(12_000_000)
    with serving(echo()) as port:
        driver.open(port)
        driver.do(Write(1, (data[:7], data[7:9_000_000])))
        driver.do(Write(1, (data[9_000_000:],)))
        assert driver.read(len(data)) == data


@pytest.mark.parametrize("record", [b"x", b"x" * 16_384], ids=len)
def test_a_flood_on_one_channel_does_not_hold_up_another(driver, record):
    def flood(connection):
        peer = PskPeer(connection, KEY)
        while True:
            peer.send(record)

    with serving(flood) as flooding, serving(echo()) as port:
        driver.open(flooding, 1)
        driver.open(port, 2)
        for _ in range(20):
            read = driver.begin(Read(1))
            assert not driver.loop.events, "a Read that finishes at once keeps the worker from polling"
            driver.do(Write(2, (b"poke",)))
            assert driver.read(4, 2) == b"poke"
            assert len(driver.wait(read).data) <= min(MAX_READ_BYTES, 64 * len(record))


def test_data_before_the_end_is_delivered(driver):
    with serving(lambda connection: PskPeer(connection, KEY).send(b"last words")) as port:
        driver.open(port)
        assert driver.read(10) == b"last words"
        assert_failed(driver.do(Read(1)), "closed", f"127.0.0.1 port {port} closed the connection")
        assert driver.do(Write(1, (b"late",))) == driver.do(Close(1)) == Done()


def test_garbage_in_a_session_ends_it(driver, finished):
    def corrupt(connection):
        PskPeer(connection, KEY).socket.sendall(b"\x17\x03\x03\x00\x20" + bytes(32))
        finished.wait()

    with serving(corrupt) as port:
        driver.open(port)
        assert_failed(driver.do(Read(1)), "closed", "invalid TLS data")


def test_a_peer_that_does_not_read_overflows_the_queue(driver, finished):
    with serving(lambda connection: (PskPeer(connection, KEY), finished.wait())) as port:
        driver.open(port)
        read = driver.begin(Read(1))
        for _ in range(3):
            assert driver.do(Write(1, (bytes(MAX_UNSENT_BYTES // 2),))) == Done()
        assert_failed(driver.wait(read), "overflow", "is not reading")


def connected_ports():
    """Return the peers' ports of this process's sockets. The servers' threads open and close others meanwhile."""
    ports = set()
    for descriptor in os.listdir("/proc/self/fd"):
        with contextlib.suppress(OSError):  # it has been closed, or is not connected
            if os.readlink(f"/proc/self/fd/{descriptor}").startswith("socket:"):
                with socket.socket(fileno=os.dup(int(descriptor))) as copy:
                    if copy.family != socket.AF_UNIX:
                        ports.add(copy.getpeername()[1])
    return ports


def test_close_ends_a_pending_open_or_read_and_leaks_nothing(driver, finished):
    with serving(lambda _: finished.wait()) as silent, serving(echo()) as port:
        opening = driver.begin(Open(1, "127.0.0.1", silent, 20_000))
        unprepared = driver.begin(Open(2, "localhost", silent, 20_000))
        driver.do(Close(2))
        driver.open(port, 3)
        read = driver.begin(Read(3))
        deadline = driver.loop.now() + TIMEOUT_MS
        while not {silent, port} <= connected_ports():
            assert driver.loop.now() < deadline, "the first channel has not connected"
            driver.turn()
        for channel in (1, 3, 3):
            assert driver.do(Close(channel)) == Done()
        assert [driver.wait(each).cause for each in (opening, unprepared, read)] == ["closed"] * 3
        assert connected_ports().isdisjoint({silent, port})


def test_close_resets_the_connection_so_that_nothing_is_retransmitted(driver):
    closed, ending = threading.Event(), queue.Queue()

    def read_late(connection):
        PskPeer(connection, KEY)
        closed.wait()
        try:
            while connection.recv(1 << 20):
                pass
            ending.put("everything arrived")
        except ConnectionResetError:
            ending.put("reset")

    with serving(read_late) as port:
        driver.open(port)
        driver.do(Write(1, (bytes(20_000_000),)))
        driver.do(Close(1))
        closed.set()
        assert ending.get(timeout=20) == "reset"


@pytest.mark.parametrize("priorities", ["NORMAL:+DHE-PSK:+PSK", TLS_1_2])
def test_a_wrong_key(driver, priorities):
    with serving(echo(KEY[:-1] + b"!", priorities=priorities)) as port:
        assert_failed(driver.open(port), "handshake", "probably the key (authkey) differs")


def test_a_closed_port(driver):
    assert_failed(driver.open(closed_port()), "refused", "pacemaker-remoted is not running")


@pytest.mark.parametrize(
    "greeting",
    [b"SSH-2.0-OpenSSH_9.2\r\n", b"HTTP/1.1 400 Bad Request\r\n\r\n", b"\x16" + b"\xff" * 100, bytes(100)]
    + [random.Random(seed).randbytes(100) for seed in range(8)],
    ids=lambda greeting: greeting[:4].hex(),
)
def test_another_service(driver, finished, greeting):
    with serving(lambda connection: (connection.sendall(greeting), finished.wait())) as port:
        assert_failed(driver.open(port), "handshake", "does not answer with TLS")


def test_a_silent_service(driver, finished):
    with serving(lambda _: finished.wait()) as port:
        assert_failed(driver.open(port, timeout_ms=500), "timeout", "no TLS handshake")


def test_a_server_with_a_certificate_instead_of_the_key_is_rejected(driver, tmp_path):
    key, name, today = ec.generate_private_key(ec.SECP256R1()), x509.Name([]), datetime.datetime(2026, 1, 1)
    certificate = x509.CertificateBuilder(name, name, key.public_key(), 1, today, today).sign(key, hashes.SHA256())
    pem = serialization.Encoding.PEM
    secret = key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    (tmp_path / "server.pem").write_bytes(secret + certificate.public_bytes(pem))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "server.pem")
    with serving(lambda connection: context.wrap_socket(connection, server_side=True).close()) as port:
        assert_failed(driver.open(port), "handshake", f"port {port}")


@pytest.mark.parametrize(("host", "port"), [("a..b", 1), ("x" * 300, 1), ("::1", 0), ("::1", 70_000)])
def test_an_invalid_host_or_port(driver, host, port):
    assert_failed(driver.open(port, host=host), "resolve", "invalid")


@pytest.mark.parametrize(
    ("spoil", "text"),
    [
        (lambda path: None, "is missing"),
        (lambda path: path.touch(), "found none"),
        (lambda path: path.write_bytes(bytes(MAX_KEY_BYTES + 1)), "found more"),
        (os.mkfifo, "expected a regular file"),
        (lambda path: path.symlink_to(path), "symbolic links"),
    ],
)
def test_an_unusable_key_is_read_again_for_the_next_connection(driver, root, spoil, text):
    path = key_path(root)
    path.unlink()
    spoil(path)
    with serving(echo()) as port:
        outcome = driver.open(port)
        assert_failed(outcome, "key", text)
        assert str(path) in outcome.reason
        path.unlink(missing_ok=True)
        path.write_bytes(KEY)
        assert driver.open(port, 2) == Opened()


def test_pacemakers_variables(driver, tmp_path, monkeypatch):
    (tmp_path / "key").write_bytes(b"another")
    monkeypatch.setenv("PCMK_authkey_location", str(tmp_path / "key"))
    with serving(echo(b"another")) as port:
        assert driver.open(port) == Opened()
    monkeypatch.setenv("PCMK_tls_priorities", "NORMAL:-VERS-ALL:+VERS-TLS1.3")
    with serving(echo(b"another", priorities=TLS_1_2)) as port:
        assert driver.open(port, 2).cause == "handshake"
    monkeypatch.setenv("PCMK_tls_priorities", "FASTEST")
    assert_failed(driver.open(closed_port(), 3), "library", "invalid TLS priorities 'FASTEST'")


def test_a_trial_connection(root):
    with serving(echo()) as port:
        assert try_connection(root, "localhost", port, 20_000) is None
    with serving(echo(b"another")) as port:
        assert_failed(try_connection(root, "127.0.0.1", port, 20_000), "handshake", "the key (authkey) differs")


def test_a_missing_library(root):
    driver = Driver(root, ChannelAdapter("libgnutls.so.0"))
    assert_failed(driver.open(closed_port()), "library", "install libgnutls30")
    driver.close()
