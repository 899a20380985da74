// The screens shown before authentication.
import { useState } from "preact/hooks";
import { adoptKey, asProblem, post } from "../lib/api.js";
import { html } from "../lib/html.js";
import { go, href, route } from "../lib/route.js";
import { control, Failure, Field, submitted } from "../lib/ui.js";

const MECHANISMS = ["SCRAM-SHA-256", "SCRAM-SHA-512", "PLAIN", "OAUTHBEARER"];
const BRAND = html`<h1 class="brand"><img src="static/icon.svg" alt="" width="32" height="32" />rpk console</h1>`;

export function Token() {
  const [wasTried, setTried] = useState(false);
  const onSubmit = submitted(({ link }) => {
    adoptKey(/[\w-]*$/.exec(link.trim())?.[0] ?? "");
    setTried(true);
  });
  return html`<main class="entrance">
    ${BRAND}
    <form class="card" onSubmit=${onSubmit}>
      <p>This console needs the link that <code>rpk console</code> printed.${" "}
        The link changes when the console restarts.</p>
      <${Field} label="Link or token" name="link" type="password" required autofocus />
      ${wasTried && html`<p class="muted" role="alert">That token was not accepted.</p>`}
      <button class="primary">Open</button>
    </form>
  </main>`;
}

/** @param {{ current: Session }} props */
export function Login({ current }) {
  const { cluster: requested } = route.use();
  const cluster = current.clusters.find(({ name }) => name === requested) ?? current.clusters[0];
  const [choice, choose] = useState("");
  const [error, setError] = useState(/** @type {Problem | null} */ (null));
  const [isBusy, setBusy] = useState(false);
  const mechanism = choice || (MECHANISMS.includes(cluster.mechanism) ? cluster.mechanism : MECHANISMS[0]);
  const isToken = mechanism === "OAUTHBEARER";
  const select = (/** @type {string} */ name) => go(href(["overview"], {}, name), { replace: true });
  const onSubmit = submitted(async ({ user = "", password }) => {
    setBusy(true);
    try {
      adoptKey((await post("login", { cluster: cluster.name, user, password, mechanism })).session);
      if (cluster.name !== requested) select(cluster.name);
    } catch (failure) {
      setError(asProblem(failure));
    }
    setBusy(false);
  });
  return html`<main class="entrance">
    ${BRAND}
    <form class="card" onSubmit=${onSubmit}>
      <p>Log in with your Kafka credentials. The cluster's ACLs decide what you can see and change.</p>
      <${Field} label="Cluster" options=${current.clusters.map(({ name }) => name)} value=${cluster.name}
        onChange=${(/** @type {Event} */ event) => select(control(event).value)} />
      ${!isToken && html`<${Field} label="User" name="user" autocomplete="username" required autofocus />`}
      <${Field} label=${isToken ? "Token" : "Password"} name="password" type="password"
        autocomplete="current-password" required />
      <${Field} label="Mechanism" options=${MECHANISMS} value=${mechanism}
        onChange=${(/** @type {Event} */ event) => choose(control(event).value)} />
      ${error && html`<${Failure} error=${error} />`}
      <button class="primary" disabled=${isBusy}>${isBusy ? "Logging in…" : "Log in"}</button>
    </form>
  </main>`;
}
