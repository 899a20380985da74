// Data transforms: the list, and one transform with its lag and logs.
import { useQuery } from "../lib/api.js";
import { Change } from "../lib/change.js";
import { count, localTime, UNKNOWN } from "../lib/format.js";
import { html } from "../lib/html.js";
import { go, href, route } from "../lib/route.js";
import { exact, pagedTable, useList } from "../lib/table.js";
import { Badge, Command, Empty, Heading, link, loaded, Stats } from "../lib/ui.js";

/** @typedef {Queries["transforms"]["transforms"][number]} Deployed */

export function Transforms() {
  const [, name] = route.use().parts;
  const query = useQuery("transforms", {}, 3000);
  return name ? html`<${Transform} name=${name} query=${query} />` : html`<${TransformList} query=${query} />`;
}

/** @param {Deployed} transform Returns the tone and text of its state. */
function status({ paused, partitions }) {
  if (paused) return ["", "Paused"];
  if (partitions.some((each) => each.status === "errored")) return ["bad", "Stopped"];
  const running = partitions.filter((each) => each.status === "running").length;
  if (running && running === partitions.length) return ["good", "Running"];
  return ["warn", `Running on ${running} of ${partitions.length}`];
}

/** @param {Deployed} transform */
function statusBadge(transform) {
  const [tone, text] = status(transform);
  return html`<${Badge} tone=${tone}>${text}<//>`;
}

const topicLinks = (/** @type {string[]} */ topics) =>
  topics.map((topic, at) => html`${at > 0 && ", "}${link("topics", topic)}`);

/** @param {{ query: Query<Queries["transforms"]> }} props */
function TransformList({ query }) {
  const list = useList("Transforms", query.data?.transforms ?? [], (transform) => transform.name);
  const table = list.render([
    { title: "Name", cell: (each) => link("transforms", each.name), sort: (each) => each.name, kind: "wrap" },
    { title: "Status", cell: statusBadge, sort: (each) => status(each)[1] },
    { title: "Input", cell: (each) => link("topics", each.input), sort: (each) => each.input, kind: "wrap" },
    { title: "Output", cell: (each) => topicLinks(each.outputs), sort: (each) => each.outputs.join(), kind: "wrap" },
    { title: "Lag", cell: (each) => count(each.lag), sort: (each) => exact(each.lag), kind: "number" },
  ]);
  const empty = html`<${Empty} title="No transforms">
    <p>A transform runs your code on every record of a topic. To start one:</p>
    <${Command} text="rpk transform init" />
  <//>`;
  const filtered = html`<div class="toolbar">${list.filter}</div>${table}`;
  return html`<${Heading} title="Transforms" />
    ${loaded(query, ({ transforms }) => (transforms.length ? filtered : empty))}`;
}

/** @param {{ name: string, query: Query<Queries["transforms"]> }} props */
function Transform({ name, query }) {
  const transform = query.data?.transforms.find((each) => each.name === name);
  const missing = html`<${Empty} title="This transform does not exist" />`;
  return html`<${Heading} title=${name} parent=${["Transforms", "transforms"]}
      badges=${transform && statusBadge(transform)}
      actions=${transform && html`<${Actions} transform=${transform} />`} />
    ${loaded(query, () => (transform ? html`<${Details} transform=${transform} />` : missing))}`;
}

/** @param {{ transform: Deployed }} props */
function Actions({ transform }) {
  const params = (/** @type {string} */ action) => () => ({ transform: transform.name, action });
  const toggle = transform.paused ? "Resume" : "Pause";
  return html`<${Change} label="Delete" title="Delete transform" kind="danger" operation="transform.change"
      params=${params("delete")} onDone=${() => go(href(["transforms"]))} />
    <${Change} label=${toggle} operation="transform.change" params=${params(toggle.toLowerCase())} />`;
}

/** @type {Column<Deployed["partitions"][number]>[]} */
const PARTITION_COLUMNS = [
  { title: "Partition", cell: (each) => each.partition, sort: (each) => each.partition },
  { title: "Broker", cell: (each) => each.broker ?? UNKNOWN, sort: (each) => each.broker },
  { title: "Status", cell: (each) => each.status, sort: (each) => each.status },
  { title: "Lag", cell: (each) => count(each.lag), sort: (each) => exact(each.lag), kind: "number" },
  { title: "Error", cell: (each) => html`<span class="bad">${each.problem}</span>`, kind: "wrap" },
];

/** @param {{ transform: Deployed }} props */
function Details({ transform }) {
  const items = [
    ["Lag", count(transform.lag)],
    ["Input", link("topics", transform.input)],
    ["Output", topicLinks(transform.outputs)],
    ["Dead letters", transform.dead_letters ? link("topics", transform.dead_letters) : UNKNOWN],
    ["Language", transform.language ?? UNKNOWN],
  ];
  return html`<${Stats} items=${items} />
    <h2>Partitions</h2>
    ${pagedTable("Partitions", PARTITION_COLUMNS, transform.partitions)}
    <h2>Logs</h2>
    <${Logs} name=${transform.name} />`;
}

/** @param {{ name: string }} props */
function Logs({ name }) {
  /** @type {Column<Queries["transform.logs"]["lines"][number]>[]} */
  const columns = [
    {
      title: "Time",
      cell: ({ time }) => localTime(String(Date.parse(time) || -1)),
      sort: ({ time }) => Date.parse(time) || null,
      kind: "time",
    },
    {
      title: "Level",
      cell: ({ level }) => html`<${Badge} tone=${{ ERROR: "bad", WARN: "warn" }[level]}>${level}<//>`,
      sort: ({ level }) => level,
      kind: "partition",
    },
    { title: "Message", cell: ({ text }) => html`<code>${text}</code>`, kind: "wrap" },
  ];
  return loaded(useQuery("transform.logs", { transform: name }, 5000), ({ lines }) =>
    lines.length ? pagedTable("Logs", columns, [...lines].reverse()) : html`<p class="muted">Nothing was logged.</p>`,
  );
}
