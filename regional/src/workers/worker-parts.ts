/** Assembles what an agent knows and does about the workers of its region. */
import { AppError } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import { REPLACED, REPLACED_REMEDY, watchWorkers } from "./findings.js";
import { LifeCycle } from "./life-cycle.js";
import { OwnRegistrars } from "./own-registrars.js";
import { Vouching } from "../machines/vouching.js";
import { Workers } from "../machines/workers.js";

const TICK_EVERY_MS = 1000;

export class WorkerParts {
  readonly workers: Workers;
  readonly vouching: Vouching;
  readonly lifeCycle: LifeCycle;
  readonly registrars: OwnRegistrars;
  #ticking: NodeJS.Timeout | undefined;

  constructor(daemon: Daemon) {
    this.workers = new Workers(daemon);
    this.vouching = new Vouching(daemon, this.workers);
    this.lifeCycle = new LifeCycle(daemon, this.workers, this.vouching);
    this.registrars = new OwnRegistrars(daemon);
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
    this.#ticking = setInterval(() => {
      this.workers.look();
      this.registrars.tick();
      this.lifeCycle.tick();
    }, TICK_EVERY_MS);
  }

  stop(): void {
    clearInterval(this.#ticking);
  }
}
