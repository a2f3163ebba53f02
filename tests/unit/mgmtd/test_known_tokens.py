# SPDX-License-Identifier: GPL-2.0-or-later
"""mgmtd's copy of the tokens while its node starts again."""

import asyncio

from ha.mgmtd.security import known_tokens
from ha.root import Root
from tests.unit.cib.test_web_tokens import cib, entry


def test_the_first_cib_after_a_power_loss_neither_drops_nor_revives_a_token(short_path, monkeypatch):
    known = known_tokens.KnownTokens(lambda: Root.choose(str(short_path)))

    def valid_after(generation, name):
        monkeypatch.setattr(known_tokens.CibReader, "generation", lambda _: generation)
        monkeypatch.setattr(known_tokens, "newest_xml", lambda _: cib(f"<tickets>{entry(name)}</tickets>").encode())
        asyncio.run(known.refresh())
        return [each for each in ("old", "new", "newest") if known.valid(f"hash-of-{each}")]

    assert valid_after(1, "old") == ["old"]
    assert valid_after(36, "new") == ["new"]
    assert valid_after(1, "old") == ["new"]
    assert valid_after(2, "newest") == ["newest"]
