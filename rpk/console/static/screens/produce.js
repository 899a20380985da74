// The forms that write records: a new or edited one, and copies of a selection.
import { useRef, useState } from "preact/hooks";
import { Change } from "../lib/change.js";
import { bytesOf, hex } from "../lib/format.js";
import { html } from "../lib/html.js";
import { features } from "../lib/store.js";
import { control, Field } from "../lib/ui.js";

/** Headers in which transforms, Kafka Connect, Spring Kafka and share groups name the topic of a dead letter. */
const ORIGIN_HEADERS = ["transform.topic", "__connect.errors.topic", "kafka_dlt-original-topic", "__dlq.errors.topic"];
const ENCODINGS = [
  ["text", "Text"],
  ["hex", "Hex"],
  ["base64", "Base64"],
  ["null", "Null"],
];

/**
 * How the form presents an existing field. A text control would change carriage returns, so those are edited as hex.
 * @param {Whole | null | undefined} field
 */
function editable(field, isOneLine = false) {
  if (!field) return { encoding: "null", text: "" };
  if (field.kind === "schema") return { encoding: "schema", text: field.indented ?? field.text ?? "" };
  if (field.text !== null && !(isOneLine ? /[\r\n]/ : /\r/).test(field.text))
    return { encoding: "text", text: field.text };
  return { encoding: "hex", text: hex(bytesOf(field.base64)) };
}

/**
 * The parameter for a key or value. One that was not edited keeps its exact bytes.
 * @param {Record<string, string>} values
 * @param {"key" | "value"} side
 * @param {Whole | null | undefined} original
 */
function data(values, side, original) {
  const [encoding, text = ""] = [values[`${side}.encoding`], values[side]];
  const before = editable(original);
  if (original && encoding === before.encoding && text === before.text)
    return { encoding: "base64", text: original.base64 };
  if (side === "key" && encoding === "text" && !text && !original) return { encoding: "null" };
  return { encoding, text, schema: original?.schema ?? "topic", message: original?.message };
}

/** @param {{ topic: string, label: string, kind: string, original?: Queries["record"], disabled?: boolean, onDone?: () => void }} props */
export function Produce({ topic, original, ...rest }) {
  /**
   * @param {Record<string, string>} values
   * @param {FormData} form
   */
  function params(values, form) {
    const [encodings, texts] = [form.getAll("header.encoding"), form.getAll("header.value")];
    const key = data(values, "key", original?.key);
    // The original's producer may use another partitioner, and the records of a key must stay in one partition.
    const isSameKey = original?.key
      ? key.encoding === "base64" && key.text === original.key.base64
      : key.encoding === "null";
    const usual = original && isSameKey && values.topic.trim() === topic ? original.partition : null;
    return {
      topic: values.topic.trim(),
      partition: values.partition ? Number(values.partition) : usual,
      key,
      value: data(values, "value", original?.value),
      headers: form.getAll("header.name").map((name, at) => [name, { encoding: encodings[at], text: texts[at] }]),
    };
  }
  return html`<${Change} operation="record.produce" params=${params} ...${rest}>
    <div class="row">
      <${Field} label="Topic" name="topic" initial=${topic} required />
      <${Field} label="Partition" name="partition" type="number" min="0" max="1000000" placeholder=${original ? "Automatic" : "By key"} />
    </div>
    <${DataField} title="Key" side="key" rows=${1} original=${original} />
    <${DataField} title="Value" side="value" rows=${8} original=${original} />
    <${Headers} original=${original?.headers ?? []} />
  <//>`;
}

/** @param {{ title: string, side: "key" | "value", rows: number, original?: Queries["record"] }} props */
function DataField({ title, side, rows, original }) {
  const [initial] = useState(() => (original ? editable(original[side]) : { encoding: "text", text: "" }));
  const [encoding, setEncoding] = useState(initial.encoding);
  const options = features.use()?.registry ? [...ENCODINGS, ["schema", "JSON with schema"]] : ENCODINGS;
  return html`<div class="row wide">
    <${Field} label=${title} name=${side} rows=${rows} initial=${initial.text} disabled=${encoding === "null"} />
    <${Field} label="${title} format" name="${side}.encoding" options=${options} value=${encoding}
      onChange=${(/** @type {Event} */ event) => setEncoding(control(event).value)} />
  </div>`;
}

/** @param {{ original: Queries["record"]["headers"] }} props */
function Headers({ original }) {
  const [headers, setHeaders] = useState(() =>
    original.map(({ name, value }, id) => ({ id, name, ...editable(value, true) })),
  );
  const ids = useRef(original.length);
  const row = (/** @type {(typeof headers)[number]} */ header) => html`<div class="row header" key=${header.id}>
    <${Field} label="Header name" name="header.name" initial=${header.name} />
    <${Field} label="Header value" name="header.value" initial=${header.text} />
    <${Field} label="Header format" name="header.encoding" options=${ENCODINGS} initial=${header.encoding} />
    <button type="button" class="quiet" aria-label="Remove header" onClick=${() => setHeaders(headers.filter((each) => each !== header))}>✕</button>
  </div>`;
  const add = () => setHeaders([...headers, { id: ids.current++, name: "", encoding: "text", text: "" }]);
  return html`${headers.map(row)}<div><button type="button" class="small" onClick=${add}>Add header</button></div>`;
}

/** @param {{ topic: string, places: unknown[], disabled: boolean }} props */
export function Resend({ topic, places, disabled }) {
  const params = (/** @type {Record<string, string>} */ { to, by }) => ({
    topic,
    places,
    to: to.trim(),
    by_header: by === "header",
  });
  return html`<${Change} label="Resend" title="Resend selected records" kind="small" operation="records.resend" params=${params} disabled=${disabled}>
    <p>Produces copies with the same key, value and headers. The originals stay in this topic.</p>
    <${Destination} />
  <//>`;
}

function Destination() {
  const [by, setBy] = useState("topic");
  return html`<${Field} label="Destination" name="by" options=${[["topic", "One topic"], ["header", "The topic named in a header of each record"]]}
      value=${by} onChange=${(/** @type {Event} */ event) => setBy(control(event).value)} />
    <${Field} key=${by} label=${by === "topic" ? "Topic" : "Header"} name="to" list=${by === "header" ? "origin-headers" : undefined} required />
    <datalist id="origin-headers">${ORIGIN_HEADERS.map((name) => html`<option value=${name} />`)}</datalist>`;
}
