// Generated from rpk/console/api/groups.py by tools/console_types.py. Do not edit.

interface Queries {
  "topic.groups": {
    groups: Array<{
      error: string | null;
      lag: string | null;
      members: number | null;
      name: string;
      state: string;
      topics: Array<string>;
    }>;
    problems: Array<string>;
  };
  "groups": {
    groups: Array<{
      name: string;
      state: string;
      type: string;
    }>;
    problems: Array<{
      cause: string | null;
      hint: string | null;
      message: string;
      name: string;
    }>;
  };
  "groups.details": {
    groups: Array<{
      error: string | null;
      lag: string | null;
      members: number | null;
      name: string;
      state: string;
      topics: Array<string>;
    }>;
    time: number;
  };
  "group": {
    assignor: string;
    coordinator: number;
    lag: string | null;
    members: Array<{
      assigned: Array<string>;
      client_id: string;
      host: string;
      id: string;
    }>;
    partitions: Array<{
      client_id: string | null;
      committed: string | null;
      end: string | null;
      error: string | null;
      lag: string | null;
      partition: number;
      start: string | null;
      topic: string;
    }>;
    state: string;
    time: number;
  };
  "group.why": {
    findings: Array<{
      cause: string;
      evidence: string;
      finding: string;
      fix: string;
      severity: string;
    }>;
    summary: string;
  };
}
