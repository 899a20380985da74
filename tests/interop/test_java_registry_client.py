"""Confluent's Java registry client (7.5.3) against our Schema Registry.

The client is not on Maven Central by itself; Flink's format jar contains it, with Avro support only.
"""

import subprocess

import pytest

from tests.interop.scenario import PROGRAMS
from tests.support.brokers.broker import BrokerProcess
from tests.support.external.apache_kafka import compiled
from tests.support.external.java_process import java
from tests.support.external.maven import LOG_TO_STDERR, jars

pytestmark = [pytest.mark.interop, pytest.mark.soak, pytest.mark.timeout(1200)]

CLIENT = "org.apache.flink:flink-sql-avro-confluent-registry:2.2.0"
EXPECTED = """\
register: 1
register again: 1
register normalized: 1
register elsewhere: 1
subjects of id: 2
compatible: true
incompatible: false
has reasons: true
register incompatible: HTTP 409, error 409
register second: 2
by id: true
version: 2
latest: 2
versions: [1, 2]
versions of id: 2
by prefix: [orders-value]
latest schemas: true
unknown id: HTTP 404, error 40403
unknown subject: HTTP 404, error 40401
unknown version: HTTP 404, error 40402
unknown schema: HTTP 404, error 40403
global level: BACKWARD
set level: NONE
level: NONE
deleted level: HTTP 404, error 40408
reference: true
delete referenced: HTTP 422, error 42206
metadata: {owner=shop}
by metadata: 1
context: 1
by id in context: true
hyphenated namespace: true
non-ASCII name: true
default of another type: true
Java string: true
import mode: IMPORT
import: 500
imported version: [7]
read-only mode: READONLY
register read-only: HTTP 422, error 42205
delete version: 2
with deleted: [1, 2]
purge before delete: HTTP 404, error 40405
delete subject: [1]
purge subject: [1, 2]
"""


def test_each_call_has_its_documented_result(java_installed, tmp_path):
    program = PROGRAMS / "RegistryClient.java"
    class_path = compiled(program, f"{jars(CLIENT, LOG_TO_STDERR)}/*", tmp_path / "classes")
    with BrokerProcess(tmp_path / "broker", registry={}) as broker:
        command = java(class_path, "RegistryClient", broker.registry_url)
        result = subprocess.run(command, stdout=subprocess.PIPE, text=True, timeout=300, check=True)
    assert result.stdout == EXPECTED
