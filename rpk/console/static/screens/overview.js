// The cluster's health, brokers and traffic.
import { useMemo } from "preact/hooks";
import { useQuery } from "../lib/api.js";
import { Chart } from "../lib/chart.js";
import { configColumns, setFirst } from "../lib/configs.js";
import { approximate, count, counted, duration, size, UNKNOWN } from "../lib/format.js";
import { quantileOf, rate, remember } from "../lib/history.js";
import { html } from "../lib/html.js";
import { href, route, setQuery, withQuery } from "../lib/route.js";
import { features } from "../lib/store.js";
import { pagedTable, table, useList } from "../lib/table.js";
import { Badge, Dialog, Failure, Findings, Heading, link, loaded, Stats } from "../lib/ui.js";
import { BusiestClients } from "./clients.js";

const EVERY_MS = 5000;

export function Overview() {
  const state = useQuery("brokers", {}, EVERY_MS);
  const { data } = state;
  const down = data?.brokers.filter((broker) => !broker.up).length;
  // The diagnosis is costly, so it runs less often. A new interval also runs it at once.
  const isImpaired = Boolean(state.error || down || data?.leaderless || data?.under_replicated);
  const doctor = useQuery("findings", {}, isImpaired ? 10_000 : 30_000);
  const isExplained = state.error && !data && doctor.data?.findings.length;
  const { broker } = route.use().query;
  const clusterId = data?.cluster_id && html`<small>Cluster ID ${data.cluster_id}</small>`;
  return html`<${Heading} title="Overview" actions=${clusterId} />
    ${!isExplained && loaded(state, (loadedState) => html`<${Summary} state=${loadedState} />`)}
    <section class="card">
      <h2>Health</h2>
      ${loaded(doctor, (report) => health(report, isImpaired), "Checking the cluster…")}
      <${SkippedChecks} checks=${doctor.data?.not_checked ?? []} />
    </section>
    ${data && html`<${Brokers} state=${data} />`}
    ${broker && html`<${BrokerConfigs} broker=${broker} />`}`;
}

/** @param {{ state: Queries["brokers"] }} props */
function Summary({ state }) {
  const { hosts, topics, partitions, under_replicated: underReplicated, leaderless } = state;
  const brokers = hosts ?? state.brokers;
  const up = brokers.filter((broker) => broker.up).length;
  const label = hosts ? "Hosts up" : "Brokers up";
  const items = [
    [label, html`<span class=${up < brokers.length ? "bad" : ""}>${up} of ${brokers.length}</span>`],
    ["Topics", html`<a href=${href(["topics"])}>${count(topics)}</a>`],
    ["Partitions (with internal)", count(partitions), "Including those of internal topics"],
    ["Under-replicated", html`<span class=${underReplicated ? "warn" : ""}>${count(underReplicated)}</span>`],
    ["Without leader", html`<span class=${leaderless ? "bad" : ""}>${count(leaderless)}</span>`],
  ];
  return html`<${Stats} items=${items} />`;
}

/** @param {{ checks: Queries["findings"]["not_checked"] }} props */
function SkippedChecks({ checks }) {
  if (!checks.length) return null;
  return html`<details class="muted">
    <summary>${counted(checks.length, "check")} could not run</summary>
    ${checks.map(({ check, reason }) => html`<p>Not checked: ${check} (${reason}).</p>`)}
  </details>`;
}

/** @param {{ state: Queries["brokers"] }} props */
function Brokers({ state }) {
  const hasAdmin = features.use()?.admin;
  const { shards } = route.use().query;
  const hosts = shards ? undefined : state.hosts;
  const toggle = html`<p><a href=${withQuery({ shards: hosts ? 1 : null })}>Show ${hosts ? "shards" : "hosts"}</a></p>`;
  return html`<div class="charts">
      ${hasAdmin !== undefined && html`<${Traffic} metrics=${hasAdmin} />`}
      <${Disks} state=${state} />
    </div>
    <h2>${hosts ? "Hosts" : "Brokers"}</h2>
    ${hosts ? table("Hosts", HOST_COLUMNS, hosts) : table("Brokers", BROKER_COLUMNS, state.brokers)}
    ${state.hosts && toggle} ${hasAdmin && html`<${BusiestClients} /><${Moves} />`}`;
}

/** @param {{ broker: string }} props */
function BrokerConfigs({ broker }) {
  const query = useQuery("broker.configs", { broker: Number(broker) });
  const isSet = (/** @type {{ source: string }} */ { source }) => source !== "DEFAULT_CONFIG";
  const configs = setFirst(query.data?.configs ?? [], isSet);
  const list = useList("Configs", configs, (config) => config.name, configColumns(isSet));
  const close = () => setQuery({ broker: null, q: null, sort: null, page: null });
  return html`<${Dialog} title="Configuration of broker ${broker}" kind="panel" onClose=${close}>
    <div class="toolbar">${list.filter}</div>
    ${loaded(query, () => list.render())}
  <//>`;
}

/**
 * @param {Queries["findings"]} report
 * @param {boolean} isImpaired
 */
function health({ findings, not_checked }, isImpaired) {
  if (findings.length) return html`<${Findings} findings=${findings} />`;
  if (isImpaired)
    return html`<p><${Badge} tone="warn">Degraded<//> A broker or replica is unavailable or catching up.</p>`;
  if (not_checked.length)
    return html`<p><${Badge}>Partly checked<//> The checks of <code>rpk doctor</code> that could run passed.</p>`;
  return html`<p><${Badge} tone="good">Healthy<//> <code>rpk doctor</code> found no problems.</p>`;
}

/** @type {Column<Queries["brokers"]["brokers"][number]>[]} */
const BROKER_COLUMNS = [
  { title: "ID", cell: (broker) => broker.id, sort: (broker) => broker.id },
  {
    title: "Status",
    cell: ({ up }) => (up ? html`<${Badge} tone="good">Up<//>` : html`<${Badge} tone="bad">Down<//>`),
    sort: ({ up }) => Number(up),
  },
  { title: "Address", cell: (broker) => broker.address ?? UNKNOWN, sort: (broker) => broker.address },
  { title: "Rack", cell: (broker) => broker.rack || UNKNOWN, sort: (broker) => broker.rack },
  { title: "Leaders", cell: (broker) => count(broker.leaders), sort: (broker) => broker.leaders, kind: "number" },
  { title: "Replicas", cell: (broker) => count(broker.replicas), sort: (broker) => broker.replicas, kind: "number" },
  {
    title: "Disk used",
    cell: ({ disk_bytes: total, free_bytes: free }) => (total ? `${size(total - free)} of ${size(total)}` : UNKNOWN),
    sort: ({ disk_bytes: total, free_bytes: free }) => total && total - free,
    kind: "number",
  },
  {
    title: "Configuration",
    head: "",
    cell: ({ id, up }) =>
      up && html`<a href=${withQuery({ broker: id })} aria-label="Configuration of broker ${id}">Configuration</a>`,
    kind: "buttons",
  },
];

/** @type {Column<NonNullable<Queries["brokers"]["hosts"]>[number]>[]} */
const HOST_COLUMNS = [
  {
    title: "Shards up",
    cell: ({ shards, shards_up: up }) => html`<span class=${up < shards ? "bad" : ""}>${up} of ${shards}</span>`,
    sort: (host) => host.shards_up,
  },
  ...BROKER_COLUMNS.slice(1),
];

/** @param {{ metrics: boolean }} props */
function Traffic({ metrics }) {
  const { data, error, retry } = useQuery("traffic", { metrics }, EVERY_MS);
  const samples = remember(`traffic ${metrics}`, data);
  const times = samples.map(({ time }) => time);
  // A chart would present its last sample as the current rate.
  if (error)
    return html`<section class="card"><h2>Throughput</h2><${Failure} error=${error} retry=${retry} /></section>`;
  if (!metrics) {
    const totals = samples.map(({ time, offsets }) => ({ time, total: offsets }));
    const isComparable = (/** @type {number} */ at) => samples[at - 1]?.partitions === samples[at].partitions;
    const values = totals.map((total, at) => (isComparable(at) ? rate(totals[at - 1], total) : null));
    const lines = [{ label: "Produced", values }];
    return html`<${Chart} title="Records per second" times=${times} lines=${lines} format=${approximate} />`;
  }
  const steps = samples.map((sample, at) => at > 0 && growth(samples[at - 1], sample));
  const bytes = (/** @type {"produce" | "consume"} */ name) => steps.map((step) => (step ? step[name] : null));
  const latency = (/** @type {number} */ quantile) =>
    steps.map((step) => (step ? quantileOf(step.buckets, quantile) : null));
  const missing = data?.missing ?? [];
  const noun = missing.length > 1 ? "brokers" : "broker";
  const scope = missing.length ? ` (without ${noun} ${missing.join(", ")})` : "";
  const perSecond = (/** @type {number} */ value) => `${size(value)}/s`;
  const throughput = [
    { label: "Produced", values: bytes("produce") },
    { label: "Consumed", values: bytes("consume") },
  ];
  const quantiles = [
    { label: "p50", values: latency(0.5) },
    { label: "p99", values: latency(0.99) },
  ];
  return html`<${Chart} title="Throughput${scope}" isBytes times=${times} format=${perSecond} lines=${throughput} />
    <${Chart} title="Produce latency${scope}" times=${times} format=${duration} lines=${quantiles} />`;
}

/**
 * Bytes per second and latency buckets in milliseconds between two samples; null if a counter was reset.
 * @param {Queries["traffic"]} before
 * @param {Queries["traffic"]} after
 */
function growth(before, after) {
  const rates = { produce: 0, consume: 0, buckets: /** @type {Map<number, number>} */ (new Map()) };
  for (const [id, now] of Object.entries(after.brokers ?? {})) {
    const earlier = before.brokers?.[id];
    if (!earlier || now.produce < earlier.produce || now.consume < earlier.consume) return null;
    rates.produce += (now.produce - earlier.produce) / (after.time - before.time);
    rates.consume += (now.consume - earlier.consume) / (after.time - before.time);
    for (const [seconds, requests] of Object.entries(now.latency)) {
      const bound = seconds === "+Inf" ? Infinity : Number(seconds) * 1000;
      rates.buckets.set(bound, (rates.buckets.get(bound) ?? 0) + requests - (earlier.latency[seconds] ?? 0));
    }
  }
  return rates;
}

/** @param {{ state: Queries["brokers"] }} props */
function Disks({ state }) {
  const sample = useMemo(() => {
    const sized = (state.hosts ?? state.brokers).filter((broker) => broker.disk_bytes);
    const used = new Map(
      sized.map((broker) => [broker.id, 100 - (100 * broker.free_bytes) / (broker.disk_bytes ?? 1)]),
    );
    return { time: Date.now() / 1000, used };
  }, [state]);
  const samples = remember("disks", sample);
  const fullest = [...sample.used].sort(([, a], [, b]) => b - a).slice(0, 6);
  const ids = fullest.map(([id]) => id).sort((a, b) => a - b);
  const label = (/** @type {number} */ id) => state.hosts?.find((host) => host.id === id)?.address ?? `Broker ${id}`;
  const lines = ids.map((id) => ({ label: label(id), values: samples.map(({ used }) => used.get(id) ?? null) }));
  return (
    lines.length > 0 &&
    html`<${Chart} title="Disk used" times=${samples.map(({ time }) => time)} lines=${lines} ceiling=${100}
      format=${(/** @type {number} */ value) => `${Math.round(value)}%`} />`
  );
}

function Moves() {
  /** @type {Column<Queries["moves"]["moves"][number]>[]} */
  const columns = [
    { title: "Topic", cell: (move) => link("topics", move.topic), sort: (move) => move.topic },
    { title: "Partition", cell: (move) => move.partition, sort: (move) => move.partition, kind: "number" },
    { title: "From brokers", cell: (move) => move.from.join(", ") },
    { title: "To brokers", cell: (move) => move.to.join(", ") },
    {
      title: "Copied",
      cell: (move) => `${size(move.moved_bytes)} of ${size(move.size_bytes)}`,
      sort: (move) => move.moved_bytes,
      kind: "number",
    },
  ];
  return html`<h2>Partition moves</h2>
    ${loaded(useQuery("moves", {}, EVERY_MS), ({ moves }) =>
      moves.length
        ? pagedTable("Partition moves", columns, moves)
        : html`<p class="muted">No partitions are moving.</p>`,
    )}`;
}
