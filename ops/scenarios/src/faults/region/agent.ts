/** An agent under random faults. It starts again a second after it has ended, once its disk was inspected and no fault holds it down. */
import { setTimeout as delay } from "node:timers/promises";
import { PatinaClient } from "@patina/api";
import { messageOf } from "@patina/base";
import { type Member, type Readiness, RESTART_AFTER_MS, until, WrongClock } from "@patina/testkit";
import { Disk } from "./disk.js";

/** Longer than an agent keeps a write that waits for the other members, unless it hears none of them. */
const ANSWER_WITHIN_MS = 5000;

export class Agent {
  readonly member: Member;
  readonly client: PatinaClient;
  readonly disk: Disk;
  readonly clock: WrongClock;
  /** Number of disks that were emptied, put back to an older copy, or given up by the agent. */
  disksLost = 0;
  /** The last log lines of the agent before it ended with an error of its own. */
  readonly failures: string[] = [];
  #isWanted = false;
  /** Number of faults that keep the agent down. */
  #heldBy = 0;
  /** The work of one fault at a time, since two could change the same files. */
  #lastWork: Promise<void> = Promise.resolve();
  #supervising: Promise<void> = Promise.resolve();

  constructor(member: Member, hasFakeTime: boolean) {
    this.member = member;
    this.client = new PatinaClient(member.client.url, { timeoutMs: ANSWER_WITHIN_MS });
    this.disk = new Disk(member.dir);
    this.clock = new WrongClock(member.dir);
    if (hasFakeTime) member.env = this.clock.env;
  }

  get name(): string {
    return this.member.name;
  }

  async readiness(): Promise<Readiness> {
    return this.client.request<Readiness>("/readyz", { accept: [503] }).catch((thrown: unknown) => {
      return { ready: false, reasons: [messageOf(thrown)] };
    });
  }

  supervise(): void {
    this.#isWanted = true;
    this.#supervising = this.#keepRunning();
  }

  /** Kills the agent, and does this work before the agent starts again. */
  async whileDown(work: () => Promise<void> | void): Promise<void> {
    this.#heldBy++;
    try {
      await this.member.kill();
      this.#lastWork = this.#lastWork.then(work);
      await this.#lastWork;
    } finally {
      this.#heldBy--;
    }
  }

  /** Kills the agent for good. */
  async end(): Promise<void> {
    this.#isWanted = false;
    await this.member.kill();
    await this.#supervising;
  }

  async #keepRunning(): Promise<void> {
    while (this.#isWanted) {
      this.member.launch();
      const status = await this.member.ended();
      if (status !== null && status !== 0) this.failures.push(this.member.lastWords());
      await delay(RESTART_AFTER_MS);
      await until(`no fault keeps ${this.name} down`, () => this.#heldBy === 0, Infinity);
    }
  }
}
