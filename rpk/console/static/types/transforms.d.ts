interface Queries {
  transforms: {
    transforms: {
      name: string;
      input: string;
      outputs: string[];
      dead_letters: string | null;
      language: string | null;
      paused: boolean;
      lag: string;
      partitions: { partition: number; broker: number | null; status: string; lag: string; problem: string }[];
    }[];
  };
  "transform.logs": { lines: { time: string; level: string; text: string }[] };
}
