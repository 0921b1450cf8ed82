import os

import pytest

import shop


@pytest.mark.highwater(topics={"orders": 1})
def test_orders_are_published_once(highwater):
    highwater.inject("drop-response Produce nth=3")
    shop.publish(highwater.bootstrap, [f"order-{i}" for i in range(5)], idempotent="SHOP_BUG" not in os.environ)
    highwater.require("no-duplicates orders")


@pytest.mark.highwater(topics={"orders": 1})
@pytest.mark.highwater_search(cases=10)
def test_orders_survive_any_fault(highwater):
    shop.publish(highwater.bootstrap, [f"order-{i}" for i in range(5)], idempotent="SHOP_BUG" not in os.environ)
    highwater.require("no-duplicates orders")
