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

/** Runs until the agent stops. */
export function checkStandalone({ agent, isStandalone, learnFrom, onResult }: StandaloneCheckOptions): void {
  const rng = new Rng(newSeed());
  let nextCheckMs = AS_SOON_AS_POSSIBLE;
  let isAsking = false;
  let hasPeerConfirmed = false;
  const isUpToDate = (): boolean => agent.hasSynced && agent.freshness.staleSinceMs === undefined;

  const check = async (): Promise<void> => {
    if (!isStandalone()) return;
    if (!isUpToDate()) {
      nextCheckMs = AS_SOON_AS_POSSIBLE;
      hasPeerConfirmed = false;
      return onResult(false);
    }
    if (isAsking || systemNow().monotonicMs < nextCheckMs) return;
    // These are the peers that may be running, including suspected ones.
    const peers = agent.members().filter(({ state }) => isUpFor("presence", state));
    if (!hasPeerConfirmed) {
      // Without a peer's confirmation, only a region's sole member may trust the setting. Peers that stopped before
      // this worker did may be running again behind a partition.
      onResult(peers.length === 0 && isSoleMember(agent));
    }
    if (peers.length === 0) return;
    isAsking = true;
    const chosenPeers = rng.shuffle(peers).slice(0, PEERS_ASKED_MAX);
    const responded = await Promise.all(chosenPeers.map(async ({ meta }) => learnFrom(meta.api)));
    isAsking = false;
    if (!responded.includes(true) || !isUpToDate()) return;
    // A peer has responded. The first confirmation must also wait until `isUpToDate` is reliable.
    const peerNodes = peers.map(({ nodeId }) => nodeId);
    if (!hasPeerConfirmed && !isLagMeasured(agent, peerNodes)) return;
    hasPeerConfirmed = true;
    nextCheckMs = systemNow().monotonicMs + CHECK_EVERY_MS;
    onResult(true);
  };

  agent.onEvent(({ kind }) => {
    if (kind === "synced" || kind === "freshness" || kind === "member") queueMicrotask(() => void check());
  });
  agent.onStop(everySeconds(1, () => void check()));
  void check();
}

/** The roster lists the region's members whether they are running or not. */
function isSoleMember(agent: StandaloneCheckOptions["agent"]): boolean {
  return agent.database.members.roster().every((node) => node === agent.nodeId);
}

/**
 * Whether this worker knows, for each other member, either that it has that member's writes or that they are late.
 *
 * Until then, `isUpToDate` can be wrong after a start. A region's first host has no seeds to wait for, so it counts as
 * synced at once, and its replica counts as stale only once a member is found to be late.
 */
function isLagMeasured(agent: StandaloneCheckOptions["agent"], running: readonly string[]): boolean {
  const stopped = new Set(agent.members().flatMap(({ nodeId, state }) => (state === "left" ? nodeId : [])));
  const membersNotRecordedAsGone = agent.database.members.voters();
  return [...membersNotRecordedAsGone, ...running]
    .filter((node) => node !== agent.nodeId && !stopped.has(node))
    .every((node) => agent.hasCaughtUpWith(node) || agent.freshness.late.has(node));
}
