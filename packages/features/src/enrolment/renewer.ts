/** Keeps an enrolled host's certificate and keys up to date. It only writes the files, which the agent then loads like any others. */
import { setTimeout as delay } from "node:timers/promises";
import { messageOf, must, Rng } from "@patina/base";
import { API } from "@patina/contract";
import { callSigner, type Daemon, enrolledPaths, readSigners, storeIssued } from "@patina/daemon";
import { authoritiesIn, hostId, isEarlierRing, isSignersAuthority, parseKeyring, readSecurity } from "@patina/security";
import { newSeed, systemNow } from "@patina/system";
import { type Asking, isOver, isOverdue, pauseMs } from "./schedule.js";

/** A timer for the whole pause would not notice a clock that jumps. */
const LOOK_EVERY_MS = 1000;
/** Signers that one round tries. The next round draws others. */
const SIGNERS_MAX = 3;

export class Renewer {
  readonly #daemon: Daemon;
  readonly #dir: string;
  readonly #rng = new Rng(newSeed());
  readonly #stopped = new AbortController();
  #failures = 0;
  #problem: string | undefined;

  constructor(daemon: Daemon, dir: string) {
    this.#daemon = daemon;
    this.#dir = dir;
  }

  /** The first round is at once: the host may have been down for weeks. */
  start(): void {
    this.#daemon.onStop(() => this.#stopped.abort());
    this.#daemon.watchFault("failing-renewal", () => this.#fault());
    void this.#follow();
  }

  async #follow(): Promise<void> {
    const { signal } = this.#stopped;
    let asking: Asking | undefined;
    while (!signal.aborted) {
      if (asking === undefined || isOver(asking, systemNow().wallMs)) {
        const atMs = systemNow().wallMs;
        const problem = await this.#round().catch(messageOf);
        if (signal.aborted) return;
        this.#failures = problem === undefined ? 0 : this.#failures + 1;
        this.#problem = problem;
        asking = { atMs, pauseMs: pauseMs(this.#daemon.members().length, this.#failures, this.#rng.float()) };
        const againSeconds = Math.round(asking.pauseMs / 1000);
        if (problem !== undefined)
          this.#daemon.log.warn({ problem, againSeconds }, "no signer has renewed this host's keys");
      }
      await delay(LOOK_EVERY_MS, undefined, { signal }).catch(() => undefined); // A cancelled wait ends the loop.
    }
  }

  /** Returns what went wrong at each signer, or undefined once one has answered. */
  async #round(): Promise<string | undefined> {
    const problems: string[] = [];
    for (const url of this.#rng.shuffle(readSigners(this.#dir)).slice(0, SIGNERS_MAX)) {
      if (this.#stopped.signal.aborted) break;
      try {
        await this.#ask(url);
        return undefined;
      } catch (thrown) {
        problems.push(messageOf(thrown));
      }
    }
    return problems.join("; ");
  }

  async #ask(url: string): Promise<void> {
    const { config, access } = this.#daemon;
    const region = config.cluster.name;
    const { credentials, keyring } = await readSecurity(enrolledPaths(this.#dir), region, "regional");
    const answer = await callSigner({
      url,
      path: API.renew.path,
      region,
      authorityKeys: authoritiesIn(credentials).flatMap((each) => (isSignersAuthority(each) ? [] : each.publicKey)),
      isRevoked: (signer) => access.revocations.has(hostId(region, signer)),
      identity: credentials,
      signal: this.#stopped.signal,
    });
    const issued = API.renew.answer().parse(answer);
    if (isEarlierRing(parseKeyring(issued.keyring, url), keyring))
      throw new Error(`${url} lacks the last files of \`patina fleet rotate\``);
    storeIssued(this.#dir, issued, credentials.key);
  }

  #fault(): string | undefined {
    const { validFromMs, expiresMs } = must(this.#daemon.credentials, "an enrolled host has a certificate");
    if (this.#problem === undefined || !isOverdue(validFromMs, systemNow().wallMs)) return undefined;
    return `no signer renews this host's certificate, which ends at ${new Date(expiresMs).toISOString()}: ${this.#problem}`;
  }
}
