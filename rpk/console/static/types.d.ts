// Types that the screens share. The responses are in types/, where offsets and counts of records are strings, because
// numbers lose digits above 2^53.

type Children = import("preact").ComponentChildren;
type Params = Record<string, unknown>;

interface Problem {
  name: string;
  message: string;
  cause?: unknown;
  hint?: string | null;
}

interface Session {
  version: string;
  read_only: boolean;
  login: boolean;
  clusters: { name: string; user: string | null; mechanism: string }[];
}

interface Finding {
  severity: string;
  finding: string;
  evidence: string;
  fix: string;
  effects?: string[];
  other_fixes?: string[];
}

interface Query<Data> {
  data?: Data;
  error?: Problem;
  loading: boolean;
  retry: () => void;
}

interface Column<Item> {
  title: string;
  cell: (item: Item) => Children;
  /** A class for the cells, such as `number`. */
  kind?: string;
  /** Replaces the title, which then remains for screen readers. */
  head?: Children;
  /** Makes the column sortable. Offsets and other numbers that arrive as strings need `exact`. */
  sort?: (item: Item) => string | number | bigint | null | undefined;
}
