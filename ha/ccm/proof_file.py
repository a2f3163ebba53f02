# SPDX-License-Identifier: GPL-2.0-or-later
"""The file that stores the tie-breaker's test result for ccm and `ha status`, and the remedies for a failed test."""

from __future__ import annotations

from pathlib import Path

import msgspec

from ha.ccm.model.proof import Proof
from ha.heartbeat.model.tie_breaker import TieBreakerConfig
from ha.lib import whole_file

_REMEDIES = {
    "lease": "mount a share that has hard links, let hacluster write there, then once: touch {target}/tie-breaker",
    "http": "the server must allow GET and conditional PUT on the object and on OBJECT.trial-*",
    "s3": "check the bucket, the region, the clock and the credentials, which hacluster must be able to read; "
    "they must allow the object, OBJECT.trial-* and s3:ListBucket (docs/reference/ha.cf.md)",
    "etcd": "check the endpoints, the certificates and the credentials, which hacluster must be able to read; "
    "they must allow the key as a prefix (docs/reference/ha.cf.md)",
}


def load(path: Path) -> Proof | None:
    """Return the stored proof; None if there is none. Raises OSError, also for a damaged file."""
    try:
        return msgspec.json.decode(path.read_bytes(), type=Proof)
    except FileNotFoundError:
        return None
    except (msgspec.MsgspecError, UnicodeDecodeError) as error:
        raise OSError(f"the file is damaged: {error}") from error


def save(path: Path, proof: Proof) -> None:
    """Store the proof durably. Raises OSError."""
    path.parent.mkdir(mode=0o750, parents=True, exist_ok=True)
    whole_file.replace(path, msgspec.json.encode(proof), mode=0o640)


def remedy(proof: Proof, config: TieBreakerConfig, path: Path) -> str:
    """Return what an operator should do about the proof's trouble. `path` is that of the stored proof."""
    if proof.verdict != "unsafe":
        return _REMEDIES[config.kind].format(target=config.target)
    advice = "use a server with atomic conditional writes, such as etcd (docs/reference/ha.cf.md)"
    if config.kind == "etcd":
        advice = "list only members of one etcd cluster"
    return f"{advice}; after a repair at the same address, run on each node: rm -f {path}"
