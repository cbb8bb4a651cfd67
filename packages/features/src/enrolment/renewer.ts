/**
 * Keeps the certificate and keys of an enrolled host up to date. It regularly asks one of the region's signers (the
 * workers that issue certificates) for the current ones, and backs off after failures. It only writes the files, which
 * the agent then reloads as it would after any other change. If renewal is overdue, it reports the finding
 * `failing-renewal`.
 */
import { setTimeout as delay } from "node:timers/promises";
import { messageOf, must, Rng } from "@patina/base";
import { API } from "@patina/contract";
import {
  askForSigners,
  callSigner,
  type Daemon,
  enrolledPaths,
  readSigners,
  type SignerCall,
  storeIssued,
} from "@patina/daemon";
import {
  authoritiesIn,
  type Credentials,
  hostId,
  isEarlierRing,
  isSignersAuthority,
  parseKeyring,
  readSecurity,
  type Security,
} from "@patina/security";
import { newSeed, systemNow } from "@patina/system";
import { runningSigners } from "./region-signers.js";
import { type RenewalPause, isOver, isOverdue, pauseMs, spreadMs } from "./schedule.js";

/** The loop polls the clock, because a single long timer would not notice the clock jumping. */
const POLL_EVERY_MS = 1000;
/** How many signers one round tries from a list. The next round makes a new random choice. */
const SIGNERS_MAX = 3;
/** If no known signer responds, this many members are asked in parallel which signers they know. */
const MEMBERS_MAX = 10;

export class Renewer {
  readonly #daemon: Daemon;
  readonly #dir: string;
  readonly #rng = new Rng(newSeed());
  readonly #stopped = new AbortController();
  /** The number of consecutive failed rounds, which determines the back-off. */
  #failures = 0;
  /** Why the last round failed, or undefined if it succeeded. */
  #problem: string | undefined;
  /** The signers that were running at the last check. */
  #knownSigners: readonly string[] = [];

  constructor(daemon: Daemon, dir: string) {
    this.#daemon = daemon;
    this.#dir = dir;
  }

  /** Starts the first round immediately, because the host may have been down for weeks. */
  start(): void {
    this.#daemon.onStop(() => this.#stopped.abort());
    this.#daemon.watchFinding("failing-renewal", () => this.#fault());
    void this.#run();
  }

  async #run(): Promise<void> {
    const { signal } = this.#stopped;
    // The pause before the next round. It is undefined until the first round, which starts at once.
    let schedule: RenewalPause | undefined;
    while (!signal.aborted) {
      // If a new signer appears during a back-off, replace the back-off with a short random delay.
      if (schedule !== undefined && this.#failures > 0 && this.#hasNewSigner()) {
        this.#failures = 0;
        schedule = { atMs: systemNow().wallMs, pauseMs: spreadMs(this.#daemon.members().length, this.#rng.float()) };
      }
      if (schedule === undefined || isOver(schedule, systemNow().wallMs)) {
        const atMs = systemNow().wallMs;
        const problem = await this.#round().catch(messageOf);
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

  /** Whether a signer has appeared since the last check. It also updates `#knownSigners`. */
  #hasNewSigner(): boolean {
    try {
      const before = this.#knownSigners;
      this.#knownSigners = runningSigners(this.#daemon);
      return this.#knownSigners.some((url) => !before.includes(url));
    } catch {
      return false; // The next round will hit the same error, and report it.
    }
  }

  /** Tries to renew. Returns undefined on success, and otherwise a description of each signer's failure. */
  async #round(): Promise<string | undefined> {
    const problems: string[] = [];
    const tryRenewingAt = async (urls: Iterable<string>): Promise<boolean> => {
      for (const url of [...urls].slice(0, SIGNERS_MAX)) {
        if (this.#stopped.signal.aborted) break;
        const problem = await this.#renewAt(url).then(() => undefined, messageOf);
        if (problem === undefined) return true;
        problems.push(problem);
      }
      return false;
    };
    this.#knownSigners = runningSigners(this.#daemon);
    // Try the signers that are known to be running first, and then those that were saved with the certificate.
    const urls = new Set([...this.#rng.shuffle([...this.#knownSigners]), ...this.#rng.shuffle(readSigners(this.#dir))]);
    if (await tryRenewingAt(urls)) return undefined;
    const others = (await this.#signersOfMembers()).filter((url) => !urls.has(url));
    return (await tryRenewingAt(new Set(this.#rng.shuffle(others)))) ? undefined : problems.join("; ");
  }

  /**
   * Asks other members for signers if this host's certificate has expired. Such a host receives no gossip, so its own
   * replica may list only signers that no longer exist.
   */
  async #signersOfMembers(): Promise<string[]> {
    const { credentials } = await this.#files();
    if (systemNow().wallMs < credentials.expiresMs) return [];
    const memberUrls = new Set([...this.#daemon.apisAtLastStop, ...this.#daemon.members().map(({ meta }) => meta.api)]);
    const apis = [...memberUrls].filter((api) => URL.parse(api)?.protocol === "https:");
    const sampledUrls = this.#rng.shuffle(apis).slice(0, MEMBERS_MAX);
    return (await Promise.all(sampledUrls.map(async (api) => askForSigners(this.#callOf(api, credentials))))).flat();
  }

  async #files(): Promise<Security> {
    return readSecurity(enrolledPaths(this.#dir), this.#daemon.config.cluster.name, "regional");
  }

  #callOf(url: string, credentials: Credentials): SignerCall {
    const { config, access } = this.#daemon;
    const region = config.cluster.name;
    return {
      url,
      path: API.renew.path,
      region,
      // A signer must have a certificate from the operator's CA, because any enrolled host has one from the signers'
      // CA.
      authorityKeys: authoritiesIn(credentials).flatMap((each) => (isSignersAuthority(each) ? [] : each.publicKey)),
      isRevoked: (signer) => access.revocations.has(hostId(region, signer)),
      identity: credentials,
      signal: this.#stopped.signal,
    };
  }

  async #renewAt(url: string): Promise<void> {
    const { credentials, keyring } = await this.#files();
    const answer = await callSigner(this.#callOf(url, credentials));
    const issued = API.renew.answer().parse(answer);
    if (isEarlierRing(parseKeyring(issued.keyring, url), keyring))
      throw new Error(`${url} has not received the latest keys from \`patina fleet rotate\``);
    storeIssued(this.#dir, issued, credentials.key);
  }

  /** The text of the finding `failing-renewal`, or undefined unless renewal is both failing and overdue. */
  #fault(): string | undefined {
    const { validFromMs, expiresMs } = must(this.#daemon.credentials, "an enrolled host has a certificate");
    if (this.#problem === undefined || !isOverdue(validFromMs, systemNow().wallMs)) return undefined;
    return `no signer has renewed this host's certificate, which expires at ${new Date(expiresMs).toISOString()}: ${this.#problem}`;
  }
}
