/**
 * Verifies the setting `global.standalone`, which states that the fleet has one region and no routers. Suppose that the
 * fleet gains routers and a second region while a worker is down. The worker returns with its outdated setting, and
 * would report every app of the second region as absent. A worker therefore asks its peers for routers before it trusts
 * the setting: after a start, and whenever its replica has been stale.
 */
import { isUpFor, type Rng } from "@patina/base";
import { type Agent, isLagMeasured, isSoleMember, type Peer } from "./replica-knowledge.ts";

/** How many peers one check asks. */
const PEERS_ASKED_MAX = 4;
/** How often the peers are asked again. A new router announces itself to only some workers, so the others must ask. */
const CHECK_EVERY_MS = 5000;

export class StandaloneDecision {
  readonly #agent: Agent;
  readonly #rng: Rng;
  #isConfirmed = false;
  /** Set once a peer has responded, and cleared whenever the replica is stale. */
  #recheckAtMs: number | undefined;
  /** While a check is in progress, the peers that were running when it began. */
  #peersAtCheck: readonly Peer[] | undefined;

  constructor(agent: Agent, rng: Rng) {
    this.#agent = agent;
    this.#rng = rng;
  }

  /** Whether the worker's list of routers can be trusted. The fleet is standalone if that list is still empty. */
  get isConfirmed(): boolean {
    return this.#isConfirmed;
  }

  /** Updates the decision, and returns the peers to ask for routers. If there are any, `finishCheck` must follow. */
  review(nowMs: number): readonly Peer[] {
    if (!this.#agent.replica.may("count-as-current")) {
      // Routers may have been added while this worker was out of touch, so earlier responses no longer count.
      this.#recheckAtMs = undefined;
      this.#isConfirmed = false;
      return [];
    }
    if (this.#peersAtCheck !== undefined || nowMs < (this.#recheckAtMs ?? -Infinity)) return [];

    const running = this.#agent.members().filter(({ state }) => isUpFor("presence", state));
    // Members that merely seem stopped still count, because they may be running behind a network partition.
    if (this.#recheckAtMs === undefined) this.#isConfirmed = running.length === 0 && isSoleMember(this.#agent);
    if (running.length > 0) this.#peersAtCheck = running;
    return this.#rng.shuffle(running).slice(0, PEERS_ASKED_MAX);
  }

  finishCheck(hasAnyResponded: boolean, nowMs: number): void {
    const peers = this.#peersAtCheck ?? [];
    this.#peersAtCheck = undefined;
    if (!hasAnyResponded || !this.#agent.replica.may("count-as-current")) return;
    // A worker that has just caught up with one peer may not have noticed yet that it is cut off from the others.
    if (this.#recheckAtMs === undefined && !isLagMeasured(this.#agent, peers)) return;
    this.#recheckAtMs = nowMs + CHECK_EVERY_MS;
    this.#isConfirmed = true;
  }
}
