/** Regions, a router and a worker in virtual time: the production classes, joined by connections that a test can freeze or refuse. */
import { must } from "@patina/base";
import { defaultEndpointRules } from "@patina/endpoints";
import {
  defaultRouterConfig,
  Fib,
  type InstanceRow,
  NOTHING_OFF,
  type Placement,
  type RegionState,
  type ResolveOptions,
  withEndpoints,
} from "@patina/placement";
import {
  type AgentStatus,
  type AppReply,
  type AppSnapshot,
  type Connect,
  defaultLinkConfig,
  defaultViewConfig,
  type DetailLevel,
  Feed,
  type Handover,
  type LinkConfig,
  type OwnRegion,
  type RegionPart,
  routerLinkConfig,
  View,
  type ViewConfig,
  type WireReply,
  WorkerSource,
} from "@patina/view";
import { VirtualClock } from "@patina/view/testing";
import type { RouterMap } from "../lookups/region-links.ts";
import { type Router, startRouter } from "../lookups/router.ts";

/** A process that serves links. */
export interface Served {
  feed: Feed;
  state: "running" | "frozen" | "down";
  /** The lines that it has sent. */
  readonly sent: string[];
  /** The way from it, if that is far and slow. */
  line?: { readonly delayMs: number; readonly charsPerMs: number };
}

export interface RegionAgent extends Served {
  generation: number;
  isBehind: boolean;
  isCutOff?: boolean;
  isWitnessed?: boolean;
  staleSinceMs?: number | undefined;
  isUneven?: boolean;
  isWholeFleet?: boolean;
  isUnwritable?: boolean;
  excluded?: readonly string[];
  /** It has just switched to restored data, and cannot tell whether the apps that it lacks are absent. */
  isSettling?: boolean;
  /** What a worker of 0.7.0 adds to its status during a restore. */
  restore?: Pick<AgentStatus, "settling"> & { readonly awaited?: readonly string[] };
  /** Its own machines by app, which replace the region's. It then misses the region's changes to those apps. */
  ownRows?: Readonly<Record<string, readonly InstanceRow[]>>;
}

const ONE_WAY_MS = 5;

export class SmallFleet {
  readonly clock = new VirtualClock();
  readonly fib = new Fib();
  readonly regions = new Map<string, RegionState>();
  readonly served = new Map<string, Served>();
  readonly workerSources: WorkerSource[] = [];
  readonly routers: Router[] = [];
  /** By region and app. */
  readonly #machines = new Map<string, readonly InstanceRow[]>();
  readonly #ownListeners = new Set<(region: string, app: string) => void>();
  isMapWhole = true;
  routerConfig = defaultRouterConfig;
  /** The regions whose changes do not reach the index. */
  readonly unpublished = new Set<string>();
  workersCutOffSinceMs: number | undefined;
  areWorkersLeftBehind = false;
  /** `CALLER>AGENT`: connections that are refused. */
  readonly refused = new Set<string>();

  /** Its agents are `NAME-1`, `NAME-2`, … */
  addRegion(region: string, count: number): RegionAgent[] {
    const apis = Array.from({ length: count }, (_, i) => `${region}-${i + 1}`);
    const clock = this.clock;
    this.regions.set(region, {
      region,
      generation: 1,
      apps: 0,
      apis,
      get heartbeatMs() {
        return clock.now().wallMs;
      },
    });
    return apis.map((api) => {
      const source = {
        replyOf: (app: string) => this.#replyOf(region, app, agent),
        status: () => ({
          generation: agent.generation,
          lag_ms: 0,
          excluded: agent.excluded,
          ...agent.restore,
          ...(agent.isBehind ? { behind: true as const } : {}),
          ...(agent.isCutOff === true ? { unreached: 1 } : {}),
          ...(agent.isWitnessed === true ? { witnessed: true as const } : {}),
          ...(agent.staleSinceMs === undefined ? {} : { stale_ms: clock.monotonicMs() - agent.staleSinceMs }),
          ...(agent.isUneven === true ? { uneven: true as const } : {}),
          ...(agent.isWholeFleet === true ? { whole_fleet: true as const } : {}),
          ...(agent.isUnwritable === true ? { unwritable: true as const } : {}),
        }),
        apps: async () =>
          [...this.#machines.keys()].flatMap((key) =>
            key.startsWith(`${region}/`) ? key.slice(region.length + 1) : [],
          ),
        isListPartial: () => agent.isSettling === true,
        wait: async () => Promise.reject(new Error("the write has not arrived")),
      };
      const feed = new Feed({ clock, appsMax: Infinity, source });
      const agent: RegionAgent = { feed, state: "running", sent: [], generation: 1, isBehind: false };
      this.served.set(api, agent);
      return agent;
    });
  }

  /** Sets an app's machines in a region, and its route. */
  place(region: string, app: string, ...ids: readonly string[]): void {
    this.put(
      region,
      app,
      ids.map((id) => ({ id, address: "10.0.0.1:80" })),
    );
  }

  /** The same with whole rows. */
  put(region: string, app: string, rows: readonly InstanceRow[]): void {
    if (rows.length === 0) this.#machines.delete(`${region}/${app}`);
    else this.#machines.set(`${region}/${app}`, rows);
    for (const api of this.regions.get(region)?.apis ?? []) this.served.get(api)?.feed.changed(app);
    for (const listener of this.#ownListeners) listener(region, app);
    if (this.unpublished.has(region)) return;
    const others = this.fib.lookup(app).filter((route) => route.region !== region);
    if (others.length + Math.sign(rows.length) === this.fib.lookup(app).length) return;
    this.fib.set(
      app,
      rows.length === 0 ? others : [...others, { region, class: "serving", generation: 1, highWater: 1n }],
    );
    for (const { source } of this.routers) source.onIndexEntriesChanged(app);
  }

  /** It is served as `router-1`, `router-2`, … `index` gives it another map than the fleet's. */
  addRouter(
    viewConfig: Partial<ViewConfig> = {},
    linkConfig: Partial<LinkConfig> = {},
    index?: () => Partial<RouterMap>,
  ): Router {
    const router = startRouter({
      clock: this.clock,
      config: this.routerConfig,
      linkConfig: { ...defaultLinkConfig, ...linkConfig },
      viewConfig: { ...defaultViewConfig, ...viewConfig },
      connect: this.#connect(`router-${this.routers.length + 1}`),
      map: () => ({ fib: this.fib, regions: this.regions, complete: this.isMapWhole, ...index?.() }),
      switches: () => NOTHING_OFF,
      onCorrection: () => undefined,
    });
    this.served.set(`router-${this.routers.push(router)}`, { feed: router.feed, state: "running", sent: [] });
    return router;
  }

  /** `copy` gives it other rows than its region has. */
  addWorker(
    region: string,
    viewConfig: Partial<ViewConfig> = {},
    keepMs = 86_400_000,
    copy: Partial<OwnRegion> = {},
    handover?: Handover,
  ): View {
    const config = { ...defaultViewConfig, ...viewConfig };
    const source = new WorkerSource({
      clock: this.clock,
      viewConfig: config,
      linkConfig: routerLinkConfig,
      connect: this.#connect("worker"),
      routers: () => this.routers.map((_, i) => `router-${i + 1}`),
      peers: {
        apis: () => this.regions.get(region)?.apis ?? [],
        connect: this.#connect("worker"),
        generation: 1,
        isLeftBehind: () => this.areWorkersLeftBehind,
      },
      own: {
        name: region,
        replyOf: (app) => this.#replyOf(region, app, { generation: 1, isBehind: false }),
        spellingsOf: () => undefined,
        staleMs: () => this.clock.monotonicMs() - (this.workersCutOffSinceMs ?? this.clock.monotonicMs()),
        cutOffSinceMs: () => this.workersCutOffSinceMs,
        onChanged: (listener) => void this.#ownListeners.add((at, app) => (at === region ? listener(app) : undefined)),
        ...copy,
      },
      rules: defaultEndpointRules,
      keepMs,
      handover,
    });
    this.workerSources.push(source);
    return new View({ clock: this.clock, config, source });
  }

  set(state: Served["state"], ...apis: readonly string[]): void {
    for (const api of apis) must(this.served.get(api), "a process").state = state;
  }

  /** Lets time pass until the answer has come. */
  async seen(view: View, app: string, need?: DetailLevel): Promise<AppSnapshot> {
    return this.#await((done) => view.whenLoaded(app, done, need));
  }

  async resolve({ resolver }: Router, app: string, options: ResolveOptions = {}): Promise<Placement> {
    return this.#await((done) => resolver.resolve(app, options, ({ placement }) => done(placement)));
  }

  async #await<T>(begin: (done: (result: T) => void) => void): Promise<T> {
    const results: T[] = [];
    begin((result) => results.push(result));
    for (let ms = 0; results.length === 0 && ms < 10_000; ms++) await this.clock.run(1);
    return must(results[0], "an answer within ten seconds");
  }

  #replyOf(
    region: string,
    app: string,
    {
      generation,
      isBehind,
      isSettling,
      ownRows,
    }: Pick<RegionAgent, "generation" | "isBehind" | "isSettling" | "ownRows">,
  ): AppReply<RegionPart> {
    const machines = ownRows?.[app] ?? this.#machines.get(`${region}/${app}`) ?? [];
    if (machines.length === 0)
      return isBehind || isSettling === true
        ? { app, failure: "behind" }
        : { app, part: { generation, class: null, machines: [] } };
    return { app, part: { generation, class: "serving", machines, ...(isBehind ? { age_ms: 5000 } : {}) } };
  }

  #connect<Part>(caller: string): Connect<Part> {
    return (api, events) => {
      const served = must(this.served.get(api), "a process");
      let isOpen = true;
      const close = (): void => {
        isOpen = false;
        reader.close();
      };
      const end = (reason: string): void => {
        close();
        events.onClosed(reason);
      };
      // A frozen process keeps what it gets, and what it has not sent yet.
      const carry =
        (queue: (() => void)[]) =>
        (arrive: () => void): void => {
          const pass = (): void => {
            if (isOpen && served.state === "frozen") return void this.clock.after(100, pass);
            const isRefused = served.state === "down" || this.refused.has(`${caller}>${api}`);
            for (const each of queue.splice(0)) if (isOpen) (isRefused ? () => end("refused") : each)();
          };
          if (queue.push(arrive) === 1) this.clock.after(ONE_WAY_MS, pass);
        };
      const [out, back] = [carry([]), carry([])];
      const arrive = (line: string): void =>
        back(() => {
          served.sent.push(line);
          events.onReply(JSON.parse(line) as WireReply<Part>);
        });
      let busyUntilMs = 0;
      const send = (line: string): void => {
        if (served.line === undefined) return arrive(line);
        const nowMs = this.clock.monotonicMs();
        busyUntilMs = Math.max(busyUntilMs, nowMs) + line.length / served.line.charsPerMs;
        this.clock.after(Math.ceil(busyUntilMs + served.line.delayMs) - nowMs, () => arrive(line));
      };
      const reader = served.feed.open({ send, isFull: () => false, end: () => back(() => end("ended")) });
      return { send: (request) => out(() => reader.handle(request)), close };
    };
  }
}

export function listed({ placement }: Pick<AppSnapshot, "placement">): Placement {
  return withEndpoints({ placement }, {}, { rules: defaultEndpointRules });
}

export function idsOf(seen: Pick<AppSnapshot, "placement">): string[] | undefined {
  return listed(seen).endpoints?.map(({ id }) => id);
}

/** Started machines with the columns of the default schema that matter here. */
export function machinesOf(count: number, more: InstanceRow = {}): InstanceRow[] {
  return Array.from({ length: count }, (_, n) => {
    const address = `10.0.${n >> 8}.${n & 255}:80`;
    return {
      id: `machine-${n}`,
      worker: `w-${n % 50}`,
      state: "started",
      address,
      tags: "",
      updated_ms: 1,
      meta: "{}",
      ...more,
    };
  });
}
