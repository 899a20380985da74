// Generated from rpk/console/api/schema_ids.py by tools/console_types.py. Do not edit.

interface Queries {
  "schema.versions": {
    versions: Array<{
      subject: string;
      version: number;
    }>;
  };
}
