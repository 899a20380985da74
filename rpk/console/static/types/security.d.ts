interface Queries {
  users: { users: string[] };
  acls: { acls: Acl[]; warnings: string[] };
  "acl.explain": {
    allowed: boolean;
    reason: string;
    commands: string[];
    unread: string[];
    near_misses: { principal: string; operation: string; resource_type: string; resource_name: string; why: string }[];
  };
}
