// One topic: its records, partitions, consumer groups, configuration and storage tiers.
import { useQuery } from "../lib/api.js";
import { Change } from "../lib/change.js";
import { configColumns, setFirst } from "../lib/configs.js";
import { approximate, count, size, UNKNOWN } from "../lib/format.js";
import { rate, remember } from "../lib/history.js";
import { html } from "../lib/html.js";
import { go, href, route } from "../lib/route.js";
import { features } from "../lib/store.js";
import { exact, pagedTable, useList } from "../lib/table.js";
import { Badge, Empty, Field, Findings, Heading, loaded, Stats, Tabs } from "../lib/ui.js";
import { TopicGroups } from "./groups.js";
import { Produce } from "./produce.js";
import { Records } from "./records.js";

/** @typedef {import("../lib/configs.js").Config} Config */
/** @typedef {Record<string, string>} Values */

const isOwn = (/** @type {Config} */ { source }) => source === "DYNAMIC_TOPIC_CONFIG";

/** @param {string} text */
export function lines(text) {
  return text.split("\n").filter((line) => line.trim());
}

/** @param {{ name: string }} props */
export function Topic({ name }) {
  const tab = route.use().parts[2] || "records";
  const query = useQuery("topic", { topic: name }, 5000);
  const { data } = query;
  const samples = remember(`rate ${name}`, data && { time: data.time, total: data.written }, 2);
  const tabs = [
    ["records", "Records"],
    ["partitions", "Partitions"],
    ["groups", "Groups"],
    ["configuration", "Configuration"],
  ];
  if (features.use()?.admin) tabs.push(["storage", "Storage"]);
  const actions = data && !data.internal && html`<${Actions} name=${name} />`;
  /** @param {Queries["topic"]} topic */
  function content(topic) {
    if (tab === "partitions") return html`<${Partitions} name=${name} topic=${topic} />`;
    if (tab === "groups") return html`<${TopicGroups} topic=${name} />`;
    if (tab === "configuration") return html`<${Configuration} name=${name} />`;
    if (tab === "storage") return html`<${Storage} name=${name} />`;
    return html`<${Records} topic=${name} partitions=${topic.partitions.length} />`;
  }
  /** @param {Queries["topic"]} topic */
  const stats = (topic) => [
    ["Records (at most)", count(topic.records_max), "End minus start offsets. Compaction and transactions leave gaps."],
    ["Size", size(topic.size_bytes), "Of one replica of each partition, on local disks"],
    ["Records/s", approximate(rate(samples.at(-2), samples.at(-1)))],
    ["Partitions", count(topic.partitions.length)],
    ["Replicas", topic.replicas],
  ];
  /** @param {Queries["topic"]} topic */
  const body = (topic) => html`<${Stats} items=${stats(topic)} compact />
    <${Tabs} label="Topic" tabs=${tabs} base=${["topics", name]} current=${tab} />
    ${content(topic)}`;
  return html`<${Heading} title=${name} parent=${["Topics", "topics"]} actions=${actions}
      badges=${data?.internal && html`<${Badge}>Internal<//>`} />
    ${loaded(query, body)}`;
}

/** @param {{ name: string }} props */
function Actions({ name }) {
  const params = () => ({ topic: name });
  return html`<${Change} label="Delete" title="Delete topic" kind="danger" operation="topic.delete" params=${params}
      onDone=${() => go(href(["topics"]))} />
    <${Change} label="Empty" title="Empty topic" kind="danger" operation="topic.empty" params=${params} />
    <${Produce} topic=${name} label="Produce record" kind="primary" />`;
}

/** @param {{ name: string, topic: Queries["topic"] }} props */
function Partitions({ name, topic }) {
  const underReplicated = html` <${Badge} tone="warn">Under-replicated<//>`;
  /** @type {Column<Queries["topic"]["partitions"][number]>[]} */
  const columns = [
    {
      title: "Partition",
      cell: ({ partition }) => html`<a href=${href(["topics", name], { partition })}>${partition}</a>`,
      sort: (each) => each.partition,
    },
    {
      title: "Leader",
      cell: ({ leader }) => (leader < 0 ? html`<${Badge} tone="bad">None<//>` : leader),
      sort: (each) => each.leader,
    },
    { title: "Replicas", cell: (each) => each.replicas.join(", "), sort: (each) => each.replicas.join() },
    {
      title: "In sync",
      cell: (each) => html`${each.in_sync.join(", ")}${each.in_sync.length < each.replicas.length && underReplicated}`,
      sort: (each) => each.in_sync.length,
    },
    { title: "Start offset", cell: (each) => each.start ?? UNKNOWN, sort: (each) => exact(each.start), kind: "number" },
    { title: "End offset", cell: (each) => each.end ?? UNKNOWN, sort: (each) => exact(each.end), kind: "number" },
    { title: "Size", cell: (each) => size(each.size_bytes), sort: (each) => each.size_bytes, kind: "number" },
  ];
  return html`${!topic.internal && html`<${Grow} name=${name} next=${topic.partitions.length + 1} />`}
    ${pagedTable("Partitions", columns, topic.partitions)}`;
}

/** @param {{ name: string, next: number }} props */
function Grow({ name, next }) {
  const params = (/** @type {Values} */ values) => ({ topic: name, partitions: Number(values.partitions) });
  return html`<div class="toolbar">
    <${Change} label="Add partitions" kind="end" operation="topic.grow" params=${params}>
      <${Field} label="Total number of partitions" name="partitions" type="number" min=${next} max="1000000"
        initial=${next} required />
    <//>
  </div>`;
}

/** @param {{ topic: string, config: Config }} props */
function ConfigActions({ topic, config }) {
  const { name, value, documentation } = config;
  const hint = documentation?.replace(/<\/?\w+[^>]*>/g, ""); // Apache Kafka's documentation is HTML
  const reset = html`<${Change} label="Reset" title="Reset ${name}" kind="small" operation="topic.configure"
    params=${() => ({ topic, reset: [name] })} />`;
  const params = (/** @type {Values} */ values) => ({ topic, set: [`${name}=${values.value}`] });
  return html`${isOwn(config) && reset}
    <${Change} label="Edit" title="Edit ${name}" kind="small" operation="topic.configure" params=${params}>
      <${Field} label="Value" name="value" initial=${value ?? ""} hint=${hint} />
    <//>`;
}

/** @param {{ name: string }} props */
function Configuration({ name: topic }) {
  const query = useQuery("topic.configs", { topic });
  const list = useList("Configs", setFirst(query.data?.configs ?? [], isOwn), (each) => each.name);
  const table = list.render([
    ...configColumns(isOwn),
    {
      title: "Actions",
      head: "",
      cell: (config) => !config.read_only && html`<${ConfigActions} topic=${topic} config=${config} />`,
      kind: "buttons",
    },
  ]);
  const params = (/** @type {Values} */ values) => ({ topic, set: lines(values.configs) });
  return loaded(
    query,
    () => html`<div class="toolbar">
      ${list.filter}
      <${Change} label="Set configs" kind="end" operation="topic.configure" params=${params}>
        <${Field} label="Configs" name="configs" rows="4" required
          hint="One key=value per line. Units such as 7d and 1GiB are accepted." />
      <//>
    </div>
    ${table}`,
  );
}

/** @param {{ name: string }} props */
function Storage({ name }) {
  const span = (/** @type {string | null} */ first, /** @type {string | null} */ last) =>
    first === null || last === null || BigInt(last) < BigInt(first) || BigInt(last) < 0n
      ? UNKNOWN
      : `${first} to ${last}`;
  /** @type {Column<Queries["topic.storage"]["partitions"][number]>[]} */
  const columns = [
    { title: "Partition", cell: (each) => each.partition, sort: (each) => each.partition },
    {
      title: "Local offsets",
      cell: (each) => span(each.local_log_start_offset, each.local_log_last_offset),
      kind: "number",
    },
    {
      title: "Local size",
      cell: (each) => size(each.local_log_size_bytes),
      sort: (each) => each.local_log_size_bytes,
      kind: "number",
    },
    {
      title: "Tiered offsets",
      cell: (each) => span(each.cloud_log_start_offset, each.cloud_log_last_offset),
      kind: "number",
    },
    {
      title: "Tiered size",
      cell: (each) => size(each.cloud_log_size_bytes),
      sort: (each) => each.cloud_log_size_bytes,
      kind: "number",
    },
  ];
  const empty = html`<${Empty} title="The cluster reports no tiered storage for this topic">
    The Partitions tab has the local sizes.
  <//>`;
  return loaded(useQuery("topic.storage", { topic: name }), ({ mode, partitions, findings }) =>
    partitions.length
      ? html`<p>Tiered storage: <${Badge} tone=${mode === "disabled" ? "" : "info"}>${mode}<//></p>
          ${findings.length > 0 && html`<section class="card"><${Findings} findings=${findings} /></section>`}
          ${pagedTable("Storage", columns, partitions)}`
      : empty,
  );
}
