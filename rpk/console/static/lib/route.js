// The view is in the fragment, `#/CLUSTER/SCREEN/…?QUERY`, so that links work below any path prefix.
import { store } from "./store.js";

/** @typedef {Record<string, string | number | boolean | null | undefined>} Values */

/** @param {string} text */
function decoded(text) {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

function read() {
  const [, path = "", search = ""] = /^#\/([^?]*)\??(.*)$/s.exec(location.hash) ?? [];
  const [cluster = "", ...parts] = path.split("/").map(decoded);
  /** @type {Record<string, string | undefined>} */
  const query = Object.fromEntries(new URLSearchParams(search));
  return { cluster, parts, query };
}

export const route = store(read());
addEventListener("hashchange", () => route.set(read()));

/**
 * @param {string[]} parts
 * @param {Values} query Empty and false values are left out.
 */
export function href(parts, query = {}, cluster = route.get().cluster) {
  const given = Object.entries(query).filter(([, value]) => value || value === 0);
  const search = new URLSearchParams(given.map(([name, value]) => [name, String(value)])).toString();
  return `#/${[cluster, ...parts].map(encodeURIComponent).join("/")}${search && `?${search}`}`;
}

/** @param {string} target */
export function go(target, { replace = false } = {}) {
  history[replace || target === location.hash ? "replaceState" : "pushState"](null, "", target);
  route.set(read());
}

/** @param {Values} changes */
export function withQuery(changes) {
  const { parts, query } = route.get();
  return href(parts, { ...query, ...changes });
}

/** @param {Values} changes */
export function setQuery(changes, { replace = false } = {}) {
  go(withQuery(changes), { replace });
}
