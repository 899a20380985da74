"""Templates of a new transform project, by language. NAME is replaced with the project's name."""

PROJECT = """\
name: "NAME"
language: LANGUAGE
# The topics that `rpk transform deploy` takes when none are given:
# input-topic: users
# output-topics: [users-clean]
# env:
#   KEY: value
"""

INPUT = """\
{"key": "1", "value": {"name": "ann", "ssn": "078-05-1120"}, "headers": [{"key": "source", "value": "web"}]}
{"key": "2", "value": {"name": "bob"}}
{"key": "1"}
"""
MASKED = """\
{"key": "1", "value": {"name": "ann", "ssn": "***"}, "headers": [{"key": "source", "value": "web"}]}
{"key": "2", "value": {"name": "bob"}}
{"key": "1"}
"""

JAVASCRIPT = """\
/** @type {import("./rpk-transform").Transform} */
export default function (record) {
  if (record.value === null) return record // a tombstone

  const user = JSON.parse(record.value)
  if (user.ssn !== undefined) user.ssn = "***"
  record.value = JSON.stringify(user)
  return record // or a list of records, or null for none
}
"""

TYPES = """\
// What a transform gets and returns. For editors and tsc; nothing of this is needed at run time.

/** Text; bytes for keys and headers that are not UTF-8; null if absent. */
export type Data = string | Uint8Array | null

/** One record of the input. */
export interface Record<Value = string> {
  key: Data
  /** null is a tombstone. */
  value: Value | null
  /** Pairs of name and value, in order; names may repeat. */
  headers: [name: string, value: Data][]
  /** In milliseconds since 1970. */
  readonly timestamp: number
  /** In its partition. */
  readonly offset: number
  /** Set it to choose an output topic; without it the first one is written. */
  topic?: string
}

/** One record to write. */
export interface Output {
  key?: Data
  value: Data
  headers?: [name: string, value: Data][]
  topic?: string
}

export type Result = Output | Output[] | null | undefined | void

/** `Transform<Uint8Array>` goes with `export const format = "bytes"`. */
export type Transform<Value = string> = (record: Record<Value>) => Result | Promise<Result>

declare global {
  const console: { log(...values: unknown[]): void; error(...values: unknown[]): void }
  const process: { env: { readonly [name: string]: string | undefined } }
}
"""

PYTHON = """\
import json

from rpk_transform import Record


def transform(record: Record) -> Record | list[Record] | None:
    if record.value is None:
        return record  # a tombstone

    user = json.loads(record.value)
    if "ssn" in user:
        user["ssn"] = "***"
    record.value = json.dumps(user).encode()
    return record  # or a list of records, or None
"""

CARGO = """\
[package]
name = "NAME"
version = "0.1.0"
edition = "2021"

[dependencies]
redpanda-transform-sdk = "1.1"

[profile.release]
opt-level = "s"
lto = true
strip = true
"""

RUST = """\
use redpanda_transform_sdk::{on_record_written, RecordWriter, WriteEvent};
use std::error::Error;

fn main() {
    on_record_written(transform);
}

// Copies every record. A record that is not written is dropped.
fn transform(event: WriteEvent, writer: &mut RecordWriter) -> Result<(), Box<dyn Error>> {
    writer.write(event.record)?;
    Ok(())
}
"""

GO_MODULE = """\
module NAME

go 1.20

require github.com/redpanda-data/redpanda/src/transform-sdk/go/transform v1.1.0
"""

GO = """\
package main

import "github.com/redpanda-data/redpanda/src/transform-sdk/go/transform"

func main() {
	transform.OnRecordWritten(onRecord)
}

// Copies every record. A record that is not written is dropped.
func onRecord(event transform.WriteEvent, writer transform.RecordWriter) error {
	return writer.Write(event.Record())
}
"""

README = """\
# NAME

A data transform: code that the brokers run on every record of a topic.

    rpk transform build     # WHAT
    rpk transform test      # run it on test/input.json and compare with test/expected.json
    rpk transform deploy -i INPUT-TOPIC -o OUTPUT-TOPIC
"""

_CHECKS = "only checks that the code loads"
_COMPILES = "makes NAME.wasm"

FILES: dict[str, dict[str, str]] = {
    "javascript": {"NAME.js": JAVASCRIPT, "rpk-transform.d.ts": TYPES, "test/expected.json": MASKED},
    "python": {"NAME.py": PYTHON, "test/expected.json": MASKED},
    "rust": {"Cargo.toml": CARGO, "src/main.rs": RUST, "test/expected.json": INPUT},
    "go": {"go.mod": GO_MODULE, "transform.go": GO, "test/expected.json": INPUT},
}
COMPILED = ("rust", "go")


def project_files(language: str, name: str) -> dict[str, str]:
    """Return the contents of a new project's files, by relative path."""
    build_note = _COMPILES if language in COMPILED else _CHECKS
    files = {
        "transform.yaml": PROJECT.replace("LANGUAGE", language),
        **FILES[language],
        "test/input.json": INPUT,
        "README.md": README.replace("WHAT", build_note),
    }
    return {path.replace("NAME", name): text.replace("NAME", name) for path, text in files.items()}
