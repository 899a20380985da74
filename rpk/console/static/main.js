// The frame of the console: access, navigation and keyboard shortcuts.
import { render } from "preact";
import { useEffect, useErrorBoundary, useLayoutEffect, useRef, useState } from "preact/hooks";
import { adoptKey, asProblem, post, sessionChanges, useQuery } from "./lib/api.js";
import { html } from "./lib/html.js";
import { go, href, route } from "./lib/route.js";
import { features, notice, session } from "./lib/store.js";
import { theme, toggleTheme } from "./lib/theme.js";
import { Badge, control, Dialog, Empty, Failure, Field, Heading, Loading, Warnings } from "./lib/ui.js";
import { Groups } from "./screens/groups.js";
import { Login, Token } from "./screens/login.js";
import { Overview } from "./screens/overview.js";
import { Schemas } from "./screens/schemas.js";
import { Security } from "./screens/security.js";
import { Topics } from "./screens/topics.js";
import { Transforms } from "./screens/transforms.js";

const NOTICE_MS = 6000;
/** @type {{ name: string, title: string, key: string, view: () => Children, needs?: "admin" | "registry" }[]} */
const SCREENS = [
  { name: "overview", title: "Overview", key: "o", view: Overview },
  { name: "topics", title: "Topics", key: "t", view: Topics },
  { name: "groups", title: "Consumer groups", key: "g", view: Groups },
  { name: "schemas", title: "Schemas", key: "s", view: Schemas, needs: "registry" },
  { name: "security", title: "Users and ACLs", key: "u", view: Security },
  { name: "transforms", title: "Transforms", key: "x", view: Transforms, needs: "admin" },
];

/** Move the token of a link out of the address bar, so that shared URLs do not contain it. */
function takeToken() {
  const token = /^#token=([\w-]+)$/.exec(location.hash)?.[1];
  if (!token) return;
  session.set(undefined); // the link may belong to a new console, with other clusters
  go("#/", { replace: true });
  adoptKey(token);
}

function App() {
  const current = session.use();
  const { cluster, parts } = route.use();
  const [error, setError] = useState(/** @type {Problem | null} */ (null));
  const load = () =>
    post("session").then(
      (fetched) => {
        session.set(fetched);
        setError(null);
      },
      (failure) => setError(asProblem(failure)),
    );
  useEffect(() => void load(), [sessionChanges.use()]);
  const home = current?.clusters.find((each) => each.user) ?? current?.clusters[0];
  const isUnset = !cluster || !parts[0];
  useEffect(() => {
    // A link's token may have arrived since this render.
    if (home && isUnset && session.get()) go(href(["overview"], {}, cluster || home.name), { replace: true });
  }, [home, isUnset]);

  if (error?.name === "TOKEN_REQUIRED") return html`<${Token} />`;
  if (error) return html`<main class="entrance"><h1>rpk console</h1><${Failure} error=${error} retry=${load} /></main>`;
  if (!current || isUnset) return html`<main class="entrance"><${Loading} /></main>`;
  const selected = current.clusters.find((each) => each.name === cluster);
  if (current.login && !selected?.user) return html`<${Login} current=${current} />`;
  return html`<${Frame} key=${cluster} current=${current} selected=${selected} />`;
}

/** @param {{ current: Session, selected?: Session["clusters"][number] }} props */
function Frame({ current, selected }) {
  const { parts } = route.use();
  const probe = useQuery("features", selected ? {} : null, 60_000);
  useLayoutEffect(() => features.set(probe.data), [probe.data]);
  const offered = SCREENS.filter(({ needs }) => !needs || probe.data?.[needs]);
  const screen = SCREENS.find(({ name }) => name === parts[0]);
  const main = useRef(/** @type {HTMLElement | null} */ (null));
  const page = JSON.stringify(parts.slice(0, parts[0] === "security" ? 1 : 2));
  useEffect(() => {
    main.current?.focus({ preventScroll: true });
    scrollTo(0, 0);
  }, [page]);

  function content() {
    if (!selected)
      return html`<${Heading} title="Unknown cluster" />
        <${Empty} title="This console has no such cluster">Select one in the menu.<//>`;
    if (!screen) return html`<${Heading} title="Not found" /><${Empty} title="There is no such page" />`;
    if (offered.includes(screen)) return html`<${Boundary} key=${page}><${screen.view} /><//>`;
    if (probe.loading) return html`<${Loading} />`;
    return html`<${Heading} title=${screen.title} /><${Empty} title="Not available on this cluster" />
      <${Warnings} texts=${probe.data?.absent ?? []} />`;
  }
  return html`<button type="button" class="skip" onClick=${() => main.current?.focus()}>Skip to content</button>
    <${Sidebar} current=${current} selected=${selected} offered=${offered} screen=${screen} />
    <main ref=${main} tabindex="-1">${content()}</main>
    <${Notice} />`;
}

/**
 * The navigation. On a narrow screen it is a bar, whose Menu button shows the less used controls.
 * @param {{ current: Session, selected?: Session["clusters"][number], offered: typeof SCREENS,
 *   screen?: (typeof SCREENS)[number] }} props
 */
function Sidebar({ current, selected, offered, screen }) {
  const [isExpanded, setExpanded] = useState(false);
  const nav = useRef(/** @type {HTMLElement | null} */ (null));
  useEffect(() => {
    nav.current?.querySelector("[aria-current]")?.scrollIntoView({ block: "nearest", inline: "center" });
  }, [screen, offered.length]);
  const switchTo = (/** @type {Event} */ event) => go(href([screen?.name ?? "overview"], {}, control(event).value));
  const names = current.clusters.map(({ name }) => name);
  const links = offered.map(
    (each) => html`<a href=${href([each.name])} aria-current=${each === screen ? "page" : undefined}>${each.title}</a>`,
  );
  const logOut = () => post("logout").finally(() => adoptKey(""));
  const user = selected?.user;
  const otherTheme = theme.use() === "dark" ? "Light" : "Dark";
  return html`<aside class="sidebar">
    <a class="brand" href=${href(["overview"])}>
      <img src="static/icon.svg" alt="" width="24" height="24" />rpk console
    </a>
    <${Field} label="Cluster" options=${selected ? names : ["", ...names]} initial=${selected?.name}
      onChange=${switchTo} />
    <nav ref=${nav} aria-label="Screens">${links}</nav>
    <button type="button" class="quiet menu" aria-expanded=${isExpanded} onClick=${() => setExpanded(!isExpanded)}>
      Menu
    </button>
    <div class="about">
      ${current.read_only && html`<${Badge} tone="warn">Read-only<//>`}
      ${user && html`<button type="button" class="quiet" onClick=${logOut}>Log out <bdi>${user}</bdi></button>`}
      <button type="button" class="quiet" onClick=${toggleTheme}>${otherTheme} theme</button>
      <${Shortcuts} screens=${offered} />
      <small>${current.version}</small>
    </div>
  </aside>`;
}

/** @param {{ children: Children }} props Keeps the navigation usable if a screen fails. */
function Boundary({ children }) {
  const [error, retry] = useErrorBoundary(reportError);
  const problem = { name: "INTERNAL", message: "this page could not be shown", cause: String(error) };
  return error ? html`<${Failure} error=${problem} retry=${retry} />` : children;
}

function Notice() {
  const current = notice.use();
  useEffect(() => {
    const timer = current.text && setTimeout(() => notice.set({ text: "" }), NOTICE_MS);
    return () => clearTimeout(timer || 0);
  }, [current]);
  return html`<div class="notice" role="status">${current.text && html`<p>${current.text}</p>`}</div>`;
}

/** @param {{ screens: typeof SCREENS }} props */
function Shortcuts({ screens }) {
  const [isOpen, setOpen] = useState(false);
  const previous = useRef("");
  // An ordinary effect runs after the paint, and would miss keys that are typed at once.
  useLayoutEffect(() => {
    /** @param {KeyboardEvent} event */
    function onKey(event) {
      const isTyping = event.target instanceof Element && event.target.closest("input, select, textarea, dialog");
      if (isTyping || event.ctrlKey || event.metaKey || event.altKey) return;
      const target = previous.current === "g" && screens.find(({ key }) => key === event.key);
      previous.current = target ? "" : event.key;
      if (target) go(href([target.name]));
      else if (event.key === "?") setOpen(true);
      else if (event.key === "/")
        /** @type {HTMLElement | null} */ (document.querySelector("input[type=search]"))?.focus();
      else return;
      event.preventDefault();
    }
    addEventListener("keydown", onKey);
    return () => removeEventListener("keydown", onKey);
  }, [screens.length]);
  const keys = [
    ["/", "Search or filter"],
    ...screens.map(({ key, title }) => [`g ${key}`, title]),
    ["j, k", "Next and previous record"],
    ["Esc", "Close a dialog"],
    ["?", "This list"],
  ];
  return html`<button type="button" class="quiet" onClick=${() => setOpen(true)}>Keyboard shortcuts</button>
    ${
      isOpen &&
      html`<${Dialog} title="Keyboard shortcuts" kind="narrow" onClose=${() => setOpen(false)}>
      <dl class="pairs">${keys.map(([key, action]) => html`<dt><kbd>${key}</kbd></dt><dd>${action}</dd>`)}</dl>
    <//>`
    }`;
}

takeToken();
addEventListener("hashchange", takeToken);
render(html`<${App} />`, document.body);
