/**
 * A host that has enrolled with a join token must regularly fetch its current certificate and gossip keys from a signer
 * (a worker that issues certificates). This file runs one such round, which tries these signers until one succeeds:
 *
 * 1. those that this agent sees running, and then those that were saved with the certificate;
 * 2. if the certificate has expired, those that other members of the region know.
 */
import { messageOf, type Rng } from "@patina/base";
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
  isEarlierRing,
  isSignersAuthority,
  parseKeyring,
  readSecurity,
  type Security,
} from "@patina/security";
import { systemNow } from "@patina/system";
import { runningSigners } from "./region-signers.ts";

/** How many signers one round tries from a list. The next round makes a new random choice. */
const SIGNERS_MAX = 3;
/** If no known signer responds, this many members are asked in parallel which signers they know. */
const MEMBERS_MAX = 10;

export class RenewalRounds {
  readonly #daemon: Daemon;
  readonly #dir: string;
  readonly #rng: Rng;
  readonly #stopSignal: AbortSignal;
  /** The signers that were running at the last poll or round. */
  #knownSigners: readonly string[] = [];

  constructor(daemon: Daemon, dir: string, rng: Rng, stopSignal: AbortSignal) {
    this.#daemon = daemon;
    this.#dir = dir;
    this.#rng = rng;
    this.#stopSignal = stopSignal;
  }

  /** Whether a signer has appeared since the last poll or round. */
  pollForNewSigner(): boolean {
    try {
      const before = this.#knownSigners;
      this.#knownSigners = runningSigners(this.#daemon);
      return this.#knownSigners.some((url) => !before.includes(url));
    } catch {
      return false; // The next round will hit the same error, and report it.
    }
  }

  /** Tries to renew. Returns undefined on success, and otherwise a description of each signer's failure. */
  async run(): Promise<string | undefined> {
    const problems: string[] = [];
    const tryRenewingAt = async (urls: Iterable<string>): Promise<boolean> => {
      for (const url of [...urls].slice(0, SIGNERS_MAX)) {
        if (this.#stopSignal.aborted) break;
        const problem = await this.#renewAt(url).then(() => undefined, messageOf);
        if (problem === undefined) return true;
        problems.push(problem);
      }
      return false;
    };
    this.#knownSigners = runningSigners(this.#daemon);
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
    const { credentials } = await this.#readOwnKeys();
    if (systemNow().wallMs < credentials.expiresMs) return [];
    const memberUrls = new Set([
      ...this.#daemon.apisAtLastStop.values(),
      ...this.#daemon.members().map(({ meta }) => meta.api),
    ]);
    const apis = [...memberUrls].filter((api) => URL.parse(api)?.protocol === "https:");
    const sampledUrls = this.#rng.shuffle(apis).slice(0, MEMBERS_MAX);
    return (
      await Promise.all(sampledUrls.map(async (api) => askForSigners(this.#buildRequest(api, credentials))))
    ).flat();
  }

  async #readOwnKeys(): Promise<Security> {
    return readSecurity(enrolledPaths(this.#dir), this.#daemon.config.cluster.name, "regional");
  }

  #buildRequest(url: string, credentials: Credentials): SignerCall {
    const { config, access } = this.#daemon;
    const region = config.cluster.name;
    return {
      url,
      path: API.renew.path,
      region,
      // A region has two CAs: the operator's, and the one with which signers certify enrolled hosts. Trust only the
      // operator's here, or any enrolled host could pose as a signer.
      authorityKeys: authoritiesIn(credentials).flatMap((each) => (isSignersAuthority(each) ? [] : each.publicKey)),
      isRevoked: (id) => access.revocations.has(id),
      identity: credentials,
      signal: this.#stopSignal,
    };
  }

  async #renewAt(url: string): Promise<void> {
    const { credentials, keyring } = await this.#readOwnKeys();
    const answer = await callSigner(this.#buildRequest(url, credentials));
    const issued = API.renew.answer().parse(answer);
    // During a key rotation, a signer may have older gossip keys than this host. Those must not replace the newer keys.
    if (isEarlierRing(parseKeyring(issued.keyring, url), keyring))
      throw new Error(`${url} has not received the latest keys from \`patina fleet rotate\``);
    storeIssued(this.#dir, issued, credentials.key);
  }
}
