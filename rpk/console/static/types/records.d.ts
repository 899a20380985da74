interface Queries {
  record: Row<Whole> & { headers: { name: string; value: Whole | null }[]; headers_error: string | null };
}
interface Streams {
  "records.search": {
    records: Row[];
    cursor: Record<string, [string, string]>;
    read: number;
    offsets: string;
    offsets_left: string;
    undecoded: number;
    timed_out: boolean;
    unavailable: string[];
  };
  "records.tail": {
    records: Row[];
    read: number;
    matched: number;
    cursor: Record<string, string | null>;
    topic_id: string;
    unavailable: string[];
  };
  "records.export": { text: string };
}
