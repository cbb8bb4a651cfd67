/** A small app that no fault concerns. It changes all the time, so every delay that a fault causes for other apps shows in its lists. */
import { setTimeout as delay } from "node:timers/promises";
import type { Machine, Machines } from "../fleet/machines.ts";
import { succeeds } from "../until.ts";

const PREFIX = "bystander";
const REPLACE_EVERY_MS = 1000;

/** A second observer's bystander gets an app of its own. */
export function newBystanderApp(machines: Machines): string {
  const taken = new Set(machines.lives().flatMap(({ machine: { app } }) => (isBystander(app) ? app : [])));
  return taken.size === 0 ? PREFIX : `${PREFIX}-${taken.size + 1}`;
}

export function isBystander(app: string): boolean {
  return app.startsWith(PREFIX);
}

/** Replaces a second machine beside the steady one, again and again. The result ends that. */
export function changeBystander(machines: Machines, steady: Machine): () => Promise<void> {
  const over = new AbortController();
  const hasRow = (): Machine[] =>
    machines
      .lives(steady.app)
      .flatMap(({ machine, deletedMs }) => (deletedMs === undefined && machine !== steady ? machine : []));
  const replace = async (): Promise<void> => {
    while (!over.signal.aborted) {
      // The successor comes first, so a list that stands still at any moment has a machine that will end.
      const former = hasRow();
      const starting = succeeds(machines.spread(steady.app, 1, [steady.worker]));
      await Promise.race([starting, delay(REPLACE_EVERY_MS)]);
      // A write that fails or hangs leaves an ended machine in the lists, which counts as lateness.
      await Promise.all([starting, succeeds(machines.stop(former))]);
      await delay(REPLACE_EVERY_MS);
    }
  };
  const replacing = replace();
  return async () => {
    over.abort();
    await replacing;
  };
}
