// The steps of every change: an optional form, the server's plan with the equivalent command, and a confirmation.
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { asProblem, call } from "./api.js";
import { html } from "./html.js";
import { notice, revision, session } from "./store.js";
import { pagedTable } from "./table.js";
import { Command, control, Dialog, Failure, Field, Loading, submitted, Warnings } from "./ui.js";

/**
 * @typedef {object} ChangeProps
 * @property {string} label The button's text.
 * @property {string} [title] The dialog's title, and the button's accessible name.
 * @property {string} operation
 * @property {(values: Record<string, string>, form: FormData) => Params} params
 * @property {string} [kind] Classes of the button; `danger` also marks the confirmation.
 * @property {boolean} [disabled]
 * @property {() => void} [onDone]
 * @property {Children} [children] The fields of the form.
 */

/** @param {ChangeProps} props A button that starts a change; a read-only console has none. */
export function Change(props) {
  const [isOpen, setOpen] = useState(false);
  const { label, title, kind, disabled } = props;
  if (session.use()?.read_only) return null;
  const name = title?.startsWith(label) ? title : undefined;
  const open = () => setOpen(true);
  return html`<button type="button" class=${kind} aria-label=${name} disabled=${disabled} onClick=${open}>
      ${label}
    </button>
    ${isOpen && html`<${ChangeDialog} ...${props} onClose=${() => setOpen(false)} />`}`;
}

const refresh = () => revision.set(revision.get() + 1);

/** The errors after which the change may or may not have been made. Only a retry of the same plan is safe. */
const NO_RESULT = ["CONSOLE_UNREACHABLE", "INCOMPLETE_REQUEST"];
const OUTCOME_UNKNOWN = "It is unknown whether the change was made";

/**
 * The state of a change and its transitions.
 * @param {ChangeProps & { onClose: () => void }} props
 */
function useChange({ operation, params, onDone, onClose, children }) {
  const [state, setState] = useState(/** @type {ChangeState} */ ({ step: children ? "editing" : "planning" }));
  const [closed] = useState(() => new AbortController());

  async function review(values = {}, form = new FormData()) {
    setState({ step: "planning" });
    try {
      setState({ step: "reviewing", plan: await call(`plan/${operation}`, params(values, form)) });
    } catch (failure) {
      setState({ step: "editing", error: asProblem(failure) });
    }
  }
  /**
   * @param {Plan} plan
   * @param {Problem} error
   */
  function applyFailed(plan, error) {
    const isUnknown = NO_RESULT.includes(error.name);
    setState(isUnknown ? { step: "unknown", plan, error } : { step: "editing", error });
    // The change may be partly applied, but an earlier refresh could remove this dialog and its error.
    if (!closed.signal.aborted) return closed.signal.addEventListener("abort", refresh);
    refresh();
    notice.set({ text: `${isUnknown ? OUTCOME_UNKNOWN : "Failed"}: ${error.message}` });
  }
  /** @param {Plan} plan */
  async function apply(plan) {
    setState({ step: "applying", plan });
    try {
      const { message, password } = await call("apply", { plan: plan.id });
      refresh();
      notice.set({ text: message });
      if (password) return setState({ step: "done", password });
      onClose();
      onDone?.();
    } catch (failure) {
      applyFailed(plan, asProblem(failure));
    }
  }
  useEffect(() => {
    if (!children) review();
    return () => closed.abort();
  }, []);
  return { state, setState, review, apply };
}

/** @param {ChangeProps & { onClose: () => void }} props */
function ChangeDialog(props) {
  const { label, title = label, kind = "", onClose, children } = props;
  const { state, setState, review, apply } = useChange(props);
  const form = useRef(/** @type {HTMLFormElement | null} */ (null));
  const edit = () => setState({ step: "editing" });

  function requestClose() {
    // A dialog that the browser has already closed can no longer show the question.
    const isDraft = form.current?.closest("dialog")?.open && hasEditedText(form.current);
    if (state.step === "discarding" && isDraft) edit();
    else if (isDraft && state.step !== "applying" && state.step !== "unknown") setState({ step: "discarding" });
    else onClose();
  }
  useLayoutEffect(() => {
    if (!form.current) return;
    /** @param {KeyboardEvent} event */
    function onKey(event) {
      if (event.key !== "Escape" || event.isComposing) return;
      event.preventDefault();
      requestClose();
    }
    // On the document, because hiding or disabling the focused control moves the focus out of the dialog.
    document.addEventListener("keydown", onKey);
    return () => document.removeEventListener("keydown", onKey);
  });

  if (state.step === "done") {
    return html`<${Dialog} title=${title} onClose=${onClose}>
      <${Password} password=${state.password} onDone=${onClose} />
    <//>`;
  }
  const isPlanning = state.step === "planning";
  const error = state.step === "editing" && state.error;
  const failure = error && html`<${Failure} error=${error} retry=${children ? undefined : () => review()} />`;
  // The form stays mounted in every step, so that it keeps its values.
  const fields = html`<form ref=${form} hidden=${state.step !== "editing" && !isPlanning} onSubmit=${submitted(review)}>
    ${children}${failure}
    <footer>
      <button type="button" onClick=${onClose}>Cancel</button>
      <button class="primary" disabled=${isPlanning}>${isPlanning ? "Checking…" : "Review"}</button>
    </footer>
  </form>`;
  const progress = html`${failure}${isPlanning && html`<${Loading} text="Checking…" />`}`;
  const back = children ? { label: "Back", onClick: edit } : { label: "Cancel", onClick: onClose };
  const preview =
    "plan" in state &&
    html`<${Review} plan=${state.plan} isBusy=${state.step === "applying"} isDanger=${kind.includes("danger")}
      lost=${state.step === "unknown" && state.error} back=${back} onApply=${() => apply(state.plan)} />`;
  return html`<${Dialog} title=${title} onClose=${requestClose}>
    ${children ? fields : progress}
    ${preview}
    ${state.step === "discarding" && html`<${Discard} onKeep=${edit} onDiscard=${onClose} />`}
  <//>`;
}

/**
 * Whether the user has typed into a text area, such as a record or a schema. Short fields are cheap to enter again.
 * @param {HTMLFormElement} form
 */
function hasEditedText(form) {
  return Array.from(form.querySelectorAll("textarea")).some((area) => area.value !== area.defaultValue);
}

/** @param {{ onKeep: () => void, onDiscard: () => void }} props */
function Discard({ onKeep, onDiscard }) {
  const keep = useRef(/** @type {HTMLElement | null} */ (null));
  useEffect(() => keep.current?.focus(), []);
  return html`<p class="lead">Discard your draft?</p>
    <footer>
      <button type="button" class="danger" onClick=${onDiscard}>Discard</button>
      <button type="button" class="primary" ref=${keep} onClick=${onKeep}>Keep editing</button>
    </footer>`;
}

/** @param {{ password: string, onDone: () => void }} props */
function Password({ password, onDone }) {
  return html`<p>Copy the password now. It is not shown again.</p>
    <${Command} text=${password} />
    <footer><button type="button" class="primary" onClick=${onDone}>Done</button></footer>`;
}

/** @type {Record<string, string>} */
const DIFF_TAGS = { "+": "ins", "-": "del", "@": "small" };

/** @param {{ lines: string[] }} props The lines of a unified diff. */
export function Diff({ lines }) {
  const shown = lines.map((line) => html`<${DIFF_TAGS[line[0]] ?? "span"}>${line}<//>`);
  return html`<pre class="code diff" tabindex="0">${shown}</pre>`;
}

/** @param {{ steps: Plan["steps"] }} props */
function Steps({ steps }) {
  /** @type {(tag: string, text: string) => Children} */
  const marked = (tag, text) => html`<${tag}>${text || "(empty)"}<//>`;
  /** @type {Column<Plan["steps"][number]>[]} */
  const columns = [
    { title: "Item", cell: (step) => html`<bdi>${step.what}</bdi>`, kind: "wrap" },
    { title: "Now", cell: (step) => step.old !== null && marked("del", step.old), kind: "wrap" },
    { title: "After", cell: (step) => (step.new === null ? "deleted" : marked("ins", step.new)), kind: "wrap" },
  ];
  const isNew = steps.every((step) => step.old === null);
  const shown = columns.filter(({ title }) => title !== "Now" || !isNew);
  return pagedTable("Plan", shown, steps);
}

/**
 * @param {{ plan: Plan, isBusy: boolean, isDanger: boolean, lost: Problem | false,
 *   back: { label: string, onClick: () => void }, onApply: () => void }} props `lost`: why Apply got no result.
 */
function Review({ plan, isBusy, isDanger, lost, back, onApply }) {
  const [typed, setTyped] = useState("");
  const summary = useRef(/** @type {HTMLElement | null} */ (null));
  // Do not focus the Apply button: a second Enter must not confirm an unread plan.
  useEffect(() => summary.current?.focus(), []);
  /** @param {Event} event */
  const onInput = (event) => setTyped(control(event).value);
  const tone = isDanger || plan.confirmation ? "danger" : "";
  const hint = "Retry gets the result, and does not make the change twice";
  const unknown = lost && { ...lost, message: OUTCOME_UNKNOWN, cause: lost.message, hint };
  return html`<form onSubmit=${submitted(onApply)}>
    <p class="lead" tabindex="-1" ref=${summary}>${plan.summary}</p>
    <${Steps} steps=${plan.steps} />
    ${plan.diff.length > 0 && html`<${Diff} lines=${plan.diff} />`}
    <${Warnings} texts=${plan.warnings} />
    <div class="field"><span>Equivalent command</span><${Command} text=${plan.command} /></div>
    ${plan.confirmation && html`<${Field} label="Type ${plan.confirmation} to confirm" onInput=${onInput} />`}
    ${unknown && html`<${Failure} error=${unknown} />`}
    <footer>
      <button type="button" disabled=${isBusy || Boolean(lost)} onClick=${back.onClick}>${back.label}</button>
      <button class="primary ${tone}" disabled=${isBusy || typed !== plan.confirmation}>
        ${isBusy ? "Applying…" : lost ? "Retry" : "Apply"}
      </button>
    </footer>
  </form>`;
}
