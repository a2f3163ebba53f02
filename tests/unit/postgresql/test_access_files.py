# SPDX-License-Identifier: GPL-2.0-or-later
"""pg_hba.conf is read as the server reads it."""

import pytest

from ha.lib.errors import Error
from ha.postgresql.access_files import read_entries


def entries(folder, text):
    (folder / "pg_hba.conf").write_text(text)
    return [each.text for each in read_entries(folder / "pg_hba.conf")]


@pytest.mark.parametrize(
    "text",
    [
        "# why\n\nhost\ta,b   shop all md5# for the shop",
        "host a, b shop \\\r\n  all md5\r\n",
        'host "a",b "shop" all md5\n',
    ],
)
def test_spelling_does_not_count(tmp_path, text):
    assert entries(tmp_path, text) == ["host a,b shop all md5"]


def test_quotes_keep_a_keyword_a_name_and_a_hash_a_character(tmp_path):
    rule = 'host "all" all all ldap ldapbindpasswd="a #b"'
    assert entries(tmp_path, f"{rule} # c") == [rule]


def test_included_files_count_in_their_place(tmp_path):
    (tmp_path / "more").mkdir()
    files = {"more/2.conf": "two", "more/1.conf": "\none @../users", "more/1.bak": "x", "more/.3.conf": "x"}
    for name, text in (files | {"users": "bob, # and\nann", "last": "three"}).items():
        (tmp_path / name).write_text(text)
    text = 'include_dir more\ninclude_if_exists none\ninclude "last"\nfour'
    assert entries(tmp_path, text) == ["one ann,bob", "two", "three", "four"]
    assert next(read_entries(tmp_path / "pg_hba.conf")).place == f"{tmp_path}/more/1.conf:2"


def test_a_file_that_includes_itself_is_an_error(tmp_path):
    with pytest.raises(Error, match="more than 10 files"):
        entries(tmp_path, "include pg_hba.conf")
