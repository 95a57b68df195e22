import pytest

from kchaos.models.served.api_controllers import start_api_controllers
from tests.models.rest.api import Api


@pytest.fixture
def api():
    served = Api()
    start_api_controllers(served.control)
    served.wait(1)
    yield served
    assert served.failures == []
