// Every way a transform of the Rust SDK can answer, chosen by the record's value.
use redpanda_transform_sdk::{on_record_written, RecordWriter, WriteEvent, WriteOptions};

fn main() {
    println!("mode {}", std::env::var("MODE").unwrap_or_default());
    on_record_written(transform);
}

fn transform(event: WriteEvent, writer: &mut RecordWriter) -> Result<(), String> {
    let value = event.record.value().unwrap_or_default();
    let written = match value {
        b"drop" => Ok(()),
        b"fail" => return Err("as asked".into()),
        b"panic" => panic!("as asked"),
        b"other" => writer.write_with_options(event.record, WriteOptions::to_topic("other")),
        b"nowhere" => writer.write_with_options(event.record, WriteOptions::to_topic("nowhere")),
        _ => writer.write(event.record),
    };
    written.map_err(|error| error.to_string())
}
