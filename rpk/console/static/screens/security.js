// Users, ACLs, and why an operation is allowed or denied.
import { useLayoutEffect, useRef } from "preact/hooks";
import { useQuery } from "../lib/api.js";
import { Change } from "../lib/change.js";
import { sentence } from "../lib/format.js";
import { html } from "../lib/html.js";
import { href, route, setQuery, withQuery } from "../lib/route.js";
import { table, useList } from "../lib/table.js";
import { Badge, Check, Command, Empty, Field, Heading, loaded, submitted, Tabs, Warnings } from "../lib/ui.js";

const OPERATIONS = [
  "read",
  "write",
  "describe",
  "create",
  "delete",
  "alter",
  "describe_configs",
  "alter_configs",
  "idempotent_write",
  "cluster_action",
];
const RESOURCES = [
  ["topic", "Topic"],
  ["group", "Group"],
  ["transactional_id", "Transactional ID"],
  ["cluster", "Cluster"],
];

const TABS = [
  ["users", "Users"],
  ["acls", "ACLs"],
  ["explain", "Explain access"],
];

/** @typedef {Queries["acls"]["acls"][number]} Acl */

export function Security() {
  const tab = route.use().parts[1] || "users";
  const action = { users: html`<${CreateUser} />`, acls: html`<${CreateAcls} />` }[tab];
  return html`<${Heading} title="Users and ACLs" actions=${action} />
    <${Tabs} label="Security" base=${["security"]} current=${tab} tabs=${TABS} />
    <${{ acls: Acls, explain: Explain }[tab] ?? Users} />`;
}

function Users() {
  const query = useQuery("users");
  const list = useList("Users", query.data?.users ?? [], (user) => user);
  const rows = list.render([
    { title: "User", cell: (user) => html`<bdi>${user}</bdi>`, sort: (user) => user, kind: "wrap" },
    {
      title: "Access",
      cell: (user) =>
        html`<a href=${href(["security", "acls"], { principal: `User:${user}` })}>ACLs</a>${" · "}
          <a href=${href(["security", "explain"], { principal: `User:${user}` })}>Explain</a>`,
    },
    {
      title: "Actions",
      head: "",
      kind: "buttons",
      cell: (user) =>
        html`<${Change} label="Delete" title="Delete user ${user}" kind="small danger" operation="user.delete"
          params=${() => ({ user })} />`,
    },
  ]);
  return loaded(query, ({ users }) =>
    users.length
      ? html`<div class="toolbar">${list.filter}</div>${rows}`
      : html`<${Empty} title="No SCRAM users">
          Users of OIDC, Kerberos and client certificates are not listed here.
        <//>`,
  );
}

function CreateUser() {
  const params = (/** @type {Params} */ values) => values;
  return html`<${Change} label="Create user" kind="primary" operation="user.create" params=${params}>
    <${Field} label="Name" name="user" required />
    <${Field} label="Password" name="password" type="password" autocomplete="new-password"
      hint="Leave it empty to generate one." />
    <${Field} label="Mechanism" name="mechanism" options=${["SCRAM-SHA-256", "SCRAM-SHA-512"]} />
  <//>`;
}

/** @param {Acl} acl */
function fieldsOf(acl) {
  return [
    acl.resource_type,
    acl.resource_name ?? "",
    acl.pattern,
    acl.principal,
    acl.host,
    acl.operation,
    acl.permission,
  ];
}

function Acls() {
  const query = useQuery("acls");
  const { principal } = route.use().query;
  const own = (query.data?.acls ?? []).filter((acl) => !principal || acl.principal === principal);
  const list = useList("ACLs", own, (acl) => fieldsOf(acl).join("\n"));
  const rows = list.render([
    {
      title: "Principal",
      cell: (acl) => html`<bdi>${acl.principal}</bdi>`,
      sort: (acl) => acl.principal,
      kind: "wrap",
    },
    {
      title: "Permission",
      cell: (acl) => html`<${Badge} tone=${acl.permission === "deny" ? "bad" : "good"}>${acl.permission}<//>`,
      sort: (acl) => acl.permission,
    },
    { title: "Operation", cell: (acl) => acl.operation, sort: (acl) => acl.operation },
    { title: "Resource type", cell: (acl) => acl.resource_type, sort: (acl) => acl.resource_type },
    {
      title: "Name",
      cell: (acl) => html`<bdi>${acl.resource_name}</bdi> ${acl.pattern === "prefixed" && html`<${Badge}>prefix<//>`}`,
      sort: (acl) => acl.resource_name,
      kind: "wrap",
    },
    { title: "Host", cell: (acl) => acl.host, sort: (acl) => acl.host },
    {
      title: "Actions",
      head: "",
      kind: "buttons",
      cell: (acl) =>
        html`<${Change} label="Delete" title="Delete ACL" kind="small danger" operation="acl.delete"
          params=${() => ({ acl: fieldsOf(acl) })} />`,
    },
  ]);
  const selection = html`<span class="muted end">
    Only <bdi>${principal}</bdi>, without its roles and User:*${" · "}
    <a href=${withQuery({ principal: null, page: null })}>Show all</a>
  </span>`;
  const empty = html`<${Empty} title="No ACLs">Where authorization is enabled, only superusers have access.<//>`;
  return loaded(
    query,
    ({ acls, warnings }) => html`<${Warnings} texts=${warnings} />
    ${acls.length ? html`<div class="toolbar">${list.filter}${principal && selection}</div>${rows}` : empty}`,
  );
}

function CreateAcls() {
  const params = (/** @type {Params} */ values, /** @type {FormData} */ form) => ({
    ...values,
    operations: form.getAll("operations"),
  });
  return html`<${Change} label="Create ACL" kind="primary" operation="acl.create" params=${params}>
    <div class="row">
      <${Field} label="Principal" name="principal" required placeholder="User:app" />
      <${Field} label="Permission" name="permission" options=${[["allow", "Allow"], ["deny", "Deny"]]} />
      <${Field} label="Host" name="host" initial="*" required />
    </div>
    <div class="row">
      <${Field} label="Resource type" name="resource_type" options=${RESOURCES} />
      <${Field} label="Resource name" name="resource_name" placeholder="orders, or * for all" />
      <${Field} label="Match" name="pattern" options=${[["literal", "Exact name"], ["prefixed", "Prefix"]]} />
    </div>
    <fieldset>
      <legend>Operations</legend>
      ${["all", ...OPERATIONS].map((name) => html`<${Check} label=${name} name="operations" value=${name} />`)}
    </fieldset>
  <//>`;
}

/** @type {Column<Queries["acl.explain"]["near_misses"][number]>[]} */
const NEAR_MISS_COLUMNS = [
  { title: "Principal", cell: (acl) => acl.principal, sort: (acl) => acl.principal, kind: "wrap" },
  { title: "Operation", cell: (acl) => acl.operation.toLowerCase(), sort: (acl) => acl.operation },
  {
    title: "Resource",
    cell: (acl) => `${acl.resource_type.toLowerCase()} ${acl.resource_name}`,
    sort: (acl) => `${acl.resource_type} ${acl.resource_name}`,
    kind: "wrap",
  },
  { title: "Difference", cell: (acl) => acl.why, kind: "wrap" },
];

/** @param {Queries["acl.explain"]} explanation */
function decision({ allowed, unread }) {
  const [tone, label] = allowed ? ["good", "Allowed"] : ["bad", "Denied"];
  if (unread.length) return html`<${Badge} tone="warn">${label} (unconfirmed)<//>`;
  return html`<${Badge} tone=${tone}>${label}<//>`;
}

/** @param {Queries["acl.explain"]} explanation */
function verdict(explanation) {
  const { reason, commands, unread, near_misses: misses } = explanation;
  const grant = html`<div class="field"><span>To grant it</span><${Command} text=${commands.join("\n")} /></div>`;
  const title = "ACLs that nearly match";
  return html`<section class="card" role="status">
      <p>${decision(explanation)} ${sentence(reason)}</p>
      ${commands.length > 0 && grant}
    </section>
    <${Warnings} texts=${unread.map((text) => `not read: ${text}`)} />
    ${misses.length > 0 && html`<h2>${title}</h2>${table(title, NEAR_MISS_COLUMNS, misses)}`}`;
}

function Explain() {
  const { principal, operation, type, name = "", host = "" } = route.use().query;
  const isComplete = Boolean(principal && operation && type);
  const params = { principal, operation, resource: `${type}:${name}`, host };
  const query = useQuery("acl.explain", isComplete ? params : null);
  const empty = html`<${Empty} title="Check whether a principal may do something">
    The result names the ACL that decides, and those that nearly match.
  <//>`;
  const onSubmit = submitted((values) => {
    setQuery(values);
    query.retry();
  });
  const form = useRef(/** @type {HTMLFormElement | null} */ (null));
  // An edited control ignores a new default, so it would keep its value after Back.
  useLayoutEffect(() => form.current?.reset(), [principal, operation, type, name, host]);
  return html`<form class="search" ref=${form} onSubmit=${onSubmit}>
      <${Field} label="Principal" name="principal" initial=${principal} required placeholder="User:app" />
      <${Field} label="Operation" name="operation" options=${OPERATIONS} initial=${operation} />
      <${Field} label="Resource type" name="type" options=${RESOURCES} initial=${type} />
      <${Field} label="Resource name" name="name" initial=${name} />
      <${Field} label="Client IP address" name="host" initial=${host} placeholder="Any" size="14" />
      <button class="primary">Explain</button>
    </form>
    ${isComplete ? loaded(query, verdict) : empty}`;
}
