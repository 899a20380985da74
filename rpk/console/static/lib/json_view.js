// Indented JSON with colors and folding. It is tokenized line by line and never parsed, which would round numbers.
import { useMemo, useState } from "preact/hooks";
import { html } from "./html.js";

/** The amount rendered at first. Each "Show more" doubles it, up to `SCALE_MAX` times. */
const SHOWN_LINES = 500;
const SHOWN_CHARS = 32_768;
const SCALE_MAX = 8;
/** A string, which lacks its closing quote if the line was cut, and the colon of a name; a number; a literal. */
const TOKEN = /("[^"\\]*(?:\\.[^"\\]*)*"?)(:)?|(-?\d[\d.eE+-]*)|(true|false|null)|[^"\dtfn-]+|./gs;

/**
 * @typedef {object} Outline
 * @property {string[]} lines
 * @property {Map<number, number>} ends The closing line of each line that opens an object or array.
 */

/**
 * @param {string} text
 * @returns {Outline}
 */
function outline(text) {
  const lines = text.split("\n");
  const ends = new Map();
  /** @type {number[]} */
  const open = [];
  lines.forEach((line, index) => {
    if (line.endsWith("{") || line.endsWith("[")) open.push(index);
    else if (/^ *[\]}]/.test(line)) ends.set(open.pop(), index);
  });
  return { lines, ends };
}

/**
 * Select the lines outside folded blocks that fit in the limits.
 * @param {Outline} outline
 * @param {Set<number>} folded
 * @param {number} scale
 */
function visibleLines({ lines, ends }, folded, scale) {
  const shown = [];
  let [index, charsLeft] = [0, SHOWN_CHARS * scale];
  while (index < lines.length && shown.length < SHOWN_LINES * scale && charsLeft > 0) {
    const end = folded.has(index) ? ends.get(index) : undefined;
    const text = end === undefined ? lines[index] : `${lines[index]} … ${lines[end].trimStart()}`;
    shown.push({ index, text: text.slice(0, charsLeft) });
    charsLeft -= text.length;
    index = (end ?? index) + 1;
  }
  return { shown, isCut: index < lines.length || charsLeft < 0 };
}

/** @param {RegExpMatchArray} match */
function token([text, string, colon, number, literal]) {
  if (colon) return html`<span class="json-name">${string}</span>:`;
  if (string) return html`<span class="json-string">${text}</span>`;
  if (number) return html`<span class="json-number">${text}</span>`;
  return literal ? html`<span class="json-literal">${text}</span>` : text;
}

/** @param {{ text: string, number: number, isFolded: boolean, toggle?: () => void }} props */
function Line({ text, number, isFolded, toggle }) {
  const tokens = useMemo(() => Array.from(text.matchAll(TOKEN), token), [text]);
  const button = html`<button type="button" class="fold" aria-label="Block at line ${number}"
    aria-expanded=${!isFolded} onClick=${toggle}></button>`;
  return html`<span class="line" style="--indent: ${text.search(/\S|$/)}">${toggle && button}${tokens}</span>`;
}

/** @param {{ text: string }} props Valid JSON with one member or element per line. */
export function JsonView({ text }) {
  const structure = useMemo(() => outline(text), [text]);
  const [folded, setFolded] = useState(/** @type {Set<number>} */ (new Set()));
  const [scale, setScale] = useState(1);
  const { shown, isCut } = visibleLines(structure, folded, scale);
  /** @param {number} index */
  function toggle(index) {
    const next = new Set(folded);
    if (!next.delete(index)) next.add(index);
    setFolded(next);
  }
  const lines = shown.map(
    ({ index, text }) => html`<${Line} key=${index} text=${text} number=${index + 1} isFolded=${folded.has(index)}
      toggle=${structure.ends.has(index) ? () => toggle(index) : undefined} />`,
  );
  const more =
    scale < SCALE_MAX
      ? html`<button type="button" class="small" onClick=${() => setScale(scale * 2)}>Show more</button>`
      : "Fold a block or select Text to see the rest.";
  return html`<pre class="code wrap json" tabindex="0">${lines}</pre>
    ${isCut && html`<div class="pager">${more}</div>`}`;
}
