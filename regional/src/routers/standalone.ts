/**
 * Checks the operator's statement that a region has no routers. The statement is in each worker's own configuration, so it is out of
 * date on a worker that was down while the fleet gained routers. Such a worker would call every app of another region absent. It
 * therefore asks its peers first: after its start, and again whenever its copy has been stale.
 */
import { Rng } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import { everySeconds, newSeed, systemNow } from "@patina/system";

/** How many peers one check asks. */
const PEERS_ASKED_MAX = 4;
/** A confirmed statement is checked again this often, because a new router introduces itself to only some of the workers. */
const CHECK_EVERY_MS = 5000;

export interface StandaloneCheckOptions {
  readonly agent: Pick<Daemon, "freshness" | "hasSynced" | "members" | "onEvent" | "onStop">;
  /** False once the worker knows a router, which ends the checks. */
  readonly isStandalone: () => boolean;
  /** Learns the routers that a peer knows. Returns false if the peer does not answer. */
  readonly learnFrom: (api: string) => Promise<boolean>;
  readonly onResult: (isConfirmed: boolean) => void;
}

/** Runs until the agent stops. */
export function checkStandalone({ agent, isStandalone, learnFrom, onResult }: StandaloneCheckOptions): void {
  const rng = new Rng(newSeed());
  let nextCheckMs = -Infinity;
  let isAsking = false;
  const isCurrent = (): boolean => agent.hasSynced && agent.freshness.staleSinceMs === undefined;

  const check = async (): Promise<void> => {
    if (!isStandalone()) return;
    if (!isCurrent()) {
      nextCheckMs = -Infinity;
      return onResult(false);
    }
    if (isAsking || systemNow().monotonicMs < nextCheckMs) return;
    const peers = agent.members().filter(({ state }) => state === "alive" || state === "suspect");
    if (peers.length === 0) return onResult(true);
    isAsking = true;
    const asked = rng.shuffle(peers).slice(0, PEERS_ASKED_MAX);
    const answers = await Promise.all(asked.map(async ({ meta }) => learnFrom(meta.api)));
    isAsking = false;
    if (!answers.includes(true) || !isCurrent()) return;
    nextCheckMs = systemNow().monotonicMs + CHECK_EVERY_MS;
    onResult(true);
  };

  agent.onEvent(({ kind }) => {
    if (kind === "synced" || kind === "freshness") queueMicrotask(() => void check());
  });
  agent.onStop(everySeconds(1, () => void check()));
  void check();
}
