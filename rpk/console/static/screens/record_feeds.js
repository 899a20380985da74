// The two sources of the records table: a search that fills page by page, and a live tail.
import { useEffect, useRef, useState } from "preact/hooks";
import { asProblem, canceller, stream } from "../lib/api.js";
import { visible } from "../lib/store.js";

const SEARCH_ROWS_MAX = 2000;
export const TAIL_ROWS_MAX = 100;
const RECONNECT_MS = 3000;
/** A tail sends several events a second, even without records, unless the broker or the connection hangs. */
const SILENT_MS = 2000;

/**
 * @typedef {object} SearchState
 * @property {Row[]} rows
 * @property {number} matched Matching records, including those that no longer fit in `rows`.
 * @property {number} undecoded
 * @property {string[]} [absent] The filter's fields that no record had.
 * @property {string[]} unavailable Errors from all pages, because a partition that the first page missed is never read.
 * @property {string | null} [withheld] The records that the first page could not read because of an open transaction.
 * @property {number} read Records that were examined.
 * @property {bigint} offsets The number of offsets in the range of the whole search.
 * @property {Streams["records.search"]} [last]
 * @property {"running" | "canceled" | "ended"} status
 * @property {Problem} [error]
 */

/** @param {Params} params They must not change: a new search is a new component. */
export function useSearch(params) {
  const [state, setState] = useState(
    /** @type {SearchState} */ ({
      rows: [],
      matched: 0,
      undecoded: 0,
      unavailable: [],
      read: 0,
      offsets: 0n,
      status: "running",
    }),
  );
  const stop = useRef(() => {});
  async function more() {
    const current = canceller();
    stop.current = current.stop;
    let now = /** @type {SearchState} */ ({ ...state, status: "running", error: undefined });
    setState(now);
    try {
      const position = { cursor: state.last?.cursor, topic_id: state.last?.topic_id || null };
      for await (const last of stream("records.search", { ...params, ...position }, current.signal)) {
        const rows = [...state.rows, ...last.records].slice(-SEARCH_ROWS_MAX);
        now = {
          ...now,
          rows,
          last,
          matched: state.matched + last.records.length,
          undecoded: state.undecoded + last.undecoded,
          absent: last.absent_fields.filter((field) => state.absent?.includes(field) ?? true),
          unavailable: [...new Set([...state.unavailable, ...last.unavailable])],
          withheld: state.last ? state.withheld : last.withheld,
          read: state.read + last.read,
          offsets: state.offsets || BigInt(last.offsets),
        };
        setState(now);
      }
      setState({ ...now, status: "ended" });
    } catch (failure) {
      setState(
        current.signal.aborted
          ? { ...now, status: "canceled" }
          : { ...now, status: "ended", error: asProblem(failure) },
      );
    }
  }
  useEffect(() => {
    more();
    return () => stop.current();
  }, []);
  return {
    ...state,
    more,
    cancel: () => stop.current(),
    hasMore: !state.last || Object.keys(state.last.cursor).length > 0,
  };
}

/**
 * Follow a topic. After a pause, a hidden tab or an error, it resumes at the first record that it has not read.
 * @param {Params} params They must not change.
 * @param {boolean} isPaused
 */
export function useTail(params, isPaused) {
  const [state, setState] = useState({
    rows: /** @type {Row[]} */ ([]),
    matched: 0,
    topicId: "",
    isConnected: false,
    unavailable: /** @type {string[]} */ ([]),
    error: /** @type {Problem | undefined} */ (undefined),
  });
  const position = useRef(/** @type {Partial<Streams["records.tail"]>} */ ({}));
  const isRunning = visible.use() && !isPaused;
  useEffect(() => {
    if (!isRunning) return;
    const { signal, stop } = canceller();
    async function follow() {
      for await (const event of stream("records.tail", { ...params, ...position.current }, signal)) {
        const { cursor, topic_id } = event;
        const wasRecreated = topic_id !== (position.current.topic_id ?? topic_id);
        position.current = topic_id ? { cursor, topic_id } : { cursor };
        if (wasRecreated) setState((last) => ({ ...last, rows: [], matched: 0 }));
        setState(({ rows, matched }) => ({
          // Rows that were skipped must not look like a gap in the topic.
          rows:
            event.matched > event.records.length ? event.records : [...event.records, ...rows].slice(0, TAIL_ROWS_MAX),
          matched: matched + event.matched,
          topicId: topic_id,
          isConnected: true,
          unavailable: event.unavailable,
          error: undefined,
        }));
      }
    }
    (async () => {
      while (!signal.aborted) {
        await follow().catch(async (failure) => {
          if (signal.aborted) return;
          setState((last) => ({ ...last, isConnected: false, error: asProblem(failure) }));
          await new Promise((resolve) => setTimeout(resolve, RECONNECT_MS));
        });
      }
    })();
    return stop;
  }, [isRunning]);
  useEffect(() => {
    if (!state.isConnected) return;
    const timer = setTimeout(() => setState((last) => ({ ...last, isConnected: false })), SILENT_MS);
    return () => clearTimeout(timer);
  }, [state]);
  return state;
}
