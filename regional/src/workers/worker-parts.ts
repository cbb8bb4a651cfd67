/** Assembles what an agent knows and does about the workers of its region. */
import { AppError } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import { everySeconds, type Stop } from "@patina/system";
import { REPLACED, REPLACED_REMEDY, watchWorkers } from "./findings.js";
import { LifeCycle } from "./life-cycle.js";
import { OwnRegistrars } from "./own-registrars.js";
import { Vouching } from "../machines/vouching.js";
import { Workers } from "../machines/workers.js";

export class WorkerParts {
  readonly workers: Workers;
  readonly vouching: Vouching;
  readonly lifeCycle: LifeCycle;
  readonly registrars: OwnRegistrars;
  #stopTicking: Stop | undefined;

  constructor(daemon: Daemon) {
    this.workers = new Workers(daemon);
    this.vouching = new Vouching(daemon, this.workers);
    this.lifeCycle = new LifeCycle(daemon, this.workers, this.vouching);
    this.registrars = new OwnRegistrars(daemon, {
      isUp: (worker) => this.workers.agentsOf(worker).some(({ state }) => state === "alive" || state === "suspect"),
      isInCharge: () => this.lifeCycle.isInCharge,
    });
    // Its registrar would otherwise overwrite and delete the new host's rows.
    daemon.guardWrites(() => {
      if (this.workers.isReplaced) throw new AppError("not-owner", REPLACED, { hint: REPLACED_REMEDY });
    });
    watchWorkers(daemon, this.workers, this.vouching, this.lifeCycle);
  }

  /** Call it before the agent answers: no answer may list the machines of a worker that is known to be gone. */
  start(): void {
    this.workers.start();
    this.registrars.tick();
    this.#stopTicking = everySeconds(1, () => {
      this.workers.tick();
      this.registrars.tick();
      this.lifeCycle.tick();
    });
  }

  stop(): void {
    this.#stopTicking?.();
  }
}
