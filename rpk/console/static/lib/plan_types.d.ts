// A change that awaits confirmation.

interface Plan {
  id: string;
  summary: string;
  steps: { what: string; old: string | null; new: string | null }[];
  warnings: string[];
  command: string;
  confirmation: string;
}
