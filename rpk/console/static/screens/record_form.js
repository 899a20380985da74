// The search form of the records screen. Its values are kept in the URL.
import { useState } from "preact/hooks";
import { useQuery } from "../lib/api.js";
import { dateTime } from "../lib/format.js";
import { html } from "../lib/html.js";
import { setQuery } from "../lib/route.js";
import { Check, control, Failure, Field, submitted } from "../lib/ui.js";

const HOUR_MS = 3_600_000;
const STARTS = [
  ["", "Newest"],
  ["oldest", "Oldest"],
  ["offset", "Offset"],
  ["time", "Time"],
  ["live", "Live tail"],
];
const SCOPES = [
  ["", "Anywhere"],
  ["key", "Key"],
  ["value", "Value"],
  ["header", "Header"],
];
const DECODERS = [
  ["", "Automatic"],
  ["text", "Text"],
  ["hex", "Hex"],
  ["int32", "32-bit integer"],
  ["int64", "64-bit integer"],
  ["float64", "64-bit float"],
  ["uuid", "UUID"],
];
/** The URL parameters of the controls that the Options button hides. */
const OPTIONS = ["in", "until", "key", "value", "regex", "uncommitted", "tombstones", "raw"];
/** The URL parameters of the controls that it also hides on a narrow screen. */
const WIDE_OPTIONS = ["from", "partition", "where"];

/** @param {Event} event */
function submit(event) {
  control(event).form?.requestSubmit();
}

/**
 * Convert the value of a time input to epoch milliseconds, which mean the same in every time zone.
 * @param {string} text
 * @param {RecordsView} view
 */
function milliseconds(text, view) {
  return Math.max(0, Date.parse(view.utc ? `${text}Z` : text));
}

/**
 * @param {Record<string, string>} values
 * @param {RecordsView} view
 */
function startPosition({ from, at }, view) {
  const given = from === (view.from ?? "") && at;
  if (from !== "time") return given;
  return given ? milliseconds(given, view) : Date.now() - HOUR_MS;
}

/** @param {{ topic: string, view: RecordsView, partitions: number, canDecode: boolean, onSearch: () => void }} props */
export function SearchForm({ topic, view, partitions, canDecode, onSearch }) {
  const [isExpanded, setExpanded] = useState(false);
  const onSubmit = submitted((values) => {
    const { decode, until, regex, uncommitted, tombstones, ...texts } = values;
    setQuery({
      ...texts,
      at: startPosition(values, view),
      until: until && milliseconds(until, view),
      regex: Boolean(regex),
      uncommitted: Boolean(uncommitted),
      tombstones: Boolean(tombstones),
      raw: canDecode && !decode,
      record: null,
    });
    onSearch();
  });
  const choices = [["", "All"], ...Array.from({ length: partitions }, (_, index) => String(index))];
  return html`<form class="search record-search ${isExpanded ? "expanded" : ""}" role="search" onSubmit=${onSubmit}>
    <div class="wide">
      <${Field} label="Start from" name="from" options=${STARTS} value=${view.from ?? ""} onChange=${submit} />
      ${view.from === "offset" && html`<${OffsetField} offset=${view.at ?? "0"} />`}
      ${view.from === "time" && html`<${TimeField} label="Time" name="at" view=${view} />`}
      <${Field} label="Partition" name="partition" options=${choices} value=${view.partition ?? ""}
        onChange=${submit} />
    </div>
    <${TextField} label=${view.regex ? "Matches" : "Contains"} name="q" text=${view.q ?? ""} />
    <div class="wide">
      <${TextField} label="Where" name="where" text=${view.where ?? ""} placeholder="value.amount > 100 and key ~ eu" />
    </div>
    <button>Search</button>
    <button type="button" aria-expanded=${isExpanded} onClick=${() => setExpanded(!isExpanded)}>
      Options
      <${SetCount} kind="on-wide" names=${OPTIONS} view=${view} />
      <${SetCount} kind="on-narrow" names=${[...OPTIONS, ...WIDE_OPTIONS]} view=${view} />
    </button>
    <${Options} topic=${topic} view=${view} canDecode=${canDecode} isExpanded=${isExpanded} />
  </form>`;
}

/** @param {{ kind: string, names: string[], view: RecordsView }} props Shows how many hidden controls are set. */
function SetCount({ kind, names, view }) {
  const total = names.filter((name) => view[name]).length;
  return total > 0 && html`<span class="badge info ${kind}">${total}</span>`;
}

/**
 * Hidden controls are submitted too.
 * @param {{ topic: string, view: RecordsView, canDecode: boolean, isExpanded: boolean }} props
 */
function Options({ topic, view, canDecode, isExpanded }) {
  const query = useQuery("subjects", canDecode && isExpanded ? { topic } : null);
  const subjects = query.data?.subjects ?? [];
  /**
   * @param {string} label
   * @param {string} name
   */
  const flag = (label, name, checked = Boolean(view[name])) =>
    html`<${Check} label=${label} name=${name} checked=${checked} onChange=${submit} />`;
  return html`<div class="more" hidden=${!isExpanded}>
    <${Field} label="Search in" name="in" options=${SCOPES} value=${view.in ?? ""} onChange=${submit} />
    ${view.from !== "live" && html`<${TimeField} label="Until" name="until" view=${view} />`}
    <${DecoderField} label="Key decoder" name="key" value=${view.key ?? ""} subjects=${subjects} />
    <${DecoderField} label="Value decoder" name="value" value=${view.value ?? ""} subjects=${subjects} />
    <div class="options">
      ${flag("Regular expression", "regex")}
      ${flag("Include aborted and uncommitted", "uncommitted")}
      ${flag("Tombstones only", "tombstones")}
      ${canDecode && flag("Decode with schemas", "decode", !view.raw)}
    </div>
    ${query.error && html`<${Failure} error=${query.error} retry=${query.retry} />`}
  </div>`;
}

/** @param {{ label: string, name: string, value: string, subjects: string[] }} props */
function DecoderField({ subjects, ...field }) {
  const options = [...DECODERS, ...subjects.map((subject) => [`subject:${subject}`, `Subject ${subject}`])];
  // The URL's choice must survive a search while the subjects are not loaded.
  if (!options.some(([value]) => value === field.value)) options.push([field.value, field.value]);
  return html`<${Field} ...${field} options=${options} onChange=${submit} />`;
}

/** @param {{ offset: string }} props */
function OffsetField({ offset }) {
  return html`<${Field} key=${offset} label="Offset" name="at" inputmode="numeric" pattern="[0-9]{1,18}" size="12"
    initial=${offset} />`;
}

/** @param {{ label: string, name: string, view: RecordsView }} props */
function TimeField({ label, name, view }) {
  const ms = view[name] ?? "";
  const time = /^\d+$/.test(ms) ? dateTime(ms, Boolean(view.utc)).slice(0, 19).replace(" ", "T") : "";
  return html`<${Field} key="${time} ${view.utc}" label=${view.utc ? `${label} (UTC)` : label} name=${name}
    type="datetime-local" step="1" initial=${time} />`;
}

/** @param {{ label: string, name: string, text: string }} props A draft stays until the URL's text changes. */
function TextField({ text, ...field }) {
  const [draft, setDraft] = useState({ base: text, text });
  if (draft.base !== text) setDraft({ base: text, text });
  /** @param {Event} event */
  const onInput = (event) => setDraft({ base: text, text: control(event).value });
  return html`<div class="grow">
    <${Field} ...${field} type="search" maxlength="1000" value=${draft.text} onInput=${onInput} />
  </div>`;
}
