// Consumer groups: the list, and one group with its lag, members and diagnosis.
import { useState } from "preact/hooks";
import { useQuery } from "../lib/api.js";
import { Change } from "../lib/change.js";
import { Chart } from "../lib/chart.js";
import { approximate, count, counted, UNKNOWN } from "../lib/format.js";
import { remember } from "../lib/history.js";
import { html } from "../lib/html.js";
import { go, href, route } from "../lib/route.js";
import { pagedTable, useList } from "../lib/table.js";
import { Badge, Command, control, Empty, Field, Findings, Heading, link, loaded, Stats, Warnings } from "../lib/ui.js";

const LAG_NOTE =
  "Offsets between the committed offset and the end. Transaction markers and compacted records count too.";

export function Groups() {
  const [, name] = route.use().parts;
  return name ? html`<${Group} name=${name} />` : html`<${GroupList} />`;
}

/** @param {string} state */
function stateBadge(state) {
  return state && html`<${Badge} tone=${{ Stable: "good", Empty: "" }[state] ?? "warn"}>${state}<//>`;
}

/**
 * @param {string} name
 * @param {number | undefined} time
 * @param {string | null | undefined} lag
 */
function lagHistory(name, time, lag) {
  return remember(`lag ${name}`, time ? { time, lag: lag ? Number(lag) : null } : undefined);
}

function GroupList() {
  const query = useQuery("groups", {}, 15_000);
  const list = useList("Groups", query.data?.groups ?? [], (group) => group.name);
  const names = list.shown.map((group) => group.name);
  const { data, error } = useQuery("groups.details", names.length ? { groups: names } : null, 5000);
  const details = new Map(data?.groups.map((group) => [group.name, group]));
  for (const group of details.values()) lagHistory(group.name, data?.time, group.lag);
  /** @param {string} name */
  function topicsOf(name) {
    const { topics = [], error } = details.get(name) ?? {};
    if (error) return html`<span class="bad">${error}</span>`;
    return html`${topics.slice(0, 3).map((topic, at) => html`${at > 0 && ", "}${link("topics", topic)}`)}
      ${topics.length > 3 && ` and ${topics.length - 3} more`}`;
  }
  const table = list.render([
    { title: "Name", cell: (group) => link("groups", group.name), kind: "wrap" },
    { title: "State", cell: (group) => stateBadge(group.state) },
    { title: "Type", cell: (group) => group.type.toLowerCase() || UNKNOWN },
    { title: "Topics", cell: ({ name }) => topicsOf(name), kind: "wrap" },
    { title: "Members", cell: ({ name }) => count(details.get(name)?.members), kind: "number" },
    { title: "Lag (at most)", cell: ({ name }) => count(details.get(name)?.lag), kind: "number" },
  ]);
  const empty = html`<${Empty} title="No consumer groups" authorized>
    <p>A group appears when its first consumer joins:</p>
    <${Command} text="rpk topic consume hello --group my-group" />
  <//>`;
  return html`<${Heading} title="Consumer groups" />
    ${loaded(
      query,
      ({ groups, problems }) => html`
      <${Warnings} texts=${[...problems.map(({ message }) => `groups may be missing: ${message}`), ...(error ? [error.message] : [])]} />
      ${groups.length ? html`<div class="toolbar">${list.filter}<span class="muted end">${counted(groups.length, "group")}</span></div>${table}` : empty}`,
    )}`;
}

/** @param {{ topic: string }} props */
export function TopicGroups({ topic }) {
  return html`<p class="muted">Groups of ${topic}</p>`;
}

/** @type {Column<Queries["group"]["partitions"][number]>[]} */
const PARTITION_COLUMNS = [
  { title: "Topic", cell: (each) => link("topics", each.topic), kind: "wrap" },
  { title: "Partition", cell: (each) => each.partition, kind: "number" },
  {
    title: "Committed offset",
    kind: "number",
    cell: ({ topic, partition, committed }) =>
      committed === null
        ? UNKNOWN
        : html`<a href=${href(["topics", topic], { from: "offset", at: committed, partition })}>${committed}</a>`,
  },
  { title: "End offset", cell: (each) => each.end ?? UNKNOWN, kind: "number" },
  {
    title: "Lag (at most)",
    cell: (each) => (each.error ? html`<${Badge} tone="bad">${each.error}<//>` : count(each.lag)),
    kind: "number",
  },
  { title: "Client", cell: (each) => html`<bdi>${each.client_id ?? UNKNOWN}</bdi>`, kind: "wrap" },
];
/** @type {Column<Queries["group"]["members"][number]>[]} */
const MEMBER_COLUMNS = [
  { title: "Client", cell: (member) => html`<bdi>${member.client_id}</bdi>`, kind: "wrap" },
  { title: "Host", cell: (member) => member.host.replace(/^\//, "") },
  { title: "Member ID", cell: (member) => html`<code>${member.id}</code>`, kind: "wrap" },
  {
    title: "Partitions",
    cell: (member) => html`<span title=${member.assigned.join(" ")}>${member.assigned.length}</span>`,
    kind: "number",
  },
];

/** @param {{ name: string }} props */
function Group({ name }) {
  const query = useQuery("group", { group: name }, 3000);
  const { data } = query;
  const samples = lagHistory(name, data?.time, data?.lag);
  const topics = [...new Set(data?.partitions.map((each) => each.topic))];
  const actions =
    data &&
    html`<${Change} label="Delete" title="Delete group" kind="danger" operation="group.delete"
        params=${() => ({ group: name })} onDone=${() => go(href(["groups"]))} />
      <${Seek} group=${name} topics=${topics} />`;
  return html`<${Heading} title=${name} parent=${["Consumer groups", "groups"]} badges=${data && stateBadge(data.state)} actions=${actions} />
    ${loaded(
      query,
      (group) => html`<${Stats} items=${[
        ["Lag (at most)", count(group.lag), LAG_NOTE],
        ["Members", count(group.members.length)],
        ["Topics", count(topics.length)],
        ["Assignor", group.assignor || UNKNOWN],
        ["Coordinator", `Broker ${group.coordinator}`],
      ]} />
      <div class="charts">
        <${Chart} title="Lag over time" times=${samples.map(({ time }) => time)} format=${approximate}
          lines=${[{ label: "Lag", values: samples.map(({ lag }) => lag) }]} />
        <${Diagnosis} name=${name} />
      </div>
      <h2>Partitions</h2>
      ${group.partitions.length ? pagedTable("Partitions", PARTITION_COLUMNS, group.partitions) : html`<p class="muted">No committed offsets or assignments.</p>`}
      <h2>Members</h2>
      ${group.members.length ? pagedTable("Members", MEMBER_COLUMNS, group.members) : html`<p class="muted">No consumers are connected.</p>`}`,
    )}`;
}

/** @param {{ name: string }} props */
function Diagnosis({ name }) {
  const [runs, setRuns] = useState(0);
  return html`<section class="card">
    <div class="toolbar"><h2>Diagnosis</h2><code class="muted">rpk group why</code><button type="button" class="small end" onClick=${() => setRuns(runs + 1)}>Run again</button></div>
    <${Causes} key=${runs} name=${name} />
  </section>`;
}

/** @param {{ name: string }} props */
function Causes({ name }) {
  return loaded(
    useQuery("group.why", { group: name }),
    ({ findings, summary }) =>
      summary ? html`<p><${Badge} tone="good">OK<//> ${summary}</p>` : html`<${Findings} findings=${findings} />`,
    "Sampling the group for a few seconds…",
  );
}

/** @param {{ group: string, topics: string[] }} props */
function Seek({ group, topics }) {
  const params = (/** @type {Record<string, string>} */ { to, time, topic }) => ({
    group,
    topic,
    to: to === "time" ? `@${new Date(time).toISOString()}` : to,
  });
  return html`<${Change} label="Reset offsets" kind="primary" operation="group.seek" params=${params}>
    <p>Stop the group's consumers first. The next step previews the new offsets.</p>
    <${SeekTarget} />
    <${Field} label="Topic" name="topic" options=${[["", "All of the group's topics"], ...topics]} />
  <//>`;
}

function SeekTarget() {
  const [to, setTo] = useState("start");
  return html`<${Field} label="Reset to" name="to" options=${[["start", "Oldest record"], ["end", "End of the topic"], ["time", "A time"]]}
      value=${to} onChange=${(/** @type {Event} */ event) => setTo(control(event).value)} />
    ${to === "time" && html`<${Field} label="Time" name="time" type="datetime-local" step="1" required hint="In your time zone." />`}`;
}
