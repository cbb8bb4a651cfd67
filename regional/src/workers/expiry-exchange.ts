/**
 * A registrar, the process that health-checks a worker's machines, holds a lease at its agent. If the registrar dies,
 * the agent writes the lease's expiry to the database. An agent with a full disk cannot do that, so agents also tell
 * each other directly about the expiries that they have not written.
 */
import { UnwrittenLapses } from "@patina/endpoints";
import type { HostAgent } from "../machines/host-agent.js";

interface UnwrittenExpiries {
  /** A bit mask with one bit for each kind of registrar. For example, 1 means that the lease `docker` has expired. */
  readonly leases: number;
  /** More expiries may follow, because a registrar still has time to reconnect to its restarted agent. */
  readonly isPartial: boolean;
}

export class ExpiryExchange {
  readonly #daemon: HostAgent;
  /** Decodes the masks. It ignores them if most nodes send one, as the whole region would lose its healthy machines. */
  readonly #reportFilter = new UnwrittenLapses();

  constructor(daemon: HostAgent) {
    this.#daemon = daemon;
  }

  /** Call it every second. Returns, for each node, the names of the leases that count as expired. */
  exchange(ownReport: UnwrittenExpiries): ReadonlyMap<string, readonly string[]> {
    // Replication sends `mailbox.own` to the peers, and fills in the other fields.
    const { lapses: mailbox, nodeId } = this.#daemon;
    mailbox.own = ownReport;
    const { heard: peerMasks, asked: runningDirectPeers } = mailbox;

    const masksByNode = new Map(peerMasks);
    if (ownReport.leases !== 0) masksByNode.set(nodeId, ownReport.leases);
    const runningNodes = new Set([...runningDirectPeers, nodeId]);
    return this.#reportFilter.tick(masksByNode, runningNodes);
  }
}
