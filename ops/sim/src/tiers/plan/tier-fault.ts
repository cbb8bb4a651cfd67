/** All faults of a simulated fleet as plain data. Each fault with a duration is undone when its time is over. */

/** Whether a process still has its disk after a restart. */
export type DiskFate = "kept" | "lost";

/** Regions, their agents and global agents are given by number. */
export type TierFault =
  | {
      readonly kind: "agent-down";
      readonly region: number;
      readonly agent: number;
      readonly disk: DiskFate;
      readonly forMs: number;
    }
  /** All agents of a region are down, and its publishers with them. */
  | { readonly kind: "region-lost"; readonly region: number; readonly forMs: number }
  /** The region's agents reach only each other and their own router. */
  | { readonly kind: "region-cut"; readonly region: number; readonly forMs: number }
  /** One agent cannot reach the global tier; the others can. */
  | { readonly kind: "border-cut"; readonly region: number; readonly agent: number; readonly forMs: number }
  /** The region splits into two sides, each with a publisher. */
  | { readonly kind: "region-split"; readonly region: number; readonly forMs: number }
  /** The publishing agent sees hardly any of its region's machines, and takes the others for gone. */
  | { readonly kind: "border-blind"; readonly region: number; readonly forMs: number }
  /** Changes in the region arrive late at this agent. */
  | {
      readonly kind: "agent-lags";
      readonly region: number;
      readonly agent: number;
      readonly byMs: number;
      readonly forMs: number;
    }
  /** The region's first agent cannot store changes, or reaches routers but no peer. Machines are deployed meanwhile. */
  | { readonly kind: "worker-stale"; readonly region: number; readonly how: "disk" | "cut"; readonly forMs: number }
  /** A global agent reaches no other one, while an app begins in a further region, and perhaps `stops` in its first. */
  | {
      readonly kind: "router-stale";
      readonly global: number;
      readonly from: number;
      readonly to: number;
      readonly stops: boolean;
      readonly forMs: number;
    }
  /** All agents that publishers publish to are down. The routers of the regions continue. */
  | { readonly kind: "tier-lost"; readonly disk: DiskFate; readonly forMs: number }
  /** Every global agent and router loses the whole index. */
  | { readonly kind: "index-lost" }
  | { readonly kind: "global-down"; readonly global: number; readonly disk: DiskFate; readonly forMs: number }
  | { readonly kind: "global-cut"; readonly global: number; readonly forMs: number }
  /** The region's router restarts, and reaches only its own region. */
  | { readonly kind: "router-alone"; readonly region: number; readonly forMs: number }
  /** One global agent's index loses a row, or gets a row of an unknown app, or an invalid row. */
  | { readonly kind: "corrupt"; readonly global: number; readonly how: "drop" | "ghost" | "garble" | "garble-region" }
  /** The region's credential is used for rows of another region. */
  | { readonly kind: "forge"; readonly region: number; readonly victim: number }
  /** Every machine of the region is destroyed at once. */
  | { readonly kind: "clear-region"; readonly region: number }
  /** Machines of apps whose names the global tier refuses. Most of them are destroyed in the end, one stays. */
  | { readonly kind: "bad-names"; readonly region: number; readonly forMs: number }
  | { readonly kind: "flap"; readonly region: number; readonly times: number }
  /** An app's machine moves: it starts in the new region before it is destroyed in the old one. */
  | { readonly kind: "hand-over"; readonly from: number; readonly to: number }
  /** A machine moves to the region, with the steps of `patina move`. */
  | { readonly kind: "move-machine"; readonly to: number }
  | { readonly kind: "step-clock"; readonly region: number; readonly byMs: number };

export interface TimedTierFault {
  readonly atMs: number;
  readonly fault: TierFault;
}
