"""The project file transform.yaml, which `rpk transform init` writes and `build`, `test` and `deploy` read."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from rpk.config.lists import comma_separated
from rpk.config.scalars import as_text
from rpk.config.yaml_file import mapping, read_mapping
from rpk.out.errors import ConfigError

FILE = "transform.yaml"


@dataclass(frozen=True, slots=True, kw_only=True)
class Project:
    """The settings in transform.yaml. Omitted fields are empty."""

    name: str = ""
    description: str = ""
    language: str = ""
    input_topic: str = ""
    output_topics: tuple[str, ...] = ()
    environment: Mapping[str, str] = field(default_factory=dict)
    compression: str = ""
    from_offset: str = ""


def read_project(directory: str = ".") -> Project | None:
    """Read a directory's transform.yaml, or return None if there is none. Raises ConfigError.

    The singular `output-topic`, which older releases wrote, is also accepted.
    """
    path = f"{directory}/{FILE}" if directory != "." else FILE
    values = read_mapping(path)
    if values is None:
        return None

    def text(key: str) -> str:
        value = values.get(key)
        if value is None:
            return ""
        if isinstance(value, dict | list):
            raise ConfigError(f"{path}: {key} must be a string")
        return as_text(value)

    outputs = values.get("output-topics")
    if outputs is None:
        outputs = [text("output-topic")] if values.get("output-topic") else []
    elif not isinstance(outputs, dict | list):
        outputs = comma_separated([as_text(outputs)])
    if not isinstance(outputs, list) or any(isinstance(each, dict | list | None) for each in outputs):
        raise ConfigError(f"{path}: output-topics must be a list of topics")
    variables = mapping(values.get("env") or {}, "env", path)
    return Project(
        name=text("name"),
        description=text("description"),
        language=text("language"),
        input_topic=text("input-topic"),
        output_topics=tuple(map(as_text, outputs)),
        environment={key: as_text(value) for key, value in variables.items()},
        compression=text("compression"),
        from_offset=text("from-offset"),
    )
