// The forms that write records: a new or edited one, and copies of a selection.
import { useId, useRef, useState } from "preact/hooks";
import { useQuery } from "../lib/api.js";
import { Change } from "../lib/change.js";
import { bytesOf, hex } from "../lib/format.js";
import { html } from "../lib/html.js";
import { features } from "../lib/store.js";
import { Check, control, Field } from "../lib/ui.js";

/** Headers in which transforms, Kafka Connect, Spring Kafka and share groups name the topic of a dead letter. */
const ORIGIN_HEADERS = ["transform.topic", "__connect.errors.topic", "kafka_dlt-original-topic", "__dlq.errors.topic"];
const ENCODINGS = [
  ["text", "Text"],
  ["hex", "Hex"],
  ["base64", "Base64"],
  ["null", "Null"],
];
const DESTINATIONS = [
  ["topic", "One topic"],
  ["header", "The topic named in a header of each record"],
];
const INDENT_DEPTH_MAX = 50;

/** @typedef {Queries["record"]} StoredRecord */
/** @typedef {StoredRecord["value"] | undefined} StoredField */

/**
 * Indent valid JSON without parsing it, which would round its numbers.
 * @param {string} json
 */
function indent(json) {
  let depth = 0;
  const newline = () => `\n${"  ".repeat(Math.min(depth, INDENT_DEPTH_MAX))}`;
  return json.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g, (token) => {
    if (token === "{" || token === "[") depth++;
    if (token === "}" || token === "]") depth--;
    if (token === "{" || token === "[" || token === ",") return token + newline();
    if (token === "}" || token === "]") return newline() + token;
    return token === ":" ? ": " : token.trim();
  });
}

/**
 * How the form presents an existing field. It is hex if no text encodes to the same data, or if a text control would
 * change its line breaks.
 * @param {StoredField} field
 */
function draftOf(field, isOneLine = false) {
  if (!field) return { encoding: "null", text: "" };
  const text = field.lossless ? field.text : null;
  if (text !== null && field.kind === "schema" && field.schema)
    return { encoding: "schema", text: indent((field.display_encodable && field.display) || text) };
  if (text !== null && !(isOneLine ? /[\r\n]/ : /\r/).test(text)) return { encoding: "text", text };
  return { encoding: "hex", text: hex(bytesOf(field.base64)) };
}

/**
 * The parameter for a key or value. One that was not edited keeps its exact bytes.
 * @param {Record<string, string>} values
 * @param {"key" | "value"} side
 * @param {StoredField} original
 */
function data(values, side, original) {
  const [encoding, text = ""] = [values[`${side}.encoding`], values[side]];
  const [subject, message] = [values[`${side}.subject`]?.trim(), values[`${side}.message`]?.trim()];
  const before = draftOf(original);
  if (original && encoding === before.encoding && text === before.text && !subject && !message)
    return { encoding: "base64", text: original.base64 };
  if (side === "key" && ["text", "schema"].includes(encoding) && !text && !original) return { encoding: "null" };
  if (subject) return { encoding, text, subject, message };
  return { encoding, text, schema: original?.schema ?? "topic", message: message || original?.message };
}

/**
 * A header name as a one-line input can hold it.
 * @param {string} name
 */
function oneLine(name) {
  return name.replaceAll("\r", "␍").replaceAll("\n", "␊");
}

/**
 * The parameter for the headers. A name that was not edited keeps its line breaks.
 * @param {FormData} form
 * @param {StoredRecord["headers"]} originals
 */
function headersOf(form, originals) {
  const [ids, encodings, texts] = ["id", "encoding", "value"].map((name) => form.getAll(`header.${name}`));
  return form.getAll("header.name").map((typed, at) => {
    const name = originals[Number(ids[at])]?.name;
    const isUnchanged = name !== undefined && typed === oneLine(name);
    return [isUnchanged ? name : typed, { encoding: encodings[at], text: texts[at] }];
  });
}

/**
 * @param {{ topic: string, label: string, kind: string, original?: StoredRecord, disabled?: boolean,
 *   onDone?: () => void }} props
 */
export function Produce({ topic, original, ...rest }) {
  /** @type {(values: Record<string, string>, form: FormData) => Params} */
  const params = (values, form) => ({
    topic: values.topic.trim(),
    partition: values.partition ? Number(values.partition) : null,
    key: data(values, "key", original?.key),
    value: data(values, "value", original?.value),
    headers: headersOf(form, original?.headers ?? []),
    original: original && {
      topic,
      partition: original.partition,
      offset: original.offset,
      topic_id: original.topic_id || null,
    },
  });
  return html`<${Change} operation="record.produce" params=${params} ...${rest}>
    <${RecordFields} topic=${topic} original=${original} />
  <//>`;
}

/** @param {{ topic: string, original?: StoredRecord }} props */
function RecordFields({ topic, original }) {
  const [target, setTarget] = useState(topic);
  const hasRegistry = Boolean(features.use()?.registry);
  const subjects = useQuery("subjects", hasRegistry ? { topic } : null).data?.subjects ?? [];
  const list = useId();
  /** @param {Event} event */
  const onInput = (event) => setTarget(control(event).value.trim());
  const shared = { topic: target, original, hasRegistry, subjects, list };
  return html`<div class="row">
      <${Field} label="Topic" name="topic" initial=${topic} onInput=${onInput} required />
      <${Field} label="Partition" name="partition" type="number" min="0" max="1000000"
        placeholder=${original ? "Automatic" : "By key"} />
    </div>
    <${DataField} title="Key" side="key" rows=${1} ...${shared} />
    <${DataField} title="Value" side="value" rows=${8} ...${shared} />
    <${Headers} original=${original?.headers ?? []} />
    <datalist id=${list}>${subjects.map((subject) => html`<option value=${subject} />`)}</datalist>`;
}

/**
 * A key or value. In a new record, its format is JSON with schema if the topic has a subject for it.
 * @param {{ title: string, side: "key" | "value", rows: number, topic: string, original?: StoredRecord,
 *   hasRegistry: boolean, subjects: string[], list: string }} props
 */
function DataField({ title, side, rows, topic, original, hasRegistry, subjects, list }) {
  const field = original?.[side];
  const [initial] = useState(() => original && draftOf(field));
  const [chosen, setChosen] = useState(initial?.encoding);
  const subject = `${topic}-${side}`;
  const encoding = chosen ?? (subjects.includes(subject) ? "schema" : "text");
  const options = hasRegistry ? [...ENCODINGS, ["schema", "JSON with schema"]] : ENCODINGS;
  const isLossy = field?.kind === "schema" && !field.lossless;
  const hint = isLossy ? "Shown as hex, because its JSON form would lose data." : undefined;
  /** @param {Event} event */
  const onChange = (event) => setChosen(control(event).value);
  const schemaChoice = html`<div class="row">
    <${Field} label="${title} subject" name="${side}.subject" list=${list}
      placeholder=${field?.schema ? `Schema ${field.schema}, as the original` : subject} />
    <${Field} label="${title} message" name="${side}.message" placeholder=${field?.message ?? "Protobuf only"} />
  </div>`;
  return html`<div class="row wide">
      <${Field} label=${title} name=${side} rows=${rows} initial=${initial?.text ?? ""} hint=${hint}
        disabled=${encoding === "null"} />
      <${Field} label="${title} format" name="${side}.encoding" options=${options} value=${encoding}
        onChange=${onChange} />
    </div>
    ${encoding === "schema" && schemaChoice}`;
}

/** @param {{ original: StoredRecord["headers"] }} props */
function Headers({ original }) {
  const [headers, setHeaders] = useState(() =>
    original.map(({ name, value }, id) => ({ id, name, ...draftOf(value, true) })),
  );
  const ids = useRef(original.length);
  const add = () => setHeaders([...headers, { id: ids.current++, name: "", encoding: "text", text: "" }]);
  const rows = headers.map((header) => {
    const remove = () => setHeaders(headers.filter((each) => each !== header));
    return html`<${HeaderRow} key=${header.id} ...${header} onRemove=${remove} />`;
  });
  return html`${rows}<div><button type="button" class="small" onClick=${add}>Add header</button></div>`;
}

/** @param {{ id: number, name: string, encoding: string, text: string, onRemove: () => void }} props */
function HeaderRow({ id, name, encoding, text, onRemove }) {
  return html`<div class="row header">
    <${Field} label="Header name" name="header.name" initial=${oneLine(name)} />
    <${Field} label="Header value" name="header.value" initial=${text} />
    <${Field} label="Header format" name="header.encoding" options=${ENCODINGS} initial=${encoding} />
    <button type="button" class="quiet" aria-label="Remove header" onClick=${onRemove}>✕</button>
    <input type="hidden" name="header.id" value=${id} />
  </div>`;
}

/** @param {{ topic: string, topicId: string | null, places: unknown[], disabled: boolean }} props */
export function Resend({ topic, topicId, places, disabled }) {
  /** @param {Record<string, string>} values */
  const params = ({ to, by, uncommitted }) => ({
    topic,
    topic_id: topicId,
    places,
    to: to.trim(),
    by_header: by === "header",
    uncommitted: Boolean(uncommitted),
  });
  return html`<${Change} label="Resend" title="Resend selected records" kind="small" operation="records.resend"
    params=${params} disabled=${disabled}>
    <p>Produces copies with the same key, value and headers. The originals stay in this topic.</p>
    <${Destination} />
    <${Check} label="Include uncommitted records" name="uncommitted" />
  <//>`;
}

function Destination() {
  const [by, setBy] = useState("topic");
  /** @param {Event} event */
  const onChange = (event) => setBy(control(event).value);
  const name = by === "topic" ? { label: "Topic" } : { label: "Header", list: "origin-headers" };
  return html`<${Field} label="Destination" name="by" options=${DESTINATIONS} value=${by} onChange=${onChange} />
    <${Field} key=${by} name="to" ...${name} required />
    <datalist id="origin-headers">${ORIGIN_HEADERS.map((header) => html`<option value=${header} />`)}</datalist>`;
}
