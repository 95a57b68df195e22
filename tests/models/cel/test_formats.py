import pytest

from kchaos.models.cel.formats import FORMATS


@pytest.mark.parametrize(
    ("name", "good", "bad"),
    [
        ("uri", ["/p", "a:b", "http://a/b c"], ["", "a.b", "http://a b/", "http://a:x/"]),
        ("email", ["a@b", "A <a@b.c>"], ["a", "a@"]),
        ("hostname", ["a", "a-b", "ab-c.de"], ["a-b-c", "a_b.com", "-a.com", "a.c0m", "a" * 64]),
        ("ipv4", ["1.2.3.4", "01.2.3.4"], ["::1", "1.2.3"]),
        ("ipv6", ["::1"], ["1.2.3.4", "fe80::1%eth0"]),
        ("cidr", ["1.2.3.4/8"], ["1.2.3.4/33", "1.2.3.4"]),
        ("mac", ["aa:bb:cc:dd:ee:ff"], ["aa:bb"]),
        ("uuid4", ["123e4567-e89b-42d3-a456-426614174000"], ["123e4567-e89b-12d3-a456-426614174000"]),
        ("isbn", ["0321751043", "978-0321751041"], ["0321751044"]),
        ("creditcard", ["4111111111111111"], ["4111111111111112"]),
        ("byte", ["YQ=="], ["", "YQ="]),
        ("date", ["2020-02-28"], ["2020-02-30"]),
        ("duration", ["1h", "3 days", "0"], ["", "1x"]),
        ("datetime", ["2020-01-01T00:00:00Z", "2020-01-01t00:00:00.5+01:00"], ["2020-01-01T00:00:00"]),
    ],
)
def test_a_format_accepts_what_a_real_server_does(name, good, bad):
    assert [text for text in good + bad if FORMATS[name](text)] == good
