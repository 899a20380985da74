// A chart of values over time.
import { useEffect, useRef } from "preact/hooks";
import uPlot from "uplot";
import { UNKNOWN } from "./format.js";
import { html } from "./html.js";
import { theme } from "./theme.js";

const HEIGHT = 150;
const SPAN_MIN_S = 60;
const GAP_S = 20;
const COLORS = 6;
const POWERS_OF_TWO = Array.from({ length: 50 }, (_, power) => 2 ** power);

/**
 * @param {number | null} first
 * @param {number} last
 * @returns {[number, number]}
 */
function timeSpan(first, last) {
  return [Math.min(first ?? last, last - SPAN_MIN_S), last];
}

/**
 * Insert a filler wherever no samples were taken, such as while another screen was open, so that no line spans it.
 * @template Value
 * @param {number[]} times
 * @param {Value[]} values
 * @param {(time: number) => Value} filler
 */
function withGaps(times, values, filler) {
  return values.flatMap((value, at) => (times[at] - times[at - 1] > GAP_S ? [filler(times[at]), value] : [value]));
}

/** @typedef {{ label: string, values: (number | null)[] }} Line */

/**
 * @param {{ title: string, times: number[], lines: Line[], format: (value: number) => string, ceiling?: number,
 *   isBytes?: boolean }} props
 */
export function Chart({ title, times, lines, format, ceiling, isBytes }) {
  const holder = useRef(/** @type {HTMLDivElement | null} */ (null));
  const plot = useRef(/** @type {uPlot | undefined} */ (undefined));
  /** @type {uPlot.AlignedData} */
  const data = [
    withGaps(times, times, (time) => time - 1),
    ...lines.map((line) => withGaps(times, line.values, () => null)),
  ];
  useEffect(() => {
    const element = holder.current;
    if (!element) return;
    const color = (/** @type {string} */ name) => getComputedStyle(element).getPropertyValue(name);
    const axis = { stroke: color("--muted"), grid: { stroke: color("--line"), width: 1 }, ticks: { show: false } };
    const clock = (/** @type {number} */ seconds) => new Date(seconds * 1000).toTimeString().slice(0, 8);
    const chart = new uPlot(
      {
        width: element.clientWidth,
        height: HEIGHT,
        legend: { show: false },
        cursor: { show: false },
        scales: {
          x: { range: (_, min, max) => timeSpan(min, max ?? Date.now() / 1000) },
          y: { range: (_, __, max) => [0, ceiling ?? (max ? max * 1.15 : 4)] },
        },
        axes: [
          { ...axis, size: 28, space: 90, grid: { show: false }, values: (_, ticks) => ticks.map(clock) },
          { ...axis, size: 72, ...(isBytes && { incrs: POWERS_OF_TWO }), values: (_, ticks) => ticks.map(format) },
        ],
        series: [
          {},
          ...lines.map((_, at) => ({ stroke: color(`--series-${at % COLORS}`), width: 2, points: { size: 3 } })),
        ],
      },
      data,
      element,
    );
    plot.current = chart;
    const observer = new ResizeObserver(() => chart.setSize({ width: element.clientWidth, height: HEIGHT }));
    observer.observe(element);
    return () => {
      observer.disconnect();
      chart.destroy();
    };
  }, [lines.length, theme.use()]);
  useEffect(() => plot.current?.setData(data), [times.at(-1), lines.length]);
  const latest = (/** @type {Line} */ { values }) => {
    const value = values.at(-1);
    return typeof value === "number" ? format(value) : UNKNOWN;
  };
  return html`<figure class="card chart">
    <figcaption>
      <h2>${title}</h2>
      <ul class="legend">
        ${lines.map((line, at) => html`<li class="series-${at % COLORS}">${line.label} <b>${latest(line)}</b></li>`)}
      </ul>
    </figcaption>
    <div ref=${holder} class="plot" aria-hidden="true"></div>
  </figure>`;
}
