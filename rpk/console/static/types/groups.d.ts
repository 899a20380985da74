interface Queries {
  groups: { groups: { name: string; state: string; type: string }[]; problems: Problem[] };
  "groups.details": {
    time: number;
    groups: { name: string; members?: number; topics?: string[]; lag?: string | null; error?: string }[];
  };
  group: {
    time: number;
    state: string;
    assignor: string;
    coordinator: number;
    lag: string | null;
    members: { id: string; client_id: string; host: string; assigned: string[] }[];
    partitions: {
      topic: string;
      partition: number;
      committed: string | null;
      end: string | null;
      lag: string | null;
      client_id: string | null;
      error: string | null;
    }[];
  };
  "group.why": { findings: Finding[]; summary: string };
}
