"""The page's response types are those that the operations return."""

from tools import console_types


def test_the_generated_types_are_current():
    written = {path.name: path.read_text(encoding="utf-8") for path in console_types.DIRECTORY.iterdir()}
    expected = {f"{module}.d.ts": console_types.declarations(module) for module in console_types.modules()}
    assert written == expected, "run make reference"
