// The table columns that topic and broker configs share.
import { duration, size, UNKNOWN } from "./format.js";
import { html } from "./html.js";
import { Badge, breakable } from "./ui.js";

/** @typedef {Queries["topic.configs"]["configs"][number]} Config */

/** @type {Record<string, string>} */
const SOURCES = {
  DYNAMIC_TOPIC_CONFIG: "Topic",
  DYNAMIC_BROKER_CONFIG: "Broker",
  DYNAMIC_DEFAULT_BROKER_CONFIG: "Cluster",
  STATIC_BROKER_CONFIG: "Broker file",
  DEFAULT_CONFIG: "Default",
};

/** @param {Config} config */
function withUnit({ name, value }) {
  if (!value || !/^\d{4,15}$/.test(value)) return "";
  if (/[._]ms$/.test(name)) return `(${duration(Number(value))})`;
  return /[._]bytes$/.test(name) ? `(${size(Number(value))})` : "";
}

/**
 * @param {Config[]} configs
 * @param {(config: Config) => boolean} isSet
 */
export function setFirst(configs, isSet) {
  return [...configs.filter(isSet), ...configs.filter((config) => !isSet(config))];
}

/**
 * @param {(config: Config) => boolean} isSet Whether to highlight a config's source.
 * @returns {Column<Config>[]}
 */
export function configColumns(isSet) {
  const sourceOf = (/** @type {Config} */ { source }) => SOURCES[source] ?? source;
  return [
    { title: "Key", cell: (config) => breakable(config.name), sort: (config) => config.name, kind: "wrap" },
    {
      title: "Value",
      cell: (config) => html`<code>${config.value ?? UNKNOWN}</code> <span class="muted">${withUnit(config)}</span>`,
      sort: (config) => config.value,
      kind: "wrap",
    },
    {
      title: "Source",
      cell: (config) => html`<${Badge} tone=${isSet(config) ? "info" : ""}>${sourceOf(config)}<//>`,
      sort: sourceOf,
    },
  ];
}
