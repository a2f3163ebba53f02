# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds a machine's own entry in corosync's node list, by the rules with which corosync finds it.

An entry is known by its `name` and its `ring0_addr`. The first of these rules that matches one of them decides:

1. the host name, with its whole domain and then with less and less of it;
2. the host name without its domain, against the entries without theirs;
3. an address of a network interface, or its name;
4. an entry that resolves to such an address.
"""

from __future__ import annotations

from collections.abc import Iterator

from ha.corosync.model.host import Host
from ha.corosync.model.keys import Keys, node_prefixes


def local_entry(keys: Keys, host_name: str, host: Host, *, ignores_case: bool = False) -> str | None:
    """Return `nodelist.node.N.` for the machine's entry, or None. corosync does not ignore case."""
    words = [
        (str(keys[key]).lower() if ignores_case else str(keys[key]), prefix)
        for prefix in sorted(node_prefixes(keys))
        for key in (f"{prefix}name", f"{prefix}ring0_addr")
        if key in keys
    ]
    return next(_matches(words, host_name, host), None)


def _matches(words: list[tuple[str, str]], host_name: str, host: Host) -> Iterator[str]:
    """Yield the matching entries, the best first. The rules that may need the network come last."""

    def entries(wanted: str) -> Iterator[str]:
        return (prefix for word, prefix in words if word == wanted)

    labels = host_name.split(".")
    for count in range(len(labels), 0, -1):
        yield from entries(".".join(labels[:count]))
    yield from (prefix for word, prefix in words if word.partition(".")[0] == labels[0])
    addresses = host.addresses()
    for address in addresses:
        yield from entries(str(address))
    for name in filter(None, map(host.name_of, addresses)):
        yield from entries(name)
        yield from entries(name.partition(".")[0])
    yield from (prefix for word, prefix in words if set(host.resolve(word)) & set(addresses))
