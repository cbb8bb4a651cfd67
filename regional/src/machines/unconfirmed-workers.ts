/**
 * A worker can be running while this agent lacks its latest writes: they are late, the worker has just returned, or its
 * connection is flapping. Its rows may then list machines that have already stopped. Such a worker is "unconfirmed",
 * and endpoint lists prefer the machines of other workers.
 */
import { UnconfirmedWorkerDetector, type Peer, type Unconfirmed } from "@patina/endpoints";
import type { HostAgent } from "./host-agent.js";
import type { MachineAvailability } from "./machine-availability.js";

type Inputs = Pick<
  HostAgent,
  "freshness" | "hasCaughtUpWith" | "replica" | "lapses" | "log" | "members" | "nodeId" | "now" | "database"
>;

export class UnconfirmedWorkers {
  readonly #daemon: Inputs;
  readonly #availability: MachineAvailability;
  readonly #confirmation = new UnconfirmedWorkerDetector();

  constructor(daemon: Inputs, availability: MachineAvailability) {
    this.#daemon = daemon;
    this.#availability = availability;
  }

  /** Re-evaluates all workers. Call it every second, and whenever a worker goes down, returns or catches up. */
  refresh(): void {
    const { freshness, database, replica, log } = this.#daemon;
    const names = database.workers.all();
    const peers = this.#daemon.members().flatMap(({ nodeId, state, boot }): Peer[] => {
      const worker = nodeId === this.#daemon.nodeId ? undefined : names.get(nodeId);
      return worker === undefined ? [] : [{ node: nodeId, worker, state, boot, isLate: freshness.late.has(nodeId) }];
    });
    const ownState = {
      worker: database.owners.self.worker,
      isCurrent: replica.may("count-as-current"),
      isCutOff: replica.is("minority"),
      hasCaughtUpWith: (node: string, untilMs: number) => this.#daemon.hasCaughtUpWith(node, untilMs),
      awaitsLeasesOf: (node: string) => this.#awaitsLeasesOf(node),
    };
    const nowMs = this.#daemon.now().monotonicMs;
    const unconfirmed = this.#confirmation.evaluate(peers, ownState, nowMs);
    this.#availability.setUnknownLeases(this.#confirmation.withUnknownLeases(peers, nowMs));
    if (this.#availability.noteUnconfirmed(unconfirmed))
      log.info({ unconfirmed: Object.fromEntries<Unconfirmed>(unconfirmed) }, "the unconfirmed workers have changed");
  }

  /** A starting agent's reports are partial until each of its leases is either renewed or written as expired. */
  #awaitsLeasesOf(node: string): boolean {
    const { lapses } = this.#daemon;
    if (!lapses.asked.has(node)) return false; // In a large region, most members never report to this agent.
    const completeSinceMs = lapses.completeSinceMs(node);
    return completeSinceMs === undefined || !this.#daemon.hasCaughtUpWith(node, completeSinceMs);
  }
}
