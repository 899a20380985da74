"""Jars and archives for tests, resolved by their Maven coordinates into the test cache on first use."""

import subprocess
from hashlib import sha256
from pathlib import Path

from tests.support.cache import locked

LOG_TO_STDERR = "org.slf4j:slf4j-simple:1.7.36"

_POM = """<project xmlns="http://maven.apache.org/POM/4.0.0"><modelVersion>4.0.0</modelVersion>
<groupId>local</groupId><artifactId>tests</artifactId><version>1</version><dependencies>{}</dependencies></project>
"""
_DEPENDENCY = "<dependency><groupId>{}</groupId><artifactId>{}</artifactId><version>{}</version></dependency>"


def jars(*coordinates: str) -> Path:
    """The folder with these `group:artifact:version` and their dependencies."""
    digest = sha256(" ".join(coordinates).encode()).hexdigest()[:8]
    name = f"{coordinates[0].split(':')[1]}-{digest}"
    with locked(name) as cache:
        home = cache / name
        if not (home / "complete").exists():
            home.mkdir(exist_ok=True)
            dependencies = "".join(_DEPENDENCY.format(*each.split(":")) for each in coordinates)
            (home / "pom.xml").write_text(_POM.format(dependencies))
            command = ["mvn", "-q", "-B", "dependency:copy-dependencies", "-DoutputDirectory=libs"]
            subprocess.run(command, cwd=home, check=True, timeout=600)
            (home / "complete").touch()
        return home / "libs"


def archive(coordinates: str) -> Path:
    """Return the tar.gz file of `group:artifact:version`."""
    name = "-".join(coordinates.split(":")[1:])
    with locked(name) as cache:
        home = cache / name
        if not (home / "complete").exists():
            home.mkdir(exist_ok=True)
            options = [f"-Dartifact={coordinates}:tar.gz", f"-DoutputDirectory={home}"]
            subprocess.run(
                ["mvn", "-q", "-B", "dependency:copy", *options], cwd=home, check=True, timeout=600
            )
            (home / "complete").touch()
        return home / f"{name}.tar.gz"
