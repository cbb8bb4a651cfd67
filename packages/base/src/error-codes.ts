/**
 * Every error code with its HTTP status and the exit status of a command that fails with it. Programs match on codes, so a code never
 * changes its meaning.
 */

export const EXIT = {
  ok: 0,
  /** The command failed for a reason without a status of its own. */
  failed: 1,
  usage: 2,
  /** The thing asked for does not exist. */
  absent: 3,
  unreachable: 4,
  /** The command does not know which fleet to work on. */
  unconfigured: 5,
  conflict: 6,
  /** A check ran and found a problem. */
  findings: 7,
  internal: 70,
  interrupted: 130,
} as const;

export const ERRORS = {
  // The request was wrong.
  "bad-request": { http: 400, exit: EXIT.usage },
  "body-too-large": { http: 413, exit: EXIT.failed },
  "sql-error": { http: 400, exit: EXIT.failed },
  "sql-not-allowed": { http: 403, exit: EXIT.failed },
  "sql-deadline": { http: 408, exit: EXIT.failed },
  "sql-memory": { http: 413, exit: EXIT.failed },
  "headers-too-large": { http: 431, exit: EXIT.failed },
  "schema-too-large": { http: 413, exit: EXIT.failed },
  "transaction-too-large": { http: 413, exit: EXIT.failed },
  "row-too-large": { http: 413, exit: EXIT.failed },
  "version-mismatch": { http: 412, exit: EXIT.conflict },
  "subscription-unsupported": { http: 400, exit: EXIT.failed },
  "subscription-unknown": { http: 404, exit: EXIT.failed },
  "too-many": { http: 429, exit: EXIT.failed },
  "not-owner": { http: 409, exit: EXIT.conflict },
  "file-exists": { http: 409, exit: EXIT.conflict },
  "load-cut-off": { http: 408, exit: EXIT.failed },
  // The sender was refused, or its clock disagrees.
  "credential-missing": { http: 401, exit: EXIT.failed },
  "credential-refused": { http: 401, exit: EXIT.failed },
  "right-missing": { http: 403, exit: EXIT.failed },
  "origin-refused": { http: 403, exit: EXIT.failed },
  "region-foreign": { http: 403, exit: EXIT.conflict },
  "region-replaced": { http: 409, exit: EXIT.conflict },
  "request-late": { http: 409, exit: EXIT.conflict },
  "clock-ahead": { http: 409, exit: EXIT.conflict },
  "generation-ahead": { http: 409, exit: EXIT.conflict },
  "switched-off": { http: 503, exit: EXIT.unreachable },
  // The thing asked for is absent or cannot be reached.
  "table-unknown": { http: 404, exit: EXIT.absent },
  "row-absent": { http: 404, exit: EXIT.absent },
  "owner-absent": { http: 502, exit: EXIT.unreachable },
  "salvage-unknown": { http: 404, exit: EXIT.absent },
  "app-absent": { http: 404, exit: EXIT.absent },
  "app-unknown": { http: 503, exit: EXIT.unreachable },
  "region-unknown": { http: 404, exit: EXIT.absent },
  "region-unreachable": { http: 502, exit: EXIT.unreachable },
  "checkpoint-unknown": { http: 404, exit: EXIT.absent },
  "agent-unreachable": { http: 502, exit: EXIT.unreachable },
  "fleet-unknown": { http: 404, exit: EXIT.unconfigured },
  // An agent cannot start, or cannot go on under its identity.
  "config-invalid": { http: 500, exit: EXIT.failed },
  "schema-invalid": { http: 400, exit: EXIT.failed },
  "schema-destructive": { http: 409, exit: EXIT.failed },
  "schema-conflict": { http: 409, exit: EXIT.conflict },
  "port-in-use": { http: 500, exit: EXIT.conflict },
  "data-dir-foreign": { http: 500, exit: EXIT.failed },
  "data-dir-in-use": { http: 500, exit: EXIT.conflict },
  "data-dir-not-empty": { http: 409, exit: EXIT.conflict },
  // Only agents of earlier releases end with it.
  "member-evicted": { http: 500, exit: EXIT.failed },
  "member-outlived": { http: 500, exit: EXIT.failed },
  "member-doubled": { http: 503, exit: EXIT.failed },
  "generation-over": { http: 409, exit: EXIT.conflict },
  "member-unknown": { http: 404, exit: EXIT.absent },
  "not-ready": { http: 503, exit: EXIT.unreachable },
  "disk-full": { http: 507, exit: EXIT.failed },
  // Stored data or its storage is damaged or unavailable.
  "checkpoint-damaged": { http: 422, exit: EXIT.findings },
  "checkpoint-conflict": { http: 409, exit: EXIT.conflict },
  "moves-forgotten": { http: 409, exit: EXIT.conflict },
  "store-foreign": { http: 409, exit: EXIT.conflict },
  "store-differs": { http: 409, exit: EXIT.conflict },
  "checkpoint-forged": { http: 422, exit: 40 },
  "retention-refused": { http: 409, exit: EXIT.findings },
  "sealing-mismatch": { http: 500, exit: 39 },
  "sealing-key-wrong": { http: 500, exit: 38 },
  "sealing-key-missing": { http: 500, exit: 37 },
  "object-store": { http: 502, exit: EXIT.failed },
  // Each fault of an object store has its own exit status: a script may retry one and must page a person for another.
  "object-store-no-credentials": { http: 502, exit: 20 },
  "object-store-key-unknown": { http: 502, exit: 21 },
  "object-store-secret-wrong": { http: 502, exit: 22 },
  "object-store-credentials-expired": { http: 502, exit: 23 },
  "object-store-access-denied": { http: 502, exit: 24 },
  "object-store-bucket-absent": { http: 502, exit: 25 },
  "object-store-region": { http: 502, exit: 26 },
  "object-store-clock": { http: 502, exit: 27 },
  "object-store-not-s3": { http: 502, exit: 28 },
  "object-store-unreachable": { http: 502, exit: 29 },
  "object-store-throttled": { http: 503, exit: 30 },
  "object-store-timeout": { http: 504, exit: 31 },
  "object-store-truncated": { http: 502, exit: 32 },
  "object-store-corrupt": { http: 502, exit: 33 },
  "object-store-full": { http: 507, exit: 34 },
  "object-store-not-create-only": { http: 502, exit: 35 },
  "object-store-unsupported": { http: 502, exit: 36 },
  "object-store-archived": { http: 502, exit: 41 },
  "store-failed": { http: 500, exit: EXIT.failed },
  "store-busy": { http: 503, exit: EXIT.failed },
  divergence: { http: 500, exit: EXIT.findings },
  internal: { http: 500, exit: EXIT.internal },
} as const satisfies Readonly<Record<string, { readonly http: number; readonly exit: number }>>;

export type ErrorCode = keyof typeof ERRORS;
