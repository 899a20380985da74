"""`rpk cluster config get`."""

from typing import Annotated

from typer import Argument

from engine.config.url_credentials import mask_setting
from rpk.client import admin
from rpk.config.known_names import cluster_properties
from rpk.config.run import current
from rpk.out.errors import OperationFailed
from rpk.out.tables import Text

EXAMPLES = (
    ("rpk cluster config get default_topic_replications", "print only the value"),
    ("rpk cluster config get superusers --format json", "a list as JSON"),
)
OUTPUT = {"name": "string", "value": "any"}
COMPLETIONS = {"name": cluster_properties}


def command(name: Annotated[str, Argument(metavar="PROPERTY", help="Property name or alias.")]) -> None:
    """Print one property.

    The value is printed as YAML; scalars are printed bare, for scripts. Exits 5 if the property is unknown.
    """
    import yaml

    from rpk.cluster.config import properties

    run = current()
    with admin.connect(run) as client:
        try:
            response = client.config.lookup(name)
        except OperationFailed as error:
            if error.code != 400:
                raise
            raise properties.unknown_property_error(
                name, list(properties.aliases(client.config.schema()))
            ) from error
    (value,) = map(mask_setting, response.values())
    text = yaml.safe_dump(value, default_flow_style=False).removesuffix("...\n").strip()
    run.out.document({"name": name, "value": value}, Text(*text.splitlines()))
