# SPDX-License-Identifier: GPL-2.0-or-later
"""ccm's I/O: access to the register of a tie-breaker.

register                 the interface
folder, http, s3, etcd   its implementations; `transport` and `credentials` serve the last three
race                     the test that a register's compare-and-swap is atomic
prover                   runs that test in a running node, and remembers the result
adapter                  serves ccm's requests, once the register is proven
"""

from __future__ import annotations

from ha.ccm.io.adapter import RegisterAdapter
from ha.ccm.io.etcd import EtcdRegister
from ha.ccm.io.folder import FolderRegister
from ha.ccm.io.http import HttpRegister
from ha.ccm.io.register import Register
from ha.ccm.io.s3 import s3_register
from ha.ccm.io.transport import Tls
from ha.heartbeat.model.tie_breaker import TieBreakerConfig
from ha.root import Root
from ha.shell import Adapter


def register_of(config: TieBreakerConfig) -> Register | None:
    """Return the register that the configuration names, or None for a ping node, which heartbeat monitors."""
    tls = Tls(config.ca, config.cert, config.cert_key)
    match config.kind:
        case "ping":
            return None
        case "lease":
            return FolderRegister(config.target)
        case "http":
            return HttpRegister(config.target, config.timeout_ms, tls)
        case "s3":
            return s3_register(
                config.target, config.timeout_ms, tls, region=config.region, credentials=config.credentials
            )
        case "etcd":
            return EtcdRegister(config.target.split(","), config.key, config.timeout_ms, tls, config.credentials)


def for_tie_breaker(root: Root, config: TieBreakerConfig) -> list[Adapter]:
    """Return the adapter that executes ReadRegister and WriteRegister, or an empty list for a ping node."""
    register = register_of(config)
    return [] if register is None else [RegisterAdapter(register, config, root.tie_breaker_proof)]


__all__ = ["FolderRegister", "HttpRegister", "RegisterAdapter", "for_tie_breaker", "register_of"]
