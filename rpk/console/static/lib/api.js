// Requests to the console's server.
import { useEffect, useState } from "preact/hooks";
import { route } from "./route.js";
import { revision, saved, store, visible } from "./store.js";

const TIMEOUT_MS = 120_000;
const UNREACHABLE = {
  name: "CONSOLE_UNREACHABLE",
  message: "the console's server is not responding",
  hint: "check that rpk console is still running",
};

export const sessionKey = saved("session");
/** Counts the times that the token or login changed or was refused. */
export const sessionChanges = store(0);
/** The latest refusal of a request for records of a topic that has been recreated since they were shown. */
export const recreation = store(/** @type {Problem | undefined} */ (undefined));

/** @param {Problem} error */
function noted(error) {
  if (error.name === "TOPIC_RECREATED") recreation.set(error);
  return error;
}

/** @param {string} key */
export function adoptKey(key) {
  sessionKey.set(key);
  sessionChanges.set(sessionChanges.get() + 1);
}

/**
 * @param {unknown} error
 * @returns {Problem}
 */
export function asProblem(error) {
  return error instanceof Error ? { ...UNREACHABLE, cause: error.message } : /** @type {Problem} */ (error);
}

/**
 * @param {string} path
 * @param {Params} body
 * @param {AbortSignal} signal
 */
async function send(path, body, signal) {
  const headers = { "content-type": "application/json", "x-rpk-session": sessionKey.get() };
  const response = await fetch(`api/${path}`, { method: "POST", headers, body: JSON.stringify(body), signal });
  if (response.ok) return response;
  if (response.status === 401 && path !== "session") sessionChanges.set(sessionChanges.get() + 1);
  const failure = await response.json().catch(() => null);
  throw noted(failure?.error ?? { ...UNREACHABLE, cause: `HTTP ${response.status}` });
}

/**
 * @param {string} path
 * @param {Params} body
 * @param {AbortSignal} [signal]
 */
export async function post(path, body = {}, signal) {
  const limit = AbortSignal.timeout(TIMEOUT_MS);
  return (await send(path, body, signal ? AbortSignal.any([signal, limit]) : limit)).json();
}

/**
 * Call an operation on the current cluster.
 * @param {string} path
 * @param {Params} params
 * @param {AbortSignal} [signal]
 */
export function call(path, params, signal) {
  return post(path, { cluster: route.get().cluster, params }, signal);
}

/**
 * Yield the events of a stream. Throw if it ends early, so that a partial result is never taken as complete.
 * @template {keyof Streams} Name
 * @param {Name} name
 * @param {Params} params
 * @param {AbortSignal} signal
 * @returns {AsyncGenerator<Streams[Name]>}
 */
export async function* stream(name, params, signal) {
  const response = await send(`stream/${name}`, { cluster: route.get().cluster, params }, signal);
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (let chunk = await reader?.read(); chunk?.value !== undefined; chunk = await reader?.read()) {
    const lines = (rest + chunk.value).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines) {
      signal.throwIfAborted();
      const event = JSON.parse(line);
      if (event.error) throw noted(event.error);
      if (event.end) return;
      yield event;
    }
  }
  throw { ...UNREACHABLE, cause: "the response broke off" };
}

/**
 * Run a query, again after each change, and every `everyMs` while the page is visible. Null parameters suspend it.
 * @template {keyof Queries} Name
 * @param {Name} name
 * @param {Params | null} params
 * @returns {Query<Queries[Name]>}
 */
export function useQuery(name, params = {}, everyMs = 0) {
  const key = JSON.stringify([name, params]);
  const [state, setState] = useState(/** @type {{ key?: string, data?: Queries[Name], error?: Problem }} */ ({}));
  const [attempt, setAttempt] = useState(0);
  const isPolling = visible.use() && everyMs > 0;
  useEffect(() => {
    if (params === null) return;
    const { signal, stop } = canceller();
    let timer = 0;
    // A rate needs two samples, so the second one comes early.
    let delayMs = everyMs <= 5000 ? Math.min(everyMs, 1000) : everyMs;
    async function load() {
      try {
        const data = await call(`query/${name}`, params ?? {}, signal);
        if (!signal.aborted) setState({ key, data });
      } catch (failure) {
        const error = asProblem(failure);
        if (!signal.aborted) setState((last) => ({ key, data: last.key === key ? last.data : undefined, error }));
      }
      if (isPolling && !signal.aborted) timer = setTimeout(load, delayMs);
      delayMs = everyMs;
    }
    load();
    return () => {
      stop();
      clearTimeout(timer);
    };
  }, [key, attempt, isPolling, everyMs, revision.use()]);
  const { data, error } = state.key === key ? state : {};
  function retry() {
    setState((last) => ({ ...last, error: undefined }));
    setAttempt(attempt + 1);
  }
  return { data, error, loading: !data && !error, retry };
}

export function canceller() {
  const controller = new AbortController();
  return { signal: controller.signal, stop: () => controller.abort() };
}
