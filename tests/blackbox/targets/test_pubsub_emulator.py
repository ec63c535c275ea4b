"""The variable PUBSUB_EMULATOR_HOST."""

import pytest

from google import PubSub
from steps.upgrade import wait_level


@pytest.mark.parametrize("form", ["http://{}/", ' "{}"\n', "::ffff:{}"])
def test_the_emulators_address_as_people_write_it(new_node, request, form):
    google = PubSub().up()
    request.addfinalizer(google.down)
    variable = "PUBSUB_EMULATOR_HOST=" + form.format(f"{google.host}:{google.port}")
    node = new_node("--pubsub-project=shop", prefix=["env", variable, "POSTOFFICE_REJOIN=FALSE"])
    wait_level(node)
    node.topic()
    publisher = node.publisher("orders-out", type="pubsub")["id"]
    assert node.post(f"/api/publishers/{publisher}/test").json()["data"]["test"]["status"] == 200
    assert google.arrived()[0].path == "/v1/projects/shop/topics/orders-out:publish"
