// Saves records as a file, and shows the progress. The file is saved only once the export is complete.
import { useEffect, useRef, useState } from "preact/hooks";
import { asProblem, canceller, stream } from "../lib/api.js";
import { counted, download } from "../lib/format.js";
import { html } from "../lib/html.js";
import { notice } from "../lib/store.js";
import { Failure, Warnings } from "../lib/ui.js";

/**
 * @typedef {object} ExportState
 * @property {boolean} [isRunning]
 * @property {Omit<Streams["records.export"], "text">} [progress]
 * @property {string} [file] The name of the saved file.
 * @property {Problem} [error]
 */

const TOO_LARGE = {
  name: "TOO_LARGE",
  message: "the browser has no room for the file",
  hint: "export a smaller range, or use rpk topic consume",
};

/**
 * Join the parts. A browser that has run out of storage reports it only when the result is read.
 * @param {Blob[]} parts
 */
async function joined(parts) {
  const file = new Blob(parts);
  await file
    .slice(-1)
    .arrayBuffer()
    .catch(() => Promise.reject(TOO_LARGE));
  return file;
}

/** @param {string} topic */
export function useExport(topic) {
  const [state, setState] = useState(/** @type {ExportState} */ ({}));
  const stop = useRef(() => {});
  useEffect(() => () => stop.current(), []);
  /**
   * @param {string} format
   * @param {Params} request
   */
  async function save(format, request) {
    const current = canceller();
    stop.current = current.stop;
    setState({ isRunning: true });
    try {
      // Unlike strings, blobs can be moved to the disk.
      const parts = [];
      let progress;
      for await (const { text, ...rest } of stream("records.export", { ...request, format }, current.signal)) {
        parts.push(new Blob([text]));
        progress = rest;
        setState({ isRunning: true, progress });
      }
      const file = `${topic}.${format}`;
      download(file, [await joined(parts)]);
      setState({ progress, file });
    } catch (failure) {
      if (current.signal.aborted) notice.set({ text: "The export was canceled, and no file was saved." });
      setState(current.signal.aborted ? {} : { error: asProblem(failure) });
    }
  }
  return { ...state, save, cancel: () => stop.current() };
}

/** @param {{ exporter: ReturnType<typeof useExport> }} props */
export function ExportStatus({ exporter: { isRunning, progress, file, error, cancel } }) {
  if (error) return html`<${Failure} error=${{ ...error, message: `no file was saved: ${error.message}` }} />`;
  if (!isRunning && !file) return null;
  const { records = 0, percent = 0, undecoded = 0, blocker = null } = progress ?? {};
  const total = counted(records, "record");
  const waiting = blocker ? `, waiting for ${blocker}` : "";
  const text = file ? `Exported ${total} to ${file}.` : `Exporting: ${total} (${percent}% of the range)${waiting}`;
  const controls = html`<progress aria-label="Export progress" max="100" value=${percent}></progress>
    <button type="button" class="small" onClick=${cancel}>Cancel export</button>`;
  const warning = `${counted(undecoded, "field")} could not be decoded, and the export searched the raw bytes.`;
  return html`<div class="toolbar"><span class="muted" role="status">${text}</span>${isRunning && controls}</div>
    <${Warnings} texts=${undecoded ? [warning] : []} />`;
}
