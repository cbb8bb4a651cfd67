/**
 * Tells an agent that is switching to restored data from one that has stopped. Both close their connections, but only
 * the first keeps its port open, so that a new connection waits instead of being refused.
 */
import type { MirrorEntry } from "./mirror.ts";

export class Interruption {
  #current: { readonly api: string; readonly sinceMs: number } | undefined;

  /** Call it when the connection to a working primary is closed. */
  begin(api: string, nowMs: number): void {
    this.#current = { api, sinceMs: nowMs };
  }

  /** Call it when any other connection is closed or refused. Returns true if that shows that the agent has stopped. */
  endIfAt(api: string): boolean {
    if (this.#current?.api !== api) return false;
    this.#current = undefined;
    return true;
  }

  /** When the app's changes were interrupted, or -Infinity if they are arriving again, or are not expected to. */
  sinceMsFor(entry: Readonly<MirrorEntry<unknown>> | undefined, isOutage: boolean): number {
    const isArriving = !isOutage && entry?.part !== undefined && entry.staleSinceMs === undefined;
    return isArriving ? -Infinity : (this.#current?.sinceMs ?? -Infinity);
  }
}
