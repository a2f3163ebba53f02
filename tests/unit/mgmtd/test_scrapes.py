# SPDX-License-Identifier: GPL-2.0-or-later
"""Overlapping scrapes share one collection."""

import asyncio
import itertools

import pytest

from ha.client.metrics.family import Family
from ha.client.metrics.reading import Metrics
from ha.mgmtd.routes.metrics import Scrapes


def counting(*, failing=(), warnings=()):
    """Return scrapes whose text has the number of their collection."""
    numbers = itertools.count(1)

    def collect():
        number = next(numbers)
        if number in failing:
            raise OSError("too many open files")
        family = Family("ha_collection", "The number of the collection.")
        family.add(number)
        return Metrics((family,), warnings)

    return Scrapes(collect)


def test_a_flood_is_one_collection_and_a_later_scrape_is_a_new_one():
    async def scrape():
        scrapes = counting()
        (text,) = set(await asyncio.gather(*(scrapes.text("prometheus") for _ in range(500))))
        assert b"\nha_collection 1\n" in text
        assert b"\nha_collection 2\n" in await scrapes.text("prometheus")

    asyncio.run(scrape())


def test_a_client_that_disconnects_does_not_cancel_the_others():
    async def scrape():
        scrapes = counting()
        first, second = (asyncio.create_task(scrapes.text("openmetrics")) for _ in range(2))
        await asyncio.sleep(0)
        first.cancel()
        assert b"\nha_collection 1\n" in await second

    asyncio.run(scrape())


def test_a_failed_collection_is_not_kept_and_a_lasting_warning_is_logged_once(caplog):
    async def scrape():
        scrapes = counting(failing=(1,), warnings=("no log",))
        with pytest.raises(OSError, match="too many"):
            await scrapes.text("prometheus")
        assert b"\nha_collection 2\n" in await scrapes.text("prometheus")
        await scrapes.text("prometheus")

    asyncio.run(scrape())
    assert caplog.messages == ["no log"]
