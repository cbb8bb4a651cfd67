/**
 * Exchanges unwritten lease expiries with this agent's peers. A registrar, the process that health-checks a worker's
 * machines, holds a lease at its agent. If the registrar dies, the agent writes the lease's expiry to the database,
 * which makes the machines unhealthy. An agent with a full disk cannot write, so it reports the expiry directly.
 */
import { UnwrittenLapses } from "@patina/endpoints";
import type { HostAgent } from "../machines/host-agent.js";

interface UnwrittenExpiries {
  /** A bit mask with one bit for each kind of registrar. For example, 1 means that the lease `docker` has expired. */
  readonly leases: number;
  /** Whether more expiries may follow, because the agent has restarted and a registrar still has time to reconnect. */
  readonly isPartial: boolean;
}

export class ExpiryExchange {
  readonly #daemon: HostAgent;
  /**
   * Decodes the bit masks into lease names. If most running nodes report an expiry, the filter ignores all reports,
   * because the whole region would otherwise lose its healthy machines.
   */
  readonly #reportFilter = new UnwrittenLapses();

  constructor(daemon: HostAgent) {
    this.#daemon = daemon;
  }

  /** Sends this agent's report, and returns each node's leases that count as expired. Call it every second. */
  exchange(ownReport: UnwrittenExpiries): ReadonlyMap<string, readonly string[]> {
    // The replication layer sends `mailbox.own` to the peers. `asked` lists the peers that it polls directly, and
    // `heard` has the bit mask of each peer that has reported an expiry.
    const { lapses: mailbox, nodeId } = this.#daemon;
    mailbox.own = ownReport;
    const { heard: peerMasks, asked: runningDirectPeers } = mailbox;

    const masksByNode = new Map(peerMasks);
    if (ownReport.leases !== 0) masksByNode.set(nodeId, ownReport.leases);
    const runningNodes = new Set([...runningDirectPeers, nodeId]);
    return this.#reportFilter.tick(masksByNode, runningNodes);
  }
}
