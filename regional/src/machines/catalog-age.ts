/** Decides when a stream of `/v1/catalog` states its age, which is the most by which any of its apps can be out of date. */
import type { ReplicaState } from "@patina/base";
import type { AppReply, RegionPart } from "@patina/view";

/** The shortest pause between two reports of an age above 0. */
const REPEAT_AFTER_MS = 1000;

export class CatalogAge {
  readonly #replica: Pick<ReplicaState, "staleSinceMs">;
  /** For each app that was sent with an age of its own, the time up to which it has all changes. */
  readonly #completeUntilMs = new Map<string, number>();
  /** When the client was last told an age above 0. Undefined while the client takes the stream for current. */
  #reportedAtMs: number | undefined;

  constructor(replica: Pick<ReplicaState, "staleSinceMs">) {
    this.#replica = replica;
  }

  /** Call it for each app that the stream sends. */
  note({ app, part }: AppReply<RegionPart>, nowMs: number): void {
    if (part?.age_ms === undefined) this.#completeUntilMs.delete(app);
    else this.#completeUntilMs.set(app, nowMs - part.age_ms);
  }

  /** Returns the age to send now, if any. An age of 0 is sent only once, when the stream becomes current again. */
  takeDue(nowMs: number): number | undefined {
    const { staleSinceMs } = this.#replica;
    const reportedAtMs = this.#reportedAtMs;
    if (staleSinceMs === undefined && this.#completeUntilMs.size === 0) {
      this.#reportedAtMs = undefined;
      return reportedAtMs === undefined ? undefined : 0;
    }
    if (reportedAtMs !== undefined && nowMs - reportedAtMs < REPEAT_AFTER_MS) return undefined;
    this.#reportedAtMs = nowMs;
    let oldestMs = staleSinceMs ?? nowMs;
    for (const atMs of this.#completeUntilMs.values()) oldestMs = Math.min(oldestMs, atMs);
    return Math.max(1, Math.ceil(nowMs - oldestMs));
  }
}
