/**
 * Creates and connects the components with which an agent manages the workers of its region. Together they track which
 * hosts are up, hold leases, carry out drains and removals, and claim this agent's own worker name. `main.ts` and the
 * simulator each create one `WorkerTracking` per agent, and call `tick` every second.
 */
import type { EndpointRules } from "@patina/endpoints";
import type { HostAgent, RouterReports } from "../machines/host-agent.ts";
import { AutoRemoval } from "./auto-removal.ts";
import { watchComposeFinding } from "./compose-finding.ts";
import { watchOwnHostFindings, watchWorkerFindings } from "./findings.ts";
import { watchLeaseFindings } from "./lease-findings.ts";
import { LifeCycle } from "./life-cycle.ts";
import { OwnName } from "./own-name.ts";
import { OwnRemovalHandler } from "./own-removal.ts";
import { OwnRegistrars } from "./own-registrars.ts";
import { UnconfirmedWorkers } from "../machines/unconfirmed-workers.ts";
import { MachineAvailability } from "../machines/machine-availability.ts";
import { type LivenessSources, WorkerLiveness } from "../machines/worker-liveness.ts";

export interface WorkerOptions extends LivenessSources {
  readonly rules: EndpointRules;
  readonly routerReports: RouterReports;
}

export class WorkerTracking {
  readonly workers: WorkerLiveness;
  readonly availability: MachineAvailability;
  readonly lifeCycle: LifeCycle;
  readonly registrars: OwnRegistrars;
  readonly ownName: OwnName;
  readonly #unconfirmed: UnconfirmedWorkers;
  readonly #ownRemoval: OwnRemovalHandler;
  readonly #autoRemoval: AutoRemoval;

  constructor(daemon: HostAgent, options: WorkerOptions) {
    const { rules, routerReports } = options;
    this.workers = new WorkerLiveness(daemon, options);
    daemon.watchReach({
      isInMinority: () => this.workers.cutOffSinceMs !== undefined,
      unverifiedSinceMs: () => this.workers.unverifiedSinceMs,
    });
    // Listeners are called in order. This one must come first, so that a returning worker is flagged as unconfirmed
    // before any endpoint list shows its possibly outdated rows. It never runs before `#unconfirmed` is assigned.
    this.workers.onChanged(() => this.#unconfirmed.refresh());
    this.availability = new MachineAvailability(daemon, this.workers, rules);
    this.#unconfirmed = new UnconfirmedWorkers(daemon, this.workers, this.availability);
    this.lifeCycle = new LifeCycle(daemon, this.workers, this.availability);
    this.registrars = new OwnRegistrars(daemon, {
      isUp: (worker) => this.workers.reachableNodesOf(worker).length > 0,
      isCoordinator: () => this.lifeCycle.isCoordinator,
    });
    this.ownName = new OwnName(daemon, this.workers);
    this.#ownRemoval = new OwnRemovalHandler(daemon);
    this.#autoRemoval = new AutoRemoval(daemon, this.workers, routerReports);
    // The claim to the name waits for this agent to catch up, and for older hosts of that name to go. These listeners
    // retry it without waiting for the next second.
    this.availability.onChanged(() => queueMicrotask(() => this.ownName.tick()));
    daemon.onEvent(({ kind }) => {
      if (kind === "synced") queueMicrotask(() => this.ownName.tick());
    });
    daemon.guardReadiness(() => this.ownName.unreadyReasons);
    daemon.guardWrites((write) => this.ownName.assertMayWrite(write));
    watchOwnHostFindings(daemon, this.availability, this.ownName, this.#ownRemoval);
    watchLeaseFindings(daemon, this.workers, this.availability, this.lifeCycle, this.registrars.sourceReads);
    watchComposeFinding(daemon);
    watchWorkerFindings(daemon, this.workers, this.availability, this.lifeCycle);
  }

  /**
   * Call it before the agent serves requests, so that no response lists the machines of a worker that is known to be
   * gone.
   */
  start(): void {
    this.workers.start();
    this.ownName.tick();
    this.#tickLeases();
  }

  /**
   * Expires overdue leases. `availability` normally learns of an expiry from a replicated row. If that row cannot be
   * written, as on a full disk, this method tells `availability` directly.
   */
  #tickLeases(): void {
    const unwrittenExpiries = this.registrars.tick();
    this.availability.setUnwrittenExpiries(unwrittenExpiries);
  }

  /** Call it every second. */
  tick(): void {
    this.workers.tick();
    this.#unconfirmed.refresh();
    this.#tickLeases();
    this.ownName.tick();
    this.#ownRemoval.tick();
    this.lifeCycle.tick();
    this.#autoRemoval.tick(() => this.lifeCycle.isCoordinator);
  }
}
