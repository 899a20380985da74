// Records as rows that can be sorted, selected, exported and resent.
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { count, dateTime, size } from "../lib/format.js";
import { html } from "../lib/html.js";
import { setQuery, withQuery } from "../lib/route.js";
import { table } from "../lib/table.js";
import { Badge, Check, control } from "../lib/ui.js";
import { Resend } from "./produce.js";
import { ExportStatus, useExport } from "./record_export.js";

/** The key column is as wide as the longest key, up to this length, and the value takes the rest. */
const KEY_CHARS_MAX = 18;

/** @param {Row} row */
export function positionOf(row) {
  return `${row.partition}:${row.offset}`;
}

/** @param {{ aborted?: boolean, open?: boolean }} record */
export function transactionBadge({ aborted, open }) {
  if (aborted) return html`<${Badge} tone="bad">aborted<//>`;
  return open && html`<${Badge} tone="warn">uncommitted<//>`;
}

/** @param {Preview | null} field */
function preview(field) {
  if (!field) return html`<i class="muted">null</i>`;
  if (!field.size) return html`<i class="muted">empty</i>`;
  return html`${field.error && html`<span title=${field.error}><${Badge} tone="warn">not decoded<//></span>`}
    ${field.kind === "binary" && html`<${Badge}>hex<//>`}<code>${field.text}</code>`;
}

/**
 * @param {RecordListing} listing
 * @returns {Column<Row>[]}
 */
function dataColumns({ isUtc, current }) {
  /** @param {Row} row */
  function link(row) {
    const position = positionOf(row);
    return html`<a class="cover" href=${withQuery({ record: position })} data-position=${position}
      aria-current=${position === current || undefined}>${row.offset}</a>`;
  }
  return [
    {
      title: "Time",
      cell: (row) => dateTime(row.timestamp, isUtc),
      sort: (row) => BigInt(row.timestamp),
      kind: "time",
    },
    { title: "Partition", cell: (row) => row.partition, sort: (row) => row.partition, kind: "number partition" },
    { title: "Offset", cell: link, sort: (row) => BigInt(row.offset), kind: "number offset" },
    {
      title: "Key",
      cell: (row) => html`<div>${preview(row.key)}</div>`,
      sort: (row) => row.key?.text ?? null,
      kind: "data key",
    },
    {
      title: "Value",
      cell: (row) => html`<div>${transactionBadge(row)}${preview(row.value)}</div>`,
      sort: (row) => row.value?.text ?? null,
      kind: "data value",
    },
    { title: "Size", cell: (row) => size(row.size), sort: (row) => row.size, kind: "number size" },
  ];
}

/**
 * @param {{ listing: RecordListing, rows: Row[], selected: Row[], search?: Params,
 *   exporter: ReturnType<typeof useExport> }} props
 */
function Actions({ listing, rows, selected, search, exporter: { isRunning, save } }) {
  const places = (selected.length ? selected : rows).map((row) => [row.partition, row.offset]);
  const topic_id = listing.topicId.current;
  const isAll = search && !selected.length;
  const request = { ...(isAll ? { ...search, oldest: undefined } : { ...listing.source, places }), topic_id };
  const scope = isAll ? "all matching records" : `the ${selected.length ? "selected" : "shown"} records`;
  /**
   * @param {string} format
   * @param {string} name
   */
  const exportButton = (format, name) => html`<button type="button" class="small" disabled=${isRunning}
    title="Saves ${scope}" onClick=${() => save(format, request)}>Export ${name}</button>`;
  return html`<div class="actions end record-actions">
    ${selected.length > 0 && html`<span class="muted">${count(selected.length)} selected</span>`}
    <${Check} label="UTC" checked=${listing.isUtc}
      onChange=${() => setQuery({ utc: !listing.isUtc }, { replace: true })} />
    <${Resend} topic=${listing.source.topic} topicId=${topic_id} places=${places} disabled=${!selected.length} />
    ${exportButton("jsonl", "JSON lines")} ${exportButton("csv", "CSV")}
  </div>`;
}

/**
 * Without a selection, an export has all matches of `search`, or in a live tail the rows.
 * @param {{ listing: RecordListing, rows: Row[], status: Children, search?: Params, onSelect?: () => void }} props
 */
export function RecordTable({ listing, rows, status, search, onSelect }) {
  const [selection, setSelection] = useState(/** @type {Set<string>} */ (new Set()));
  const exporter = useExport(listing.source.topic);
  const container = useRef(/** @type {HTMLElement | null} */ (null));
  // The table keeps its sort order to itself, so the order is read from its rows.
  useLayoutEffect(() => {
    if (!listing.current) return;
    const links = [...(container.current?.querySelectorAll("a") ?? [])];
    listing.onOrder(links.map((link) => link.dataset.position ?? ""));
    links.find((link) => link.ariaCurrent)?.scrollIntoView({ block: "nearest" });
  }, [rows, listing.current]);
  /** @param {Row} row */
  const isSelected = (row) => selection.has(positionOf(row));
  /**
   * @param {string} label
   * @param {Row[]} covered
   */
  function checkbox(label, covered) {
    /** @param {Event} event */
    function onChange(event) {
      const next = new Set(selection);
      for (const row of covered) next[control(event).checked ? "add" : "delete"](positionOf(row));
      setSelection(next);
      onSelect?.();
    }
    return html`<input type="checkbox" aria-label=${label} checked=${covered.every(isSelected)}
      onChange=${onChange} />`;
  }
  /** @type {Column<Row>} */
  const pick = {
    title: "Selection",
    head: checkbox("Select all", rows),
    cell: (row) => checkbox(`Select ${positionOf(row)}`, [row]),
    kind: "pick",
  };
  const digits = Math.max(6, ...rows.map((row) => row.offset.length));
  const keyChars = Math.max(...rows.map(({ key }) => (key?.error ? Infinity : (key?.text.length ?? 0))));
  const widths = `--offset-digits: ${digits}; --key-chars: ${Math.min(keyChars, KEY_CHARS_MAX)}`;
  const actions = html`<${Actions} listing=${listing} rows=${rows} selected=${rows.filter(isSelected)}
    search=${search} exporter=${exporter} />`;
  const records = html`<div class="records" ref=${container} style=${widths}>
    ${table("Records", [pick, ...dataColumns(listing)], rows, positionOf)}
  </div>`;
  return html`<div class="toolbar">${status}${rows.length > 0 && actions}</div>
    <${ExportStatus} exporter=${exporter} />
    ${rows.length > 0 && records}`;
}
