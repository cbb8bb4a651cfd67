/** Drives `StandaloneDecision` with the agent's events and clock, and sends the requests that it asks for. */
import { Rng } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import { everySeconds, newSeed, systemNow } from "@patina/system";
import { StandaloneDecision } from "./standalone-decision.ts";

export interface StandaloneCheckOptions {
  readonly agent: Pick<
    Daemon,
    "freshness" | "hasCaughtUpWith" | "replica" | "members" | "nodeId" | "onEvent" | "onStop" | "database"
  >;
  /** False once the worker knows a router, which ends the checks. */
  readonly isStandalone: () => boolean;
  /** Adds the routers that a peer knows to this worker's list. Returns false if the peer does not respond. */
  readonly learnFrom: (api: string) => Promise<boolean>;
  /**
   * Receives whether the worker's list of routers can be trusted, because the peers have been consulted. A peer may
   * have named a router, so the fleet is standalone only if `isStandalone` is still true as well.
   */
  readonly onResult: (isConfirmed: boolean) => void;
}

/** Starts the checks, which run until the agent stops. */
export function startStandaloneChecks({ agent, isStandalone, learnFrom, onResult }: StandaloneCheckOptions): void {
  const decision = new StandaloneDecision(agent, new Rng(newSeed()));
  const check = async (): Promise<void> => {
    if (!isStandalone()) return;
    const peers = decision.review(systemNow().monotonicMs);
    onResult(decision.isConfirmed);
    if (peers.length === 0) return;
    const responded = await Promise.all(peers.map(async ({ meta }) => learnFrom(meta.api)));
    decision.finishCheck(responded.includes(true), systemNow().monotonicMs);
    onResult(decision.isConfirmed);
  };
  agent.onEvent(({ kind }) => {
    if (kind === "synced" || kind === "freshness" || kind === "member") queueMicrotask(() => void check());
  });
  agent.onStop(everySeconds(1, () => void check()));
  void check();
}
