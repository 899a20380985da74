// Tables that sort by a column, and lists that are filtered, sorted and paged through the URL.
import { useState } from "preact/hooks";
import { count } from "./format.js";
import { html } from "./html.js";
import { route, setQuery } from "./route.js";
import { control, Empty } from "./ui.js";

const PAGE_ROWS = 50;
const COLLATOR = new Intl.Collator(undefined, { numeric: true });

/** @typedef {{ title?: string, descending?: boolean }} Order The column by which a table is sorted, if any. */

/** @param {string | null | undefined} digits An offset or count, converted to the value by which a column sorts. */
export function exact(digits) {
  return digits ? BigInt(digits) : null;
}

/**
 * Sorts by the column that the order names. Rows without a value come last in both directions.
 * @template Item
 * @param {Item[]} items
 * @param {Column<Item>[]} columns
 * @param {Order} order
 */
function sorted(items, columns, { title, descending }) {
  const keyOf = columns.find((column) => column.title === title)?.sort;
  if (!keyOf) return items;
  const direction = descending ? -1 : 1;
  const keyed = items.map((item) => ({ item, key: keyOf(item) ?? null }));
  keyed.sort(({ key: a }, { key: b }) => {
    if (a === null || b === null) return Number(a === null) - Number(b === null);
    if (typeof a === "string" && typeof b === "string") return direction * COLLATOR.compare(a, b);
    return direction * (Number(a > b) - Number(a < b));
  });
  return keyed.map(({ item }) => item);
}

/** @param {{ column: Column<unknown>, order: Order, onSort: (order: Order) => void }} props */
function Header({ column: { title, kind, head, sort }, order, onSort }) {
  if (head !== undefined) return html`<th scope="col" class=${kind}>${head}<span class="hidden">${title}</span></th>`;
  if (!sort) return html`<th scope="col" class=${kind}>${title}</th>`;
  const active = order.title === title;
  const direction = order.descending ? "descending" : "ascending";
  // The first click on a numeric column shows the largest values.
  const descending = active ? !order.descending : Boolean(kind?.includes("number"));
  return html`<th scope="col" class=${kind} aria-sort=${active ? direction : undefined}>
    <button type="button" class="sort" onClick=${() => onSort({ title, descending })}>${title}</button>
  </th>`;
}

/**
 * @template Item
 * @param {{ label: string, columns: Column<Item>[], keyOf?: (item: Item) => string | number }} layout
 * @param {Item[]} items Sorted and paged already.
 * @param {Order} order
 * @param {(order: Order) => void} onSort
 */
function grid({ label, columns, keyOf }, items, order, onSort) {
  const headers = columns.map((column) => html`<${Header} column=${column} order=${order} onSort=${onSort} />`);
  const row = (/** @type {Item} */ item) =>
    html`<tr key=${keyOf?.(item)}>${columns.map(({ cell, kind }) => html`<td class=${kind}>${cell(item)}</td>`)}</tr>`;
  return html`<div class="table" tabindex="0" role="region" aria-label=${label}>
    <table aria-label=${label}>
      <thead><tr>${headers}</tr></thead>
      <tbody>${items.map(row)}</tbody>
    </table>
  </div>`;
}

/**
 * @template Item
 * @param {Item[]} items
 * @param {number} requested
 * @param {(page: number) => void} turn
 */
function paged(items, requested, turn) {
  const pages = Math.max(1, Math.ceil(items.length / PAGE_ROWS));
  const page = Math.min(Math.max(1, Math.floor(requested) || 1), pages);
  const start = (page - 1) * PAGE_ROWS;
  const shown = items.slice(start, start + PAGE_ROWS);
  const pager =
    pages > 1 &&
    html`<div class="pager">
      <span>${count(start + 1)}–${count(start + shown.length)} of ${count(items.length)}</span>
      <button type="button" disabled=${page === 1} onClick=${() => turn(page - 1)}>Previous</button>
      <button type="button" disabled=${page === pages} onClick=${() => turn(page + 1)}>Next</button>
    </div>`;
  return { shown, pager };
}

/**
 * @param {{ label: string, columns: Column<unknown>[], items: unknown[], paging?: boolean,
 *   keyOf?: (item: unknown) => string | number }} props
 */
function Table({ items, paging, ...layout }) {
  const [page, setPage] = useState(1);
  const [order, setOrder] = useState(/** @type {Order} */ ({}));
  const rows = sorted(items, layout.columns, order);
  const { shown, pager } = paging ? paged(rows, page, setPage) : { shown: rows, pager: false };
  /** @param {Order} next */
  function onSort(next) {
    setOrder(next);
    setPage(1);
  }
  return html`${grid(layout, shown, order, onSort)}${pager}`;
}

/**
 * @template Item
 * @param {string} label
 * @param {Column<Item>[]} columns
 * @param {Item[]} items
 * @param {(item: Item) => string | number} [keyOf] Needed if a row holds state, such as an open dialog.
 */
export function table(label, columns, items, keyOf) {
  return html`<${Table} label=${label} columns=${columns} items=${items} keyOf=${keyOf} />`;
}

/**
 * A table that may be long, within a screen.
 * @template Item
 * @param {string} label
 * @param {Column<Item>[]} columns
 * @param {Item[]} items
 * @param {(item: Item) => string | number} [keyOf] Needed if a row holds state, such as an open dialog.
 */
export function pagedTable(label, columns, items, keyOf) {
  return html`<${Table} label=${label} columns=${columns} items=${items} keyOf=${keyOf} paging />`;
}

/**
 * The order of the screen's main list. The URL holds `sort=TITLE`, or `sort=-TITLE` for descending order.
 * @returns {Order}
 */
export function useOrder() {
  const { sort = "" } = route.use().query;
  return { title: sort.replace(/^-/, "") || undefined, descending: sort.startsWith("-") };
}

/**
 * The main list of a screen: its filter box, the items that match it, those on the current page, and a function that
 * renders them.
 * @template Item
 * @param {string} label
 * @param {Item[]} items
 * @param {(item: Item) => string} textOf What the filter searches; unique among the items.
 * @param {Column<Item>[]} [known] The columns, if `shown` must follow their order; otherwise pass them to `render`.
 */
export function useList(label, items, textOf, known = []) {
  const { q = "", page } = route.use().query;
  const order = useOrder();
  const words = q.toLowerCase().split(" ");
  const matching = items.filter((item) => words.every((word) => textOf(item).toLowerCase().includes(word)));
  const pageOf = (/** @type {Column<Item>[]} */ columns) =>
    paged(sorted(matching, columns, order), Number(page), (next) => setQuery({ page: next }));
  const onInput = (/** @type {Event} */ event) => setQuery({ q: control(event).value, page: null }, { replace: true });
  const onSort = (/** @type {Order} */ { title, descending }) =>
    setQuery({ sort: descending ? `-${title}` : title, page: null }, { replace: true });
  const name = `Filter ${label === "ACLs" ? label : label.toLowerCase()}`;
  /** @param {Column<Item>[]} columns */
  function render(columns = known) {
    const { shown, pager } = pageOf(columns);
    if (!shown.length) return html`<${Empty} title="Nothing matches the filter" />`;
    return html`${grid({ label, columns, keyOf: textOf }, shown, order, onSort)}${pager}`;
  }
  const filter = html`<input type="search" class="filter" aria-label=${name} placeholder=${name} value=${q}
    onInput=${onInput} />`;
  return { matching, shown: pageOf(known).shown, filter, render };
}
