interface Queries {
  topics: {
    topics: {
      name: string;
      internal: boolean;
      partitions: number;
      replicas: number;
      leaderless: number;
      under_replicated: number;
    }[];
  };
  "topics.details": { time: number; topics: (Totals & { name: string; cleanup: string | null })[] };
  topic: Totals & {
    time: number;
    internal: boolean;
    replicas: number;
    partitions: {
      partition: number;
      leader: number;
      replicas: number[];
      in_sync: number[];
      start: string | null;
      end: string | null;
      size_bytes: number | null;
    }[];
  };
  "topic.configs": {
    configs: { name: string; value: string | null; source: string; read_only: boolean; documentation: string | null }[];
  };
  "topic.storage": {
    mode: string | null;
    findings: Finding[];
    partitions: {
      partition: number;
      local_log_size_bytes: number | null;
      local_log_start_offset: string | null;
      local_log_last_offset: string | null;
      cloud_log_size_bytes: number | null;
      cloud_log_start_offset: string | null;
      cloud_log_last_offset: string | null;
    }[];
  };
}
