# SPDX-License-Identifier: GPL-2.0-or-later
"""The certificate in effect. Each new connection gets the newest pair of files that was valid."""

from __future__ import annotations

import contextlib
import datetime
import logging
import ssl
import threading
from collections.abc import Iterator
from pathlib import Path

from cryptography import x509
from watchdog.events import FileSystemEvent, FileSystemEventHandler
from watchdog.observers import Observer

from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.mgmtd.security.certificate_files import CertificateFiles
from ha.mgmtd.security.certificates import expiry_of, names_in

log = logging.getLogger(__name__)

MAX_FILE_BYTES = 1024 * 1024
SETTLE_S = 0.2
"""Certificate and key are replaced one after the other."""
RECHECK_S = 3
"""For changes that the watched folders do not report, as when a link now leads into another folder."""


class Tls:
    def __init__(self, files: CertificateFiles) -> None:
        """Raises ClientError if the files cannot be used."""
        self._files = files
        self._seen = self._contents()
        self.context, certificate = self._load()
        self.names = names_in(certificate)
        if _is_expired(certificate):
            log.warning("%s has expired, so clients will reject it; run: ha web certificate --force", files.certificate)

    def reload(self) -> None:
        """Use the files if they have changed and are valid."""
        contents = self._contents()
        if contents == self._seen:
            return
        self._seen = contents
        try:
            context, certificate = self._load()
        except ClientError as error:
            log.error("%s; the previous certificate stays in use", error)
            return
        if _is_expired(certificate):
            log.error("%s has expired; the previous certificate stays in use", self._files.certificate)
            return
        self.context, self.names = context, names_in(certificate)
        log.info("using the new certificate in %s", self._files.certificate)

    def _contents(self) -> list[bytes | None]:
        found: list[bytes | None] = []
        for path in self._files:
            try:
                found.append(_read(path))
            except OSError:
                found.append(None)  # `_load` reports the cause
        return found

    def _load(self) -> tuple[ssl.SSLContext, x509.Certificate]:
        certificate_file, key_file = self._files
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.minimum_version = ssl.TLSVersion.TLSv1_2
        try:
            text = _read(certificate_file)
            _read(key_file)  # OpenSSL would not name the file that it cannot open
            certificate = x509.load_pem_x509_certificate(text.removeprefix(b"\xef\xbb\xbf"))
            names_in(certificate)  # extensions are parsed late
            context.load_cert_chain(certificate_file, key_file, password=lambda: b"")
        except ssl.SSLError as error:
            problem = f"{key_file} is not the unencrypted PEM key of {certificate_file} ({error.reason or 'invalid'})"
        except OSError as error:
            problem = f"cannot read {error.filename or certificate_file} as mgmtd's user: {error.strerror}"
        except (ValueError, x509.InvalidVersion, x509.DuplicateExtension):
            problem = f"{certificate_file} is not a valid PEM certificate"
        else:
            return context, certificate
        raise ClientError(Exit.CONFIGURATION, problem)

    @contextlib.contextmanager
    def following(self) -> Iterator[None]:
        """Reload the files whenever they change."""
        changed, stopped = threading.Event(), threading.Event()

        def follow() -> None:
            while not stopped.wait(SETTLE_S):
                changed.clear()
                self.reload()
                changed.wait(RECHECK_S)

        observer = Observer()
        observer.start()
        for folder in {place.parent for path in self._files for place in (path, path.resolve())}:
            try:
                observer.schedule(_OnChange(changed), str(folder))
            except OSError as error:
                log.warning("cannot watch %s (%s); checking it every %d s", folder, error.strerror, RECHECK_S)
        threading.Thread(target=follow, name="certificate", daemon=True).start()
        try:
            yield
        finally:
            stopped.set()
            changed.set()
            observer.stop()


class _OnChange(FileSystemEventHandler):
    def __init__(self, changed: threading.Event) -> None:
        self._changed = changed

    def on_any_event(self, event: FileSystemEvent) -> None:
        if event.event_type in ("created", "modified", "moved", "deleted"):
            self._changed.set()


def _read(path: Path) -> bytes:
    with path.open("rb") as file:
        return file.read(MAX_FILE_BYTES)


def _is_expired(certificate: x509.Certificate) -> bool:
    return expiry_of(certificate) < datetime.datetime.now(datetime.UTC)
