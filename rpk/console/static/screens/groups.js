// Consumer groups: the list, the groups of a topic, and one group with its lag, members and diagnosis.
import { useState } from "preact/hooks";
import { useQuery } from "../lib/api.js";
import { Change } from "../lib/change.js";
import { Chart } from "../lib/chart.js";
import { approximate, count, counted, UNKNOWN } from "../lib/format.js";
import { remember } from "../lib/history.js";
import { html } from "../lib/html.js";
import { go, href, route } from "../lib/route.js";
import { pagedTable, useList, useOrder } from "../lib/table.js";
import { Badge, Command, control, Empty, Field, Findings, Heading, link, loaded, Stats, Warnings } from "../lib/ui.js";

/** @typedef {Queries["groups"]["groups"][number]} ListedGroup */
/** @typedef {Queries["groups.details"]["groups"][number]} Summary */
/** @typedef {Queries["group"]} Details */
/** @typedef {Details["partitions"][number]} Partition */

const LAG = "Lag (at most)";
const TOPICS_SHOWN = 3;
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

/** @param {string | null | undefined} number */
function exact(number) {
  return number ? BigInt(number) : null;
}

/** @param {string} reason */
function mayBeMissing(reason) {
  return `groups may be missing: ${reason}`;
}

/** @param {{ summary?: Summary }} props */
function TopicLinks({ summary }) {
  const { topics = [], error } = summary ?? {};
  if (error) return html`<span class="bad">${error}</span>`;
  const links = topics.slice(0, TOPICS_SHOWN).map((topic, at) => html`${at > 0 && ", "}${link("topics", topic)}`);
  return html`${links}${topics.length > TOPICS_SHOWN && ` and ${topics.length - TOPICS_SHOWN} more`}`;
}

/**
 * @param {(name: string) => Summary | undefined} summaryOf
 * @returns {Column<ListedGroup>[]}
 */
function listColumns(summaryOf) {
  return [
    { title: "Name", cell: ({ name }) => link("groups", name), sort: ({ name }) => name, kind: "wrap" },
    { title: "State", cell: ({ state }) => stateBadge(state), sort: ({ state }) => state },
    { title: "Type", cell: ({ type }) => type.toLowerCase() || UNKNOWN, sort: ({ type }) => type },
    {
      title: "Topics",
      cell: ({ name }) => html`<${TopicLinks} summary=${summaryOf(name)} />`,
      sort: ({ name }) => summaryOf(name)?.topics[0],
      kind: "wrap",
    },
    {
      title: "Members",
      cell: ({ name }) => count(summaryOf(name)?.members),
      sort: ({ name }) => summaryOf(name)?.members,
      kind: "number",
    },
    {
      title: LAG,
      cell: ({ name }) => count(summaryOf(name)?.lag),
      sort: ({ name }) => exact(summaryOf(name)?.lag),
      kind: "number",
    },
  ];
}

/** @param {Summary[]} summaries */
function byName(summaries = []) {
  return new Map(summaries.map((each) => [each.name, each]));
}

function GroupList() {
  const query = useQuery("groups", {}, 15_000);
  // Sorting by one of these columns needs the summaries of all groups; other orders need only those of the page.
  const needsAll = ["Topics", "Members", LAG].includes(useOrder().title ?? "");
  const all = useQuery("groups.details", needsAll ? {} : null, 15_000);
  const allByName = byName(all.data?.groups);
  const sortColumns = listColumns((name) => allByName.get(name));
  const list = useList("Groups", query.data?.groups ?? [], (group) => group.name, sortColumns);
  const names = list.shown.map((group) => group.name);
  const page = useQuery("groups.details", !needsAll && names.length ? { groups: names } : null, 5000);
  const { data, error, loading } = needsAll ? all : page;
  const summaries = needsAll ? allByName : byName(data?.groups);
  for (const name of names) lagHistory(name, data?.time, summaries.get(name)?.lag);

  /** @param {Queries["groups"]} listed */
  function content({ groups, problems }) {
    const texts = [...problems.map(({ message }) => mayBeMissing(message)), ...(error ? [error.message] : [])];
    if (!groups.length) return html`<${NoGroups} title="No consumer groups" topic="hello" />`;
    const status = needsAll && loading ? "Sorting…" : counted(groups.length, "group");
    return html`<${Warnings} texts=${texts} />
      <div class="toolbar">${list.filter}<span class="muted end">${status}</span></div>
      ${list.render(listColumns((name) => summaries.get(name)))}`;
  }
  return html`<${Heading} title="Consumer groups" />${loaded(query, content)}`;
}

/** @param {{ title: string, topic: string }} props */
function NoGroups({ title, topic }) {
  return html`<${Empty} title=${title} authorized>
    <p>A group appears when its first consumer joins:</p>
    <${Command} text="rpk topic consume ${topic} --group my-group" />
  <//>`;
}

/** @type {Column<Summary>[]} */
const TOPIC_GROUP_COLUMNS = [
  { title: "Name", cell: ({ name }) => link("groups", name), sort: ({ name }) => name, kind: "wrap" },
  { title: "State", cell: ({ state }) => stateBadge(state), sort: ({ state }) => state },
  { title: "Members", cell: ({ members }) => count(members), sort: ({ members }) => members, kind: "number" },
  {
    title: "Lag in this topic",
    cell: ({ lag, error }) => (error ? html`<span class="bad">${error}</span>` : count(lag)),
    sort: ({ lag }) => exact(lag),
    kind: "number",
  },
];

/**
 * The groups that subscribe to a topic or have committed offsets for it.
 * @param {{ topic: string }} props
 */
export function TopicGroups({ topic }) {
  return loaded(useQuery("topic.groups", { topic }, 15_000), ({ groups, problems }) => {
    const warnings = html`<${Warnings} texts=${problems.map(mayBeMissing)} />`;
    if (groups.length) return html`${warnings}${pagedTable("Groups", TOPIC_GROUP_COLUMNS, groups)}`;
    return problems.length ? warnings : html`<${NoGroups} title="No group reads this topic" topic=${topic} />`;
  });
}

/** @param {Partition} partition */
function committedLink({ topic, partition, committed }) {
  if (committed === null) return UNKNOWN;
  return html`<a href=${href(["topics", topic], { from: "offset", at: committed, partition })}>${committed}</a>`;
}

/**
 * @param {string} group
 * @returns {Column<Partition>[]}
 */
function partitionColumns(group) {
  return [
    { title: "Topic", cell: ({ topic }) => link("topics", topic), sort: ({ topic }) => topic, kind: "wrap" },
    { title: "Partition", cell: (each) => each.partition, sort: (each) => each.partition, kind: "number" },
    { title: "Committed offset", cell: committedLink, sort: ({ committed }) => exact(committed), kind: "number" },
    { title: "End offset", cell: ({ end }) => end ?? UNKNOWN, sort: ({ end }) => exact(end), kind: "number" },
    {
      title: LAG,
      cell: ({ error, lag }) => (error ? html`<${Badge} tone="bad">${error}<//>` : count(lag)),
      sort: ({ lag }) => exact(lag),
      kind: "number",
    },
    {
      title: "Client",
      cell: (each) => html`<bdi>${each.client_id ?? UNKNOWN}</bdi>`,
      sort: (each) => each.client_id,
      kind: "wrap",
    },
    { title: "Actions", head: "", cell: (each) => html`<${SetOffset} group=${group} row=${each} />`, kind: "number" },
  ];
}

/** @type {Column<Details["members"][number]>[]} */
const MEMBER_COLUMNS = [
  { title: "Client", cell: (each) => html`<bdi>${each.client_id}</bdi>`, sort: (each) => each.client_id, kind: "wrap" },
  { title: "Host", cell: ({ host }) => host.replace(/^\//, ""), sort: ({ host }) => host },
  { title: "Member ID", cell: ({ id }) => html`<code>${id}</code>`, sort: ({ id }) => id, kind: "wrap" },
  {
    title: "Partitions",
    cell: ({ assigned }) => html`<span title=${assigned.join(" ")}>${assigned.length}</span>`,
    sort: ({ assigned }) => assigned.length,
    kind: "number",
  },
];

/** @param {Partition[]} partitions */
function topicsOf(partitions) {
  return [...new Set(partitions.map((each) => each.topic))];
}

/** @param {{ name: string }} props */
function Group({ name }) {
  const query = useQuery("group", { group: name }, 3000);
  const { data } = query;
  const actions = data && html`<${GroupActions} name=${name} group=${data} />`;
  return html`<${Heading} title=${name} parent=${["Consumer groups", "groups"]}
      badges=${data && stateBadge(data.state)} actions=${actions} />
    ${loaded(query, (group) => html`<${GroupBody} name=${name} group=${group} />`)}`;
}

/** @param {{ name: string, group: Details }} props */
function GroupActions({ name, group }) {
  const topics = topicsOf(group.partitions.filter((each) => each.committed !== null));
  const showList = () => go(href(["groups"]));
  // A broker may remove an empty group with its last offsets.
  const mayDisappear = topics.length === 1 && !group.members.length;
  return html`<${Change} label="Delete group" kind="danger" operation="group.delete"
      params=${() => ({ group: name })} onDone=${showList} />
    <${DeleteOffsets} group=${name} topics=${topics} onDone=${mayDisappear ? showList : undefined} />
    <${Seek} group=${name} topics=${topics} />`;
}

/** @param {{ name: string, group: Details }} props */
function GroupBody({ name, group }) {
  const samples = lagHistory(name, group.time, group.lag);
  const stats = [
    [LAG, count(group.lag), LAG_NOTE],
    ["Members", count(group.members.length)],
    ["Topics", count(topicsOf(group.partitions).length)],
    ["Assignor", group.assignor || UNKNOWN],
    ["Coordinator", `Broker ${group.coordinator}`],
  ];
  const partitions = group.partitions.length
    ? pagedTable("Partitions", partitionColumns(name), group.partitions, (each) => `${each.topic}/${each.partition}`)
    : html`<p class="muted">No committed offsets or assignments.</p>`;
  const members = group.members.length
    ? pagedTable("Members", MEMBER_COLUMNS, group.members)
    : html`<p class="muted">No consumers are connected.</p>`;
  return html`<${Stats} items=${stats} />
    <div class="charts">
      <${Chart} title="Lag over time" times=${samples.map(({ time }) => time)} format=${approximate}
        lines=${[{ label: "Lag", values: samples.map(({ lag }) => lag) }]} />
      <${Diagnosis} name=${name} />
    </div>
    <h2>Partitions</h2>${partitions}
    <h2>Members</h2>${members}`;
}

/** @param {{ name: string }} props */
function Diagnosis({ name }) {
  const [runs, setRuns] = useState(0);
  return html`<section class="card">
    <div class="toolbar">
      <h2>Diagnosis</h2><code class="muted">rpk group why</code>
      <button type="button" class="small end" onClick=${() => setRuns(runs + 1)}>Run again</button>
    </div>
    <${Causes} key=${runs} name=${name} />
  </section>`;
}

/** @param {{ name: string }} props */
function Causes({ name }) {
  return loaded(
    useQuery("group.why", { group: name }),
    ({ findings, summary }) =>
      findings.length
        ? html`<${Findings} findings=${findings} />${summary && html`<p>${summary}</p>`}`
        : html`<p><${Badge} tone="good">OK<//> ${summary}</p>`,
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
  const options = [
    ["start", "Oldest record"],
    ["end", "End of the topic"],
    ["time", "A time"],
  ];
  /** @param {Event} event */
  const onChange = (event) => setTo(control(event).value);
  const time = html`<${Field} label="Time" name="time" type="datetime-local" step="1" required
    hint="In your time zone." />`;
  return html`<${Field} label="Reset to" name="to" options=${options} value=${to} onChange=${onChange} />
    ${to === "time" && time}`;
}

/** @param {{ group: string, row: Partition }} props */
function SetOffset({ group, row: { topic, partition, committed, start, end } }) {
  if (start === null || end === null) return null;
  const next = committed !== null && BigInt(committed) > BigInt(start) ? BigInt(committed) : BigInt(start);
  const canSkip = next < BigInt(end);
  const suggested = canSkip ? String(next + 1n) : end;
  const hint = `From ${start} to ${end}.${canSkip ? ` ${suggested} skips the next record, at offset ${next}.` : ""}`;
  /** @param {Record<string, string>} values */
  const params = ({ offset }) => ({ group, topic, partition, offset });
  return html`<${Change} label="Set offset" title="Set offset of ${topic}/${partition}" kind="small"
      operation="group.seek" params=${params}>
    <p>Stop the group's consumers first. They resume at this offset.</p>
    <${Field} label="Offset" name="offset" initial=${suggested} inputmode="numeric" pattern="[0-9]{1,18}" required
      hint=${hint} />
  <//>`;
}

/** @param {{ group: string, topics: string[], onDone?: () => void }} props */
function DeleteOffsets({ group, topics, onDone }) {
  /** @param {Record<string, string>} values */
  const params = ({ topic }) => ({ group, topic });
  return html`<${Change} label="Delete offsets" kind="danger" operation="group.delete_offsets" params=${params}
      disabled=${!topics.length} onDone=${onDone}>
    <p>Choose a topic that the group no longer consumes.</p>
    <${Field} label="Topic" name="topic" options=${topics} />
  <//>`;
}
