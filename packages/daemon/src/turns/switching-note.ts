/** What an agent leaves for its next start. The file lies beside the data directory, which that start replaces. */
import { existsSync, readFileSync } from "node:fs";
import { resolve } from "node:path";
import { type PendingSwitch, type Sighting, type Sightings, stands } from "@patina/backup";
import { NO_WORKER } from "@patina/endpoints";
import { removeDurably, systemNow, writeDurably } from "@patina/system";
import { z } from "zod";
import type { TurnContext } from "./turn-context.ts";

const noteSchema = z.object({
  generation: z.number(),
  atMs: z.number(),
  inTurns: z.boolean(),
  keepLeased: z.boolean(),
  running: z.array(z.string()),
  /** The live leases of the old database, as worker and name. The restored database may lack them. */
  leases: z.array(z.tuple([z.string(), z.string()])),
  /** For how long each missing peer had been missing, so that the next start does not wait for it all over again. */
  missingMs: z.record(z.string(), z.number()).optional(),
});
export type Note = z.infer<typeof noteSchema>;

type Restore = Pick<PendingSwitch, "generation" | "running" | "inTurns" | "keepLeased">;

/** A failure must not keep the agent in a generation that has ended, so it is only logged. */
export function writeNote(context: TurnContext, restore: Restore, peers: Sightings = {}): Note {
  const { generation, running, inTurns, keepLeased } = restore;
  const { workers, registrars } = context.database;
  const { wallMs, monotonicMs } = systemNow();
  const missing = Object.entries(peers).filter(([, peer]) => stands(peer, "missing"));
  const missingMs = Object.fromEntries(missing.map(([node, { sinceMs }]) => [node, monotonicMs - sinceMs]));
  const note: Note = { generation, inTurns, keepLeased, atMs: wallMs, running: [...running], leases: [], missingMs };
  try {
    const names = workers.all();
    for (const worker of [NO_WORKER, ...running.flatMap((node) => names.get(node) ?? [])])
      for (const { source, isLapsed } of registrars.of(worker)) if (!isLapsed) note.leases.push([worker, source]);
    writeDurably(pathOf(context), JSON.stringify(note));
  } catch (err) {
    context.log.warn({ err }, "cannot save the progress of the restore");
  }
  return note;
}

export function readNote(context: TurnContext): Note | undefined {
  try {
    if (existsSync(pathOf(context))) return noteSchema.parse(JSON.parse(readFileSync(pathOf(context), "utf8")));
  } catch (err) {
    context.log.warn({ err }, "cannot read the progress of the restore");
  }
  return undefined;
}

export function removeNote(context: TurnContext): void {
  try {
    removeDurably(pathOf(context));
  } catch (err) {
    context.log.warn({ err }, "cannot delete the progress of the restore");
  }
}

/** Returns since when each peer in the note has been missing, by the monotonic clock of this process. */
export function missingSinceMs({ missingMs = {}, atMs }: Note): Record<string, Sighting["sinceMs"]> {
  const { wallMs, monotonicMs } = systemNow();
  const writtenMs = monotonicMs - Math.max(0, wallMs - atMs);
  return Object.fromEntries(Object.entries(missingMs).map(([node, forMs]) => [node, writtenMs - forMs]));
}

function pathOf({ dataDir }: TurnContext): string {
  return `${resolve(dataDir.path)}.switching.json`;
}
