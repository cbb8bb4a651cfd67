/**
 * The data of a lookup of one app, and the rules for it that routers and workers share. Each region that a router asks
 * gives a `RegionAnswer`, which becomes a `PlacedRegion` in the app's `Placement`.
 */
import type { Contact, Endpoint, RegionMachines } from "@patina/endpoints";
import type { PlacementClass } from "./fib.ts";
import type { Grade } from "./grade.ts";
import type { Missing } from "./lookup-plan.ts";

/** One machine as the region stores it. The router does not read it. */
export type InstanceRow = Readonly<Record<string, unknown>>;

/**
 * What a region reports besides the machines' rows: which workers are down (`hosts`), which machines are moving
 * between regions (`moves`), and what is out of service, such as drained workers (`out`).
 */
export type RegionDetails = Pick<RegionMachines, "hosts" | "moves" | "out"> & {
  /** The number of machines that a size limit has left out. */
  readonly leftOut?: number;
  /** The rows lack some columns or long values, but have everything that endpoints need. */
  readonly shortened?: true;
  /** If set, only these workers' machines may be out of date, by `ageMs`. The other machines are current. */
  readonly lateWorkers?: readonly string[];
};

/** The outcome of asking one region: it has the app (`here`), it does not (`not-here`), or the request failed. */
export type RegionAnswer =
  | (RegionDetails & {
      readonly region: string;
      readonly outcome: "here";
      readonly generation: number;
      readonly machines: readonly InstanceRow[];
      /** 0 unless the answer is cached, or `isBehind`. */
      readonly ageMs: number;
      /** The responding agent may lack changes to this app, and no better agent was available. */
      readonly isBehind?: boolean;
      /** If `machines` may be incomplete, the reason. The missing machines could be on any worker. */
      readonly lack?: string;
      /** With `wait`, a client names a write that the response must include. True if the region has that write. */
      readonly hasWaited?: boolean;
    })
  | {
      readonly region: string;
      readonly outcome: "not-here";
      readonly generation: number;
      readonly hasWaited?: boolean;
    }
  | { readonly region: string; readonly outcome: "unreachable"; readonly reason: string; readonly last?: LastAnswer };

/**
 * What a region reported before it became unreachable. Its machines are probably still running, because often only the
 * link to it is broken.
 */
export interface LastAnswer extends RegionDetails {
  readonly machines: readonly InstanceRow[];
  readonly ageMs: number;
}

export interface PlacedRegion extends RegionDetails {
  readonly region: string;
  /** Undefined if the index has no entry. */
  readonly class?: PlacementClass | undefined;
  /**
   * If the region answers: `live`, or `fresh` for a cached answer, or `stale` if its agent is behind. Otherwise
   * `fresh`, `stale` or `expired`, by the age of the region's last heartbeat.
   */
  readonly grade: Grade;
  readonly ageMs: number;
  /** Whether this comes from the region's current response, from a cached response, or from the index alone. */
  readonly source: "region" | "kept" | "index";
  /** Empty for a region known only from the index. For an unreachable region, these are its last known machines. */
  readonly instances: readonly InstanceRow[];
  /** Set while the region is `lost`, or is `returning` after an outage. */
  readonly contact?: Contact;
  /** Fewer than half of the region's agents are left. Traffic that it cannot carry goes to other regions. */
  readonly minority?: true;
  /**
   * The regions that rank before this one although they are farther away. If fra is unreachable, these may be iad and
   * syd for a client in fra. They take over fra's traffic, and the larger fra is, the more widely it is spread.
   */
  readonly nearerThan?: readonly string[];
  /** A remark about this part of the answer. */
  readonly note?: string;
}

export interface Placement {
  readonly app: string;
  readonly result: "found" | "absent" | "unknown";
  /** True when every region that could have the app has answered with all its machines, or is known not to have it. */
  readonly complete: boolean;
  /** The regions that have the app. Those that are known only from the index come last. */
  readonly regions: readonly PlacedRegion[];
  /** Regions without a full, usable answer, with the reason. `regions` may still show what is known about them. */
  readonly missing: readonly Missing[];
  /** Set for a local app. `regions` still has every region, but `endpoints` come only from the caller's. */
  readonly local?: true;
  /** With `wait`: whether a region that holds the write has answered. Until then the placement is incomplete. */
  readonly hasWaited?: boolean;
  /**
   * Where to connect. Undefined if no region has reported its machines, because an empty list means that none is
   * running.
   */
  readonly endpoints?: readonly Endpoint[];
}

/**
 * The index lists an app for a region that does not have it. The router tells the region's publisher, which repairs the
 * index.
 */
export interface Correction {
  readonly app: string;
  readonly region: string;
  readonly generation: number;
}

/** Why a region is missing from a lookup that the client has limited to certain regions. */
export const UNKNOWN_REGION = "unknown region";
export const UNWANTED_REGION = "has the app, but is not among the regions asked for";

/**
 * Decides a lookup's result. An app is absent only if every region is accounted for. `isExhaustive` says that the app
 * can run in no region beyond those in `regions` and `missing`.
 */
export function placementOf(
  app: string,
  regions: readonly PlacedRegion[],
  missing: readonly Missing[],
  isExhaustive: boolean,
): Placement {
  const hasAllData = regions.every(({ leftOut, shortened }) => leftOut === undefined && shortened === undefined);
  const complete = isExhaustive && missing.length === 0 && hasAllData;
  const resultIfEmpty = complete ? "absent" : "unknown";
  return { app, result: regions.length > 0 ? "found" : resultIfEmpty, complete, regions, missing };
}

export function asLocalIf(isLocal: boolean, placement: Placement): Placement {
  return isLocal ? { ...placement, local: true } : placement;
}

export function listsMachines({ source }: PlacedRegion): boolean {
  return source !== "index";
}

/** Labels a region that a worker keeps serving although its updates have stopped. */
export function asLastKnown(region: PlacedRegion, ageMs: number, note: string): PlacedRegion {
  return { ...region, grade: "stale", source: "kept", ageMs, note };
}
