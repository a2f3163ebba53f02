# SPDX-License-Identifier: GPL-2.0-or-later
"""An error's remedy is a field, which stays with it on its way to the operator."""

import pickle

import pytest

from ha.cib.language.parse import parse as parse_xml
from ha.cib.language.refusal import Refusal
from ha.client.errors import ClientError, SourceError, caused_by
from ha.config.form.mistakes import FormError, Mistake, Place
from ha.heartbeat.model.ha_cf import HaCfError
from ha.heartbeat.model.ha_cf_parser import parse
from ha.lib.errors import Error
from ha.lib.saved_text import ConfigError
from ha.mgmtd.forms.model import FieldError


def wrapped(cause):
    with pytest.raises(SourceError) as raised, SourceError.wrapping(ConfigError, 78, "file: "):
        raise cause
    return raised.value


@pytest.mark.parametrize(
    ("text", "remedy", "message"), [("a", "", "a"), ("a", "b", "a; b"), ("a: ", "b", "a: b"), ("a\n", "b", "a\nb")]
)
def test_the_message_ends_with_the_remedy(text, remedy, message):
    assert (str(Error(text, remedy)), Error(text, remedy).remedy) == (message, remedy)


def test_a_wrapped_error_keeps_its_remedy():
    error = wrapped(ConfigError("a", "b"))
    assert (error.code, str(error), error.remedy) == (78, "file: a; b", "b")


def test_another_kind_of_exception_is_not_wrapped():
    with pytest.raises(KeyError):
        wrapped(KeyError())


def test_an_own_remedy_replaces_that_of_the_cause():
    with pytest.raises(Error) as raised:
        raise Error("c", "d") from Error("a", "b")
    assert raised.value.remedy == "d"


def test_an_error_that_quotes_others_has_each_remedy_once():
    causes = [ClientError(3, "a", "x\ny"), ClientError(4, "b"), ClientError(5, "c", "y")]
    error = caused_by(causes, "all failed", "z")
    assert (error.code, str(error), error.remedy) == (3, "all failed; z", "x\ny\nz")


def test_a_file_with_several_mistakes_has_all_their_remedies():
    with pytest.raises(HaCfError) as raised:
        parse("tipc a\nnosuch\n", "ha.cf")
    remedies = raised.value.remedy.splitlines()
    assert (len(raised.value.problems), len(remedies)) == (4, 3)
    assert all(remedy in str(raised.value) for remedy in remedies)


def test_an_error_passes_to_another_process_whole():
    error, fields = pickle.loads(pickle.dumps((wrapped(ConfigError("a", "b")), FieldError({"name": "c"}))))
    assert (type(error), error.code, str(error), error.remedy) == (SourceError, 78, "file: a; b", "b")
    assert (fields.fields, str(fields)) == ({"name": "c"}, "c (field name)")


@pytest.mark.parametrize("error", [FormError(Mistake(Place("f"), "a", "b")), HaCfError([Error("a", "b"), "c"])])
def test_a_list_of_mistakes_passes_to_another_process_whole(error):
    copy = pickle.loads(pickle.dumps(error))
    assert (type(copy), str(copy), copy.remedy) == (type(error), str(error), "b")
    assert list(map(str, copy.mistakes)) == list(map(str, error.mistakes))


def test_a_mistake_in_xml_keeps_its_remedy():
    with pytest.raises(ClientError, match=r"contains '&': write it as &amp;$") as raised, ClientError.wrapping(Refusal):
        parse_xml(b'<nvpair value="a&b"/>')
    assert raised.value.remedy == "write it as &amp;"
