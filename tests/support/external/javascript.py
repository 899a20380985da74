"""The tools that check the console's JavaScript.

`python -m tests.support.external.javascript [FILE...]` formats it; files are relative to `rpk/console`.
"""

import hashlib
import json
import shutil
import subprocess
from pathlib import Path

from tests.support.cache import locked

STATIC = Path(__file__).resolve().parents[3] / "rpk/console/static"
VENDORED = {"preact": "11.3.0", "htm": "3.1.1", "uplot": "1.6.32"}
PACKAGES = {**VENDORED, "typescript": "7.1.2", "@biomejs/biome": "2.6.11", "axe-core": "4.14.1"}
BIOME = {
    "files": {"includes": ["**/*.js", "**/*.ts", "**/*.css", "!**/vendor", "!**/static/types"]},
    "formatter": {"indentStyle": "space", "lineWidth": 120},
    "linter": {
        "rules": {
            "correctness": {"noUnusedImports": "error", "noUnusedVariables": "error"},
            "complexity": {"noImportantStyles": "off"},
            "style": {"noDescendingSpecificity": "off"},
        }
    },
}
TYPESCRIPT = {
    "compilerOptions": {
        "allowJs": True,
        "checkJs": True,
        "strict": True,
        "noEmit": True,
        "skipLibCheck": True,
        "target": "es2023",
        "module": "preserve",
        "lib": ["es2023", "dom", "dom.iterable"],
        "types": [],
    },
    "include": ["static/main.js", "static/**/*.d.ts"],
}


def node_modules() -> Path:
    """The pinned packages, installed on first use."""
    name = "console-js-" + hashlib.sha256(json.dumps(PACKAGES).encode()).hexdigest()[:8]
    with locked(name) as cache:
        home = cache / name
        if not (home / "complete").exists():
            home.mkdir(exist_ok=True)
            (home / "package.json").write_text(json.dumps({"private": True, "dependencies": PACKAGES}))
            subprocess.run(
                ["npm", "install", "--silent", "--no-audit", "--no-fund"], cwd=home, check=True, timeout=300
            )
            (home / "complete").touch()
        return home / "node_modules"


def run_tool(directory: Path, tool: str, *arguments: str) -> subprocess.CompletedProcess[str]:
    """Run biome or tsc on a copy of the sources in `directory`, where the libraries' types resolve."""
    shutil.copytree(STATIC, directory / "static")
    (directory / "node_modules").symlink_to(node_modules())
    (directory / "biome.json").write_text(json.dumps(BIOME))
    (directory / "tsconfig.json").write_text(json.dumps(TYPESCRIPT))
    command = [directory / "node_modules/.bin" / tool, *arguments]
    return subprocess.run(command, cwd=directory, capture_output=True, text=True, timeout=100, check=False)


if __name__ == "__main__":
    import sys
    import tempfile

    with tempfile.TemporaryDirectory() as temporary:
        done = run_tool(Path(temporary), "biome", "check", "--write", *(sys.argv[1:] or ["static"]))
        for name in sys.argv[1:]:
            shutil.copy(Path(temporary) / name, STATIC.parent / name)
        if not sys.argv[1:]:
            shutil.copytree(Path(temporary) / "static", STATIC, dirs_exist_ok=True)
    print(done.stdout, done.stderr)
    raise SystemExit(done.returncode)
