"""Resolves each setting from its sources, in this order of precedence:

flag and -X > RPK_* variables > project file > profile > rpk section of the node file > the local broker > default

A profile that the user names outranks the project file. `rpk.config.target` has the rules that span several settings.
"""

from typing import TYPE_CHECKING

from rpk.config import target
from rpk.config.keys import BY_NAME, KEYS, Key, suggestion
from rpk.config.settings import Settings, Value
from rpk.out.errors import ConfigError, NotFound, UsageError
from rpk.out.selection import Selection
from rpk.system import paths

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from rpk.config.run import Options

    Layer = tuple[str, dict[str, str]]
    """A source and the raw values it sets."""


def resolve(
    options: Options, environment: Mapping[str, str], *, warn: Callable[[str], None] = lambda _: None
) -> Settings:
    """Resolve the effective settings. Raises a ConfigError that names the source of an invalid value."""
    from rpk.config import rpk_yaml

    variables = environment_layers(environment)
    layers: list[Layer] = [*override_layers(options), *variables]
    profile = local_cluster = node_source = ""
    named = options.profile or environment.get("RPK_PROFILE")
    path = options.config or paths.rpk_yaml(environment)
    is_compatible = environment.get("RPK_COMPAT") == "rpk"
    stored: list[Layer] = []
    if options.ignore_profile and options.profile and not is_compatible:
        raise UsageError("--profile cannot be combined with --ignore-profile", hint="omit one of them")
    if not options.ignore_profile:
        project = rpk_yaml.load_project(paths.project_file())
        node_path = None if options.config else paths.redpanda_yaml(environment)
        files = rpk_yaml.load(path, warn, required=options.config is not None)
        if files.is_node_file:
            node_path, files = path, rpk_yaml.RpkYaml.empty(paths.rpk_yaml(environment))
        selected = named or files.current_profile
        if selected:
            layer = files.profile_layer(selected)
            if layer is not None:
                stored.append(layer)
                if named and project is not None:
                    project = project[0], target.project_settings_for(project[1], layer[1])
                profile = selected
                local_cluster = files.local_cluster(profile, paths.default_local_cluster(environment))
            elif named:
                raise unknown_profile(selected, files.names(), files.path)
            else:  # continuing would connect to whichever cluster the defaults point at
                raise ConfigError(
                    f'the selected profile "{selected}" does not exist',
                    cause=f"current_profile in {files.path}",
                    hint="select another with rpk profile use NAME, or run rpk profile clear",
                    name="PROFILE_NOT_FOUND",
                )
        layers += [project] if project is not None else []
        stored.append(files.globals_layer())
        if node_path is not None and (not profile or options.config):
            others = {name: text for _, layer in (*layers, *stored) for name, text in layer.items()}
            node_source, node = rpk_yaml.node_layer(node_path, warn, required=options.config is not None)
            stored.append((node_source, node))
            if node:
                from rpk.config import host_access

                stored.append((host_access.SOURCE, host_access.host_values(node_path, node, others)))
    settings = Settings(merge([*layers, *stored]), profile=profile, path=path)
    settings.local_cluster, settings.node_source = local_cluster, node_source
    settings.selection = _selection(settings, options, is_named=bool(profile and named))
    settings.has_profile_flag = bool(profile and options.profile) and not is_compatible
    if settings.has_profile_flag:
        target.refuse_conflicting_variables(settings, stored[0][1])
    target.confine_passwords(settings, dict([*variables, *stored]))
    target.inherit_tls(settings)
    return settings


def resolve_profile(
    name: str,
    options: Options,
    environment: Mapping[str, str],
    *,
    warn: Callable[[str], None] = lambda _: None,
) -> Settings:
    """Resolve the settings of a second cluster from its profile and the globals only.

    Flags and variables are ignored so that no address or password of the first cluster leaks in.
    """
    from rpk.config import rpk_yaml

    path = options.config or paths.rpk_yaml(environment)
    files = rpk_yaml.load(path, warn, required=options.config is not None)
    layer = files.profile_layer(name)
    if layer is None:
        raise unknown_profile(name, files.names(), files.path)
    settings = Settings(merge([layer, files.globals_layer()]), profile=name, path=path)
    settings.local_cluster = files.local_cluster(name, paths.default_local_cluster(environment))
    settings.selection = _selection(settings, options, is_named=True)
    target.inherit_tls(settings)
    return settings


def _selection(settings: Settings, options: Options, *, is_named: bool) -> Selection:
    """is_named: whether the user named the profile, which may then not be the current one."""
    config = ("--config", options.config) if options.config else ()
    sources = {settings.values[key].source for key in ("brokers", "admin.hosts")} - {"default"}
    is_local = sources == {f"profile {settings.profile}"}
    return Selection(
        (*config, "--profile", settings.profile) if is_named else (),
        paths.local_cluster_name(settings.local_cluster) if is_local else "",
    )


def unknown_profile(name: str, known: list[str], path: str) -> NotFound:
    """Return the error for a profile that does not exist."""
    near = suggestion(name, known)
    hint = f'did you mean "{near}"? See rpk profile list' if near else f"rpk profile create {name}"
    return NotFound(
        f'profile "{name}" does not exist', cause=f"searched {path}", hint=hint, name="PROFILE_NOT_FOUND"
    )


def merge(layers: list[Layer]) -> dict[str, Value]:
    """Take each key's value from the first layer that sets it, and record the later ones as shadowed."""
    values: dict[str, Value] = {}
    for key in KEYS:
        candidates = [(layer[key.name], source) for source, layer in layers if key.name in layer]
        if candidates:
            (text, source), *shadows = candidates
            values[key.name] = Value(text=text, source=source, shadows=tuple(shadows))
    return values


def parse_override(text: str) -> tuple[Key, str]:
    """Parse the `key=value` of -X. Raises UsageError, with a suggestion, for an unknown key."""
    name, separator, value = text.partition("=")
    name = name.strip()
    if not separator:
        raise UsageError(f"-X {text}: missing =", hint="use -X key=value; rpk -X list shows the keys")
    key = BY_NAME.get(name)
    if key is None:
        near = suggestion(name, list(BY_NAME))
        hint = f'did you mean "{near}"? See rpk -X list' if near else "rpk -X list shows all keys"
        raise UsageError(f"-X {name} is not a setting", hint=hint, name="UNKNOWN_SETTING")
    return key, value.strip()


def override_layers(options: Options) -> list[Layer]:
    """Return the layers of -X and of the legacy flags, in that order. Within a layer the last value wins."""
    layers: list[Layer] = []
    for source, texts in (("-X", options.overrides), ("flag", options.legacy)):
        layer: dict[str, str] = {}
        for text in texts:
            key, value = parse_override(text)
            layer[key.name] = value
        if layer:
            layers.append((source, layer))
    return layers


def environment_layers(environment: Mapping[str, str]) -> list[Layer]:
    """Return a layer for each RPK_* or legacy REDPANDA_* variable. An empty variable counts as unset."""
    layers: list[Layer] = []
    for key in KEYS:
        for variable in (key.variable, *key.legacy):
            value = environment.get(variable, "")
            if value:
                layers.append((variable, {key.name: value}))
    return layers
