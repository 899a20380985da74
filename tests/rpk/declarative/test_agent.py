"""`rpk cluster agent` with a real git repository and a real HTTPS server."""

import json
import os
import ssl
import subprocess
import sys
from pathlib import Path

import pytest

from engine.security.certificates import new_key, new_request
from tests.support.data.authority import Authority
from tests.support.fakes.web_server import WebServer
from tests.support.waiting import wait_until

ALLOW = "allow: {kinds: [topics, users, schemas], prune: true, secret_variables: [APP_PASSWORD]}\n"


def git(*words):
    identity = ["-c", "user.name=test", "-c", "user.email=test@example.com"]
    return subprocess.run(
        ["git", "-C", "repository", *identity, *words], check=True, capture_output=True, text=True
    ).stdout


def commit(text):
    Path("repository/prod/cluster.yaml").write_text(text)
    git("add", "--all")
    git("commit", "--allow-empty", "--message", "Change the cluster")
    return git("rev-parse", "HEAD").strip()


@pytest.fixture
def repository(home):
    Path("repository/prod").mkdir(parents=True)
    git("init")
    source = "source: {git: repository, path: prod/cluster.yaml}\n"
    Path("agent.yaml").write_text(f"{source}{ALLOW}interval: 1s\nmetrics_file: agent.prom\n")


def once(rpk, *flags, status=0):
    result = rpk("cluster", "agent", "-f", "agent.yaml", "--once", "--format", "json", *flags, status=status)
    return json.loads(result.stdout), result.stderr


def topics(rpk, prefix):
    return sorted(name for name in rpk("topic", "list").stdout.split() if name.startswith(prefix))


@pytest.mark.integration
def test_agent_converges_after_a_kill_and_a_source_outage(rpk, repository):
    expected_topics = [f"git.{at:03}" for at in range(30)]
    Path("repository/id.avsc").write_text('"long"')
    revision = commit(
        f"topics: {expected_topics}\nschemas: [{{name: git-id, file: ../id.avsc}}]\nprune: {{topics: [git.]}}\n...\n"
    )
    assert once(rpk, "--dry-run", status=11)[0]["drift_count"] == 31
    command = [sys.executable, "-m", "rpk.cli.main", "cluster", "agent", "-f", "agent.yaml"]

    def has_metrics(*lines):
        return Path("agent.prom").exists() and set(lines) <= set(Path("agent.prom").read_text().splitlines())

    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE) as killed:
        assert b"saved the file that reverts" in killed.stderr.readline()
        killed.kill()
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as agent:
        try:
            wait_until(
                lambda: has_metrics(
                    "rpk_agent_last_run_success 1.0", f'rpk_agent_source_info{{revision="{revision}"}} 1.0'
                )
            )
            assert topics(rpk, "git.") == expected_topics
            os.rename("repository", "away")
            wait_until(lambda: has_metrics("rpk_agent_last_run_success 0.0"))
            rpk("topic", "delete", expected_topics[0])
            rpk("topic", "create", "git.by-hand")
            os.rename("away", "repository")
            wait_until(
                lambda: has_metrics("rpk_agent_last_run_success 1.0", 'rpk_agent_drift{kind="topics"} 0.0')
            )
            assert topics(rpk, "git.") == expected_topics
        finally:
            agent.terminate()


@pytest.mark.integration
@pytest.mark.parametrize(
    ("text", "expected_error"),
    [
        ("", "empty or may be cut off"),
        ("prune: {topics: [safe.]}\ntopics:\n- safe.new\n", "empty or may be cut off"),
        (
            "topics: [safe.new]\nacls: [{principal: a, operations: [all], cluster: true}]\n...",
            "may not change acls",
        ),
        ("topics: [safe.new, {name: _schemas, configs: {retention.ms: 1}}]\n...", "internal topic _schemas"),
        ("topics: [safe.new]\nabsent: {topics: [__consumer_offsets]}\n...", "internal topic __consumer"),
        ("topics: [safe.new]\nprune: {quotas: '*'}\n...", "may not change quotas"),
        ("topics: [safe.new]\nusers: [{name: a, password: {env: HOME}}]\n...", "may not read HOME"),
        (
            "topics: [safe.new]\nusers: [{name: a, password: {file: agent.yaml}}]\n...",
            "may not read agent.yaml",
        ),
        ("topics: [safe.new]\nschemas: [{name: a, file: ../../local.avsc}]\n...", "not a regular file"),
        ("topics: [safe.new]\nschemas: [{name: a, file: link.avsc}]\n...", "not a regular file"),
    ],
)
def test_truncated_or_disallowed_file_changes_nothing(rpk, repository, text, expected_error):
    rpk("topic", "create", "safe.old", "--if-not-exists")
    Path("local.avsc").write_text('"long"')
    Path("repository/prod/link.avsc").symlink_to(Path("local.avsc").resolve())
    commit(text)
    report, log = once(rpk, status=2)
    assert expected_error in log
    assert (report["state"], report["error"]["stage"], report["drift_count"]) == ("failed", "file", None)
    assert topics(rpk, "safe.") == ["safe.old"]


@pytest.mark.integration
def test_a_tag_does_not_replace_the_branch_of_the_same_name(rpk, repository):
    def pulled(ref, status):
        Path("agent.yaml").write_text(
            f"source: {{git: repository, ref: {ref}, path: prod/cluster.yaml}}\n{ALLOW}"
        )
        report, log = once(rpk, "--dry-run", status=status)
        return report["revision"] or log

    tagged = commit("topics: [ref.tagged]\n...")
    git("tag", "--annotate", "--message", "Release", "v1")
    newest = commit("topics: [ref.newest]\n...")
    git("branch", "live")
    assert (pulled("live", 11), pulled("v1", 11)) == (newest, tagged)
    git("tag", "live", tagged)
    assert "both a branch and a tag" in pulled("live", 1)
    assert pulled("refs/heads/live", 11) == newest


@pytest.mark.integration
def test_a_step_that_fails_every_round_saves_one_revert_file(rpk, repository):
    reference = "{name: x, subject: missing, version: 1}"
    commit(f"schemas: [{{name: failing, schema: '\"x\"', references: [{reference}]}}]\n...")
    saved = Path(once(rpk, status=1)[1].splitlines()[0].rpartition(" as ")[2])
    assert "saved the file" not in once(rpk, status=1)[1]
    assert list(saved.parent.iterdir()) == [saved]


@pytest.mark.integration
def test_the_log_has_the_warnings_and_withheld_deletions_of_a_dry_run(rpk, repository):
    rpk("topic", "create", "noted.kept", "noted.absent")
    Path("agent.yaml").write_text(Path("agent.yaml").read_text().replace("prune: true", "prune: false"))
    commit(
        "topics: [{name: noted.kept, configs: {retention.ms: 1000}}]\nabsent: {topics: [noted.absent]}\n..."
    )
    log = rpk("cluster", "agent", "-f", "agent.yaml", "--once", "--dry-run", status=11).stderr
    assert "will be deleted" in log
    assert "allow.prune would add" in log


@pytest.mark.integration
def test_a_likely_mistake_is_logged_as_a_warning(rpk, repository):
    rpk("topic", "create", "unmasked")
    Path("agent.yaml").write_text(Path("agent.yaml").read_text().replace("schemas]", "transforms]"))
    Path("repository/prod/mask.js").write_text("export default (record) => record")
    commit(
        "transforms:\n"
        "- {name: late, file: mask.js, input_topic: unmasked, output_topics: [unmasked], on_write: true}\n..."
    )
    log = rpk("cluster", "agent", "-f", "agent.yaml", "--once", "--dry-run", status=11).stderr
    assert "warning: the on-write transform late does not change" in log


@pytest.mark.integration
def test_https_source_is_applied_and_reports_omit_secrets(rpk, monkeypatch):
    authority, key = Authority(), new_key()
    Path("ca.pem").write_text(authority.certificate)
    Path("server.pem").write_text(key + authority.sign(new_request(key, ["127.0.0.1"], "urn:source")))
    Path("token").write_text("a-token\r\n")
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain("server.pem")
    monkeypatch.setenv("APP_PASSWORD", "a-password")
    file = b"topics: [{name: web.a, configs: {retention.ms: 123456}}]\nusers: [{name: web, password: {env: APP_PASSWORD}}]\n...\n"
    faults, reports = ["unavailable", "short"], []

    def serve(handler):
        assert handler.headers["Authorization"] == "Bearer a-token"
        if handler.command == "POST":
            reports.append(handler.body.decode())
            return handler.reply(204)
        fault = faults.pop(0) if faults else None
        if fault != "short":
            return handler.reply(503 if fault else 200, file)
        handler.close_connection = True
        return handler.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 999\r\n\r\n" + file)

    with WebServer(serve, tls=tls) as server:
        remote = (
            f"{{url: 'https://127.0.0.1:{server.server_port}/prod', ca_file: ca.pem, token: {{file: token}}}}"
        )
        Path("agent.yaml").write_text(f"source: {remote}\nreport: {remote}\n{ALLOW}")
        for _ in range(2):
            once(rpk, status=3)
            assert topics(rpk, "web.") == []
        once(rpk)
        once(rpk)
    assert [json.loads(each)["state"] for each in reports] == ["failed", "failed", "applied", "in_sync"]
    assert {"action": "create", "kind": "topics", "name": "web.a"} in json.loads(reports[2])["applied"]
    assert not any(value in "".join(reports) for value in ("a-password", "a-token", "123456"))


@pytest.mark.parametrize(
    ("text", "expected_error"),
    [
        ("source: {url: 'http://example.com/a'}", "must be an https:// URL"),
        ("source: {git: 'git://example.com/a'}", "not an authenticated transport"),
        ("source: {git: a, url: 'https://example.com'}", "exactly one of git and url"),
        ("source: {url: 'https://example.com', path: prod.yaml}", "ref and path are for git"),
        ("source: {git: a}\ninterval: 1ms", "at least 1s"),
    ],
)
def test_invalid_settings_are_refused(invoke, text, expected_error):
    Path("agent.yaml").write_text(f"{ALLOW}{text}")
    result = invoke("cluster", "agent", "-f", "agent.yaml", "--install", "--dry-run")
    assert (result.status, expected_error in result.stderr) == (2, True), result.stderr


def test_documented_settings_generate_a_systemd_unit(invoke):
    page = (Path(__file__).resolve().parents[3] / "docs/agent.md").read_text()
    Path("100% agent.yaml").write_text(page.split("```yaml\n")[1].split("```")[0])
    unit = invoke("cluster", "agent", "-f", "100% agent.yaml", "--install", "--dry-run").stdout
    assert f'cluster agent -f "{Path.cwd()}/100%% agent.yaml"' in unit
    assert "User=rpk-agent" in unit
    assert "\nOOMPolicy=continue\n" in unit


@pytest.mark.integration
def test_an_agent_that_does_not_prune_ignores_the_prefixes_of_other_kinds(rpk, repository):
    settings = Path("agent.yaml")
    settings.write_text(settings.read_text().replace("prune: true", "prune: false"))
    commit("topics: [exported]\nprune: {topics: ['*'], acls: ['*']}\n...\n")
    once(rpk)
    assert topics(rpk, "exported") == ["exported"]
