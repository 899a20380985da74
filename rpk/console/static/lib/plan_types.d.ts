// A change that awaits confirmation.

interface Plan {
  id: string;
  summary: string;
  steps: { what: string; old: string | null; new: string | null }[];
  diff: string[];
  warnings: string[];
  command: string;
  confirmation: string;
}

/**
 * The state of a change's dialog. `editing` shows the form, if there is one, and the last error.
 * `unknown`: Apply got no result.
 */
type ChangeState =
  | { step: "editing"; error?: Problem }
  | { step: "planning" }
  | { step: "reviewing" | "applying"; plan: Plan }
  | { step: "unknown"; plan: Plan; error: Problem }
  | { step: "discarding" }
  | { step: "done"; password: string };
