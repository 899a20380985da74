interface Queries {
  subjects: { subjects: string[] };
  subject: { versions: number[]; level: string; levels: string[] };
  schema: { id: number; type: string; schema: string; references: string };
  "schema.diff": { lines: string[] };
  "schema.check": { status: string; messages: string[] };
}
