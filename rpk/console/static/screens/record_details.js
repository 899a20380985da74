// One whole record, in a panel beside the table.
import { useLayoutEffect, useMemo } from "preact/hooks";
import { useQuery } from "../lib/api.js";
import { bytesOf, count, dateTime, hex, size } from "../lib/format.js";
import { html } from "../lib/html.js";
import { setQuery } from "../lib/route.js";
import { pagedTable } from "../lib/table.js";
import { Badge, Copy, Dialog, loaded, Warnings } from "../lib/ui.js";
import { Produce } from "./produce.js";
import { FieldView } from "./record_field.js";
import { transactionBadge } from "./record_table.js";

const HEADER_CHARS = 2000;
/** @type {Record<string, number | undefined>} */
const STEP_KEYS = { j: 1, ArrowRight: 1, k: -1, ArrowLeft: -1 };
/** @type {Column<Queries["record"]["headers"][number]>[]} */
const HEADER_COLUMNS = [
  { title: "Name", cell: ({ name }) => html`<code>${name}</code>`, sort: ({ name }) => name, kind: "wrap" },
  { title: "Value", cell: ({ value }) => headerValue(value), kind: "wrap" },
];

/** @param {{ listing: RecordListing, position: string, order: string[], close: () => void }} props */
export function RecordDetails({ listing, position, order, close }) {
  const [partition, offset = ""] = position.split(":");
  // A link opens the record before the table has an ID, whose arrival must not load the record again.
  const topic_id = useMemo(() => listing.topicId.current, [position]);
  const query = useQuery("record", { ...listing.source, topic_id, partition: Number(partition), offset });
  const content = loaded(query, (record) => html`<${Content} record=${record} listing=${listing} close=${close} />`);
  return html`<${Dialog} title="Partition ${partition}, offset ${offset}" kind="panel" onClose=${close}>
    <${Stepper} position=${position} order=${order} />
    ${content}
  <//>`;
}

/** @param {{ position: string, order: string[] }} props Opens the table's previous or next record. */
function Stepper({ position, order }) {
  const index = order.indexOf(position);
  /** @param {number} distance */
  const neighbor = (distance) => (index < 0 ? undefined : order[index + distance]);
  /** @param {number} distance */
  function step(distance) {
    const record = neighbor(distance);
    if (record) setQuery({ record }, { replace: true });
  }
  useLayoutEffect(() => {
    /** @param {KeyboardEvent} event */
    function onKey(event) {
      const distance = STEP_KEYS[event.key];
      const isModified = event.ctrlKey || event.metaKey || event.altKey || event.shiftKey;
      const isCovered = document.querySelectorAll("dialog[open]").length > 1;
      const { scrollWidth, clientWidth } = document.activeElement ?? document.body;
      const isScrolling = event.key.startsWith("Arrow") && scrollWidth > clientWidth;
      if (distance && !isModified && !isCovered && !isScrolling) step(distance);
    }
    addEventListener("keydown", onKey);
    return () => removeEventListener("keydown", onKey);
  }, [position, order]);
  /**
   * @param {string} label
   * @param {number} distance
   * @param {string} keys
   */
  const button = (label, distance, keys) => html`<button type="button" class="small" title=${keys}
    aria-disabled=${!neighbor(distance)} onClick=${() => step(distance)}>${label}</button>`;
  return html`<div class="toolbar stepper" role="group" aria-label="Records in the table">
    ${button("Previous", -1, "← or k")} ${button("Next", 1, "→ or j")}
    ${index >= 0 && html`<span class="muted">${count(index + 1)} of ${count(order.length)}</span>`}
    <div class="end"><${Copy} label="Copy link" text=${location.href} /></div>
  </div>`;
}

/** @param {{ record: Queries["record"], listing: RecordListing, close: () => void }} props */
function Content({ record, listing: { source, isUtc }, close }) {
  const fields = [record.key, record.value, ...record.headers.map(({ value }) => value)];
  const isWhole = !record.headers_error && !fields.some((field) => field?.cut);
  const file = `${source.topic}-${record.partition}-${record.offset}`;
  const warnings = [
    record.aborted && "this record's transaction was aborted, so read_committed consumers never receive it.",
    record.open && "this record's transaction is still open, so read_committed consumers have not received it.",
    record.transaction_error && `whether this record was committed is unknown: ${record.transaction_error}`,
  ];
  return html`<div class="toolbar">
      <span class="muted">${dateTime(record.timestamp, isUtc)}${isUtc && " UTC"} (${record.timestamp})</span>
      ${transactionBadge(record)}
      <div class="end">
        <${Produce} topic=${source.topic} label="Edit and resend" kind="small" original=${record}
          disabled=${!isWhole} onDone=${close} />
      </div>
    </div>
    <${Warnings} texts=${warnings.filter(Boolean)} />
    <${FieldView} title="Key" field=${record.key} topic=${source.topic} side="key" file="${file}.key" />
    <${FieldView} title="Value" field=${record.value} topic=${source.topic} side="value" file="${file}.value" />
    <h3>Headers</h3>
    ${headerTable(record)}`;
}

/** @param {Queries["record"]} record */
function headerTable({ headers, headers_error }) {
  if (headers_error) return html`<${Warnings} texts=${[headers_error]} />`;
  return headers.length ? pagedTable("Headers", HEADER_COLUMNS, headers) : html`<p class="muted">None</p>`;
}

/** @param {Whole | null} value */
function headerValue(value) {
  if (!value) return html`<i class="muted">null</i>`;
  const text = value.display ?? hex(bytesOf(value.base64).subarray(0, HEADER_CHARS));
  return html`${value.display === null && html`<${Badge}>hex<//> `}<code>${text.slice(0, HEADER_CHARS)}</code>
    ${text.length > HEADER_CHARS && html`<span class="muted">… (${size(value.size)})</span>`}`;
}
