// The elements that all screens share.
import { useEffect, useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { sentence } from "./format.js";
import { html } from "./html.js";
import { href, route } from "./route.js";
import { session } from "./store.js";

/** @param {{ title: string, parent?: [string, string], badges?: Children, actions?: Children }} props */
export function Heading({ title, parent, badges, actions }) {
  useEffect(() => {
    document.title = `${title} · ${route.get().cluster} · rpk console`;
  }, [title]);
  return html`<header class="heading">
    <div>
      ${parent && html`<a class="parent" href=${href([parent[1]])}>${parent[0]}</a>`}
      <div class="title"><h1><bdi>${breakable(title)}</bdi></h1>${badges}</div>
    </div>
    <div class="actions">${actions}</div>
  </header>`;
}

/** @param {{ label: string, tabs: [string, string][], base: string[], current: string }} props */
export function Tabs({ label, tabs, base, current }) {
  const link = (/** @type {[string, string]} */ [name, title]) =>
    html`<a href=${href([...base, name])} aria-current=${name === current ? "page" : undefined}>${title}</a>`;
  return html`<nav class="tabs" aria-label=${label}>${tabs.map(link)}</nav>`;
}

/** @param {{ tone?: string, children: Children }} props */
export function Badge({ tone = "", children }) {
  return html`<span class="badge ${tone}">${children}</span>`;
}

/** @param {{ items: [string, Children, string?][], compact?: boolean }} props Each item is a label, value and note. */
export function Stats({ items, compact }) {
  return html`<dl class=${compact ? "stats compact" : "stats"}>
    ${items.map(([label, value, note]) => html`<div title=${note}><dt>${label}</dt><dd>${value}</dd></div>`)}
  </dl>`;
}

/** @param {{ title: string, authorized?: boolean, children?: Children }} props `authorized`: ACLs filter the list. */
export function Empty({ title, authorized, children }) {
  const note = authorized && session.get()?.login && html`<p>Or your ACLs do not allow you to describe any.</p>`;
  return html`<div class="empty"><p class="lead">${title}</p>${note}${children}</div>`;
}

export function Loading({ text = "Loading…" }) {
  return html`<p class="loading" role="status">${text}</p>`;
}

/** @param {{ error: Problem, retry?: () => void, stale?: boolean }} props */
export function Failure({ error, retry, stale }) {
  const causes = error.cause ? String(error.cause).split("\n") : [];
  return html`<div class="callout bad" role="alert">
    <div>
      <p class="lead">${sentence(error.message)}</p>
      ${causes.map((cause) => html`<p>${sentence(cause)}</p>`)}
      ${error.hint && html`<p class="muted">${sentence(error.hint)}</p>`}
      ${stale && html`<p class="muted">The data below is from the last successful request.</p>`}
    </div>
    ${retry && html`<button type="button" onClick=${retry}>Retry</button>`}
  </div>`;
}

/** @param {{ texts: string[] }} props */
export function Warnings({ texts }) {
  const shown = texts.length > 4 ? [...texts.slice(0, 3), `and ${texts.length - 3} more`] : texts;
  return (
    texts.length > 0 &&
    html`<div class="callout warn"><div>${shown.map((text) => html`<p>${sentence(text)}</p>`)}</div></div>`
  );
}

/**
 * Show a query's loading and error states, and its data once there is any.
 * @template Data
 * @param {Query<Data>} query
 * @param {(data: Data) => Children} show
 */
export function loaded({ data, error, loading, retry }, show, text = "Loading…") {
  return html`${loading && html`<${Loading} text=${text} />`}
    ${error && html`<${Failure} error=${error} retry=${retry} stale=${Boolean(data)} />`} ${data && show(data)}`;
}

/** @param {{ text: string, label?: string }} props */
export function Copy({ text, label = "Copy" }) {
  const [result, setResult] = useState("");
  async function copy() {
    setResult(
      await navigator.clipboard.writeText(text).then(
        () => "Copied",
        () => "Not allowed",
      ),
    );
    setTimeout(() => setResult(""), 1500);
  }
  return html`<button type="button" class="small" onClick=${copy}>${result || label}</button>`;
}

/** @param {{ text: string }} props */
export function Command({ text }) {
  return html`<div class="command"><pre tabindex="0">${text}</pre><${Copy} text=${text} /></div>`;
}

/** @param {{ cause: Finding }} props */
function Cause({ cause: { severity, finding, evidence, fix, effects = [], other_fixes: others = [] } }) {
  const [tone, label] = severity === "fatal" ? ["bad", "Critical"] : ["warn", "Warning"];
  const items = effects.map((effect) => html`<li>${sentence(effect)}</li>`);
  return html`<li>
    <${Badge} tone=${tone}>${label}<//>
    <div>
      <p class="lead">${sentence(finding)}</p>
      ${evidence && html`<p class="muted">${sentence(evidence)}</p>`}
      ${fix && html`<p><b>Fix:</b> ${fix}</p>`}
      ${others.map((other) => html`<p class="muted">If needed: ${other}</p>`)}
      ${items.length > 0 && html`<p><b>Effects:</b></p><ul class="effects" aria-label="Effects">${items}</ul>`}
    </div>
  </li>`;
}

/** @param {{ findings: Finding[] }} props */
export function Findings({ findings }) {
  return html`<ul class="findings">${findings.map((each) => html`<${Cause} cause=${each} />`)}</ul>`;
}

/** @param {{ title: string, kind?: string, onClose: () => void, children: Children }} props */
export function Dialog({ title, kind, onClose, children }) {
  const dialog = useRef(/** @type {HTMLDialogElement | null} */ (null));
  const id = useId();
  useLayoutEffect(() => {
    const [element, opener] = [dialog.current, document.activeElement];
    element?.showModal();
    /** @type {HTMLElement | null | undefined} */ (element?.querySelector("input, select, textarea"))?.focus();
    return () => {
      element?.close();
      if (opener instanceof HTMLElement) opener.focus();
    };
  }, []);
  // Unmounting also fires `close`, but later, when `onClose` would act on the view that replaced this one.
  const closed = () => dialog.current?.isConnected && onClose();
  return html`<dialog ref=${dialog} class=${kind} aria-labelledby=${id} onClose=${closed}>
    <header>
      <h2 id=${id}><bdi>${title}</bdi></h2>
      <button type="button" class="quiet" aria-label="Close" onClick=${onClose}>✕</button>
    </header>
    <div class="body">${children}</div>
  </dialog>`;
}

/**
 * A labeled form control: a select if it has `options`, a text area if it has `rows`, or else an input.
 * @param {{ label: string, hint?: string, options?: (string | [string, string])[], initial?: string,
 *   rows?: number }} props
 */
export function Field({ label, hint, options, initial, ...rest }) {
  const id = useId();
  const shared = { id, "aria-describedby": hint && `${id}-hint`, ...rest };
  const text = { defaultValue: initial, spellcheck: false, autocomplete: "off", autocapitalize: "off", ...shared };
  const option = (/** @type {string | [string, string]} */ each) => {
    const [value, title] = typeof each === "string" ? [each, each] : each;
    return html`<option value=${value} defaultSelected=${value === initial}>${title}</option>`;
  };
  const tag = rest.rows ? "textarea" : "input";
  return html`<div class="field">
    <label for=${id}>${label}</label>
    ${options ? html`<select ...${shared}>${options.map(option)}</select>` : html`<${tag} ...${text} />`}
    ${hint && html`<small id="${id}-hint">${hint}</small>`}
  </div>`;
}

/** @param {{ label: string }} props The rest goes to the input. */
export function Check({ label, ...rest }) {
  return html`<label class="check"><input type="checkbox" ...${rest} />${label}</label>`;
}

/**
 * Make a submit handler that gets the form's values.
 * @param {(values: Record<string, string>, form: FormData) => unknown} handle
 */
export function submitted(handle) {
  return (/** @type {SubmitEvent} */ event) => {
    event.preventDefault();
    const form = new FormData(/** @type {HTMLFormElement} */ (event.currentTarget));
    handle(/** @type {Record<string, string>} */ (Object.fromEntries(form)), form);
  };
}

/** @param {Event} event */
export function control(event) {
  return /** @type {HTMLInputElement} */ (event.currentTarget);
}

/**
 * @param {string} screen
 * @param {string} name
 */
export function link(screen, name) {
  return html`<a class="name" href=${href([screen, name])}><bdi>${breakable(name)}</bdi></a>`;
}

/** @param {string} name Returned with line break opportunities after its dots and underscores. */
export function breakable(name) {
  return name.split(/(?<=[^._][._])/).map((part, at) => (at ? [html`<wbr />`, part] : part));
}
