interface Queries {
  features: { admin: boolean; registry: boolean; absent: string[] };
  brokers: {
    cluster_id: string | null;
    brokers: {
      id: number;
      address: string | null;
      rack: string | null;
      up: boolean;
      leaders: number;
      replicas: number;
      disk_bytes: number | null;
      free_bytes: number;
    }[];
    topics: number;
    partitions: number;
    leaderless: number;
    under_replicated: number;
  };
  traffic: {
    time: number;
    brokers?: Record<string, Counters>;
    missing?: number[];
    offsets?: string;
    partitions?: number;
  };
  findings: { findings: Finding[]; not_checked: { check: string; reason: string }[] };
  moves: {
    moves: {
      topic: string;
      partition: number;
      from: number[];
      to: number[];
      size_bytes: number;
      moved_bytes: number;
    }[];
  };
}
