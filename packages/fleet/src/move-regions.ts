/** The regions as a mover reaches them: what each has of a machine, and the steps that it takes. */
import { PatinaClient } from "@patina/api/client";
import { asAppError, must } from "@patina/base";
import type { MachineAt, MachineRow, MoveNote, MoveStep } from "@patina/endpoints";
import { systemNow } from "@patina/system";
import { learnApi } from "./caller.js";
import { findRegionAgent } from "./find-agent.js";
import type { Fleet } from "./fleet-file.js";

export interface MachineKey {
  readonly table: string;
  readonly id: string;
}

export interface WorkerDocument {
  readonly worker: string;
  readonly api: string | null;
  readonly state: "up" | "dead" | "left";
}

export interface Region {
  readonly name: string;
  readonly client: PatinaClient;
  readonly workers: readonly WorkerDocument[];
}

/** What a region has of the machine. Agents of earlier releases lack the optional fields, and refuse newer ones in a step. */
export interface Found {
  readonly region: string;
  readonly row: MachineRow | null;
  /** The machine's worker. */
  readonly worker: string | null;
  readonly note: MoveNote | null;
  /** The version of the note. */
  readonly seen: string | null;
  readonly app?: string;
  readonly written_at?: number;
  readonly note_app?: string;
  readonly noted_at?: number;
  readonly now?: number;
  readonly worker_column?: string;
}

/** Four steps, and some more for rivals and for earlier moves that were interrupted. */
export const STEPS_MAX = 30;
const PAUSE_MS = 100;
/** The stored table, which queries may read at agents of every release that moves machines. */
export const NOTES = "_patina_rows__patina_moves";

export async function openRegion(fleet: Fleet, name: string): Promise<Region> {
  const client = await findRegionAgent(fleet, name);
  const { workers } = await client.request<{ workers: readonly WorkerDocument[] }>("/v1/workers");
  return { name, client, workers };
}

/** The region at the agent of this worker, which may be missing from the fleet file. Undefined if it is down. */
export function atWorker(region: Region, worker: unknown): Region | undefined {
  const api = region.workers.find((it) => it.worker === worker && it.state === "up" && it.api !== null)?.api;
  if (typeof api !== "string") return undefined;
  learnApi(api, region.name);
  return { ...region, client: new PatinaClient(api) };
}

/** Movers ask the same agent of a region, so that its conditions exclude rivals: that of the machine's worker. */
export async function atOwner(region: Region, key: MachineKey): Promise<Region> {
  return atWorker(region, (await read(region, key)).worker) ?? region;
}

export async function read({ client }: Region, { id, table }: MachineKey): Promise<Found> {
  const found = await client.request<Found>(`/v1/moves/${encodeURIComponent(id)}?table=${encodeURIComponent(table)}`);
  if (found.now !== undefined || found.note === null) return found;
  // Without its age, a note that has outlived its other half would look like a lost arrival.
  const [stored] = (await client.query([`SELECT app, at FROM ${NOTES} WHERE tbl = ? AND id = ?`, [table, id]])).rows;
  return stored === undefined ? found : { ...found, note_app: String(stored[0]), noted_at: Number(stored[1]) };
}

export function placeOf(found: Found): MachineAt {
  const { region, row, note, written_at: writtenMs, note_app: noteApp, noted_at: notedMs, now } = found;
  const clock = { nowMs: now ?? systemNow().wallMs, isEarlier: now === undefined };
  const app = found.app ?? (typeof row?.["app"] === "string" ? row["app"] : undefined);
  return { region, row: row ?? undefined, note: note ?? undefined, app, writtenMs, noteApp, notedMs, ...clock };
}

/** False if the step came too late. Then nothing has changed, and the next one is decided anew. */
export async function perform(
  step: MoveStep,
  { table, id }: MachineKey,
  regions: readonly Region[],
  all: readonly Found[],
): Promise<boolean> {
  const at = regions.findIndex(({ name }) => name === step.region);
  const [{ client }, { seen, now }] = [must(regions[at], "the region of a step"), must(all[at], "its answer")];
  const { kind, note, app, read: row } = step;
  const { number, state, region, row: copy } = note;
  const noted =
    now === undefined
      ? { note: { number, state, region, row: copy } }
      : { note, app, read: row && { app: row.app, written_at: row.writtenMs } };
  const body = { kind, id, table, seen, ...noted, ...(kind === "arrive" && { row: step.row }) };
  try {
    await client.request("/v1/moves", { method: "POST", body });
    return true;
  } catch (thrown) {
    if (asAppError(thrown).code !== "version-mismatch") throw thrown;
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
    return false;
  }
}

/** What a step did to the machine's rows, in words. */
export function effectOf({ kind, region }: MoveStep): string | undefined {
  const effects = { leave: "it prepares to leave", arrive: "it runs in", depart: "its old row is gone from" };
  return kind === "stay" ? undefined : `${effects[kind]} ${region}`;
}
