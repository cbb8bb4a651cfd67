/** The list that one client holds, and when each machine left it. */
import { setTimeout as delay } from "node:timers/promises";
import { messageOf } from "@patina/base";
import { type Access, type ReadList, type Source, SOURCES } from "./sources.ts";

/** The pause between two reads of a list, and so the resolution of the times. */
const EVERY_MS = 50;

export class FollowedList {
  readonly source: Source;
  /** Sorted. After a failed read or an empty answer, a client keeps the list that it has. */
  ips: readonly string[] = [];
  readonly #hostName: string;
  readonly #removedMs = new Map<string, number>();
  #failure: string | undefined;

  constructor(source: Source, access: Access) {
    this.source = source;
    this.#hostName = access.host.name;
    void this.#follow(SOURCES[source](access), access.over);
  }

  /** By `performance.now`, when the address last left the list. Infinite while it is listed. */
  avoidsSinceMs(ip: string): number {
    return this.ips.includes(ip) ? Infinity : (this.#removedMs.get(ip) ?? -Infinity);
  }

  describe(): string {
    const failure = this.#failure === undefined ? "" : `, and its last read failed: ${this.#failure}`;
    return `${this.source} at ${this.#hostName} lists [${this.ips.join(" ")}]${failure}`;
  }

  async #follow(read: ReadList, over: AbortSignal): Promise<void> {
    while (!over.aborted) {
      try {
        this.#take(await read());
        this.#failure = undefined;
      } catch (thrown) {
        this.#failure = messageOf(thrown);
      }
      await delay(EVERY_MS);
    }
  }

  #take(ips: readonly string[]): void {
    if (ips.length === 0) return;
    for (const ip of this.ips) if (!ips.includes(ip)) this.#removedMs.set(ip, performance.now());
    this.ips = ips.toSorted();
  }
}
