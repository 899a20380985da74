// Light or dark: the user's choice, or else the system's.
import { saved, store } from "./store.js";

const choice = saved("theme");
const system = matchMedia("(prefers-color-scheme: dark)");
export const theme = store("");

function show() {
  const name = choice.get() || (system.matches ? "dark" : "light");
  document.documentElement.dataset.theme = name;
  theme.set(name);
}

export function toggleTheme() {
  choice.set(theme.get() === "dark" ? "light" : "dark");
  show();
}

system.addEventListener("change", show);
show();
