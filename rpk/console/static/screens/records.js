// The records of a topic: the results of a search or the live tail, and the open record.
import { useEffect, useRef, useState } from "preact/hooks";
import { recreation } from "../lib/api.js";
import { count, counted } from "../lib/format.js";
import { html } from "../lib/html.js";
import { route, setQuery } from "../lib/route.js";
import { features, revision } from "../lib/store.js";
import { Badge, Empty, Failure, Loading, Warnings } from "../lib/ui.js";
import { RecordDetails } from "./record_details.js";
import { useSearch, useTail } from "./record_feeds.js";
import { SearchForm } from "./record_form.js";
import { positionOf, RecordTable } from "./record_table.js";

/** @param {RecordsView} view */
function filterParams(view) {
  return {
    partition: view.partition ? Number(view.partition) : null,
    text: view.q ?? "",
    scope: view.in || "any",
    regex: Boolean(view.regex),
    uncommitted: Boolean(view.uncommitted),
    where: view.where ?? "",
    tombstones: Boolean(view.tombstones),
  };
}

/** @param {RecordsView} view */
function rangeParams(view) {
  return {
    oldest: view.from === "oldest",
    offset: view.from === "offset" ? view.at || "0" : null,
    time: view.from === "time" ? view.at || "-1h" : null,
    until: view.until || null,
  };
}

/** @param {{ topic: string, partitions: number }} props */
export function Records({ topic, partitions }) {
  const { record, ...view } = route.use().query;
  const [runs, setRuns] = useState(0);
  const [order, setOrder] = useState(/** @type {string[]} */ ([]));
  const changes = revision.use();
  const available = features.use();
  // The view whose table is the previous history entry while one of its records is open.
  const listed = useRef("");
  if (!record) listed.current = JSON.stringify(view);
  function close() {
    if (!route.get().query.record) return;
    const canGoBack = listed.current === JSON.stringify(view);
    setQuery({ record: null }, { replace: true });
    if (canGoBack) history.back();
  }
  const topicId = useRef(/** @type {string | null} */ (null));
  const [refusal, setRefusal] = useState(/** @type {Problem | undefined} */ (undefined));
  const refused = recreation.use();
  // The rows are those of a deleted topic: replace them, and close the dialogs that refer to them.
  useEffect(() => {
    if (!refused) return;
    recreation.set(undefined);
    setRefusal(refused);
    setQuery({ record: null }, { replace: true });
    setRuns((last) => last + 1);
  }, [refused]);
  function search() {
    setRefusal(undefined);
    setRuns(runs + 1);
  }
  if (!available) return html`<${Loading} />`;
  const decode = available.registry && !view.raw;
  const source = { topic, decode, key_decoder: view.key || "auto", value_decoder: view.value || "auto" };
  /** @type {RecordListing} */
  const listing = { source, topicId, isUtc: Boolean(view.utc), current: record, onOrder: setOrder };
  const isLive = view.from === "live";
  const params = { ...source, ...filterParams(view), ...(isLive ? {} : rangeParams(view)) };
  const key = JSON.stringify([params, runs, isLive || changes]);
  return html`<${SearchForm} topic=${topic} view=${view} partitions=${partitions} canDecode=${available.registry}
      onSearch=${search} />
    ${refusal && html`<${Failure} error=${refusal} />`}
    <${isLive ? Tail : Results} key=${key} params=${params} listing=${listing} />
    ${record && html`<${RecordDetails} listing=${listing} position=${record} order=${order} close=${close} />`}`;
}

/** @param {ReturnType<typeof useSearch>} search */
function percentRead({ offsets, last, hasMore }) {
  if (!hasMore) return 100;
  return offsets && last ? Number(((offsets - BigInt(last.offsets_left)) * 100n) / offsets) : 0;
}

/**
 * @param {ReturnType<typeof useSearch>} search
 * @param {boolean} isFiltered
 */
function summary(search, isFiltered) {
  const { rows, matched, read, last, status } = search;
  if (!last) return status === "running" ? "Reading…" : "";
  const shown = matched > rows.length ? `, showing the last ${count(rows.length)} loaded` : "";
  if (!isFiltered) return `${counted(matched, "record")}${shown}`;
  const progress = `${counted(read, "record")} read (${percentRead(search)}% of the range)`;
  return `${counted(matched, "result")} in ${progress}${shown}`;
}

/** @param {{ search: ReturnType<typeof useSearch>, isFiltered: boolean }} props */
function SearchStatus({ search, isFiltered }) {
  const { status, last, error, more, cancel } = search;
  const text = html`<span class="muted" role="status">
    ${status === "canceled" && "Canceled: "}${summary(search, isFiltered)}
  </span>`;
  if (status === "running") {
    return html`${text}<progress aria-label="Search progress" max="100" value=${percentRead(search)}></progress>
      <button type="button" class="small" onClick=${cancel}>Cancel</button>`;
  }
  const canContinue = !error && (status === "canceled" || last?.timed_out);
  return html`${text}${canContinue && html`<button type="button" class="small" onClick=${more}>Continue</button>`}`;
}

/** @param {{ params: Params, listing: RecordListing }} props */
function Results({ params, listing }) {
  const search = useSearch(params);
  const { rows, undecoded, unavailable, read, offsets, error, hasMore, more } = search;
  const isRunning = search.status === "running";
  listing.topicId.current = search.last?.topic_id || null;
  // Opening the last record loads the next page, so that the panel can step into it.
  useEffect(() => {
    const last = rows.at(-1);
    if (last && positionOf(last) === listing.current && hasMore && !isRunning) more();
  }, [listing.current]);
  const isFiltered = Boolean(params.text || params.where || params.tombstones);
  const status = html`<${SearchStatus} search=${search} isFiltered=${isFiltered} />`;
  const warnings = unavailable.map((text) => `not read: ${text}`);
  if (search.withheld) warnings.push(search.withheld);
  if (undecoded) warnings.push(`${counted(undecoded, "field")} could not be decoded, and the raw bytes were searched.`);
  if (read && !isRunning)
    warnings.push(...(search.absent ?? []).map((field) => `No record that was searched has ${field}.`));
  const content =
    rows.length || hasMore || error
      ? html`<${RecordTable} listing=${listing} rows=${rows} status=${status} search=${params} />`
      : html`<${NoRecords} params=${params} read=${read} offsets=${offsets} isWithheld=${Boolean(search.withheld)} />`;
  const pager = html`<div class="pager">
    <button type="button" disabled=${isRunning} onClick=${more}>Load more</button>
  </div>`;
  return html`${error && html`<${Failure} error=${error} retry=${more} />`}
    <${Warnings} texts=${warnings} />
    ${content}
    ${rows.length > 0 && hasMore && pager}`;
}

/** @param {{ params: Params, read: number, offsets: bigint, isWithheld: boolean }} props */
function NoRecords({ params, read, offsets, isWithheld }) {
  if (read) return html`<${Empty} title="No records match">Searched all ${counted(read, "record")} in the range.<//>`;
  if (isWithheld) return html`<${Empty} title="No committed records yet" />`;
  if (params.until) return html`<${Empty} title="No records in this range">Change or clear Until in Options.<//>`;
  if (offsets) {
    return html`<${Empty} title="No records are left in this range">
      Its ${counted(offsets, "offset")} hold only transaction markers, aborted records or gaps left by compaction.
    <//>`;
  }
  if (params.offset || params.time) return html`<${Empty} title="No records from this position on" />`;
  return html`<${Empty} title="No records">Select Live tail to see records as they arrive.<//>`;
}

/** @param {{ isStopped: boolean, isConnected: boolean, error?: Problem }} props */
function TailBadge({ isStopped, isConnected, error }) {
  if (isStopped) return html`<${Badge}>Paused<//>`;
  if (isConnected) return html`<${Badge} tone="good">Live<//>`;
  return html`<${Badge} tone="warn">${error ? "Retrying" : "Connecting"}<//>`;
}

/** @param {{ params: Params, listing: RecordListing }} props */
function Tail({ params, listing }) {
  const [isPaused, setPaused] = useState(false);
  const isStopped = isPaused || Boolean(listing.current);
  const { rows, matched, topicId, isConnected, unavailable, error } = useTail(params, isStopped);
  listing.topicId.current = topicId || null;
  const shown = matched > rows.length && `, showing the last ${count(rows.length)}`;
  const status = html`<${TailBadge} isStopped=${isStopped} isConnected=${isConnected} error=${error} />
    <button type="button" class="small" onClick=${() => setPaused(!isPaused)}>${isPaused ? "Resume" : "Pause"}</button>
    <span class="muted">${counted(matched, "new record")}${shown}</span>`;
  return html`${error && html`<${Failure} error=${error} />`}
    <${Warnings} texts=${unavailable.map((text) => `not followed: ${text}`)} />
    <${RecordTable} key=${topicId} listing=${listing} rows=${rows} status=${status} onSelect=${() => setPaused(true)} />
    ${!rows.length && isConnected && html`<${Empty} title="Waiting for new records" />`}`;
}
