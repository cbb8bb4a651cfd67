/** Hears which deletions peers have forgotten, and decides which copy is outdated. */
import { type Forgetting, gaplessHead, type Heads, type Hlc, type HoldingLookup, type NodeId } from "@patina/base";
import type { Frame } from "@patina/gossip";
import type { StorePort } from "../ports.js";

/** Earlier releases do not say which versions are settled, and the first names no horizon. */
export type Announced = Pick<Forgetting, "heads"> & Partial<Forgetting>;

/**
 * A copy is outdated if it lacks a deletion that another copy has forgotten. No version can tell it of that deletion any
 * more, so it may have a deleted row.
 */
export function isOutdated(holdings: HoldingLookup, forgottenThere: Heads, forgottenElsewhere: Heads): boolean {
  for (const [origin, version] of forgottenElsewhere) {
    if (Math.max(gaplessHead(holdings.get(origin)), forgottenThere.get(origin) ?? 0) < version) return true;
  }
  return false;
}

/** What each peer has announced for the answer that it is sending. */
export class Announcements {
  readonly #store: StorePort;
  readonly #horizons = new Map<NodeId, Hlc>();
  readonly #announced = new Map<NodeId, Announced>();
  readonly #outdating = new Set<NodeId>();

  constructor(store: StorePort) {
    this.#store = store;
  }

  /** Throws `store-failed`. */
  onFrame(from: NodeId, frame: Extract<Frame, { kind: "horizon" | "forgotten" | "settled" }>): void {
    if (frame.kind === "horizon") return void this.#horizons.set(from, frame.stamp);
    const { heads } = frame;
    const [horizon, before] = [this.#horizons.get(from), this.#announced.get(from)];
    if (frame.kind === "settled") return void (before && this.#announced.set(from, { ...before, settled: heads }));
    this.#announced.set(from, horizon === undefined ? { heads } : { heads, horizon });
    if (isOutdated(this.#store.held, this.#store.deletions.forgotten(), heads)) this.#outdating.add(from);
  }

  /** Whether the peer's present answer leaves out deletions that are missing here. Its versions must not count as held. */
  outdates(peer: NodeId): boolean {
    return this.#outdating.has(peer);
  }

  /** Ends the peer's answer. */
  take(peer: NodeId): Announced | undefined {
    const announced = this.#announced.get(peer);
    for (const each of [this.#horizons, this.#announced, this.#outdating]) each.delete(peer);
    return announced;
  }
}
