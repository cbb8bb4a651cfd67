/** Requests to the maintenance thread. */
export type MaintenanceRequest =
  | { readonly kind: "write-back" }
  | { readonly kind: "start-over" }
  | { readonly kind: "shrink" }
  | { readonly kind: "scrub" }
  | { readonly kind: "read-bucket"; readonly table: string; readonly bucket: number };

/** The result of writing the log back. */
export interface WrittenBack {
  /** The log is long, so writers must be paused for it to start over. */
  readonly mustStartOver: boolean;
}

export interface MaintenanceData {
  readonly path: string;
  /** A longer file is truncated. */
  readonly walLongBytes: number;
  /** From this length on the log starts over, even if writers have to pause for that. */
  readonly startOverBytes: number;
}
