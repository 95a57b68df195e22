"""Values are printed as Go prints them."""

import pytest

from kchaos.models.api.gotext import literal, marshal, plain, quote, same_json


@pytest.mark.parametrize(
    ("value", "text"),
    [
        ({"b": [1, None], "a": True}, "map[a:true b:[1 <nil>]]"),
        (100000.5, "100000.5"),
        (1234567.5, "1.2345675e+06"),
        (0.00001, "1e-05"),
        (20.0, "20"),
    ],
)
def test_plain(value, text):
    assert plain(value) == text


def test_quoting_and_json():
    assert quote('é"\n\x00\u200b') == '"é\\"\\n\\x00\\u200b"'
    assert literal({"d": ["x", None]}) == 'map[string]interface {}{"d":[]interface {}{"x", interface {}(nil)}}'
    assert marshal({"b": "<é", "a": 1}) == '{"a":1,"b":"\\u003cé"}'
    assert marshal([2.0, -1e-5, 1e-7, 1e20, 1e21, "2.0"]) == f'[2,-0.00001,1e-7,{10**20},1e+21,"2.0"]'


def test_true_is_not_one():
    assert same_json({"a": [1, True]}, {"a": [1.0, True]})
    assert not same_json({"a": [1]}, {"a": [True]})
