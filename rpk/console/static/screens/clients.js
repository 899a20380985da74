// The busiest clients, on the overview.
import { useQuery } from "../lib/api.js";
import { approximate, size, UNKNOWN } from "../lib/format.js";
import { html } from "../lib/html.js";
import { table } from "../lib/table.js";
import { Failure } from "../lib/ui.js";

const EVERY_MS = 15_000;
const TITLE = "Busiest clients";

/** @typedef {NonNullable<Queries["clients"]["clients"]>[number]} Client */

/**
 * @param {string} title
 * @param {(client: Client) => number} rateOf
 * @param {(rate: number) => string} format
 * @returns {Column<Client>}
 */
function rateColumn(title, rateOf, format) {
  return { title, cell: (client) => format(rateOf(client)), sort: rateOf, kind: "number" };
}

const percent = (/** @type {number} */ value) => `${value.toFixed(1)}%`;

/** @type {Column<Client>[]} */
const COLUMNS = [
  {
    title: "Client ID",
    cell: ({ client_id: id }) => (id === null ? html`<em class="muted">Other clients</em>` : id || UNKNOWN),
    sort: (client) => client.client_id,
    kind: "wrap",
  },
  { title: "User", cell: (client) => client.user ?? UNKNOWN, sort: (client) => client.user },
  { title: "Service", cell: (client) => client.service, sort: (client) => client.service },
  { title: "Top API", cell: (client) => client.top_api, sort: (client) => client.top_api, kind: "wrap" },
  rateColumn("Loop time", (client) => client.loop_percent, percent),
  rateColumn("Requests/s", (client) => client.requests_per_s, approximate),
  rateColumn("Sent/s", (client) => client.request_bytes_per_s, size),
  rateColumn("Received/s", (client) => client.response_bytes_per_s, size),
];

export function BusiestClients() {
  const { data, error, retry } = useQuery("clients", {}, EVERY_MS);
  if (error) return html`<h2>${TITLE}</h2><${Failure} error=${error} retry=${retry} />`;
  if (!data?.clients) return null;
  const { clients, missing } = data;
  const scope = missing.length ? ` (without broker${missing.length > 1 ? "s" : ""} ${missing.join(", ")})` : "";
  return html`<h2>${TITLE}${scope}</h2>
    ${clients.length ? table(TITLE, COLUMNS, clients) : html`<p class="muted">No requests in the last minute.</p>`}`;
}
