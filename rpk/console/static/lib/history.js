// Samples for charts and rates. They last as long as the browser tab, across screens.
import { route } from "./route.js";

const SAMPLES_MAX = 720;
const SERIES_MAX = 500;
/** @type {Map<string, { time: number }[]>} */
const series = new Map();

/**
 * Add a sample unless it is known, and return all samples with this name, oldest first.
 * @template {{ time: number }} Sample
 * @param {string} name
 * @param {Sample | undefined} sample
 * @returns {Sample[]}
 */
export function remember(name, sample, samplesMax = SAMPLES_MAX) {
  const key = JSON.stringify([route.get().cluster, name]);
  let samples = series.get(key) ?? [];
  if (sample && sample.time !== samples.at(-1)?.time) samples = [...samples, sample].slice(-samplesMax);
  series.delete(key);
  series.set(key, samples);
  if (series.size > SERIES_MAX) series.delete(series.keys().next().value ?? "");
  return /** @type {Sample[]} */ (samples);
}

/**
 * The growth per second of a total between two samples; null if one is missing or the total was reset.
 * @param {{ time: number, total: string | null | undefined } | undefined} before
 * @param {{ time: number, total: string | null | undefined } | undefined} after
 */
export function rate(before, after) {
  if (!before?.total || !after?.total || after.time <= before.time) return null;
  const growth = Number(BigInt(after.total) - BigInt(before.total));
  return growth < 0 ? null : growth / (after.time - before.time);
}

/**
 * Estimate a quantile from cumulative histogram buckets, as Prometheus does.
 * @param {Map<number, number>} buckets Counts by upper bound.
 * @param {number} quantile
 */
export function quantileOf(buckets, quantile) {
  const sorted = [...buckets].sort(([a], [b]) => a - b);
  const rank = quantile * (sorted.at(-1)?.[1] ?? 0);
  let [lowerBound, below] = [0, 0];
  for (const [bound, count] of rank > 0 ? sorted : []) {
    if (count >= rank) {
      return bound === Infinity ? lowerBound : lowerBound + ((bound - lowerBound) * (rank - below)) / (count - below);
    }
    [lowerBound, below] = [bound, count];
  }
  return null;
}
