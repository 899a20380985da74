"""Changes to single items of a cluster property that is a list.

The controller applies an edit to its own value of the list, so that concurrent changes of different items all take effect.
"""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass

from engine.config.broker_overrides import BROKER_OVERRIDES, override_key

ITEM_KEYS: Mapping[str, Callable[[str], str]] = {
    BROKER_OVERRIDES: override_key,
    "superusers": lambda item: item.removeprefix("User:"),
}
"""The lists that can be edited, each with the function that returns an item's key. Their order has no meaning."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ListEdit:
    """Items to add to the list property `name`, and items to remove from it."""

    name: str
    add: tuple[str, ...] = ()
    """Each replaces the item with the same key, if there is one."""
    remove: tuple[str, ...] = ()
    """Items, or only their keys."""

    @classmethod
    def between(cls, name: str, before: object, after: object) -> ListEdit:
        """Return the edit that turns one value of the list into another."""
        old, new = _by_key(name, before), _by_key(name, after)
        return cls(
            name=name,
            add=tuple(item for key, item in new.items() if old.get(key) != item),
            remove=tuple(key for key in old if key not in new),
        )

    def applied_to(self, value: object) -> list[str]:
        """Return the edited list."""
        items = _by_key(self.name, value)
        for key in _by_key(self.name, self.remove):
            items.pop(key, None)
        return list((items | _by_key(self.name, self.add)).values())


def _by_key(name: str, value: object) -> dict[str, str]:
    items = map(str, value) if isinstance(value, list | tuple) else ()
    return {ITEM_KEYS[name](item): item for item in items}


def as_whole_values(
    edits: Iterable[ListEdit], current: Mapping[str, object]
) -> tuple[dict[str, list[str]], list[str]]:
    """Apply edits to the `current` properties. Return (the changed lists, the names of emptied lists to reset)."""
    lists: dict[str, list[str]] = {}
    for edit in edits:
        before = lists.get(edit.name, current.get(edit.name))
        if (after := edit.applied_to(before)) != list(_by_key(edit.name, before).values()):
            lists[edit.name] = after
    emptied = [name for name, items in lists.items() if not items]
    return {name: items for name, items in lists.items() if items}, emptied
