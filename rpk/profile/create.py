"""`rpk profile create`."""

import copy
import os
from typing import Annotated, Any

from typer import Argument, Option

from rpk.config import shared_profile, yaml_file
from rpk.config.node_profile import node_profile
from rpk.config.parameters import VERBATIM
from rpk.config.passwords import read_password
from rpk.config.redact import is_secret_key
from rpk.config.resolve import unknown_profile
from rpk.config.rpk_yaml import OWNER, RpkYaml, apply_types
from rpk.config.run import Run, current
from rpk.config.settings import SECRET_SHOWN
from rpk.config.shared_flags import PasswordFile, PasswordStdin
from rpk.out.errors import NotFound, UsageError
from rpk.out.output import DONE_FIELDS
from rpk.profile.store import (
    check_name,
    check_name_unused,
    open_file,
    parse_assignments,
    select,
    set_field,
)
from rpk.system import paths

EXAMPLES = (
    (
        "rpk profile create staging -s brokers=broker-0.example.com:9092",
        "create a profile from a broker address",
    ),
    ("rpk profile create secure -s brokers=b:9093 -s tls.enabled=true -s user=me", "with TLS and a user"),
    (
        "rpk profile create node --from-redpanda /etc/redpanda/redpanda.yaml",
        "use the addresses in a broker's configuration",
    ),
    (
        "rpk profile create dr --from-profile staging -s brokers=dr.example.com:9092",
        "copy a profile and override its brokers",
    ),
)
OUTPUT = {**DONE_FIELDS, "name": "string"}
DRY_RUN = True
CONTAINER_PROFILE = "rpk-container"


def command(
    name: Annotated[str | None, Argument(metavar="NAME", help="Name of the profile.")] = None,
    assignments: Annotated[
        list[str] | None,
        Option("--set", "-s", metavar="KEY=VALUE", help="Set a field (repeatable)."),
    ] = None,
    from_redpanda: Annotated[
        str | None,
        Option(
            "--from-redpanda", metavar="FILE", help="Use the connection settings in a broker's redpanda.yaml."
        ),
    ] = None,
    from_profile: Annotated[
        str | None,
        Option("--from-profile", metavar="NAME", help="Copy another profile, by name or from a file."),
    ] = None,
    from_container: Annotated[
        bool, Option("--from-rpk-container", help="Use the settings of the local cluster (rpk container).")
    ] = False,
    description: Annotated[
        str, Option("--description", "-d", metavar="TEXT", help="Description of the profile."), VERBATIM
    ] = "",
    password_stdin: PasswordStdin = False,
    password_file: PasswordFile = None,
) -> None:
    """Create a profile and select it.

    At most one --from flag may be given; --set overrides its values. Keys are those of `rpk -X list`, or YAML paths such
    as kafka_api.brokers. Pass passwords with --password-stdin, --password-file or RPK_PASS rather than on the command
    line.
    """
    run = current()
    if sum((from_redpanda is not None, from_profile is not None, from_container)) > 1:
        raise UsageError("--from-redpanda, --from-profile and --from-rpk-container are mutually exclusive")
    if name is None and not from_container:
        raise UsageError("missing profile name", hint="rpk profile create NAME")
    file = open_file(run)
    profile_name = check_name(CONTAINER_PROFILE if name is None else name)
    check_name_unused(file, profile_name)
    profile: dict[str, Any] = {"name": profile_name}
    profile.update(_source(run, file, from_redpanda, from_profile, from_container=from_container))
    profile["name"] = profile_name
    if description:
        profile["description"] = description
    pairs = parse_assignments(assignments or [])
    for key, value in pairs:
        set_field(profile, key, value)
    password = read_password(run, password_file, from_stdin=password_stdin)
    if password is not None:
        set_field(profile, "pass", password)
    if any(is_secret_key(key) for key, _ in pairs):
        run.out.warning(
            "the password may be saved in your shell history; use --password-stdin or rpk profile edit instead"
        )
    if not run.options.dry_run:
        shared_profile.store_certificates(profile, file.path)
    file.profiles.append(profile)
    select(file, profile_name)
    file.save()
    run.out.done(f'Created profile "{profile_name}" and selected it.', name=profile_name)


def _source(
    run: Run, file: RpkYaml, from_redpanda: str | None, from_profile: str | None, *, from_container: bool
) -> dict[str, Any]:
    if from_redpanda is not None:
        data = yaml_file.read_mapping(from_redpanda)
        if data is None:
            raise NotFound(f"file {from_redpanda} does not exist")
        return node_profile(data, from_redpanda)
    if from_profile is not None:
        return _copied(run, file, from_profile)
    if from_container:
        return _container(run, file)
    return {}


def _copied(run: Run, file: RpkYaml, source: str) -> dict[str, Any]:
    """Copy a profile given by name, or from a file that holds one profile or is an rpk.yaml with a selected profile."""
    profile = file.profile(source)
    if (
        profile is None and os.path.exists(source) and not os.path.isdir(source)
    ):  # also a pipe: <(rpk profile print)
        profile = yaml_file.read_mapping(source)
        if profile is not None and "profiles" in profile:
            apply_types(profile)
            source_file = RpkYaml(source, profile, exists=True)
            profile = source_file.profile(source_file.current_profile)
            if profile is None:
                raise NotFound(f"{source} is an rpk.yaml without a selected profile", name="NO_PROFILE")
        if not profile:
            raise UsageError(f"{source} is empty", hint="get the file again")
    if profile is None and (os.sep in source or source.endswith((".yaml", ".yml"))):
        raise NotFound(
            f"neither a profile nor a file {source} exists", hint="check the path", name="PROFILE_NOT_FOUND"
        )
    if profile is None:
        raise unknown_profile(source, file.names(), file.path)
    copied = copy.deepcopy(profile)
    sasl = (copied.get("kafka_api") or {}).get("sasl") or {}
    for login in (sasl, copied.get("schema_registry") or {}):
        if login.get("password") == SECRET_SHOWN:
            del login["password"]
            how = "--password-stdin or rpk profile edit" if login is sasl else "rpk profile edit"
            run.out.warning(f"the password in {source} is redacted; set it with {how}")
    return copied


def _container(run: Run, file: RpkYaml) -> dict[str, Any]:
    """Return the settings of the profile that `rpk container start` wrote for the default local cluster."""
    directory = paths.default_local_cluster(run.environment)
    owned = (
        each
        for each in file.profiles
        if isinstance(each.get(OWNER), dict) and each[OWNER].get("directory") == directory
    )
    profile = next(owned, None) or file.profile(CONTAINER_PROFILE)
    if profile is None:
        raise NotFound(
            "no local cluster exists",
            cause=f"no profile {CONTAINER_PROFILE} in {file.path}",
            hint="rpk container start",
        )
    return {key: copy.deepcopy(value) for key, value in profile.items() if key not in ("description", OWNER)}
