/**
 * Each region tells the routers which apps it runs, and sends them heartbeats. This file converts those messages into
 * writes to the routers' replicated index: one `placements` row per app, and one `regions` row for the heartbeat.
 *
 * Messages can arrive late, twice, or at different routers, and the write with the greater `stamp` wins. Stamps
 * therefore come from the region, so that an old message never overwrites a newer one. A stamp consists of the region's
 * generation, which rises with each restore from a backup, and a time.
 */
import { type Hlc, hlcFromMs, hlcToMs, type RowWrite, type SqlValue } from "@patina/base";
import type { Location, PlacementClass } from "@patina/placement";
import type { KnownRegion } from "./admission.ts";

/** The tables of the index, which only publications write. Any other table of the global tier is a user's. */
export const INDEX_TABLES: readonly string[] = ["placements", "regions"];

export interface PublishedRow {
  readonly app: string;
  /** `serving` if the app has a started machine in the region, or else `standby`. Undefined removes the row. */
  readonly class: PlacementClass | undefined;
  /** The timestamp that the region has given this row. */
  readonly highWater: Hlc;
}

export interface RegionHeartbeat {
  readonly generation: number;
  /** The latest timestamp of all the region's rows. */
  readonly highWater: Hlc;
  /** The URLs of the region's agents. */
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

/**
 * `sentMs` is the sender's time, which only signed requests have, and `wallMs` is the router's time.
 *
 * - The stamp is capped at the router's time, or a sender with a fast clock would block later heartbeats.
 * - `heartbeat_ms` gives the heartbeat's age. It is the router's time, or a sender with a slow clock would seem down.
 */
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
