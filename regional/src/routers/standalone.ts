/**
 * Verifies the setting `global.standalone`, which states that the fleet has one region and no routers. Each worker has
 * the setting in its own configuration, so it is out of date on a worker that was down while the fleet gained routers.
 * Such a worker would report every app of another region as absent. A worker therefore asks its peers for routers
 * before it trusts the setting: after it starts, and again whenever its replica has been stale.
 */
import { isUpFor, Rng } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import { everySeconds, newSeed, systemNow } from "@patina/system";

/** How many peers one check asks. */
const PEERS_ASKED_MAX = 4;
/** A confirmed setting is rechecked this often, because a new router introduces itself to only some of the workers. */
const CHECK_EVERY_MS = 5000;
const AS_SOON_AS_POSSIBLE = -Infinity;

export interface StandaloneCheckOptions {
  readonly agent: Pick<
    Daemon,
    "freshness" | "hasCaughtUpWith" | "hasSynced" | "members" | "nodeId" | "onEvent" | "onStop" | "database"
  >;
  /** False once the worker knows a router, which ends the checks. */
  readonly isStandalone: () => boolean;
  /** Learns the routers that a peer knows. Returns false if the peer does not answer. */
  readonly learnFrom: (api: string) => Promise<boolean>;
  /** Receives whether the checks have passed. The caller trusts the setting only if it still knows no router. */
  readonly onResult: (isConfirmed: boolean) => void;
}

type Agent = StandaloneCheckOptions["agent"];
type Peer = ReturnType<Agent["members"]>[number];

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
  #nextCheckMs = AS_SOON_AS_POSSIBLE;
  #isAsking = false;
  #hasPeerConfirmed = false;

  constructor(options: StandaloneCheckOptions) {
    this.#options = options;
  }

  async run(): Promise<void> {
    const { agent, isStandalone, onResult } = this.#options;
    if (!isStandalone()) return;
    if (!isUpToDate(agent)) return this.#withdrawConfirmation();
    if (this.#isAsking || systemNow().monotonicMs < this.#nextCheckMs) return;
    // These are the peers that may be running, including suspected ones.
    const peers = agent.members().filter(({ state }) => isUpFor("presence", state));
    if (peers.length === 0) return this.#decideWithoutPeers();
    if (!this.#hasPeerConfirmed) onResult(false); // Distrust the setting until a peer has responded.
    await this.#askForRouters(peers);
  }

  /** Only a region's sole member needs no confirmation. Stopped peers may be running again behind a partition. */
  #decideWithoutPeers(): void {
    const { agent, onResult } = this.#options;
    if (this.#hasPeerConfirmed) return;
    onResult(isSoleMember(agent));
  }

  async #askForRouters(peers: readonly Peer[]): Promise<void> {
    const { agent, learnFrom } = this.#options;
    this.#isAsking = true;
    const chosenPeers = this.#rng.shuffle(peers).slice(0, PEERS_ASKED_MAX);
    const responded = await Promise.all(chosenPeers.map(async ({ meta }) => learnFrom(meta.api)));
    this.#isAsking = false;
    if (!responded.includes(true) || !isUpToDate(agent)) return;
    // A region's first host has no seeds to wait for, so it seems up to date as soon as it starts. The first
    // confirmation therefore waits until the replication lag has really been measured.
    if (this.#hasPeerConfirmed || isLagMeasured(agent, peers)) this.#confirm();
  }

  #confirm(): void {
    this.#hasPeerConfirmed = true;
    this.#nextCheckMs = systemNow().monotonicMs + CHECK_EVERY_MS;
    this.#options.onResult(true);
  }

  #withdrawConfirmation(): void {
    this.#hasPeerConfirmed = false;
    this.#nextCheckMs = AS_SOON_AS_POSSIBLE;
    this.#options.onResult(false);
  }
}

function isUpToDate(agent: Agent): boolean {
  return agent.hasSynced && agent.freshness.staleSinceMs === undefined;
}

/** The roster lists the region's members whether they are running or not. */
function isSoleMember(agent: Agent): boolean {
  return agent.database.members.roster().every((node) => node === agent.nodeId);
}

/** Whether this worker knows, for each other member, either that it has that member's writes or that they are late. */
function isLagMeasured(agent: Agent, peers: readonly Peer[]): boolean {
  const stopped = new Set(agent.members().flatMap(({ nodeId, state }) => (state === "left" ? nodeId : [])));
  // A member counts if the database has not recorded it as gone, or if gossip shows it as running.
  const members = [...agent.database.members.voters(), ...peers.map(({ nodeId }) => nodeId)];
  const membersToMeasure = members.filter((node) => node !== agent.nodeId && !stopped.has(node));
  return membersToMeasure.every((node) => agent.hasCaughtUpWith(node) || agent.freshness.late.has(node));
}
