// A key or value in the record panel, as JSON, text or a hex dump.
import { useMemo, useState } from "preact/hooks";
import { useQuery } from "../lib/api.js";
import { bytesOf, download, hexDump, size } from "../lib/format.js";
import { html } from "../lib/html.js";
import { JsonView } from "../lib/json_view.js";
import { href } from "../lib/route.js";
import { Badge, Copy, Warnings } from "../lib/ui.js";

/** Longer text is rendered only on request, since a megabyte of text takes the browser seconds. */
const SHOWN_CHARS = 32_768;

/** @param {Whole | null} field */
function formatsOf(field) {
  if (field?.display_indented) return ["JSON", "Text", "Hex"];
  return field?.display === null ? ["Hex"] : ["Text", "Hex"];
}

/** @param {{ title: string, field: Whole | null, topic: string, side: string, file: string }} props */
export function FieldView({ title, field, topic, side, file }) {
  const formats = formatsOf(field);
  const [format, setFormat] = useState(formats[0]);
  const text = useMemo(() => {
    if (format === "Hex") return hexDump(bytesOf(field?.base64 ?? ""));
    return (format === "JSON" ? field?.display_indented : field?.display) ?? "";
  }, [field, format]);
  if (!field) return html`<h3>${title}</h3><p class="muted"><i>null</i>${title === "Value" && " (a tombstone)"}</p>`;
  const warnings = [
    field.error && (field.kind === "schema" ? field.error : `not decoded: ${field.error}`),
    field.cut && "only the first 2 MiB are shown; export the record for all of it",
  ];
  const choices = formats.map(
    (each) => html`<button type="button" class="small" aria-pressed=${each === format}
      onClick=${() => setFormat(each)}>${each}</button>`,
  );
  const save = () => download(file, [bytesOf(field.base64)]);
  return html`<section aria-label=${title}>
    <div class="toolbar">
      <h3>${title}</h3>
      <span class="muted">${size(field.size)}</span>
      ${field.schema && html`<${SchemaLink} field=${field} topic=${topic} preferred="${topic}-${side}" />`}
      <div class="actions end">
        <div class="segments" role="group" aria-label="Format">${choices}</div>
        <${Copy} text=${text} />
        <button type="button" class="small" disabled=${field.cut} onClick=${save}>Download</button>
      </div>
    </div>
    <${Warnings} texts=${warnings.filter(Boolean)} />
    <${format === "JSON" ? JsonView : PlainText} text=${text} wraps=${format === "Text"} />
  </section>`;
}

/** @param {{ field: Whole, topic: string, preferred: string }} props Of several subjects, `preferred` is linked. */
function SchemaLink({ field: { schema, message }, topic, preferred }) {
  const { data, error } = useQuery("schema.versions", { schema, topic });
  const target = data?.versions.find(({ subject }) => subject.split(":").at(-1) === preferred) ?? data?.versions[0];
  const badge = html`<${Badge} tone="info">Schema ${schema}${message && ` · ${message}`}<//>`;
  if (!target) return html`<span title=${error?.message}>${badge}</span>`;
  const { subject, version } = target;
  return html`<a class="schema-link" href=${href(["schemas", subject], { version })}
    title="${subject}, version ${version}">${badge}</a>`;
}

/** @param {{ text: string, wraps: boolean }} props */
function PlainText({ text, wraps }) {
  const [isExpanded, setExpanded] = useState(false);
  const isCut = !isExpanded && text.length > SHOWN_CHARS;
  const shown = isCut ? `${text.slice(0, SHOWN_CHARS)}…` : text;
  const button = html`<button type="button" class="small" onClick=${() => setExpanded(true)}>Show all</button>`;
  return html`<pre class="code ${wraps ? "wrap" : ""}" tabindex="0">${shown}</pre>
    ${isCut && html`<div class="pager">${button}</div>`}`;
}
