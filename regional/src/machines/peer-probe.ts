/**
 * Distinguishes a blocked gossip port from a broken network. A worker that can reach few of its peers by gossip reads
 * its region's machines through a router, and meanwhile this probe tries to connect to the peers' HTTP ports. If any
 * peer accepts, the worker's proxies can probably reach the region's machines too. If none does, the worker sends its
 * clients to other regions.
 */
import type { Daemon } from "@patina/daemon";
import { whyUnreachable } from "@patina/system";

/**
 * How many peers one round tries. The next round begins with the peer that accepted, or with the following peers if
 * none did.
 */
const PEERS_MAX = 8;

export class PeerProbe {
  readonly #daemon: Pick<Daemon, "members" | "nodeId">;
  readonly #listeners = new Set<() => void>();
  #reachesNone = false;
  #isWanted = false;
  #isProbing = false;
  #nextPeerIndex = 0;

  constructor(daemon: Pick<Daemon, "members" | "nodeId">) {
    this.#daemon = daemon;
  }

  /** True once a whole round has failed, and until a peer answers or the probe is no longer wanted. */
  get reachesNone(): boolean {
    return this.#reachesNone;
  }

  onChanged(listener: () => void): void {
    this.#listeners.add(listener);
  }

  /** Starts a round if probing is wanted and no round is in progress. Call it every second. */
  tick(isWanted: boolean): void {
    this.#isWanted = isWanted;
    if (!isWanted) return this.#set(false);
    if (this.#isProbing) return;
    this.#isProbing = true;
    void this.#probe().then((isReached) => {
      this.#isProbing = false;
      this.#set(this.#isWanted && !isReached);
    });
  }

  async #probe(): Promise<boolean> {
    const peers = this.#daemon.members().filter((it) => it.nodeId !== this.#daemon.nodeId && it.state !== "left");
    const from = this.#nextPeerIndex % Math.max(1, peers.length);
    // The list is doubled, so that a round can wrap around its end.
    const round = [...peers, ...peers].slice(from, from + Math.min(PEERS_MAX, peers.length));
    const tries = round.map(async ({ meta }, at) => {
      const { hostname, port, protocol } = new URL(meta.api);
      const failure = await whyUnreachable(`${hostname}:${port || (protocol === "https:" ? "443" : "80")}`);
      // A refused connection does not prove that the host is reachable, because a firewall in between can refuse it
      // too.
      if (failure !== undefined) throw new Error(failure);
      return at;
    });
    const acceptedIndex = await Promise.any(tries).catch(() => undefined);
    this.#nextPeerIndex = from + (acceptedIndex ?? round.length);
    return acceptedIndex !== undefined;
  }

  #set(reachesNone: boolean): void {
    if (reachesNone === this.#reachesNone) return;
    this.#reachesNone = reachesNone;
    for (const listener of this.#listeners) listener();
  }
}
