# SPDX-License-Identifier: GPL-2.0-or-later
"""Collect one node's files for a report: configuration, logs, the CIB, scheduler inputs and the current status.

A dead worker must not block the report. So files and shared memory are read directly, and anything unavailable is noted
in the manifest.
"""

from __future__ import annotations

import os
import platform
import re
import time
from collections.abc import Callable, Iterator, Sequence
from itertools import chain
from pathlib import Path

from lxml.etree import _Element as Element
from msgspec.structs import asdict

from ha import __version__
from ha.cli.render.monitor.sections import ALL, Sections
from ha.cli.render.monitor.text_report import report
from ha.cli.render.screen import Screen
from ha.cli.render.status import status_lines
from ha.cli.render.status_style import Style
from ha.cli.report.cibs import Cibs, parsed
from ha.cli.report.settings_files import masked_corosync_conf, masked_ha_cf, masked_keys, secrets_of_stanza
from ha.client.check.examination import examine
from ha.client.errors import ClientError, SourceError
from ha.client.secrets.declared import DeclaredSecrets, declared_secrets
from ha.client.source.cib import connect
from ha.client.source.cluster_layer import is_corosync, read_ring
from ha.client.source.log_lines import own_logs
from ha.client.source.report_archive import Evidence
from ha.client.status.reading import live_status
from ha.ipc.restrictions import are_files_closed
from ha.lib import proc
from ha.lib.directives import ConfigError, decoded_with_raw_bytes
from ha.lib.escaping import printable
from ha.lib.masking import mask
from ha.lib.whole_file import exists
from ha.pe.io.saved_inputs import folder_of, newest_first
from ha.pe.model.document import CibError
from ha.pe.view import view_of
from ha.root import Root, RootError
from ha.runner.secrets import SecretError, all_secrets

MAX_LOG_BYTES = 8 * 1024 * 1024
"""Only this much of the end of each log is included. The manifest notes the truncation."""
MAX_INPUTS = 20
"""How many of the newest scheduler inputs are included. `crm_simulate` can replay them."""
MAX_FILE_BYTES = 64 * 1024 * 1024
CONFIGURATION = ("nodeinfo", "apphbd.cf", "rmd.cf", "logd.cf", "recoverymgrd.conf")
RING_TIMEOUT_MS = 500
COROSYNC_LOG = "/var/log/corosync/corosync.log"
_RELEASE = f"Heartbeat {__version__},"
_MGMTD_LINE = re.compile(r"""^((?:\S+ \S+ mgmtd\[\d+\]: |\{.{0,200}?"module": ?"mgmtd").*\n)""", re.MULTILINE)


def collect(root: Root, since_s: float, *, logs_only: bool = False, more_logs: Sequence[Path] = ()) -> Evidence:
    """Collect the report files of the node at `root`, with secrets masked.

    Logs and scheduler inputs are included if they were written after `since_s` (Unix seconds). With `logs_only`, only
    the cluster's own log is collected, which is what `ha timeline` reads.
    """
    try:
        name = root.node_name()
    except RootError:
        name = "unknown"
    found = Evidence(name)
    on_corosync = is_corosync(root)
    secrets = _keys(root, found) if not on_corosync or os.path.lexists(root.authkeys) else set()
    secrets |= (
        _masked_file(root.ha_cf, masked_ha_cf, found) if not on_corosync or os.path.lexists(root.ha_cf) else set()
    )
    secrets |= _masked_file(root.corosync_conf, masked_corosync_conf, found) if on_corosync else set()
    secrets |= _cibsecret_values(root, found) | _secrets_of_stanzas(root, found)
    cibs, metadata = Cibs(secrets), DeclaredSecrets(root)
    for file, cib in chain(_cibs(root, found), () if logs_only else _inputs(root, found, since_s)):
        if logs_only:
            cibs.learn(cib, declared_secrets(None, cib))
        else:
            found.add(file, cibs.masked(cib, metadata.of(cib)))
    secrets = cibs.secrets
    if logs_only:
        found.files = {}  # they were read for their secrets
    _logs(root, found, since_s, secrets, own_only=logs_only)
    for path in more_logs:
        _text(found, path, f"logs/extra/{path.name}", secrets)
    if logs_only:
        return found
    for file in CONFIGURATION:
        _configuration_file(found, root.config_dir / file, f"configuration/{file}", secrets)
    for stanza in sorted(root.supervisor_dir.glob("*.conf")):
        _configuration_file(found, stanza, f"configuration/supervisor.d/{stanza.name}", secrets)
    for file, produce in (("status.txt", _status), ("crm_mon.txt", _crm_mon), ("config-check.txt", _check),
                       ("machine.txt", _machine)):  # fmt: skip
        _add_output(found, file, root, produce, secrets)
    if on_corosync:
        _add_output(found, "corosync.txt", root, _ring, secrets)
        if _written_since(log := root.path(COROSYNC_LOG), since_s):
            _text(found, log, "logs/extra/corosync.log", secrets)
    return found


def mask_parameters(evidence: Sequence[Evidence], names: re.Pattern[str]) -> None:
    """Mask the values of the additional parameters that match `names`, in all files already collected."""
    _mask_again(evidence, Cibs(set(), names), DeclaredSecrets(None))


def mask_other_releases(evidence: Sequence[Evidence], root: Root) -> None:
    """Mask the files from nodes of another release again, since an earlier one recognized fewer secrets."""
    ours = _RELEASE.encode()
    others = [each for each in evidence if not each.files.get("machine.txt", ours).startswith(ours)]
    _mask_again(others, Cibs(set()), DeclaredSecrets(root))


def _mask_again(evidence: Sequence[Evidence], cibs: Cibs, metadata: DeclaredSecrets) -> None:
    for each in evidence:
        for name, data in each.files.items():
            if name.startswith(("cib", "pengine/")) and (cib := parsed(data)) is not None:
                each.files[name] = cibs.masked(cib, metadata.of(cib))
    for each in evidence:
        for name, data in each.files.items():
            if not name.startswith(("cib", "pengine/")):
                each.files[name] = _masked_log(data, cibs.secrets)


def _masked_log(data: bytes, secrets: set[str]) -> bytes:
    """Mask a log. The lines of mgmtd quote its callers, so they are not searched for the secrets."""
    pieces = _MGMTD_LINE.split(data.decode(errors="replace"))
    return "".join(mask(piece, () if n % 2 else secrets) for n, piece in enumerate(pieces)).encode()


def _logs(root: Root, found: Evidence, since_s: float, secrets: set[str], *, own_only: bool) -> None:
    """Add the cluster's log, from where ha.cf puts it, and unless `own_only` the other files in the log directory."""
    try:
        own = list(own_logs(root))
    except (ConfigError, OSError) as error:
        found.remarks.append(f"logs: {error}")
        own = []
    others = [] if own_only else [path for path in sorted(root.log_dir.glob("*")) if path not in own]
    for path in [*own, *others]:
        if path.suffix != ".gz" and _written_since(path, since_s):
            _text(found, path, f"logs/{path.name}", secrets)


def _written_since(path: Path, since_s: float) -> bool:
    """Return True if the file was modified after `since_s`. Return False if it has vanished, as rotated logs do."""
    try:
        return path.is_file() and path.stat().st_mtime >= since_s
    except OSError:
        return False


def _keys(root: Root, found: Evidence) -> set[str]:
    try:
        text, secrets = masked_keys(_decoded(root.authkeys))
    except PermissionError:  # logd collects another node's report, and rightly cannot read the keys
        found.remarks.append(f"the methods of the keys are left out, because only root may read {root.authkeys}")
        return set()
    except (OSError, ConfigError) as error:
        found.remarks.append(f"{root.authkeys}: {error}")
        return set()
    found.add("configuration/authkeys.methods", text.encode())
    return secrets


def _masked_file(path: Path, mask: Callable[[str], tuple[str, set[str]]], found: Evidence) -> set[str]:
    """Add a configuration file with its secrets masked, and return those secrets."""
    name = f"configuration/{path.name}"
    try:
        text, secrets = mask(_decoded(path))
    except (OSError, ConfigError) as error:
        found.remarks.append(f"{name}: {_reason(error)}")
        return set()
    found.add(name, text.encode())
    return secrets


def _secrets_of_stanzas(root: Root, found: Evidence) -> set[str]:
    secrets: set[str] = set()
    for stanza in sorted(root.supervisor_dir.glob("*.conf")):
        try:
            secrets |= secrets_of_stanza(_decoded(stanza))
        except (OSError, ConfigError) as error:
            found.remarks.append(f"{stanza.name}: {_reason(error)}: look for its secrets in the logs")
    return secrets


def _cibsecret_values(root: Root, found: Evidence) -> set[str]:
    """Return the values stored with `cibsecret`. They must be masked too, because an agent may have logged them."""
    try:
        return {value for _, _, value in all_secrets(root)}
    except SecretError as error:
        found.remarks.append(f"{error}: look for them in the logs before you hand them out")
        return set()


def _cibs(root: Root, found: Evidence) -> Iterator[tuple[str, Element]]:
    """Yield the live CIB and the one on disk, each with its name in the report."""
    for name in ("cib.xml", "cib-on-disk.xml"):
        try:
            data = connect(root, "report", 500).read() if name == "cib.xml" else _bytes(root.cib_dir / "cib.xml")
        except (SourceError, OSError) as error:
            found.remarks.append(f"{name}: {error}")
            continue
        if (cib := parsed(data)) is None:
            found.remarks.append(f"{name} is left out: it is not valid XML, so its secrets cannot be masked")
        else:
            yield name, cib


def _inputs(root: Root, found: Evidence, since_s: float) -> Iterator[tuple[str, Element]]:
    """Yield the newest scheduler inputs, each with its name in the report."""
    try:
        saved = newest_first(folder_of(root))
    except OSError as error:
        found.remarks.append(f"pengine: {error}")
        return
    for path in [path for path in saved[:MAX_INPUTS] if _written_since(path, since_s)]:
        try:
            cib = parsed(path.read_bytes())
        except OSError as error:
            found.remarks.append(f"pengine/{path.name}: {error.strerror}")
            continue
        if cib is not None:
            yield f"pengine/{path.name}", cib
    if len(saved) > MAX_INPUTS:
        found.remarks.append(f"only the newest {MAX_INPUTS} of {len(saved)} scheduler inputs are included")


def _bytes(path: Path) -> bytes:
    with path.open("rb") as file:
        return file.read(MAX_FILE_BYTES)


def _decoded(path: Path) -> str:
    """Return a configuration file's text, with invalid bytes replaced as in logs. Raises OSError, ConfigError."""
    text = decoded_with_raw_bytes(_bytes(path), str(path), MAX_FILE_BYTES)
    return text.encode(errors="surrogateescape").decode(errors="replace")


def _reason(error: Exception) -> str:
    return str(error.strerror if isinstance(error, OSError) else error)


def _configuration_file(found: Evidence, path: Path, name: str, secrets: set[str]) -> None:
    try:
        if exists(path):
            found.add(name, mask(_decoded(path), secrets).encode())
    except (OSError, ConfigError) as error:
        found.remarks.append(f"{name}: {_reason(error)}")


def _text(found: Evidence, path: Path, name: str, secrets: set[str]) -> None:
    try:
        with path.open("rb") as file:
            size = os.fstat(file.fileno()).st_size
            if size > MAX_LOG_BYTES:
                file.seek(size - MAX_LOG_BYTES)
                found.remarks.append(f"{name}: the last {MAX_LOG_BYTES} of {size} bytes")
            data = file.read(MAX_LOG_BYTES)
    except FileNotFoundError:
        return
    except OSError as error:
        found.remarks.append(f"{name}: {error.strerror}")
        return
    found.add(name, _masked_log(data, secrets))


def _add_output(
    found: Evidence, name: str, root: Root, produce: Callable[[Root], Iterator[str]], secrets: set[str]
) -> None:
    try:
        lines = list(produce(root))
    except (ClientError, CibError, RootError, OSError) as error:
        found.remarks.append(f"{name}: {error}")
        return
    found.add(name, (mask("\n".join(lines), secrets) + "\n").encode())


def _status(root: Root) -> Iterator[str]:
    yield from status_lines(live_status(root, connect(root, "report", 500).read()), Screen(), full=True)


def _crm_mon(root: Root) -> Iterator[str]:
    everything = Sections(ALL, Style(detail=True), timing=True)
    yield from report(view_of(connect(root, "report", 500).read(), int(time.time())), everything)


def _ring(root: Root) -> Iterator[str]:
    yield from (f"{name}: {value}" for name, value in asdict(read_ring(root, RING_TIMEOUT_MS)).items())


def _check(root: Root) -> Iterator[str]:
    for finding in examine(root):
        yield f"{finding.weight}: {finding.what}" + (f" ({finding.remedy})" if finding.remedy else "")


def _machine(root: Root) -> Iterator[str]:
    yield f"{_RELEASE} Python {platform.python_version()}, {platform.platform()}"
    yield f"root {root.prefix or '/'}, load {os.getloadavg()}, {os.cpu_count()} processors"
    yield proc.read_text(proc.PROC / "uptime").split()[0] + " s since boot"
    yield from proc.read_text(proc.PROC / "meminfo").splitlines()[:3]
    yield from _processes(is_under_acls=are_files_closed(root))


def _processes(*, is_under_acls: bool) -> Iterator[str]:
    """Yield the cluster's processes. Under ACLs a title ends after the node, because a runner's names its resource."""
    for pid in proc.pids():
        try:
            title = printable(proc.Process(pid).title().strip())
        except OSError:
            continue  # the process has exited
        if title.startswith("ha-"):
            yield f"process {pid}: {' '.join(title.split()[:2]) if is_under_acls else title}"
