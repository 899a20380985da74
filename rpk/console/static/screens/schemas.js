// The Schema Registry: subjects, their versions and differences, and a compatibility check.
import { useState } from "preact/hooks";
import { useQuery } from "../lib/api.js";
import { Change, Diff } from "../lib/change.js";
import { counted, sentence } from "../lib/format.js";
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
      <${Field} label="References" name="references" initial=${latest?.references}
        placeholder="name:subject:version,…" pattern=".*:.*" />
    </div>`;
}

/** @type {Column<string>[]} */
const SUBJECT_COLUMNS = [
  { title: "Subject", cell: (subject) => link("schemas", subject), sort: (subject) => subject, kind: "wrap" },
];

function SubjectList() {
  const query = useQuery("subjects");
  const list = useList("Subjects", query.data?.subjects ?? [], (subject) => subject);
  /** @param {Params} values */
  const params = (values) => values;
  const register = html`<${Change} label="Register schema" kind="primary" operation="schema.register" params=${params}>
    <${Field} label="Subject" name="subject" required hint="Serializers use TOPIC-value or TOPIC-key by default." />
    <${SchemaFields} />
  <//>`;
  /** @param {Queries["subjects"]} data */
  function show({ subjects }) {
    if (!subjects.length) return html`<${NoSubjects} />`;
    const total = counted(subjects.length, "subject");
    return html`<div class="toolbar">${list.filter}<span class="muted end">${total}</span></div>
      ${list.render(SUBJECT_COLUMNS)}`;
  }
  return html`<${Heading} title="Schemas" actions=${register} />${loaded(query, show)}`;
}

function NoSubjects() {
  return html`<${Empty} title="No schemas yet" authorized>
    <p>Register one here, or from a terminal:</p>
    <${Command} text="rpk registry schema create orders-value --schema order.avsc" />
  <//>`;
}

/** @param {{ subject: string }} props */
function Subject({ subject }) {
  const { query: view } = route.use();
  const query = useQuery("subject", { subject });
  const version = Number(view.version) || query.data?.versions.at(-1);
  const base = Number(view.compare);
  const shown = useQuery("schema", version ? { subject, version } : null);
  const diff = useQuery("schema.diff", version && base ? { subject, version, base } : null);
  /** @type {(name: string) => (event: Event) => void} */
  const choose = (name) => (event) => setQuery({ [name]: control(event).value });
  const actions = query.data && html`<${SubjectActions} subject=${subject} ...${query.data} latest=${shown.data} />`;
  /** @param {Queries["subject"]} data */
  function show({ level, versions }) {
    const options = versions.map(String).reverse();
    const stats = [
      ["Versions", versions.length],
      ["Compatibility", level],
      ["Type", shown.data?.type],
      ["Schema ID", shown.data?.id],
    ];
    return html`<${Stats} items=${stats} />
      <div class="search">
        <${Field} label="Version" options=${options} value=${String(version)} onChange=${choose("version")} />
        <${Field} label="Compare with" options=${[["", "None"], ...options]} value=${view.compare ?? ""}
          onChange=${choose("compare")} />
        ${shown.data && html`<div class="end"><${Copy} label="Copy schema" text=${shown.data.schema} /></div>`}
      </div>
      ${base ? loaded(diff, differences) : loaded(shown, schemaText)}`;
  }
  return html`<${Heading} title=${subject} parent=${["Schemas", "schemas"]} actions=${actions} />
    ${loaded(query, show)}`;
}

/** @param {Queries["subject"] & { subject: string, latest?: Queries["schema"] }} props */
function SubjectActions({ subject, level, levels, latest }) {
  /** @param {Params} values */
  const params = (values) => ({ ...values, subject });
  return html`<${Change} label="Delete" title="Delete subject" kind="danger" operation="subject.delete"
      params=${params} onDone=${() => go(href(["schemas"]))} />
    <${Change} label="Set compatibility" operation="subject.level" params=${params}>
      <${Field} label="Level" name="level" options=${levels} initial=${level} />
    <//>
    <${Compatibility} subject=${subject} latest=${latest} />
    <${Change} label="New version" kind="primary" operation="schema.register" params=${params} disabled=${!latest}
      onDone=${() => go(href(["schemas", subject]))}>
      <${SchemaFields} latest=${latest} />
    <//>`;
}

/** @param {Queries["schema.diff"]} diff */
function differences({ lines }) {
  return lines.length ? html`<${Diff} lines=${lines} />` : html`<${Empty} title="The versions are identical" />`;
}

/** @param {Queries["schema"]} version */
function schemaText({ schema, references }) {
  return html`${references && html`<p>References: <code>${references}</code></p>`}
    <pre class="code wrap" tabindex="0">${schema}</pre>`;
}

/** @param {Queries["schema.check"]} result */
function verdict({ status, reasons }) {
  const items = reasons.map((reason) => html`<li>${sentence(reason)}</li>`);
  return html`<div class="verdict" role="status">
    <${Badge} tone=${status === "incompatible" || status === "invalid" ? "bad" : "good"}>${status}<//>
    ${items.length > 0 && html`<ul>${items}</ul>`}
  </div>`;
}

/**
 * A compatibility check changes nothing, so a read-only console has it too.
 * @param {{ subject: string, latest?: Queries["schema"] }} props
 */
function Compatibility({ subject, latest }) {
  const [isOpen, setOpen] = useState(false);
  const close = () => setOpen(false);
  return html`<button type="button" disabled=${!latest} onClick=${() => setOpen(true)}>Check compatibility</button>
    ${isOpen && html`<${CompatibilityDialog} subject=${subject} latest=${latest} onClose=${close} />`}`;
}

/** @param {{ subject: string, latest?: Queries["schema"], onClose: () => void }} props */
function CompatibilityDialog({ subject, latest, onClose }) {
  const [candidate, setCandidate] = useState(/** @type {Params | null} */ (null));
  const query = useQuery("schema.check", candidate);
  const check = submitted((values) => setCandidate({ ...values, subject }));
  return html`<${Dialog} title="Check compatibility" onClose=${onClose}>
    <form onSubmit=${check} onInput=${() => setCandidate(null)}>
      <${SchemaFields} latest=${latest} />
      ${candidate && loaded(query, verdict, "Checking…")}
      <footer><button class="primary">Check</button></footer>
    </form>
  <//>`;
}
