// Generated from rpk/console/api/security.py by tools/console_types.py. Do not edit.

interface Queries {
  "users": {
    users: Array<string>;
  };
  "acls": {
    acls: Array<{
      host: string;
      operation: string;
      pattern: string;
      permission: string;
      principal: string;
      resource_name: string | null;
      resource_type: string;
    }>;
    warnings: Array<string>;
  };
  "acl.explain": {
    allowed: boolean;
    commands: Array<string>;
    near_misses: Array<{
      operation: string;
      principal: string;
      resource_name: string;
      resource_type: string;
      why: string;
    }>;
    reason: string;
    unread: Array<string>;
  };
}
