// Names for the parts of record responses.

interface Preview {
  kind: "text" | "binary" | "schema";
  size: number;
  text: string | null;
  error: string | null;
}

interface Whole extends Preview {
  indented: string | null;
  base64: string;
  schema: string | null;
  message?: string | null;
  cut: boolean;
}

interface Row<Field = Preview> {
  partition: number;
  offset: string;
  timestamp: string;
  key: Field | null;
  value: Field | null;
}
