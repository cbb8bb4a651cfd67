/**
 * A worker is "unconfirmed" if it has just stopped responding, or if this agent may lack its latest writes: they are
 * late, the worker has just returned, or its connection is flapping. Its rows may then list machines that have already
 * stopped, so endpoint lists prefer the machines of other workers.
 */
import { UnconfirmedWorkerDetector, type Peer, type Unconfirmed } from "@patina/endpoints";
import type { HostAgent } from "./host-agent.ts";
import type { MachineAvailability } from "./machine-availability.ts";
import type { WorkerLiveness } from "./worker-liveness.ts";

type Inputs = Pick<
  HostAgent,
  "freshness" | "hasCaughtUpWith" | "replica" | "lapses" | "log" | "members" | "nodeId" | "now" | "onEvent" | "database"
>;

export class UnconfirmedWorkers {
  readonly #daemon: Inputs;
  readonly #liveness: WorkerLiveness;
  readonly #availability: MachineAvailability;
  readonly #confirmation = new UnconfirmedWorkerDetector();
  /** For each suspected member whose silence a second member has confirmed, when that first happened. */
  readonly #silentSinceMs = new Map<string, number>();

  constructor(daemon: Inputs, liveness: WorkerLiveness, availability: MachineAvailability) {
    this.#daemon = daemon;
    this.#liveness = liveness;
    this.#availability = availability;
    daemon.onEvent((event) => {
      if (event.kind === "silence") this.#noteSilence(event.node, event.isConfirmed);
      // A returning worker has already waited up to a second to be measured, and must not wait for a tick as well.
      else if (event.kind === "freshness" && event.freshness.late.size < event.before.late.size) this.refresh();
    });
  }

  #noteSilence(node: string, isConfirmed: boolean): void {
    const isSilent = isConfirmed && this.#daemon.members().some((it) => it.nodeId === node && it.state === "suspect");
    if (isSilent === this.#silentSinceMs.has(node)) return;
    if (isSilent) this.#silentSinceMs.set(node, this.#daemon.now().monotonicMs);
    else this.#silentSinceMs.delete(node);
    this.refresh();
  }

  /** Re-evaluates all workers. Call it every second, and whenever a worker goes down, returns or catches up. */
  refresh(): void {
    const { freshness, database, replica, log } = this.#daemon;
    const names = database.workers.all();
    const mayActOnProbes = replica.may("act-on-probes");
    const peers = this.#daemon.members().flatMap(({ nodeId, state, boot }): Peer[] => {
      const worker = nodeId === this.#daemon.nodeId ? undefined : names.get(nodeId);
      if (worker === undefined) return [];
      // A host that replies at its API port is running, and only its gossip is blocked.
      const isInDoubt = mayActOnProbes && !this.#liveness.repliesAtApiPort(nodeId);
      const silentSinceMs = isInDoubt ? this.#silentSinceMs.get(nodeId) : undefined;
      // After a switch to restored data, the peers reconnect one by one, and the last is no worse than the first.
      const isLate = freshness.late.has(nodeId) && !replica.is("settling");
      return [{ node: nodeId, worker, state, boot, isLate, silentSinceMs }];
    });
    const ownState = {
      worker: database.owners.self.worker,
      isCurrent: replica.may("count-as-current"),
      // A peer that returns from an isolation accuses all others for a moment, which must not clear its own record.
      isCutOff: replica.is("minority") && !this.#liveness.isMerelySuspecting,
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
