"""Tests of installing rpk from a wheel, an sdist, a git URL and a directory. Needs the package index."""

import json
import re
import shutil
import tarfile
import zipfile

import pytest

from tools.package_version import UNKNOWN, identify

pytestmark = [pytest.mark.soak, pytest.mark.timeout(3600)]


def make_sdist(environment, source):
    environment.run("pip", "install", "build")
    environment.run(
        "python", "-m", "build", "--sdist", "--outdir", environment.root, source, RPK_NO_COMPILE=""
    )
    (sdist,) = environment.root.glob("rpk-*.tar.gz")
    return sdist


def check_version(environment, version, commit):
    metadata = "from importlib.metadata import version; print(version('rpk'))"
    assert environment.run("python", "-c", metadata) == f"{version}\n"
    assert environment.run("rpk", "--version") == f"rpk version {version} (rev {commit[:10]})\n"


def check_round_trip(environment, version):
    try:
        environment.run("rpk", "container", "start", "--any-port")
        environment.run("rpk", "topic", "create", "orders")
        environment.run("rpk", "topic", "produce", "orders", stdin="hello\n")
        assert environment.run("rpk", "topic", "consume", "orders", "-n", "1", "-f", "%v") == "hello"
        (broker,) = json.loads(environment.run("rpk", "cluster", "brokers", "list", "--format", "json"))
        assert broker["version"].endswith(f" - {version}")
    finally:
        environment.attempt("rpk", "container", "purge", "--yes")


def check_hint_installs_the_extra(environment, origin):
    query = ("rpk", "topic", "query", "select 6 * 7 as n", "--format", "json")
    hint = json.loads(environment.attempt(*query).stderr)["hint"]
    assert origin in hint
    environment.run("sh", "-c", hint)
    assert json.loads(environment.run(*query)) == [{"n": 42}]


def test_wheel_built_from_sdist_is_compiled_and_runs(environment, source):
    sdist = make_sdist(environment, source)
    environment.run("pip", "wheel", "--no-deps", "--no-cache-dir", sdist, RPK_NO_COMPILE="")
    (wheel,) = environment.root.glob("rpk-*.whl")
    with zipfile.ZipFile(wheel) as archive:
        names = archive.namelist()
    compiled = {name.partition(".")[0] for name in names if name.endswith(".so")}
    hot = re.findall(r'^    "(engine\.[\w.]+)",$', (source / "setup.py").read_text(), re.M)
    assert hot
    assert compiled == {name.replace(".", "/") for name in (*hot, "engine._cython")}
    assert {name.rpartition("/")[2] for name in names if "/licenses/" in name} == {"LICENSE", "NOTICE"}

    build = identify(source)
    shutil.rmtree(source)
    environment.run("pip", "install", wheel)
    check_version(environment, *build)
    check_round_trip(environment, build.version)
    check_hint_installs_the_extra(environment, str(wheel))


def test_sdist_installs_and_runs(environment, source):
    sdist, build = make_sdist(environment, source), identify(source)
    with tarfile.open(sdist) as archive:
        names = {name.partition("/")[2] for name in archive.getnames()}
    assert {"LICENSE", "NOTICE", *(str(path.relative_to(source)) for path in source.rglob("*.pxd"))} <= names
    shutil.rmtree(source)
    environment.run("pip", "install", sdist)
    check_version(environment, *build)
    check_round_trip(environment, build.version)


def test_git_url_install_upgrades_to_the_next_commit(environment, source):
    url = f"git+{source.as_uri()}"
    environment.run("pip", "install", url)
    first = identify(source)
    check_round_trip(environment, first.version)
    environment.commit(source)
    check_hint_installs_the_extra(environment, f"git+file://localhost{source}@")
    check_version(environment, *first)
    environment.run("pip", "install", "--upgrade", url)
    check_version(environment, *identify(source))


def test_editable_install_leaves_the_work_tree_clean(environment, source):
    environment.run("pip", "install", "--editable", source)
    check_version(environment, *identify(source))
    check_hint_installs_the_extra(environment, f"-e '{source}[query]'")
    assert environment.run("git", "status", "--porcelain", cwd=source) == ""


def test_install_without_git_metadata_reports_unknown_version(environment, source):
    shutil.rmtree(source / ".git")
    (source / "tools" / "archived_commit.txt").unlink()
    environment.run("pip", "install", "--no-deps", source)
    check_version(environment, UNKNOWN, "unknown")
