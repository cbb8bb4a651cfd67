/**
 * Holds back whole runs while the database's write-ahead log is too long. The log can start over only at a moment without readers.
 * Overlapping runs may never leave one, and the store would refuse writes in the end.
 */
import { statSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { systemNow } from "@patina/system";
import type { LiveQueriesConfig } from "../config.js";

const LOOK_EVERY_MS = 50;
/** If a pause has not helped, another reader holds the log. Runs then go on for this many times the pause. */
const WORK_PER_PAUSE = 4;

type Limits = Pick<LiveQueriesConfig, "walBytesMax" | "walPauseMs">;

export class WalPause {
  readonly #path: string;
  readonly #limits: Limits;
  #untilMs = -Infinity;

  constructor(databasePath: string, limits: Limits) {
    this.#path = `${databasePath}-wal`;
    this.#limits = limits;
  }

  /** Resolves when a run may begin. */
  async over(): Promise<void> {
    const { walBytesMax, walPauseMs } = this.#limits;
    while ((statSync(this.#path, { throwIfNoEntry: false })?.size ?? 0) > walBytesMax) {
      const nowMs = systemNow().monotonicMs;
      if (nowMs > this.#untilMs + walPauseMs * WORK_PER_PAUSE) this.#untilMs = nowMs + walPauseMs;
      if (nowMs > this.#untilMs) return;
      await delay(LOOK_EVERY_MS);
    }
    this.#untilMs = -Infinity;
  }
}
