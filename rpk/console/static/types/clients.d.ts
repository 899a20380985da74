// Generated from rpk/console/api/clients.py by tools/console_types.py. Do not edit.

interface Queries {
  "clients": {
    clients: Array<{
      client_id: string | null;
      loop_percent: number;
      request_bytes_per_s: number;
      requests_per_s: number;
      response_bytes_per_s: number;
      service: string;
      top_api: string;
      user: string | null;
    }> | null;
    missing: Array<number>;
  };
}
