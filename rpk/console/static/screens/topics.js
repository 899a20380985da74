// The list of topics. Names come first; sizes and rates follow for the visible page only.
import { useQuery } from "../lib/api.js";
import { Change } from "../lib/change.js";
import { approximate, count, counted, size, UNKNOWN } from "../lib/format.js";
import { rate, remember } from "../lib/history.js";
import { html } from "../lib/html.js";
import { route, setQuery } from "../lib/route.js";
import { useList } from "../lib/table.js";
import { Badge, Check, Command, control, Empty, Failure, Field, Heading, link, loaded } from "../lib/ui.js";
import { lines, Topic } from "./topic.js";

export function Topics() {
  const [, name] = route.use().parts;
  return name ? html`<${Topic} name=${name} />` : html`<${TopicList} />`;
}

function TopicList() {
  const { internal } = route.use().query;
  const query = useQuery("topics", {}, 15_000);
  const topics = (query.data?.topics ?? []).filter((topic) => internal || !topic.internal);
  const list = useList("Topics", topics, (topic) => topic.name);
  const names = list.shown.map((topic) => topic.name);
  const { data, error, retry } = useQuery("topics.details", names.length ? { topics: names } : null, 5000);
  const details = new Map(data?.topics.map((topic) => [topic.name, topic]));
  /** @param {string} name */
  function rateOf(name) {
    const samples = remember(`rate ${name}`, data && { time: data.time, total: details.get(name)?.written }, 2);
    return rate(samples.at(-2), samples.at(-1));
  }
  const table = list.render([
    {
      title: "Name",
      kind: "wrap",
      cell: (topic) => html`${link("topics", topic.name)} ${topic.internal && html`<${Badge}>Internal<//>`}
        ${topic.leaderless > 0 && html`<${Badge} tone="bad">${topic.leaderless} without leader<//>`}
        ${topic.under_replicated > 0 && html`<${Badge} tone="warn">${topic.under_replicated} under-replicated<//>`}`,
    },
    { title: "Partitions", cell: (topic) => count(topic.partitions), kind: "number" },
    { title: "Replicas", cell: (topic) => topic.replicas, kind: "number" },
    { title: "Records (at most)", cell: ({ name }) => count(details.get(name)?.records_max), kind: "number" },
    { title: "Size", cell: ({ name }) => size(details.get(name)?.size_bytes), kind: "number" },
    { title: "Records/s", cell: ({ name }) => approximate(rateOf(name)), kind: "number" },
    { title: "Cleanup", cell: ({ name }) => details.get(name)?.cleanup ?? UNKNOWN },
  ]);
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
      <${Field} label="Partitions" name="partitions" type="number" min="1" max="1000000" placeholder="Cluster default" />
      <${Field} label="Replicas" name="replicas" type="number" min="1" max="1000" placeholder="Cluster default" />
    </div>
    <${Field} label="Configs" name="configs" rows="3" hint="One key=value per line, such as retention.ms=7d or cleanup.policy=compact." />
  <//>`;
}
