// Generated from rpk/console/api/schemas.py by tools/console_types.py. Do not edit.

interface Queries {
  "subjects": {
    subjects: Array<string>;
  };
  "subject": {
    level: string;
    levels: Array<string>;
    versions: Array<number>;
  };
  "schema": {
    id: number;
    references: string;
    schema: string;
    type: string;
  };
  "schema.diff": {
    lines: Array<string>;
  };
  "schema.check": {
    messages: Array<string>;
    reasons: Array<string>;
    status: string;
  };
}
