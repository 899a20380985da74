// One topic: its records, partitions, configuration and storage tiers.
import { useQuery } from "../lib/api.js";
import { Change } from "../lib/change.js";
import { approximate, count, duration, size, UNKNOWN } from "../lib/format.js";
import { rate, remember } from "../lib/history.js";
import { html } from "../lib/html.js";
import { go, href, route } from "../lib/route.js";
import { features } from "../lib/store.js";
import { pagedTable, useList } from "../lib/table.js";
import { Badge, Empty, Field, Findings, Heading, loaded, Stats, Tabs } from "../lib/ui.js";
import { Produce } from "./produce.js";
import { Records } from "./records.js";

const OWN_SOURCE = "DYNAMIC_TOPIC_CONFIG";
/** @type {Record<string, string>} */
const SOURCES = {
  [OWN_SOURCE]: "Topic",
  DYNAMIC_BROKER_CONFIG: "Broker",
  DYNAMIC_DEFAULT_BROKER_CONFIG: "Cluster",
  STATIC_BROKER_CONFIG: "Broker file",
  DEFAULT_CONFIG: "Default",
};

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
    ["configuration", "Configuration"],
  ];
  if (features.use()?.admin) tabs.push(["storage", "Storage"]);
  const actions =
    data &&
    !data.internal &&
    html`<${Change} label="Delete" title="Delete topic" kind="danger" operation="topic.delete"
        params=${() => ({ topic: name })} onDone=${() => go(href(["topics"]))} />
      <${Produce} topic=${name} label="Produce record" kind="primary" />`;
  /** @param {Queries["topic"]} topic */
  function content(topic) {
    if (tab === "partitions") return html`<${Partitions} name=${name} topic=${topic} />`;
    if (tab === "configuration") return html`<${Configuration} name=${name} />`;
    if (tab === "storage") return html`<${Storage} name=${name} />`;
    return html`<${Records} topic=${name} partitions=${topic.partitions.length} />`;
  }
  return html`<${Heading} title=${name} parent=${["Topics", "topics"]} actions=${actions}
      badges=${data?.internal && html`<${Badge}>Internal<//>`} />
    ${loaded(
      query,
      (topic) => html`<${Stats} items=${[
        [
          "Records (at most)",
          count(topic.records_max),
          "End minus start offsets. Compaction and transaction markers leave gaps.",
        ],
        ["Size", size(topic.size_bytes), "Of one replica of each partition, on local disks"],
        ["Records/s", approximate(rate(samples.at(-2), samples.at(-1)))],
        ["Partitions", count(topic.partitions.length)],
        ["Replicas", topic.replicas],
      ]} />
      <${Tabs} label="Topic" tabs=${tabs} base=${["topics", name]} current=${tab} />
      ${content(topic)}`,
    )}`;
}

/** @param {{ name: string, topic: Queries["topic"] }} props */
function Partitions({ name, topic }) {
  /** @type {Column<Queries["topic"]["partitions"][number]>[]} */
  const columns = [
    {
      title: "Partition",
      cell: ({ partition }) => html`<a href=${href(["topics", name], { partition })}>${partition}</a>`,
    },
    { title: "Leader", cell: ({ leader }) => (leader < 0 ? html`<${Badge} tone="bad">None<//>` : leader) },
    { title: "Replicas", cell: (each) => each.replicas.join(", ") },
    {
      title: "In sync",
      cell: (each) => html`${each.in_sync.join(", ")}
        ${each.in_sync.length < each.replicas.length && html` <${Badge} tone="warn">Under-replicated<//>`}`,
    },
    { title: "Start offset", cell: (each) => each.start ?? UNKNOWN, kind: "number" },
    { title: "End offset", cell: (each) => each.end ?? UNKNOWN, kind: "number" },
    { title: "Size", cell: (each) => size(each.size_bytes), kind: "number" },
  ];
  const next = topic.partitions.length + 1;
  const params = (/** @type {Record<string, string>} */ values) => ({
    topic: name,
    partitions: Number(values.partitions),
  });
  return html`${
    !topic.internal &&
    html`<div class="toolbar">
      <${Change} label="Add partitions" kind="end" operation="topic.grow" params=${params}>
        <${Field} label="Total number of partitions" name="partitions" type="number" min=${next} max="1000000" initial=${next} required />
      <//>
    </div>`
  }
    ${pagedTable("Partitions", columns, topic.partitions)}`;
}

/** @param {Queries["topic.configs"]["configs"][number]} config */
function readable({ name, value }) {
  if (!value || !/^\d{4,15}$/.test(value)) return "";
  if (name.endsWith(".ms")) return duration(Number(value));
  return name.endsWith(".bytes") ? size(Number(value)) : "";
}

/** @param {{ name: string }} props */
function Configuration({ name: topic }) {
  const query = useQuery("topic.configs", { topic });
  const configs = query.data?.configs ?? [];
  const isOwn = (/** @type {{ source: string }} */ { source }) => source === OWN_SOURCE;
  const list = useList(
    "Configs",
    [...configs.filter(isOwn), ...configs.filter((each) => !isOwn(each))],
    (each) => each.name,
  );
  /** @param {(typeof configs)[number]} config */
  const actions = ({ name, value, source, documentation }) =>
    html`${
      isOwn({ source }) &&
      html`<${Change} label="Reset" title="Reset ${name}" kind="small" operation="topic.configure" params=${() => ({ topic, reset: [name] })} />`
    }
      <${Change} label="Edit" title="Edit ${name}" kind="small" operation="topic.configure"
        params=${(/** @type {Record<string, string>} */ values) => ({ topic, set: [`${name}=${values.value}`] })}>
        <${Field} label="Value" name="value" initial=${value ?? ""} hint=${documentation?.replace(/<\/?\w+[^>]*>/g, "")} />
      <//>`;
  const table = list.render([
    { title: "Key", cell: (config) => config.name },
    {
      title: "Value",
      cell: (config) => html`<code>${config.value ?? UNKNOWN}</code> <span class="muted">${readable(config)}</span>`,
      kind: "wrap",
    },
    {
      title: "Source",
      cell: (config) =>
        html`<${Badge} tone=${isOwn(config) ? "info" : ""}>${SOURCES[config.source] ?? config.source}<//>`,
    },
    { title: "Actions", head: "", cell: (config) => !config.read_only && actions(config), kind: "buttons" },
  ]);
  return loaded(
    query,
    () => html`<div class="toolbar">
      ${list.filter}
      <${Change} label="Set configs" kind="end" operation="topic.configure"
        params=${(/** @type {Record<string, string>} */ values) => ({ topic, set: lines(values.configs) })}>
        <${Field} label="Configs" name="configs" rows="4" required hint="One key=value per line. Units such as 7d and 1GiB are accepted." />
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
    { title: "Partition", cell: (each) => each.partition },
    {
      title: "Local offsets",
      cell: (each) => span(each.local_log_start_offset, each.local_log_last_offset),
      kind: "number",
    },
    { title: "Local size", cell: (each) => size(each.local_log_size_bytes), kind: "number" },
    {
      title: "Tiered offsets",
      cell: (each) => span(each.cloud_log_start_offset, each.cloud_log_last_offset),
      kind: "number",
    },
    { title: "Tiered size", cell: (each) => size(each.cloud_log_size_bytes), kind: "number" },
  ];
  return loaded(useQuery("topic.storage", { topic: name }), ({ mode, partitions, findings }) =>
    partitions.length
      ? html`<p>Tiered storage: <${Badge} tone=${mode === "disabled" ? "" : "info"}>${mode}<//></p>
          ${findings.length > 0 && html`<section class="card"><${Findings} findings=${findings} /></section>`}
          ${pagedTable("Storage", columns, partitions)}`
      : html`<${Empty} title="The cluster reports no tiered storage for this topic">The Partitions tab has the local sizes.<//>`,
  );
}
