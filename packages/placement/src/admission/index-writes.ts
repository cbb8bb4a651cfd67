/**
 * Turns a publication into rows of the global tier's tables. A placement keeps its region's stamp, with generation and high-
 * water mark, so an old row never overwrites a newer one, whichever global agent receives it. A heartbeat is stamped with the
 * time it was sent, so a late or repeated one never overwrites a later one, but never with a time ahead of the receiving agent,
 * so that a wrong clock cannot block the row. Its age counts from the receiving agent's clock, since a border with a slow clock
 * would seem lost.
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

export interface RegionBeat {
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
export function heartbeatWrite(region: string, beat: RegionBeat, sentMs: number | undefined, wallMs: number): RowWrite {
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
