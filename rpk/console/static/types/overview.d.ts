// Generated from rpk/console/api/overview.py by tools/console_types.py. Do not edit.

interface Queries {
  "features": {
    absent: Array<string>;
    admin: boolean;
    registry: boolean;
  };
  "brokers": {
    brokers: Array<{
      address: string | null;
      disk_bytes: number | null;
      free_bytes: number;
      id: number;
      leaders: number;
      rack: string | null;
      replicas: number;
      up: boolean;
    }>;
    cluster_id: string | null;
    hosts?: Array<{
      address: string | null;
      disk_bytes: number | null;
      free_bytes: number;
      id: number;
      leaders: number;
      rack: string | null;
      replicas: number;
      shards: number;
      shards_up: number;
      up: boolean;
    }>;
    leaderless: number;
    partitions: number;
    topics: number;
    under_replicated: number;
  };
  "broker.configs": {
    configs: Array<{
      documentation: string | null;
      name: string;
      read_only: boolean;
      source: string;
      value: string | null;
    }>;
  };
  "traffic": {
    brokers?: Record<string, {
      consume: number;
      latency: Record<string, number>;
      produce: number;
    }>;
    missing?: Array<number>;
    offsets?: string;
    partitions?: number;
    time: number;
  };
  "findings": {
    findings: Array<{
      area: string;
      effects: Array<string>;
      evidence: string;
      finding: string;
      fix: string;
      other_fixes: Array<string>;
      severity: string;
    }>;
    not_checked: Array<{
      check: string;
      reason: string;
    }>;
  };
  "moves": {
    moves: Array<{
      from: Array<number>;
      moved_bytes: number;
      partition: number;
      size_bytes: number;
      to: Array<number>;
      topic: string;
    }>;
  };
}
