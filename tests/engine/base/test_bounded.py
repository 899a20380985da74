"""The dictionary with a maximum size."""

from engine.base.bounded import BoundedDict


def test_only_a_new_key_evicts_the_oldest() -> None:
    cache: BoundedDict[str, int] = BoundedDict(2)
    cache["a"], cache["b"] = 1, 2
    cache["b"] = 3
    assert cache == {"a": 1, "b": 3}
    cache["c"] = 4
    assert cache == {"b": 3, "c": 4}
