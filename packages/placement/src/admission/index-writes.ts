/**
 * Converts what a region publishes into row writes for the global index: one `placements` row per app, and a `regions`
 * row for its heartbeat.
 *
 * A placement keeps the timestamp that its region gave it (the generation and the high-water mark), so an old row never
 * overwrites a newer one, whichever router receives it. A heartbeat's timestamp is the time at which it was sent, so a
 * delayed or repeated heartbeat never overwrites a later one. That timestamp is capped at the router's own time, so
 * that a clock that is ahead cannot block the row. The heartbeat's age is measured by the router's clock, because a
 * publisher with a slow clock would otherwise seem lost.
 */
import { type Hlc, hlcFromMs, hlcToMs, type RowWrite, type SqlValue } from "@patina/base";
import type { PlacementClass } from "../fib.js";
import type { Location } from "../near.js";
import type { KnownRegion } from "./admission.js";

/** The tables of the index, which only publications write. Any other table of the global tier is a user's. */
export const INDEX_TABLES: readonly string[] = ["placements", "regions"];

export interface PublishedRow {
  readonly app: string;
  /** Undefined removes the row. */
  readonly class: PlacementClass | undefined;
  readonly highWater: Hlc;
}

export interface RegionHeartbeat {
  readonly generation: number;
  readonly highWater: Hlc;
  readonly apis: readonly string[];
  readonly agents: number;
  readonly apps: number;
  readonly location: Location | undefined;
}

export function placementWrites(region: string, generation: number, rows: readonly PublishedRow[]): RowWrite[] {
  return rows.map(({ app, class: cls, highWater }) => ({
    table: "placements",
    values: { app, region, ...(cls === undefined ? {} : { class: cls }) },
    deleted: cls === undefined,
    stamp: { epoch: generation, hlc: highWater },
  }));
}

/** Without `sentMs`, as for unsigned requests, the time is now. */
export function heartbeatWrite(
  region: string,
  beat: RegionHeartbeat,
  sentMs: number | undefined,
  wallMs: number,
): RowWrite {
  const values = {
    region,
    generation: BigInt(beat.generation),
    heartbeat_ms: BigInt(Math.floor(wallMs)),
    high_water: String(beat.highWater),
    apis: JSON.stringify(beat.apis),
    agents: BigInt(beat.agents),
    apps: BigInt(beat.apps),
    location: beat.location === undefined ? "" : JSON.stringify(beat.location),
  };
  return {
    table: "regions",
    values,
    stamp: { epoch: beat.generation, hlc: hlcFromMs(Math.min(sentMs ?? wallMs, wallMs)) },
  };
}

/** When a region's last heartbeat was sent; undefined for a damaged row. */
export function lastHeartbeat(row: { readonly epoch: SqlValue; readonly hlc: SqlValue }): KnownRegion["heartbeat"] {
  const { epoch, hlc } = row;
  if (typeof epoch !== "bigint" || typeof hlc !== "bigint") return undefined;
  return { generation: Number(epoch), sentMs: hlcToMs(hlc) };
}
