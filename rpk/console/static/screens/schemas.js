// The Schema Registry: subjects, their versions and differences, and a compatibility check.
import { useState } from "preact/hooks";
import { useQuery } from "../lib/api.js";
import { Change } from "../lib/change.js";
import { counted } from "../lib/format.js";
import { html } from "../lib/html.js";
import { go, href, route, setQuery } from "../lib/route.js";
import { useList } from "../lib/table.js";
import {
  Badge,
  Command,
  Copy,
  control,
  Dialog,
  Empty,
  Field,
  Heading,
  link,
  loaded,
  Stats,
  submitted,
} from "../lib/ui.js";

export function Schemas() {
  const [, subject] = route.use().parts;
  return subject ? html`<${Subject} subject=${subject} />` : html`<${SubjectList} />`;
}

/** @param {{ latest?: Queries["schema"] }} props */
function SchemaFields({ latest }) {
  return html`<${Field} label="Schema" name="schema" rows="14" initial=${latest?.schema} required />
    <div class="row">
      <${Field} label="Type" name="type" options=${["AVRO", "PROTOBUF", "JSON"]} initial=${latest?.type} />
      <${Field} label="References" name="references" initial=${latest?.references} placeholder="name:subject:version,…" pattern=".*:.*" />
    </div>`;
}

function SubjectList() {
  const query = useQuery("subjects");
  const list = useList("Subjects", query.data?.subjects ?? [], (subject) => subject);
  const register = html`<${Change} label="Register schema" kind="primary" operation="schema.register" params=${(/** @type {Params} */ values) => values}>
    <${Field} label="Subject" name="subject" required hint="Serializers use TOPIC-value or TOPIC-key by default." />
    <${SchemaFields} />
  <//>`;
  return html`<${Heading} title="Schemas" actions=${register} />
    ${loaded(query, ({ subjects }) =>
      subjects.length
        ? html`<div class="toolbar">${list.filter}<span class="muted end">${counted(subjects.length, "subject")}</span></div>
            ${list.render([{ title: "Subject", cell: (subject) => link("schemas", subject), kind: "wrap" }])}`
        : html`<${Empty} title="No schemas yet" authorized>
            <p>Register one here, or from a terminal:</p>
            <${Command} text="rpk registry schema create orders-value --schema order.avsc" />
          <//>`,
    )}`;
}

/** @param {{ subject: string }} props */
function Subject({ subject }) {
  const { query: view } = route.use();
  const query = useQuery("subject", { subject });
  const versions = query.data?.versions ?? [];
  const version = Number(view.version) || versions.at(-1);
  const base = Number(view.compare);
  const shown = useQuery("schema", version ? { subject, version } : null);
  const diff = useQuery("schema.diff", version && base ? { subject, version, base } : null);
  const withSubject = (/** @type {Params} */ values) => ({ ...values, subject });
  const choose = (/** @type {string} */ name) => (/** @type {Event} */ event) =>
    setQuery({ [name]: control(event).value });
  const options = versions.map(String).reverse();
  const actions =
    query.data &&
    html`<${Change} label="Delete" title="Delete subject" kind="danger" operation="subject.delete" params=${withSubject} onDone=${() => go(href(["schemas"]))} />
      <${Change} label="Set compatibility" operation="subject.level" params=${withSubject}>
        <${Field} label="Level" name="level" options=${query.data.levels} initial=${query.data.level} />
      <//>
      <${Compatibility} subject=${subject} latest=${shown.data} />
      <${Change} label="New version" kind="primary" operation="schema.register" params=${withSubject} disabled=${!shown.data}
        onDone=${() => go(href(["schemas", subject]))}><${SchemaFields} latest=${shown.data} /><//>`;
  return html`<${Heading} title=${subject} parent=${["Schemas", "schemas"]} actions=${actions} />
    ${loaded(
      query,
      ({
        level,
      }) => html`<${Stats} items=${[["Versions", versions.length], ["Compatibility", level], ["Type", shown.data?.type], ["Schema ID", shown.data?.id]]} />
      <div class="search">
        <${Field} label="Version" options=${options} value=${String(version)} onChange=${choose("version")} />
        <${Field} label="Compare with" options=${[["", "None"], ...options]} value=${view.compare ?? ""} onChange=${choose("compare")} />
        ${shown.data && html`<div class="end"><${Copy} label="Copy schema" text=${shown.data.schema} /></div>`}
      </div>
      ${
        base
          ? loaded(diff, ({ lines }) =>
              lines.length
                ? html`<pre class="code diff" tabindex="0">${lines.map(diffLine)}</pre>`
                : html`<${Empty} title="The versions are identical" />`,
            )
          : loaded(
              shown,
              ({ schema, references }) =>
                html`${references && html`<p>References: <code>${references}</code></p>`}<pre class="code wrap" tabindex="0">${schema}</pre>`,
            )
      }`,
    )}`;
}

/** @param {string} line */
function diffLine(line) {
  return html`<${{ "+": "ins", "-": "del", "@": "small" }[line[0]] ?? "span"}>${line}<//>`;
}

/** @param {{ subject: string, latest?: Queries["schema"] }} props It changes nothing, so a read-only console has it too. */
function Compatibility({ subject, latest }) {
  const [isOpen, setOpen] = useState(false);
  const [candidate, setCandidate] = useState(/** @type {Params | null} */ (null));
  const query = useQuery("schema.check", candidate);
  /** @param {Queries["schema.check"]} result */
  const verdict = ({ status, messages }) => html`<div role="status">
    <${Badge} tone=${status === "incompatible" || status === "invalid" ? "bad" : "good"}>${status}<//>
    ${messages.map((message) => html`<p class="wrap">${message}</p>`)}
  </div>`;
  function close() {
    setOpen(false);
    setCandidate(null);
  }
  return html`<button type="button" disabled=${!latest} onClick=${() => setOpen(true)}>Check compatibility</button>
    ${
      isOpen &&
      html`<${Dialog} title="Check compatibility" onClose=${close}>
      <form onSubmit=${submitted((values) => setCandidate({ ...values, subject }))} onInput=${() => setCandidate(null)}>
        <${SchemaFields} latest=${latest} />
        ${candidate && loaded(query, verdict, "Checking…")}
        <footer><button class="primary">Check</button></footer>
      </form>
    <//>`
    }`;
}
