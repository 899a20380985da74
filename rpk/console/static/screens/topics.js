// The list of topics. Names come first; sizes and rates follow for the visible page, or for all if they are sorted.
import { useQuery } from "../lib/api.js";
import { Change } from "../lib/change.js";
import { approximate, count, counted, size, UNKNOWN } from "../lib/format.js";
import { rate, remember } from "../lib/history.js";
import { html } from "../lib/html.js";
import { route, setQuery } from "../lib/route.js";
import { exact, useList, useOrder } from "../lib/table.js";
import { Badge, Check, Command, control, Empty, Failure, Field, Heading, link, loaded } from "../lib/ui.js";
import { lines, Topic } from "./topic.js";

/** @typedef {Queries["topics"]["topics"][number]} Listed */

/** The columns that are filled from `topics.details`. */
const DETAIL_TITLES = ["Records (at most)", "Size", "Records/s", "Cleanup"];

export function Topics() {
  const [, name] = route.use().parts;
  return name ? html`<${Topic} name=${name} />` : html`<${TopicList} />`;
}

/** @param {{ topic: Listed }} props */
function Name({ topic }) {
  return html`${link("topics", topic.name)} ${topic.internal && html`<${Badge}>Internal<//>`}
    ${topic.leaderless > 0 && html`<${Badge} tone="bad">${topic.leaderless} without leader<//>`}
    ${topic.under_replicated > 0 && html`<${Badge} tone="warn">${topic.under_replicated} under-replicated<//>`}`;
}

/** @type {Column<Listed>[]} */
const LISTED_COLUMNS = [
  { title: "Name", cell: (topic) => html`<${Name} topic=${topic} />`, sort: (topic) => topic.name, kind: "wrap" },
  { title: "Partitions", cell: (topic) => count(topic.partitions), sort: (topic) => topic.partitions, kind: "number" },
  { title: "Replicas", cell: (topic) => topic.replicas, sort: (topic) => topic.replicas, kind: "number" },
];

/**
 * @param {Queries["topics.details"] | undefined} data
 * @returns {Column<Listed>[]}
 */
function detailColumns(data) {
  const totals = new Map(data?.topics.map((topic) => [topic.name, topic]));
  const samples = remember("topic totals", data && { time: data.time, totals }, 2);
  const records = (/** @type {Listed} */ { name }) => totals.get(name)?.records_max;
  const bytes = (/** @type {Listed} */ { name }) => totals.get(name)?.size_bytes;
  const cleanup = (/** @type {Listed} */ { name }) => totals.get(name)?.cleanup;
  /** @param {Listed} topic */
  function rateOf({ name }) {
    const [before, after] = samples.map((sample) => ({ time: sample.time, total: sample.totals.get(name)?.written }));
    return rate(before, after);
  }
  const [recordsTitle, sizeTitle, rateTitle, cleanupTitle] = DETAIL_TITLES;
  return [
    { title: recordsTitle, cell: (each) => count(records(each)), sort: (each) => exact(records(each)), kind: "number" },
    { title: sizeTitle, cell: (each) => size(bytes(each)), sort: bytes, kind: "number" },
    { title: rateTitle, cell: (each) => approximate(rateOf(each)), sort: rateOf, kind: "number" },
    { title: cleanupTitle, cell: (each) => cleanup(each) ?? UNKNOWN, sort: cleanup },
  ];
}

function TopicList() {
  const { internal } = route.use().query;
  const query = useQuery("topics", {}, 15_000);
  const topics = (query.data?.topics ?? []).filter((topic) => internal || !topic.internal);
  const list = useList("Topics", topics, (topic) => topic.name, LISTED_COLUMNS);
  const needsAll = DETAIL_TITLES.includes(useOrder().title ?? "");
  const params = { topics: needsAll ? null : list.shown.map((topic) => topic.name) };
  const { data, error, retry } = useQuery("topics.details", list.shown.length ? params : null, 5000);
  const table = list.render([...LISTED_COLUMNS, ...detailColumns(data)]);
  const empty = html`<${Empty} title="No topics yet" authorized>
    <p>Create one here, or from a terminal:</p>
    <${Command} text="rpk topic create hello && echo hello | rpk topic produce hello" />
  <//>`;
  return html`<${Heading} title="Topics" actions=${html`<${Create} />`} />
    ${loaded(
      query,
      () => html`<div class="toolbar">
        ${list.filter}
        <${Check} label="Internal topics" checked=${Boolean(internal)}
          onChange=${(/** @type {Event} */ event) => setQuery({ internal: control(event).checked })} />
        <span class="muted end">${counted(topics.length, "topic")}</span>
      </div>
      ${error && !query.error && html`<${Failure} error=${error} retry=${retry} />`} ${topics.length ? table : empty}`,
    )}`;
}

function Create() {
  const params = (/** @type {Record<string, string>} */ values) => ({
    topic: values.topic.trim(),
    partitions: values.partitions ? Number(values.partitions) : null,
    replicas: values.replicas ? Number(values.replicas) : null,
    configs: lines(values.configs),
  });
  return html`<${Change} label="Create topic" kind="primary" operation="topic.create" params=${params}>
    <${Field} label="Name" name="topic" required />
    <div class="row">
      <${Field} label="Partitions" name="partitions" type="number" min="1" max="1000000"
        placeholder="Cluster default" />
      <${Field} label="Replicas" name="replicas" type="number" min="1" max="1000" placeholder="Cluster default" />
    </div>
    <${Field} label="Configs" name="configs" rows="3"
      hint="One key=value per line, such as retention.ms=7d or cleanup.policy=compact." />
  <//>`;
}
