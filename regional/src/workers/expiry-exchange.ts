/**
 * Lets a lease expire even if its agent cannot write that to the database, for example on a full disk. Such an agent
 * reports its expired leases to its peers in a bit mask instead. `OwnRegistrars` calls this class every second.
 */
import { type RegistrarLeases, UnwrittenLapses } from "@patina/endpoints";
import type { HostAgent } from "../machines/host-agent.js";

export class ExpiryExchange {
  readonly #daemon: HostAgent;
  readonly #unwrittenExpiries = new UnwrittenLapses();

  constructor(daemon: HostAgent) {
    this.#daemon = daemon;
  }

  /**
   * Publishes this agent's report, and reads those of its peers. Returns, by node, the leases that count as expired.
   * None does if most running nodes report one, because the whole region would lose its healthy machines.
   */
  exchange(ownReport: ReturnType<RegistrarLeases["unwritten"]>): ReadonlyMap<string, readonly string[]> {
    const { lapses: sharedReports, nodeId } = this.#daemon;
    sharedReports.own = ownReport;
    const { heard: peerMasks, asked: askedPeers } = sharedReports;
    const masksByNode = new Map(peerMasks);
    const ownMask = ownReport.leases;
    if (ownMask !== 0) masksByNode.set(nodeId, ownMask);
    const runningNodes = new Set([...askedPeers, nodeId]);
    return this.#unwrittenExpiries.tick(masksByNode, runningNodes);
  }
}
