/**
 * Tells a closed gossip port from a broken network. While a worker takes its region from a router because it hears few of its peers, it
 * tries to connect to their HTTP ports. If any accepts the connection, the worker's proxies can probably reach the region's machines too.
 */
import type { Daemon } from "@patina/daemon";
import { whyUnreachable } from "@patina/system";

/** The peers that are tried at once. The next round begins with the last one that answered, or else with the next ones. */
const PEERS_MAX = 8;

export class PeerProbe {
  readonly #daemon: Pick<Daemon, "members" | "nodeId">;
  readonly #listeners = new Set<() => void>();
  #reachesNone = false;
  #isWanted = false;
  #isProbing = false;
  #turn = 0;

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

  /** Call it every second. */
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
    const from = this.#turn % Math.max(1, peers.length);
    const round = [...peers, ...peers].slice(from, from + Math.min(PEERS_MAX, peers.length));
    const tries = round.map(async ({ meta }, at) => {
      const { hostname, port, protocol } = new URL(meta.api);
      const failure = await whyUnreachable(`${hostname}:${port || (protocol === "https:" ? "443" : "80")}`);
      // A refusal does not count, because a firewall in between gives one too.
      if (failure !== undefined) throw new Error(failure);
      return at;
    });
    const answered = await Promise.any(tries).catch(() => undefined);
    this.#turn = from + (answered ?? round.length);
    return answered !== undefined;
  }

  #set(reachesNone: boolean): void {
    if (reachesNone === this.#reachesNone) return;
    this.#reachesNone = reachesNone;
    for (const listener of this.#listeners) listener();
  }
}
