/**
 * Delays new runs of live queries (SQL subscriptions) while the database's write-ahead log is too long. SQLite can
 * restart the log only at a moment without readers. Overlapping runs might never leave such a moment, and the log would
 * then grow until the database rejected writes.
 */
import { statSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { systemNow } from "@patina/system";
import type { LiveQueriesConfig } from "../config.ts";

const POLL_EVERY_MS = 50;
/**
 * If a pause has not helped, some other reader is holding the log. Runs then continue for this multiple of the pause's
 * length, before they pause again.
 */
const WORK_PER_PAUSE = 4;
const NO_RECENT_PAUSE = -Infinity;

type Limits = Pick<LiveQueriesConfig, "walBytesMax" | "walPauseMs">;

export class WalPause {
  readonly #path: string;
  readonly #limits: Limits;
  /** When the current or last pause ends. */
  #pauseEndMs = NO_RECENT_PAUSE;

  constructor(databasePath: string, limits: Limits) {
    this.#path = `${databasePath}-wal`;
    this.#limits = limits;
  }

  /** Resolves when a run may begin. */
  async wait(): Promise<void> {
    const { walBytesMax, walPauseMs } = this.#limits;
    while ((statSync(this.#path, { throwIfNoEntry: false })?.size ?? 0) > walBytesMax) {
      const nowMs = systemNow().monotonicMs;
      // Start a new pause only if the last one ended long enough ago. Until then, runs proceed despite the long log.
      if (nowMs > this.#pauseEndMs + walPauseMs * WORK_PER_PAUSE) this.#pauseEndMs = nowMs + walPauseMs;
      if (nowMs > this.#pauseEndMs) return;
      await delay(POLL_EVERY_MS);
    }
    this.#pauseEndMs = NO_RECENT_PAUSE;
  }
}
