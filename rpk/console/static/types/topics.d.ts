// Generated from rpk/console/api/topics.py by tools/console_types.py. Do not edit.

interface Queries {
  "topics": {
    topics: Array<{
      internal: boolean;
      leaderless: number;
      name: string;
      partitions: number;
      replicas: number;
      under_replicated: number;
    }>;
  };
  "topics.details": {
    time: number;
    topics: Array<{
      cleanup: string | null;
      name: string;
      records_max: string | null;
      size_bytes: number | null;
      written: string | null;
    }>;
  };
  "topic": {
    internal: boolean;
    partitions: Array<{
      end: string | null;
      in_sync: Array<number>;
      leader: number;
      partition: number;
      replicas: Array<number>;
      size_bytes: number | null;
      start: string | null;
    }>;
    records_max: string | null;
    replicas: number;
    size_bytes: number | null;
    time: number;
    written: string | null;
  };
  "topic.configs": {
    configs: Array<{
      documentation: string | null;
      name: string;
      read_only: boolean;
      source: string;
      value: string | null;
    }>;
  };
  "topic.storage": {
    findings: Array<{
      area: string;
      effects: Array<string>;
      evidence: string;
      finding: string;
      fix: string;
      other_fixes: Array<string>;
      severity: string;
    }>;
    mode: string | null;
    partitions: Array<{
      cloud_log_last_offset: string | null;
      cloud_log_size_bytes: number | null;
      cloud_log_start_offset: string | null;
      local_log_last_offset: string | null;
      local_log_size_bytes: number | null;
      local_log_start_offset: string | null;
      partition: number;
    }>;
  };
}
