/**
 * Decides when an agent that started with an empty database has finished joining its cluster. Until then, the agent is
 * not ready, publishes nothing and takes no backups, because it would otherwise claim that its region has no apps.
 *
 * - An agent with other hosts as seeds waits until it has their data (`onSynced`).
 * - An agent whose only seed is itself founds a new cluster, and does not wait.
 * - That founder looks the same when it restarts with a replaced disk. It therefore waits after all if a peer has its
 *   earlier writes (`onHoldings`), or if the global index servers (routers) know its region (`clusterMayExist`).
 */
import { type Holdings, type NodeId, originNode } from "@patina/base";
import type { DatabasePort } from "./ports.js";

export type JoinState = Pick<Joining, "isWaiting">;
export const JOINED: JoinState = { isWaiting: false };

export class Joining {
  readonly #database: DatabasePort;
  /** The database was empty at startup, and has not yet caught up with the cluster. */
  #isNew: boolean;
  /** The seeds that may be other members. An agent creates a cluster alone only if there are none. */
  #seeds: readonly string[];
  /**
   * True while the routers know agents of this region that this database has no record of, so that the region seems to
   * exist already. The agent sets and clears this field from outside.
   */
  clusterMayExist = false;
  /** A peer holds writes of this node that the database lacks. See `onHoldings`. */
  #hasLostDisk = false;
  /** The time for hearing from every member is over, so `onSynced` settles for a majority. */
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
  noteWaited(): void {
    this.#hasWaited = true;
  }

  /**
   * Checks a peer's version vector for writes of this node that are missing here, which show that the node has lost its
   * disk. The first host of a cluster has no other seed, so this is how it learns that it must catch up.
   */
  onHoldings(peerHoldings: Holdings): void {
    if (!this.#isNew) return;
    // The vector has an entry for each database (origin) that has written. A node with a new disk has a new origin.
    const node = originNode(this.#database.origin);
    const localHoldings = this.#database.held;
    this.#hasLostDisk ||= [...peerHoldings.keys()].some(
      (origin) => originNode(origin) === node && localHoldings.get(origin) === undefined,
    );
    // A founder has no seeds, and so no timer that calls `noteWaited`. It accepts a majority from its first contact
    // with a peer, or else a single member could keep it waiting for ever.
    this.#hasWaited ||= this.#seeds.length === 0;
  }

  /**
   * Called when the agent has caught up with a peer. That alone is not enough, because two empty agents are equal from
   * the start. The replicated member table (`roster`) must also list every live member, which shows that the cluster's
   * data has arrived. After `noteWaited`, a majority is enough, because one member may be unable to send.
   */
  onSynced(liveMembers: () => readonly NodeId[]): void {
    if (!this.#isNew) return;
    const memberTable = new Set(this.#database.members.roster());
    const live = liveMembers();
    const listedCount = live.filter((node) => memberTable.has(node)).length;
    const listsAll = listedCount === live.length;
    const listsMajority = listedCount > live.length / 2;
    if (listsAll || (this.#hasWaited && listsMajority)) this.#isNew = false;
  }
}
