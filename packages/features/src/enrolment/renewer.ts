/**
 * Keeps the certificate and keys of an enrolled host up to date. It regularly asks one of the region's signers (the
 * workers that issue certificates) for the current ones, and backs off after failures. It only writes the files, which
 * the agent then reloads as it would after any other change. If renewal is overdue, it reports the finding
 * `failing-renewal`.
 *
 * The host keeps its private key. A new key would not stop a thief of the old one from renewing, and would have to be
 * replaced in one step with the certificate.
 */
import { setTimeout as delay } from "node:timers/promises";
import { messageOf, must, Rng } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import { newSeed, systemNow } from "@patina/system";
import { RenewalRounds } from "./renewal-round.ts";
import { type RenewalPause, hasPauseElapsed, isRenewalOverdue, pauseMs, spreadMs } from "./schedule.ts";

/** The loop polls the clock, because a single long timer would not notice the clock jumping. */
const POLL_EVERY_MS = 1000;

export class Renewer {
  readonly #daemon: Daemon;
  /** One round tries several signers, until one of them renews the keys. */
  readonly #rounds: RenewalRounds;
  readonly #rng = new Rng(newSeed());
  readonly #stopped = new AbortController();
  /** The number of consecutive failed rounds, which determines the back-off. */
  #failures = 0;
  /** Why the last round failed, or undefined if it succeeded. */
  #problem: string | undefined;

  constructor(daemon: Daemon, dir: string) {
    this.#daemon = daemon;
    this.#rounds = new RenewalRounds(daemon, dir, this.#rng, this.#stopped.signal);
  }

  /** Starts the first round immediately, because the host may have been down for weeks. */
  start(): void {
    this.#daemon.onStop(() => this.#stopped.abort());
    this.#daemon.watchFinding("failing-renewal", () => this.#findingText());
    void this.#run();
  }

  async #run(): Promise<void> {
    const { signal } = this.#stopped;
    // The pause before the next round. It is undefined until the first round, which starts at once.
    let schedule: RenewalPause | undefined;
    while (!signal.aborted) {
      // If a new signer appears during a back-off, replace the back-off with a short random delay.
      const isBackingOff = this.#failures > 0;
      if (isBackingOff && this.#rounds.pollForNewSigner()) {
        this.#failures = 0;
        schedule = { atMs: systemNow().wallMs, pauseMs: spreadMs(this.#daemon.members().length, this.#rng.float()) };
      }
      if (schedule === undefined || hasPauseElapsed(schedule, systemNow().wallMs)) {
        const atMs = systemNow().wallMs;
        const problem = await this.#rounds.run().catch(messageOf);
        if (signal.aborted) return;
        this.#failures = problem === undefined ? 0 : this.#failures + 1;
        this.#problem = problem;
        schedule = { atMs, pauseMs: pauseMs(this.#daemon.members().length, this.#failures, this.#rng.float()) };
        const againSeconds = Math.round(schedule.pauseMs / 1000);
        if (problem !== undefined)
          this.#daemon.log.warn({ problem, againSeconds }, "no signer has renewed this host's keys");
      }
      await delay(POLL_EVERY_MS, undefined, { signal }).catch(() => undefined); // A cancelled wait ends the loop.
    }
  }

  /** The text of the finding `failing-renewal`, or undefined unless renewal is both failing and overdue. */
  #findingText(): string | undefined {
    const { validFromMs, expiresMs } = must(this.#daemon.credentials, "an enrolled host has a certificate");
    if (this.#problem === undefined || !isRenewalOverdue(validFromMs, systemNow().wallMs)) return undefined;
    return `no signer has renewed this host's certificate, which expires at ${new Date(expiresMs).toISOString()}: ${this.#problem}`;
  }
}
