// Generated from rpk/console/api/transforms.py by tools/console_types.py. Do not edit.

interface Queries {
  "transforms": {
    transforms: Array<{
      dead_letters: string | null;
      input: string;
      lag: string;
      language: string | null;
      name: string;
      outputs: Array<string>;
      partitions: Array<{
        broker: number | null;
        lag: string;
        partition: number;
        problem: string;
        status: string;
      }>;
      paused: boolean;
    }>;
  };
  "transform.logs": {
    lines: Array<{
      level: string;
      text: string;
      time: string;
    }>;
  };
}
