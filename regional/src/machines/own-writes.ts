/** Remembers when this agent last wrote each machine. Behind a cut, no other agent can tell a router about those writes. */
import type { Daemon } from "@patina/daemon";
import { monotonicMs } from "@patina/system";
import { LRUCache } from "lru-cache";

/** The machines that were written last. Of others, a stale worker takes the region's word. */
const MACHINES_MAX = 10_000;

export class OwnWrites {
  readonly #daemon: Pick<Daemon, "freshness" | "store">;
  readonly #writtenMs = new LRUCache<string, number>({ maxSize: MACHINES_MAX, sizeCalculation: () => 1 });
  readonly #startMs = monotonicMs();

  constructor(daemon: Pick<Daemon, "freshness" | "onEvent" | "store">) {
    this.#daemon = daemon;
    daemon.onEvent((event) => {
      if (event.kind !== "changed" || event.source !== "local") return;
      const nowMs = monotonicMs();
      for (const { app, appBefore, key } of event.rows) {
        if (app !== undefined) this.#writtenMs.set(keyOf(app, String(key[0])), nowMs);
        if (appBefore !== undefined && appBefore !== app) this.#writtenMs.set(keyOf(appBefore, String(key[0])), nowMs);
      }
    });
  }

  /** See `OwnRegion.hasWritten`. An agent without a disk still sends what it has, and its last writes may have been replaced since. */
  has(app: string, id: string): boolean {
    const { freshness, store } = this.#daemon;
    const { staleSinceMs } = freshness;
    if (staleSinceMs === undefined || store.refusesWrites) return false;
    const atMs = this.#writtenMs.peek(keyOf(app, id));
    // After a restart behind the cut, only the disk knows.
    return atMs === undefined
      ? staleSinceMs <= this.#startMs && store.workerRows.wasWrittenAlone(id)
      : atMs >= staleSinceMs;
  }
}

function keyOf(app: string, id: string): string {
  return `${app}\0${id}`;
}
