import pytest

from tests.models.rest.api import Api


@pytest.fixture
def api():
    served = Api()
    yield served
    assert served.failures == []
