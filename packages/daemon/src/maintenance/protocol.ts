/** Requests to the maintenance thread. */
export type MaintenanceRequest =
  | { readonly kind: "write-back" }
  | { readonly kind: "start-over"; readonly truncates: boolean }
  | { readonly kind: "start-over-other"; readonly path: string }
  | { readonly kind: "scrub" }
  | { readonly kind: "read-bucket"; readonly table: string; readonly bucket: number };

/** The result of writing the log back. */
export interface WrittenBack {
  /** The log is written back, and cannot start over by itself. `start-over` must follow, while writers are paused. */
  readonly mustStartOver: boolean;
}

export interface MaintenanceData {
  readonly path: string;
}
