"""Protobuf schemas: validation, canonical text and compatibility, using protoc in-process.

protoc reads files and writes its errors to file descriptor 2, so this module should run in a worker process
(`engine.registry.worker`). A lock serializes the threads of tests.
"""

import base64
import binascii
import os
import re
import tempfile
import threading
from collections.abc import Iterator, Sequence
from functools import cache
from importlib.resources import files
from pathlib import Path, PurePosixPath

from google.protobuf import descriptor_pb2 as pb
from google.protobuf import descriptor_pool, message_factory
from google.protobuf.message import DecodeError, Message

from engine.schemas.loaded import SchemaCache
from engine.schemas.protobuf_dialect import mark_entries, with_confluent_options, without_map_entry
from engine.schemas.protobuf_rules import MessageTree, compare
from engine.schemas.protobuf_text import has_implicit_types, message_index_paths, render, type_names
from engine.schemas.source import Incompatibility, InvalidSchema, Parsed, Source

MAIN = "schema_of_the_subject.proto"
BUILT_IN = ("google/protobuf/", "google/type/", "confluent/")
"""Imports that need no reference."""
_BASE64 = re.compile(r"[A-Za-z0-9+/\s]+={0,2}\s*", re.ASCII)
_OWN_PATH = re.compile(rf"\S*{re.escape(MAIN)}:")
_NO_ERROR = re.compile(r"warning:|^WARNING: |^[IW]\d{4} ")
"""Matches protoc output that is not an error."""
_OPTIONS = [name for name in pb.DESCRIPTOR.message_types_by_name if name.endswith("Options")]
_lock = threading.Lock()


def parse(source: Source, *, normalize: bool = False) -> Parsed:
    """Compile a schema and return its canonical text. Raises `InvalidSchema`.

    `normalize` also sorts imports, fields, enum values and options.
    """
    descriptors = compiled(source)
    main = descriptors[-1]
    symbols = _symbols(descriptors)
    parsed = Parsed(render(main, symbols, normalize=normalize), tuple(type_names(main)))
    if not has_implicit_types(main.message_type):
        return parsed
    return parsed._replace(fields_first=render(main, symbols, normalize=normalize, fields_first=True))


def descriptor(source: Source) -> str:
    """Return the schema as a base64-encoded FileDescriptorProto, the form that Python clients use."""
    main = compiled(source)[-1]
    main.name = "default"
    return base64.b64encode(main.SerializeToString()).decode("ascii")


def without_extensions(source: Source) -> str:
    """Return the schema's text without extension definitions and custom options."""
    descriptors = compiled(source)
    main = descriptors[-1]
    _remove_extensions(main)
    return render(main, _symbols(descriptors))


def _remove_extensions(message: Message) -> None:
    for field, value in message.ListFields():
        if field.is_extension:
            message.ClearExtension(field)
        elif field.name == "extension":
            message.ClearField(field.name)
        elif field.message_type is not None:
            for each in (value,) if isinstance(value, Message) else value:
                _remove_extensions(each)


def message_name(source: Source, message_indexes: Sequence[int]) -> str | None:
    """Return the full name of the message with these message indexes, or None."""
    indexes = tuple(message_indexes)
    return next((name for name, known in message_index_paths(compiled(source)[-1]) if known == indexes), None)


def find_incompatibilities(reader: Source, writer: Source) -> list[Incompatibility]:
    """Return the reasons why `reader` cannot read data written with `writer`; empty if it can."""
    return compare(_tree(reader), _tree(writer))


_tree = SchemaCache(lambda source: MessageTree(compiled(source)))


def _descriptor(schema: str) -> pb.FileDescriptorProto | None:
    """Decode a schema sent as a base64-encoded FileDescriptorProto; None if it is .proto text."""
    if not _BASE64.fullmatch(schema):
        return None
    file = pb.FileDescriptorProto()
    try:
        file.ParseFromString(base64.b64decode(schema, validate=False))
    except binascii.Error, DecodeError, ValueError:
        return None
    return file if file.message_type or file.enum_type or file.dependency or file.extension else None


def compiled(source: Source) -> Sequence[pb.FileDescriptorProto]:
    """Compile a schema; return its imports followed by itself, with custom options resolved. Raises `InvalidSchema`."""
    with tempfile.TemporaryDirectory(prefix="schema-") as folder:
        root = Path(folder)
        (root / "given").mkdir()
        for name, text in source.references:
            path = PurePosixPath(name)
            if path.is_absolute() or ".." in path.parts or not path.parts:
                raise InvalidSchema(f"{name[:200]!r} cannot be the path of an import")
            if str(path).startswith(BUILT_IN):
                continue
            file = root / "given" / path
            try:
                file.parent.mkdir(parents=True, exist_ok=True)
                file.write_text(_text(text, root), encoding="utf-8")
            except OSError as error:
                message = f"{name[:200]!r} cannot be the path of an import: {error.strerror}"
                raise InvalidSchema(message) from None
        return _with_custom_options(_run(_text(source.text, root), root))


def _text(schema: str, root: Path) -> str:
    """Convert a schema, given as text or as a descriptor, to text that protoc accepts."""
    file = _descriptor(schema)
    if file is None:
        return _standard(schema, root)
    # Its imports may define options that it uses.
    imports = "".join(f'import "{name}";\n' for name in file.dependency)
    file_set = pb.FileDescriptorSet.FromString(_run(f'syntax = "proto3";\n{imports}', root))
    known = _with_custom_options(pb.FileDescriptorSet(file=[*file_set.file[:-1], file]).SerializeToString())
    return _standard(render(known[-1], _symbols(known)), root)


def _standard(schema: str, root: Path) -> str:
    """Rewrite Confluent's dialect. Text that protoc accepts is unchanged, so that stored schemas keep their
    identity.
    """
    text, entries = without_map_entry(schema)
    resolved = with_confluent_options(text)
    if resolved != text:
        try:
            _run(text, root)
        except InvalidSchema:
            text = resolved
    if not entries:
        return text
    known = _with_custom_options(_run(text, root))
    mark_entries(known[-1], entries)
    return _standard(render(known[-1], _symbols(known)), root)


def _run(text: str, root: Path) -> bytes:
    """Run protoc and return the serialized descriptors of the text and its imports."""
    main, result = root / "main" / MAIN, root / "result"
    main.parent.mkdir(exist_ok=True)
    main.write_text(text, encoding="utf-8")
    fault = _run_protoc(
        [
            f"-I{main.parent}",
            f"-I{root / 'given'}",
            *_built_in_includes(),
            "--include_imports",
            f"--descriptor_set_out={result}",
            MAIN,
        ],
        root / "errors",
    )
    if fault is not None:
        raise InvalidSchema(fault)
    return result.read_bytes()


@cache
def _built_in_includes() -> tuple[str, ...]:
    """Return protoc's include arguments for the built-in files.

    Google's files are listed individually, because their root is site-packages, where an import could open
    any file.
    """
    import google.type

    folders = (files("engine.schemas") / "built_in", files("grpc_tools") / "_proto")
    packages = (Path(path).parent for path in google.type.__path__)
    return (
        *(f"-I{folder}" for folder in folders),
        *(
            f"-I{file.relative_to(package.parent)}={file}"
            for package in packages
            for file in sorted(package.rglob("*.proto"))
        ),
    )


def _run_protoc(arguments: Sequence[str], errors: Path) -> str | None:
    """Run protoc and return its error message, or None on success."""
    from grpc_tools import protoc

    with _lock, errors.open("w+b") as file:
        kept = os.dup(2)
        os.dup2(file.fileno(), 2)
        try:
            status = protoc.main(["protoc", *arguments])
        finally:
            os.dup2(kept, 2)
            os.close(kept)
        file.seek(0)
        output = file.read().decode("utf-8", "replace")
    if not status:
        return None
    lines = [_OWN_PATH.sub("", line).strip() for line in output.splitlines() if not _NO_ERROR.search(line)]
    return "; ".join(lines) or "protoc refuses the schema"


def _with_custom_options(result: bytes) -> Sequence[pb.FileDescriptorProto]:
    """Parse descriptors with the extensions that they define, so that custom options have names instead of numbers."""
    file_set = pb.FileDescriptorSet.FromString(result)
    descriptors: Sequence[pb.FileDescriptorProto] = file_set.file
    if not any(_has_extensions(file) for file in descriptors):
        return descriptors
    pool = descriptor_pool.DescriptorPool()
    if not any(file.name == "google/protobuf/descriptor.proto" for file in file_set.file):
        pool.AddSerializedFile(pb.DESCRIPTOR.serialized_pb)
    for file in file_set.file:
        pool.Add(file)
    for name in _OPTIONS:
        message_factory.GetMessageClass(pool.FindMessageTypeByName(f"google.protobuf.{name}"))
    message_factory.GetMessageClassesForFiles([file.name for file in file_set.file], pool)
    kind = message_factory.GetMessageClass(pool.FindMessageTypeByName("google.protobuf.FileDescriptorSet"))
    read: Sequence[pb.FileDescriptorProto] = kind.FromString(result).file
    return read


def _has_extensions(file: pb.FileDescriptorProto) -> bool:
    return bool(file.extension) or any(message.extension for message in file.message_type)


def _symbols(known: Sequence[pb.FileDescriptorProto]) -> set[str]:
    return {each for file in known for name in type_names(file) for each in _with_parents(name)}


def _with_parents(name: str) -> Iterator[str]:
    while name:
        yield name
        name = name.rpartition(".")[0]
