/**
 * Verifies the setting `global.standalone`, which states that the fleet has one region and no routers. Each worker has
 * the setting in its own configuration, so it is out of date on a worker that was down while the fleet gained routers.
 * Such a worker would report every app of another region as absent. A worker therefore asks its peers for routers
 * before it trusts the setting: after it starts, and again whenever its replica has been stale.
 */
import { isUpFor, Rng } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import { everySeconds, newSeed, systemNow } from "@patina/system";
import { isLagMeasured, isSoleMember, isUpToDate, type Peer } from "./replica-knowledge.js";

/** How many peers one check asks. */
const PEERS_ASKED_MAX = 4;
/** A confirmed setting is rechecked this often, because a new router introduces itself to only some of the workers. */
const CHECK_EVERY_MS = 5000;

export interface StandaloneCheckOptions {
  readonly agent: Pick<
    Daemon,
    "freshness" | "hasCaughtUpWith" | "hasSynced" | "members" | "nodeId" | "onEvent" | "onStop" | "database"
  >;
  /** False once the worker knows a router, which ends the checks. */
  readonly isStandalone: () => boolean;
  /** Learns the routers that a peer knows. Returns false if the peer does not answer. */
  readonly learnFrom: (api: string) => Promise<boolean>;
  /** Receives true once the peers have been consulted. If the worker still knows no router then, there is none. */
  readonly onResult: (isConfirmed: boolean) => void;
}

/** Runs until the agent stops. */
export function checkStandalone(options: StandaloneCheckOptions): void {
  const { agent } = options;
  const check = new StandaloneCheck(options);
  agent.onEvent(({ kind }) => {
    if (kind === "synced" || kind === "freshness" || kind === "member") queueMicrotask(() => void check.run());
  });
  agent.onStop(everySeconds(1, () => void check.run()));
  void check.run();
}

class StandaloneCheck {
  readonly #options: StandaloneCheckOptions;
  readonly #rng = new Rng(newSeed());
  /** Set once a peer has responded, and cleared whenever the replica is stale. */
  #confirmation: { readonly recheckAtMs: number } | undefined;
  #isAsking = false;

  constructor(options: StandaloneCheckOptions) {
    this.#options = options;
  }

  async run(): Promise<void> {
    const { agent, isStandalone, onResult } = this.#options;
    if (!isStandalone()) return;
    if (!isUpToDate(agent)) {
      // This worker has been out of touch, so earlier responses no longer count.
      this.#confirmation = undefined;
      return onResult(false);
    }
    if (!this.#isTimeToAsk()) return;

    const runningPeers = agent.members().filter(({ state }) => isUpFor("presence", state)); // Includes suspected ones.
    if (this.#confirmation === undefined) {
      // Until a peer has responded, the result is false, unless the region has no other member to ask. It is not
      // enough that all peers seem stopped, because they may be running behind a network partition.
      const isAloneInRegion = runningPeers.length === 0 && isSoleMember(agent);
      onResult(isAloneInRegion);
    }
    if (runningPeers.length > 0) await this.#askForRouters(runningPeers);
  }

  #isTimeToAsk(): boolean {
    if (this.#isAsking) return false;
    return this.#confirmation === undefined || systemNow().monotonicMs >= this.#confirmation.recheckAtMs;
  }

  async #askForRouters(peers: readonly Peer[]): Promise<void> {
    const { agent, learnFrom, onResult } = this.#options;
    this.#isAsking = true;
    const chosenPeers = this.#rng.shuffle(peers).slice(0, PEERS_ASKED_MAX);
    const responded = await Promise.all(chosenPeers.map(async ({ meta }) => learnFrom(meta.api)));
    this.#isAsking = false;
    if (!responded.includes(true)) return;
    if (!isUpToDate(agent)) return; // The replica became stale during the requests.

    // `isUpToDate` can be true too early: a region's first host has no seeds to wait for when it starts. The first
    // confirmation therefore also needs a real measurement of the replication lag. Without it, a later run tries again.
    const isFirstConfirmation = this.#confirmation === undefined;
    if (isFirstConfirmation && !isLagMeasured(agent, peers)) return;
    this.#confirmation = { recheckAtMs: systemNow().monotonicMs + CHECK_EVERY_MS };
    onResult(true);
  }
}
