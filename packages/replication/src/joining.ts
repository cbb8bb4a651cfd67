/**
 * Decides when an agent that started with an empty database has finished joining its cluster. The agent must wait until
 * then, or it would claim that its region has no apps.
 *
 * - An agent with other hosts as seeds waits until it has their data (`finishIfMembersListed`).
 * - An agent without such seeds is a "founder". It normally creates a new cluster, without waiting.
 * - A founder that restarts with a replaced disk is empty again, but its cluster exists. A founder therefore does wait
 *   if a peer has the founder's earlier writes (`onHoldings`), or if `clusterMayExist` is set.
 */
import { type Holdings, type NodeId, originNode } from "@patina/base";
import type { DatabasePort } from "./ports.ts";

export type JoinState = Pick<Joining, "isWaiting">;
export const JOINED: JoinState = { isWaiting: false };

export class Joining {
  readonly #database: DatabasePort;
  /** The database was empty at startup, and has not yet caught up with the cluster. */
  #isNew: boolean;
  /** The configured seeds, except those that are known to be this agent's own address. */
  #seeds: readonly string[];
  /** Set by the agent while the global index lists agents in this region that this database does not know. */
  clusterMayExist = false;
  /** Whether a peer has writes that this node made with an earlier disk. */
  #hasLostDisk = false;
  /** Whether `finishIfMembersListed` accepts a majority instead of all members. */
  #hasWaited = false;

  constructor(database: DatabasePort, isNew: boolean, seeds: readonly string[]) {
    this.#database = database;
    this.#isNew = isNew;
    this.#seeds = seeds;
  }

  get isWaiting(): boolean {
    if (this.clusterMayExist) return true;
    const isFoundingCluster = this.#seeds.length === 0 && !this.#hasLostDisk;
    return this.#isNew && !isFoundingCluster;
  }

  /** Removes a seed that has turned out to be this agent's own address. */
  noteOwnSeed(ownSeed: string): void {
    this.#seeds = this.#seeds.filter((seed) => seed !== ownSeed);
  }

  /** Called by a timer once the agent has waited long enough for its peers. */
  acceptMajorityFromNow(): void {
    this.#hasWaited = true;
  }

  /** Handles a peer's version vector, which may show that this node has lost its disk. */
  onHoldings(peerHoldings: Holdings): void {
    if (!this.#isNew) return;
    // The vector has an entry for each database (origin) that has written, and a new disk gets a new origin. An unknown
    // origin that belongs to this node must therefore be an earlier disk.
    const node = originNode(this.#database.origin);
    const localHoldings = this.#database.held;
    this.#hasLostDisk ||= [...peerHoldings.keys()].some(
      (origin) => originNode(origin) === node && localHoldings.get(origin) === undefined,
    );
    // A founder has no timer that calls `acceptMajorityFromNow`, so a single faulty member could keep it waiting for
    // ever. A founder therefore accepts a majority from its first contact with a peer.
    this.#hasWaited ||= this.#seeds.length === 0;
  }

  /**
   * Finishes joining if the cluster's data has arrived. Call it whenever the agent has caught up with a peer.
   *
   * Catching up proves nothing by itself, because the peer may be empty too. The replicated member table must also list
   * every live member. After `acceptMajorityFromNow`, a majority is enough, because some member may be unable to send
   * its row.
   */
  finishIfMembersListed(liveMembers: () => readonly NodeId[]): void {
    if (!this.#isNew) return;
    const memberTable = new Set(this.#database.members.roster());
    const live = liveMembers();
    const listedCount = live.filter((node) => memberTable.has(node)).length;
    const listsAll = listedCount === live.length;
    const listsMajority = listedCount > live.length / 2;
    if (listsAll || (this.#hasWaited && listsMajority)) this.#isNew = false;
  }
}
