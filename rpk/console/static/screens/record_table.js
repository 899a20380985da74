// Records as rows that can be selected, exported and resent.
import { useEffect, useMemo, useState } from "preact/hooks";
import { asProblem, canceller, stream } from "../lib/api.js";
import { count, download, localTime, size } from "../lib/format.js";
import { html } from "../lib/html.js";
import { withQuery } from "../lib/route.js";
import { table } from "../lib/table.js";
import { Badge, control, Failure } from "../lib/ui.js";
import { Resend } from "./produce.js";

const placeOf = (/** @type {Row} */ row) => `${row.partition}:${row.offset}`;

/** @param {Preview | null} field */
function preview(field) {
  if (!field) return html`<i class="muted">null</i>`;
  if (!field.size) return html`<i class="muted">empty</i>`;
  return html`${field.error && html`<span title=${field.error}><${Badge} tone="warn">not decoded<//></span>`}
    ${field.kind === "binary" && html`<${Badge}>hex<//>`}<code>${field.text}</code>`;
}

/** @param {{ params: Params, rows: Row[], status: Children, onSelect?: () => void }} props */
export function RecordTable({ params, rows, status, onSelect }) {
  const [selection, setSelection] = useState(/** @type {Set<string>} */ (new Set()));
  const [exporting, setExporting] = useState("");
  const [error, setError] = useState(/** @type {Problem | null} */ (null));
  const { signal, stop } = useMemo(canceller, []);
  useEffect(() => stop, []);
  const selected = rows.filter((row) => selection.has(placeOf(row)));
  const places = (selected.length ? selected : rows).map((row) => [row.partition, row.offset]);

  /** @param {string} format */
  async function save(format) {
    setExporting(format);
    setError(null);
    try {
      const parts = [];
      const request = { topic: params.topic, decode: params.decode, places, format };
      for await (const { text } of stream("records.export", request, signal)) parts.push(text);
      download(`${params.topic}.${format}`, parts);
    } catch (failure) {
      setError(asProblem(failure));
    }
    setExporting("");
  }
  /**
   * @param {string} label
   * @param {Row[]} covered
   */
  function checkbox(label, covered) {
    /** @param {Event} event */
    function onChange(event) {
      const next = new Set(selection);
      for (const row of covered) next[control(event).checked ? "add" : "delete"](placeOf(row));
      setSelection(next);
      onSelect?.();
    }
    return html`<input type="checkbox" aria-label=${label} checked=${covered.every((row) => selection.has(placeOf(row)))} onChange=${onChange} />`;
  }
  const digits = Math.max(5, ...rows.map((row) => row.offset.length));
  const details = (/** @type {Row} */ row) => withQuery({ record: placeOf(row) });
  /** @type {Column<Row>[]} */
  const columns = [
    {
      title: "Selection",
      head: checkbox("Select all", rows),
      cell: (row) => checkbox(`Select ${placeOf(row)}`, [row]),
      kind: "pick",
    },
    { title: "Time", cell: (row) => localTime(row.timestamp), kind: "time" },
    { title: "Partition", cell: (row) => row.partition, kind: "number partition" },
    {
      title: "Offset",
      cell: (row) => html`<a class="cover" href=${details(row)}>${row.offset}</a>`,
      kind: "number offset",
    },
    { title: "Key", cell: (row) => preview(row.key), kind: "data key" },
    { title: "Value", cell: (row) => preview(row.value), kind: "data" },
    { title: "Size", cell: (row) => size((row.key?.size ?? 0) + (row.value?.size ?? 0)), kind: "number size" },
  ];
  const exportButton = (/** @type {string} */ format, /** @type {string} */ name) =>
    html`<button type="button" class="small" disabled=${Boolean(exporting)} onClick=${() => save(format)}>
      ${exporting === format ? "Exporting…" : `Export ${name}`}
    </button>`;
  return html`<div class="toolbar">
      ${status}
      ${
        rows.length > 0 &&
        html`<div class="actions end">
        ${selected.length > 0 && html`<span class="muted">${count(selected.length)} selected</span>`}
        <${Resend} topic=${params.topic} places=${places} disabled=${!selected.length} />
        ${exportButton("jsonl", "JSON lines")} ${exportButton("csv", "CSV")}
      </div>`
      }
    </div>
    ${error && html`<${Failure} error=${error} />`}
    ${rows.length > 0 && html`<div class="records" style="--offset-digits: ${digits}">${table("Records", columns, rows, placeOf)}</div>`}`;
}
