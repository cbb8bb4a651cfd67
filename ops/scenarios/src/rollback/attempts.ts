/** What the clients record during a rollback. */

/** How long a proxy may take to use a repaired row. */
export const PICK_UP_MS = 5000;

/** How long after the commit a healthy worker may serve the old data. The clients leave the hosts short of CPU. */
export const SWITCHED_WITHIN_MS = 5000;

export const FLAWS = {
  failed: "failed",
  distant: "went to another region",
  absent: "called a running app absent",
  dead: "listed a dead machine",
  partial: "left out a running machine",
  bad: "returned the bad data",
} as const;
export type Flaw = keyof typeof FLAWS;

export interface Outcome {
  readonly flaw?: Flaw;
  readonly detail?: string;
}

export interface Attempt extends Outcome {
  readonly sentMs: number;
  readonly endedMs: number;
}

/** The attempts of one client for one app. */
export interface Series {
  readonly kind: "request" | "lookup" | "write";
  readonly app: string;
  readonly client: string;
  /** The only agent that the client asks, if it has no other. */
  readonly agent?: string;
  readonly attempts: readonly Attempt[];
}

export function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`;
}
