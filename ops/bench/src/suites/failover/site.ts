/** Standalone hosts that each run Patina, Consul and one machine of an app, and that lose their power in turn. */
import { setMaxListeners } from "node:events";
import { setTimeout as delay } from "node:timers/promises";
import { must, type Rng } from "@patina/base";
import { DEFAULT_APP, expectThat, Fleet, type Host, type Service, succeeds, until } from "@patina/testkit";
import { startBareHttpOn } from "../../peers/bare-http.ts";
import { ConsulCluster } from "../../peers/consul-cluster.ts";
import { APP_PORT, startClient } from "./client.ts";
import { FollowedList } from "./followed-list.ts";
import type { Source } from "./sources.ts";

const REGION = "iad";
const WITHIN_MS = 120_000;
/** A worker that loses contact within 30 s of a return counts as flapping, which is a different case. */
const STEADY_MS = 35_000;
/** Lets the gossip about the last return die down, and the clients open their connections. */
const CALM_MS = 3000;
/** At least as long as either system's interval between probes. */
const PHASE_MS = 1000;
/** A machine that comes back into a list within this time was not avoided yet. */
const HOLD_MS = 2000;

/** The result of one power cut. */
export interface Cut {
  /** The time until the lists of all survivors avoided the machine. */
  readonly seconds: Partial<Record<Source, number>>;
  /** By the source of the client's lists. */
  readonly failedRequests: Partial<Record<Source, number>>;
}

export class Site {
  readonly #fleet: Fleet;
  readonly #token: string;
  readonly #apps: ReadonlyMap<Host, Service>;
  readonly #consul: ConsulCluster | undefined;
  /** By `performance.now`, when each former victim was back in all lists. */
  readonly #backMs = new Map<Host, number>();

  private constructor(fleet: Fleet, token: string, hasConsul: boolean) {
    const { workers } = fleet;
    this.#fleet = fleet;
    this.#token = token;
    this.#apps = new Map(workers.map((host) => [host, startBareHttpOn(host, APP_PORT)]));
    this.#consul = hasConsul ? new ConsulCluster(workers, { name: DEFAULT_APP, port: APP_PORT }) : undefined;
  }

  /** Works only in a sandbox. */
  static async with<T>(under: string, size: number, hasConsul: boolean, work: (site: Site) => Promise<T>): Promise<T> {
    const options = { network: "real", under, hosts: { [REGION]: size }, machines: 0 } as const;
    const settings = ({ xds }: Host) => ({ "xds.address": xds });
    return Fleet.with({ ...options, initFlags: ["--standalone"], settings }, async (fleet) => {
      for (const worker of fleet.workers) {
        const { name, ip } = worker;
        const machine = { id: `${DEFAULT_APP}-${name}`, app: DEFAULT_APP, worker, ip, address: `${ip}:${APP_PORT}` };
        await fleet.machines.adopt(machine, async () => fleet.machines.register([machine]));
      }
      return work(new Site(fleet, await fleet.token(REGION, "read"), hasConsul));
    });
  }

  /** Brings back the last victim, waits until the fleet has settled, and cuts another host's power. */
  async cutPower(rng: Rng): Promise<Cut> {
    await this.#settle();
    const victim = await this.#nextVictim();
    return this.#withLists(this.#fleet.peersOf(victim), async (lists) => this.#measure(victim, lists, rng));
  }

  get #sources(): Source[] {
    return this.#consul === undefined ? ["dns", "watch", "xds"] : ["dns", "watch", "xds", "consulDns", "consulQuery"];
  }

  async #settle(): Promise<void> {
    const { workers } = this.#fleet;
    const returning = workers.filter(({ isWanted }) => !isWanted);
    for (const host of returning) {
      await host.start();
      must(this.#apps.get(host), "an app").launch();
      this.#consul?.launch(host);
    }
    for (const { name, ip } of workers) {
      const request = async (): Promise<string> => (await fetch(`http://${ip}:${APP_PORT}/`)).text();
      await until(`the app on ${name} responds`, async () => succeeds(request()), WITHIN_MS);
    }
    await this.#withLists(workers, async () => {
      for (const host of returning) this.#backMs.set(host, performance.now());
    });
    await until("Consul is healthy", async () => this.#consul?.isHealthy().catch(() => false) ?? true, WITHIN_MS);
  }

  /** The host that has been running longest, once it no longer counts as just returned. */
  async #nextVictim(): Promise<Host> {
    const steadyAtMs = (host: Host): number => (this.#backMs.get(host) ?? -STEADY_MS) + STEADY_MS;
    const candidates = (await this.#consul?.expendableHosts()) ?? this.#fleet.workers;
    const victim = must(candidates.toSorted((a, b) => steadyAtMs(a) - steadyAtMs(b))[0], "a victim");
    await delay(Math.max(0, steadyAtMs(victim) - performance.now()));
    return victim;
  }

  /** Follows every source at these hosts, and calls `work` once all lists have all machines. */
  async #withLists<T>(hosts: readonly Host[], work: (lists: readonly FollowedList[]) => Promise<T>): Promise<T> {
    const following = new AbortController();
    const access = { token: this.#token, over: following.signal };
    setMaxListeners(0, following.signal);
    try {
      const lists = hosts.flatMap((host) => this.#sources.map((it) => new FollowedList(it, { ...access, host })));
      await untilEach("all machines are listed", lists, ({ ips }) => ips.length === this.#fleet.workers.length);
      return await work(lists);
    } finally {
      following.abort();
    }
  }

  async #measure(victim: Host, lists: readonly FollowedList[], rng: Rng): Promise<Cut> {
    const listsOf = (source: Source): FollowedList[] => lists.filter((list) => list.source === source);
    const feeds = this.#sources.filter((source) => source === "watch" || source === "consulQuery");
    const clients = feeds.map((source) => [source, startClient(listsOf(source))] as const);
    let cutMs: number;
    try {
      await delay(CALM_MS + rng.below(PHASE_MS));
      const isExpendable = (await this.#consul?.expendableHosts())?.includes(victim) ?? true;
      expectThat(isExpendable, `${victim.name} has become Consul's leader`);
      await untilEach(`${victim.name} is listed before the cut`, lists, ({ ips }) => ips.includes(victim.ip));
      for (const [, client] of clients) client.failed = 0;
      cutMs = performance.now();
      await this.#fleet.powerOff(victim);
      const isAvoiding = (list: FollowedList): boolean => list.avoidsSinceMs(victim.ip) + HOLD_MS < performance.now();
      await untilEach(`${victim.name} is avoided`, lists, isAvoiding);
    } finally {
      await Promise.all(clients.map(async ([, client]) => client.stop()));
    }
    const secondsOf = (source: Source): number =>
      (Math.max(...listsOf(source).map((list) => list.avoidsSinceMs(victim.ip))) - cutMs) / 1000;
    const seconds = this.#sources.map((source) => [source, secondsOf(source)] as const);
    for (const [source, value] of seconds) expectThat(value < Infinity, `${source} lists ${victim.name} again`);
    return {
      seconds: Object.fromEntries(seconds),
      failedRequests: Object.fromEntries(clients.map(([source, { failed }]) => [source, failed])),
    };
  }
}

async function untilEach(
  what: string,
  lists: readonly FollowedList[],
  isMet: (list: FollowedList) => boolean,
): Promise<void> {
  const unmet = (): string[] => lists.filter((list) => !isMet(list)).map((list) => list.describe());
  await until(
    () => `${what}, but ${unmet().join("; ")}`,
    () => lists.every(isMet),
    WITHIN_MS,
  );
}
