# SPDX-License-Identifier: GPL-2.0-or-later
"""CIBs of any size for three nodes with fencing, in several shapes. The primitives are r0, r1 and so on."""

from __future__ import annotations

from ha.client.forecast.baseline import Baseline, settle
from ha.client.forecast.settings import read_settings
from ha.pe.io.collector import paused_collector
from tests.unit.pe.small_cib import NOW, cib, primitive

NODES = ("n1", "n2", "n3")
_DEVICE = (
    '<primitive id="power" class="stonith" type="fence_playground"><instance_attributes id="power-p">'
    '<nvpair id="power-hosts" name="pcmk_host_list" value="n1 n2 n3"/></instance_attributes></primitive>'
)


def _meta(id, values):
    pairs = "".join(f'<nvpair id="{id}-{name}" name="{name}" value="{value}"/>' for name, value in values.items())
    return f'<meta_attributes id="{id}-meta">{pairs}</meta_attributes>'


def _depends(name, other):
    return (
        f'<rsc_colocation id="{name}-with" rsc="{name}" with-rsc="{other}" score="INFINITY"/>'
        f'<rsc_order id="{name}-after" first="{other}" then="{name}"/>'
    )


def _location(name, number, score):
    node = NODES[number % len(NODES)]
    return f'<rsc_location id="{name}-on-{node}" rsc="{name}" node="{node}" score="{score}"/>'


def plain(size):
    """A shape yields pairs of resources and constraints, as XML."""
    for n in range(size):
        yield primitive(f"r{n}"), ""


def services(size):
    """Groups of three with a preferred node, and pairs that are colocated and ordered."""
    for n in range(0, size, 5):
        members = "".join(primitive(f"r{n + k}") for k in range(3))
        yield f'<group id="g{n}">{members}</group>', _location(f"g{n}", n, 50)
        yield primitive(f"r{n + 3}") + primitive(f"r{n + 4}"), _depends(f"r{n + 4}", f"r{n + 3}")


def pinned(size):
    """Each primitive is banned from all nodes but one."""
    for n in range(size):
        yield primitive(f"r{n}"), "".join(_location(f"r{n}", n + k, "-INFINITY") for k in (1, 2))


def promotable(size):
    """Clones with `size` instances in all."""
    for n in range(size // len(NODES)):
        yield f'<clone id="c{n}">{_meta(f"c{n}", {"promotable": "true"})}{primitive(f"r{n}")}</clone>', ""


def on_storage(size):
    """All primitives depend on one clone."""
    yield f'<clone id="storage">{primitive("disk")}</clone>', ""
    for n in range(size):
        yield primitive(f"r{n}"), _depends(f"r{n}", "storage")


def stopped(shape, size, stickiness=100) -> bytes:
    """Return a CIB in which nothing has been probed or started."""
    resources, constraints = map("".join, zip(*shape(size), strict=True))
    text = cib(nodes=NODES, options={"stonith-enabled": "true"}, resources=_DEVICE + resources, constraints=constraints)
    defaults = f"<rsc_defaults>{_meta('defaults', {'resource-stickiness': stickiness})}</rsc_defaults>"
    text = text.replace(b"</configuration>", f"{defaults}</configuration>".encode())
    return text.replace(b"<cib ", b'<cib admin_epoch="0" epoch="1" num_updates="0" ')


def settled(text: bytes) -> Baseline:
    """Return the cluster once it has started everything."""
    with paused_collector():
        return settle(text, read_settings(None, NODES)[0], NOW)
