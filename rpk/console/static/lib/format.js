// Numbers, sizes, times and bytes as text.

export const UNKNOWN = "–";
const UNITS = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
const grouped = new Intl.NumberFormat("en-US");
const short = new Intl.NumberFormat("en-US", { notation: "compact", maximumSignificantDigits: 3 });

/** @param {string | number | bigint | null | undefined} value An integer; a string keeps all its digits. */
export function count(value) {
  return value === null || value === undefined ? UNKNOWN : grouped.format(BigInt(value));
}

/**
 * @param {string | number | bigint} value
 * @param {string} noun
 */
export function counted(value, noun) {
  return `${count(value)} ${noun}${BigInt(value) === 1n ? "" : "s"}`;
}

/** @param {number | null | undefined} value */
export function approximate(value) {
  return value === null || value === undefined ? UNKNOWN : short.format(value);
}

/** @param {number | null | undefined} bytes */
export function size(bytes) {
  if (bytes === null || bytes === undefined) return UNKNOWN;
  const power = Math.min(UNITS.length - 1, Math.floor(Math.log2(Math.max(bytes, 1)) / 10));
  const scaled = bytes / 1024 ** power;
  return `${Number(scaled.toFixed(power && scaled < 100 ? 1 : 0))} ${UNITS[power]}`;
}

/** @param {number} ms */
export function duration(ms) {
  /** @type {[number, string][]} */
  const units = [
    [86_400_000, "d"],
    [3_600_000, "h"],
    [60_000, "min"],
    [1000, "s"],
  ];
  const [length, unit] = units.find(([each]) => ms >= each) ?? [1, "ms"];
  return `${Number((ms / length).toPrecision(3))} ${unit}`;
}

/**
 * @param {string} timestamp Milliseconds since the epoch.
 * @param {boolean} isUtc Otherwise the time is in the browser's time zone.
 */
export function dateTime(timestamp, isUtc) {
  const ms = Number(timestamp);
  if (ms < 0) return UNKNOWN;
  const shifted = new Date(isUtc ? ms : ms - new Date(ms).getTimezoneOffset() * 60_000);
  return Number.isNaN(shifted.getTime()) ? timestamp : shifted.toISOString().replace("T", " ").slice(0, -1);
}

/** @param {string} timestamp Milliseconds since the epoch, shown in the browser's time zone. */
export function localTime(timestamp) {
  return dateTime(timestamp, false);
}

/** @param {string} message An error of rpk, which starts in lower case and has no period. */
export function sentence(message) {
  return message.startsWith("rpk ") ? message : message.replace(/^[a-z](?=[a-z']* )/, (first) => first.toUpperCase());
}

/** @param {string} base64 */
export function bytesOf(base64) {
  return Uint8Array.from(atob(base64), (char) => char.charCodeAt(0));
}

/** @param {Uint8Array} bytes */
export function hex(bytes) {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join(" ");
}

/** @param {Uint8Array} bytes */
export function hexDump(bytes) {
  const lines = [];
  for (let at = 0; at < bytes.length; at += 16) {
    const line = bytes.subarray(at, at + 16);
    const text = Array.from(line, (byte) => (byte >= 32 && byte < 127 ? String.fromCharCode(byte) : ".")).join("");
    lines.push(`${at.toString(16).padStart(8, "0")}  ${hex(line).padEnd(47)}  ${text}`);
  }
  return lines.join("\n");
}

/**
 * @param {string} name
 * @param {BlobPart[]} parts
 */
export function download(name, parts) {
  const url = URL.createObjectURL(new Blob(parts, { type: "application/octet-stream" }));
  Object.assign(document.createElement("a"), { href: url, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(url), 60_000);
}
