/**
 * Implements read-your-writes for the `wait=` parameter of lookups. A client that has written through one agent can
 * pass the write's token to another agent of the region. That agent then delays its response, for a limited time, until
 * replication has delivered the write.
 */
import { AppError, holds, type OriginId, originNode } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import { systemNow } from "@patina/system";

/** Identifies a write. Clients build it from the response of `/v1/transactions`, as `<actor_id>:<version>`. */
export interface Token {
  readonly origin: OriginId;
  readonly version: number;
}

/** The most requests that may wait at once. Further requests are rejected with `too-many`. */
const WAITERS_MAX = 1024;
/** The longest wait, whatever the reader asks for. */
const WAIT_MS_MAX = 30_000;
/** Frequent polling is fine, because a write normally arrives within milliseconds, and each check is one map lookup. */
const POLL_EVERY_MS = 4;

export class WriteWaiter {
  readonly #daemon: Daemon;
  #waiters = 0;

  constructor(daemon: Daemon) {
    this.#daemon = daemon;
  }

  /**
   * Returns true once this agent has the write, and false at once for a write of another region. Throws `not-ready`
   * after the deadline, and `too-many`.
   */
  async waitForWrite({ origin, version }: Token, withinMs: number): Promise<boolean> {
    if (!this.#isOurs(origin)) return false;
    if (this.#waiters >= WAITERS_MAX) {
      throw new AppError("too-many", `${WAITERS_MAX} readers are waiting`, { hint: "Ask another agent." });
    }
    const deadlineMs = systemNow().monotonicMs + Math.min(withinMs, WAIT_MS_MAX);
    this.#waiters++;
    try {
      while (!holds(this.#daemon.database.held.get(origin), version)) {
        if (systemNow().monotonicMs >= deadlineMs) throw notYet(origin, version);
        await new Promise((resolve) => setTimeout(resolve, POLL_EVERY_MS));
      }
    } finally {
      this.#waiters--;
    }
    return true;
  }

  /**
   * Whether the write's origin is in this region. If none of its writes has arrived yet,
   * its node may still be a known member.
   */
  #isOurs(origin: OriginId): boolean {
    const { database, nodeId } = this.#daemon;
    if (database.held.get(origin) !== undefined) return true;
    const node = originNode(origin);
    return node === nodeId || this.#daemon.members().some((member) => member.nodeId === node);
  }
}

/** Throws `bad-request` for an invalid token. */
export function parseToken(text: string): Token {
  const [, origin, version] = /^([0-9a-f]{48}):(\d{1,15})$/.exec(text) ?? [];
  if (origin !== undefined) return { origin, version: Number(version) };
  throw new AppError("bad-request", `wait=${text} is not a version`, {
    hint: "Use ?wait=ACTOR_ID:VERSION with the values that /v1/transactions returned.",
  });
}

function notYet(origin: OriginId, version: number): AppError {
  return new AppError("not-ready", `version ${version} of ${origin} has not arrived here yet`, {
    hint: "Try again, or ask another agent of the region.",
  });
}
