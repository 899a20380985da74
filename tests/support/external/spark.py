"""A real Apache Spark with Iceberg for `make soak`, installed into the test cache on first use."""

import json
import os
import signal
import subprocess
import sys
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from tests.support.cache import locked
from tests.support.external.apache_kafka import QUICK_JAVA

VERSION = "4.1.4"
"""Iceberg's runtime is specific to a minor version of Spark."""
JARS = (
    "org.apache.iceberg:iceberg-spark-runtime-4.1_2.13:1.12.0",
    # These replace Spark's own Hadoop, which does not start on Java 25.
    "org.apache.hadoop:hadoop-client-api:3.5.0",
    "org.apache.hadoop:hadoop-client-runtime:3.5.0",
    # Hadoop's S3 file system, with the versions that it was built with.
    "org.apache.hadoop:hadoop-aws:3.5.0",
    "software.amazon.awssdk:bundle:2.35.4",
    "software.amazon.s3.analyticsaccelerator:analyticsaccelerator-s3:1.3.1",
)


def installed() -> Path:
    """The folder with the package `pyspark`, whose `jars` include Iceberg."""
    with locked("spark") as cache:
        home = cache / f"spark-{VERSION}"
        complete = home / "complete"
        if not complete.exists():
            pip = [sys.executable, "-m", "pip", "install", "--quiet", "--disable-pip-version-check"]
            subprocess.run(
                [*pip, "--upgrade", "--no-compile", "--target", home, f"pyspark=={VERSION}"],
                check=True,
                timeout=1800,
            )
            for bundled in (home / "pyspark" / "jars").glob("hadoop-client-*.jar"):
                bundled.unlink()
            for jar in JARS:
                copy = [
                    "dependency:copy",
                    f"-Dartifact={jar}",
                    f"-DoutputDirectory={home / 'pyspark' / 'jars'}",
                ]
                subprocess.run(["mvn", "-q", "-B", *copy], cwd=home, check=True, timeout=1800)
            complete.touch()
        return home


_PROGRAM = """
import json, sys
from pyspark.sql import SparkSession

builder = SparkSession.builder.master("local[1]")
for name, value in json.loads(sys.argv[1]).items():
    builder = builder.config(name, value)
spark = builder.getOrCreate()
for line in sys.stdin:
    try:
        answer = {"rows": [row.asDict() for row in spark.sql(json.loads(line)).collect()]}
    except Exception as error:
        answer = {"error": str(error)[:4000]}
    print("ANSWER", json.dumps(answer, default=str), flush=True)
"""


def s3_settings(port: int, access_key: str, secret_key: str) -> dict[str, str]:
    """Return Spark settings for an S3 server on loopback, for both `s3a://` URLs and the `s3://` URLs that
    brokers write.
    """
    return {
        "spark.hadoop.fs.s3.impl": "org.apache.hadoop.fs.s3a.S3AFileSystem",
        "spark.hadoop.fs.s3a.endpoint": f"http://127.0.0.1:{port}",
        "spark.hadoop.fs.s3a.endpoint.region": "us-east-1",
        "spark.hadoop.fs.s3a.path.style.access": "true",
        "spark.hadoop.fs.s3a.aws.credentials.provider": "org.apache.hadoop.fs.s3a.SimpleAWSCredentialsProvider",
        "spark.hadoop.fs.s3a.access.key": access_key,
        "spark.hadoop.fs.s3a.secret.key": secret_key,
    }


class Spark:
    """A session whose catalog `lake` is the Hadoop catalog at `warehouse`. A context manager."""

    def __init__(self, directory: Path, warehouse: str, settings: Mapping[str, str]) -> None:
        directory.mkdir(parents=True, exist_ok=True)
        self._log = directory / "spark.log"
        configuration = {
            "spark.sql.extensions": "org.apache.iceberg.spark.extensions.IcebergSparkSessionExtensions",
            "spark.sql.catalog.lake": "org.apache.iceberg.spark.SparkCatalog",
            "spark.sql.catalog.lake.type": "hadoop",
            "spark.sql.catalog.lake.warehouse": warehouse,
            "spark.sql.catalog.lake.cache-enabled": "false",
            "spark.sql.shuffle.partitions": "1",
            "spark.ui.enabled": "false",
            "spark.local.dir": str(directory),
            "spark.driver.host": "127.0.0.1",
            **settings,
        }
        home = installed()
        environment = {
            "PATH": os.environ["PATH"],
            "PYTHONPATH": str(home),
            "PYSPARK_PYTHON": sys.executable,
            "SPARK_HOME": str(home / "pyspark"),
            "SPARK_LOCAL_IP": "127.0.0.1",
            "SPARK_LOCAL_HOSTNAME": "localhost",
            "AWS_EC2_METADATA_DISABLED": "true",
            "JAVA_TOOL_OPTIONS": " ".join(QUICK_JAVA[1:]),
        }
        with self._log.open("ab") as log:
            self._process = subprocess.Popen(
                [sys.executable, "-c", _PROGRAM, json.dumps(configuration)],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=log,
                text=True,
                cwd=directory,
                env=environment,
                start_new_session=True,
            )

    def sql(self, statement: str) -> list[dict[str, Any]]:
        """Run a statement and return its rows. Raises RuntimeError."""
        print(json.dumps(statement), file=self._process.stdin, flush=True)
        for line in self._process.stdout:
            if line.startswith("ANSWER "):
                response = json.loads(line.removeprefix("ANSWER "))
                if "error" in response:
                    raise RuntimeError(f"{statement}: {response['error']}")
                return response["rows"]
        raise RuntimeError(f"Spark ended:\n{self._log.read_text(errors='replace')[-4000:]}")

    def __enter__(self) -> Spark:
        return self

    def __exit__(self, *_: object) -> None:
        with suppress(ProcessLookupError):
            os.killpg(self._process.pid, signal.SIGKILL)
        self._process.communicate()
