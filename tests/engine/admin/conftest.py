import pytest

from tests.engine.admin.fake_api import FakeBroker


@pytest.fixture
def api():
    fake = FakeBroker()
    fake.start()
    yield fake
    fake.stop()
