/**
 * Remembers which agents have joined or left this agent's member list lately. If an agent that is not a live member
 * sends heartbeats for the region, the network may be partitioned. This list prevents a false alarm when that agent
 * was a member a moment ago, and has merely restarted or stopped.
 */
export class RecentMembers {
  readonly #rememberedMs: number;
  /** When each agent last joined or left, by its URL. */
  readonly #changedAtMs = new Map<string, number>();

  constructor(rememberedMs: number) {
    this.#rememberedMs = rememberedMs;
  }

  add(url: string, nowMs: number): void {
    for (const known of this.#changedAtMs.keys()) if (!this.has(known, nowMs)) this.#changedAtMs.delete(known);
    this.#changedAtMs.set(url, nowMs);
  }

  has(url: string, nowMs: number): boolean {
    const changedAtMs = this.#changedAtMs.get(url);
    return changedAtMs !== undefined && nowMs - changedAtMs < this.#rememberedMs;
  }
}
