/**
 * Waits until an app's changes have arrived from a region. The region pushes them over a connection (`link`) into a
 * cache (`link.mirror`), and its response to a ping confirms up to which time it has pushed everything.
 */
import type { Clock } from "../clock.ts";
import type { RegionLink } from "../sources/region-state.ts";

/** The pause between pings. */
const ASK_AGAIN_MS = 5;

/** Calls `done` once the changes made before this call have arrived, or after `withinMs`. */
export function waitForChanges(link: RegionLink, app: string, clock: Clock, withinMs: number, done: () => void): void {
  const startMs = clock.monotonicMs();
  const check = (): void => {
    if (confirmedUpToMs(link, app) > startMs || clock.monotonicMs() - startMs >= withinMs) done();
    else clock.after(ASK_AGAIN_MS, () => link.fetchOrPing(undefined, check)); // A request for no app serves as a ping.
  };
  check();
}

/** A cached app may be behind the rest. For any other app, the time of the whole cache applies. */
function confirmedUpToMs({ mirror }: RegionLink, app: string): number {
  const entry = mirror.get(app);
  return entry === undefined ? mirror.currentAtMs : mirror.currentAtOf(entry);
}
