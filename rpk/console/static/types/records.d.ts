// Generated from rpk/console/api/records.py by tools/console_types.py. Do not edit.

interface Queries {
  "record": {
    aborted?: boolean;
    headers: Array<{
      name: string;
      value: {
        base64: string;
        cut: boolean;
        display: string | null;
        display_encodable: boolean;
        display_indented: string | null;
        error: string | null;
        indented: string | null;
        kind: "binary" | "schema" | "text";
        lossless: boolean;
        message: string | null;
        schema: string | null;
        size: number;
        text: string | null;
      } | null;
    }>;
    headers_error: string | null;
    key: {
      base64: string;
      cut: boolean;
      display: string | null;
      display_encodable: boolean;
      display_indented: string | null;
      error: string | null;
      indented: string | null;
      kind: "binary" | "schema" | "text";
      lossless: boolean;
      message: string | null;
      schema: string | null;
      size: number;
      text: string | null;
    } | null;
    offset: string;
    open?: boolean;
    partition: number;
    size: number;
    timestamp: string;
    topic_id: string;
    transaction_error: string | null;
    value: {
      base64: string;
      cut: boolean;
      display: string | null;
      display_encodable: boolean;
      display_indented: string | null;
      error: string | null;
      indented: string | null;
      kind: "binary" | "schema" | "text";
      lossless: boolean;
      message: string | null;
      schema: string | null;
      size: number;
      text: string | null;
    } | null;
  };
}

interface Streams {
  "records.search": {
    absent_fields: Array<string>;
    cursor: Record<string, [string, string]>;
    offsets: string;
    offsets_left: string;
    read: number;
    records: Array<{
      aborted?: boolean;
      key: {
        error: string | null;
        kind: "binary" | "schema" | "text";
        size: number;
        text: string;
      } | null;
      offset: string;
      open?: boolean;
      partition: number;
      size: number;
      timestamp: string;
      value: {
        error: string | null;
        kind: "binary" | "schema" | "text";
        size: number;
        text: string;
      } | null;
    }>;
    timed_out: boolean;
    topic_id: string;
    unavailable: Array<string>;
    undecoded: number;
    withheld: string | null;
  };
  "records.tail": {
    cursor: Record<string, string | null>;
    matched: number;
    read: number;
    records: Array<{
      aborted?: boolean;
      key: {
        error: string | null;
        kind: "binary" | "schema" | "text";
        size: number;
        text: string;
      } | null;
      offset: string;
      open?: boolean;
      partition: number;
      size: number;
      timestamp: string;
      value: {
        error: string | null;
        kind: "binary" | "schema" | "text";
        size: number;
        text: string;
      } | null;
    }>;
    topic_id: string;
    unavailable: Array<string>;
  };
  "records.export": {
    blocker: string | null;
    percent: number;
    records: number;
    text: string;
    undecoded: number;
  };
}
