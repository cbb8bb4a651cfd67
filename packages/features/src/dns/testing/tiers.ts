/** A router and a worker in one process, each with its real view and a DNS server on a real port. The regions' machines are in memory. */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { MessageChannel } from "node:worker_threads";
import { assert, must } from "@patina/base";
import { defaultEndpointRules } from "@patina/endpoints";
import {
  defaultRouterConfig,
  Fib,
  type InstanceRow,
  NOTHING_OFF,
  relatedNames,
  type RouterView,
} from "@patina/placement";
import { type Router, startRouter } from "@patina/router";
import { freePorts } from "@patina/security/testing";
import { systemNow } from "@patina/system";
import {
  type AppChangeKind,
  type AppReply,
  type Clock,
  type Connect,
  connectLocally,
  defaultLinkConfig,
  defaultViewConfig,
  Feed,
  type FleetPart,
  type RegionPart,
  routerLinkConfig,
  View,
  type ViewConfig,
  WorkerSource,
} from "@patina/view";
import * as dns from "dns-packet";
import { expect, onTestFinished } from "vitest";
import { type DnsOptions as ServerOptions, DnsServer } from "../dns-server.ts";
import { type DnsAgent, type DnsThread, NameChannel, startDnsThread } from "../dns-thread.ts";

export const DOMAIN = "patina.internal";
const THREAD = new URL("../dns.worker.ts", import.meta.url);
const HOUR_MS = 3_600_000;
/** The worker is in the first one. */
const REGIONS = ["iad", "fra"] as const;
type Region = (typeof REGIONS)[number];

const clock: Clock = {
  now: systemNow,
  monotonicMs: () => systemNow().monotonicMs,
  after(ms, run) {
    const timer = setTimeout(run, ms);
    return () => clearTimeout(timer);
  },
};

class Rows {
  readonly parts = new Map<string, RegionPart>();
  /** Only for the spellings of its apps. */
  readonly fib = new Fib();
  readonly feed = new Feed({
    clock,
    appsMax: defaultViewConfig.appsMax,
    source: { replyOf: (app) => this.replyOf(app), status: () => ({ generation: 1, lag_ms: 0 }) },
  });
  staleMs = 0;
  onChanged: (app: string | undefined, kind?: AppChangeKind) => void = () => undefined;

  replyOf(app: string): AppReply<RegionPart> {
    return { app, part: this.parts.get(app) ?? { generation: 1, class: null, machines: [] } };
  }
}

export class Tiers {
  readonly #rows = { iad: new Rows(), fra: new Rows() };
  readonly #fib = new Fib();
  readonly #router: Router;
  /** While true, the worker's messages to the router are lost. */
  isRouterFrozen = false;
  /** While false, the router calls the apps that it lacks unknown. */
  isIndexComplete = true;
  /** If set, the worker is catching up, and its only peer sends this state of every app once `lend` is called. */
  peerState: RegionPart | undefined;
  readonly #lending = Promise.withResolvers<void>();
  readonly lend = this.#lending.resolve;

  constructor() {
    this.#router = startRouter({
      clock,
      config: defaultRouterConfig,
      linkConfig: defaultLinkConfig,
      viewConfig: defaultViewConfig,
      connect: (api, events) => connectLocally<RegionPart>(this.#rows[api as Region].feed, clock)(api, events),
      map: () => this.#map(),
      switches: () => NOTHING_OFF,
      onCorrection: () => undefined,
    });
    onTestFinished(() => this.#router.close());
  }

  /** Replaces the app's machines in a region. A text is the address of a started machine. */
  run(app: string, region: Region, machines: readonly (string | InstanceRow)[], more: Partial<RegionPart> = {}): this {
    const rows = this.#rows[region];
    const asRow = (it: string | InstanceRow): InstanceRow => (typeof it === "string" ? { address: it } : it);
    if (machines.length === 0) rows.parts.delete(app);
    else rows.parts.set(app, { generation: 1, class: "serving", machines: machines.map(asRow), ...more });
    const routes = REGIONS.filter((it) => this.#rows[it].parts.has(app)).map((it) => {
      return { region: it, class: "serving", generation: 1, highWater: 1n } as const;
    });
    this.#fib.set(app, routes);
    rows.fib.set(
      app,
      routes.filter((route) => route.region === region),
    );
    rows.feed.changed(app);
    for (const name of [app, ...relatedNames(app)]) rows.onChanged(name);
    this.#router.source.onIndexEntriesChanged(app);
    return this;
  }

  /** Makes the worker's replica stale, but not for long enough that the worker reads its region through the router. */
  makeWorkerStale(): void {
    this.#rows.iad.staleMs = 1;
    this.#rows.iad.onChanged(undefined, "age");
  }

  async atRouter(options: Partial<DnsOptions> = {}): Promise<Served> {
    return serve({ view: this.#router.view, ...options });
  }

  async atWorker(limits: Partial<ViewConfig> = {}, options: Partial<DnsOptions> = {}): Promise<Served> {
    const [name] = REGIONS;
    const rows = this.#rows[name];
    const viewConfig = { ...defaultViewConfig, ...limits };
    const source = new WorkerSource({
      clock,
      viewConfig,
      linkConfig: routerLinkConfig,
      connect: this.#connectToRouter,
      routers: () => ["router"],
      peers: {
        apis: () => (this.peerState === undefined ? [] : ["peer"]),
        connect: this.#connectToPeer,
        generation: 1,
      },
      own: {
        name,
        replyOf: (app) => rows.replyOf(app),
        staleMs: () => rows.staleMs,
        catchUpMs: () => (this.peerState === undefined ? 0 : HOUR_MS),
        spellingsOf: (lower) => rows.fib.names.spellingsOf(lower),
        onChanged: (listener) => (rows.onChanged = listener),
      },
      rules: defaultEndpointRules,
      keepMs: HOUR_MS,
    });
    const view = new View({ clock, config: viewConfig, source });
    onTestFinished(() => {
      view.close();
      source.close();
    });
    return serve({ view, ownRegion: name, ...options });
  }

  readonly #connectToRouter: Connect<FleetPart> = (api, events) => {
    const channel = connectLocally<FleetPart>(this.#router.feed, clock)(api, events);
    return {
      send: (request) => (this.isRouterFrozen ? undefined : channel.send(request)),
      close: () => channel.close(),
    };
  };

  readonly #connectToPeer: Connect<RegionPart> = (api, events) => {
    const replyOf = (app: string): AppReply<RegionPart> => ({ app, part: must(this.peerState, "the peer's state") });
    const feed = new Feed({ clock, appsMax: 10, source: { replyOf, status: () => ({ generation: 1, lag_ms: 0 }) } });
    const channel = connectLocally<RegionPart>(feed, clock)(api, events);
    return {
      send: (request) => void this.#lending.promise.then(() => channel.send(request)),
      close: () => channel.close(),
    };
  };

  #map(): RouterView {
    const states = REGIONS.map((region) => {
      const state = { region, generation: 1, heartbeatMs: systemNow().wallMs, apps: 0, apis: [region] };
      return [region, state] as const;
    });
    return { fib: this.#fib, regions: new Map(states), complete: this.isIndexComplete };
  }
}

export interface AskOptions extends dns.Packet {
  /** The size of a datagram, told with EDNS. */
  readonly bytes?: number;
  readonly from?: string;
}

export type Answered = dns.DecodedPacket & { readonly rcode: string };

export class Served {
  readonly server: Pick<DnsServer, "close">;
  readonly port: number;
  readonly view: View;

  constructor(server: Served["server"], port: number, view: View) {
    this.server = server;
    this.port = port;
    this.view = view;
  }

  /** A name without a final dot is one in the domain. */
  async ask(name: string, type = "A", options: AskOptions = {}): Promise<Answered> {
    const reply = await this.exchange(questionFor(name, type, options), options.from);
    assert(reply.length <= (options.bytes ?? 512), "a reply fits the size that was asked for");
    return dns.decode(reply) as Answered;
  }

  /** The sorted addresses of the answer, or else its code. */
  async find(name: string, type = "A"): Promise<string> {
    const { rcode, answers = [] } = await this.ask(name, type);
    return answers.length === 0 ? rcode : answers.map(dataOf).sort().join(" ");
  }

  async exchange(message: Buffer, from = "127.0.0.1"): Promise<Buffer> {
    const client = createSocket("udp4").bind(0, from);
    client.send(message, this.port, "127.0.0.1");
    const [reply] = (await once(client, "message")) as [Buffer];
    client.close();
    return reply;
  }
}

export function questionFor(name: string, type = "A", { bytes, ...packet }: AskOptions = {}): Buffer {
  const questions = [{ name: name.endsWith(".") ? name : `${name}.${DOMAIN}`, type: type as dns.RecordType }];
  const additionals = bytes === undefined ? [] : [{ type: "OPT", name: ".", udpPayloadSize: bytes } as dns.OptAnswer];
  return dns.encode({ type: "query", id: 7, questions, additionals, ...packet });
}

/** The address, or the target. */
export function dataOf(record: dns.Answer): string {
  if (record.type === "SRV") return record.data.target;
  return must(record.type === "A" || record.type === "AAAA" ? record.data : undefined, "an address");
}

/** So many addresses, counted from 1. */
export function machines(count: number, address = (n: number): string => `10.0.0.${n}:80`): string[] {
  return Array.from({ length: count }, (_, i) => address(i + 1));
}

/** The options of both ends. */
export interface DnsOptions extends Omit<ServerOptions, "port">, DnsAgent {
  /** Runs the server in its real thread. By default both ends share the test's thread, so that it can reach the server's sockets. */
  readonly inThread?: boolean;
  /** Gets the server's real thread once it has started. */
  readonly onThread?: (thread: DnsThread) => void;
  /** Gets the main thread's end of the channel, and the function that detaches the first agent from it. */
  readonly onAttached?: (channel: NameChannel, detach: () => void) => void;
}

async function serve(given: Partial<DnsOptions> & Pick<DnsOptions, "view">): Promise<Served> {
  const port = await freePorts();
  const options: DnsOptions = {
    address: `127.0.0.1:${port}`,
    config: { domain: DOMAIN, ttlSeconds: 5, rules: defaultEndpointRules, recordsMax: 16 },
    nowMs: () => clock.monotonicMs(),
    ownRegion: undefined,
    lookup: async (name) => [{ address: name.replace("host-", "10.1.0.") }],
    admits: () => true,
    isOff: () => false,
    onLeftOut: () => undefined,
    onFault: (thrown) => expect.unreachable(String(thrown)),
    ...given,
  };
  const server = await (options.inThread === true ? startInThread(options) : startHere(options));
  onTestFinished(async () => server.close());
  return new Served(server, port, options.view);
}

async function startInThread(options: DnsOptions): ReturnType<typeof startDnsThread> {
  const thread = await startDnsThread({ ...options, program: THREAD });
  thread.attach(options);
  options.onThread?.(thread);
  return thread;
}

async function startHere(options: DnsOptions): Promise<DnsServer> {
  const { port1, port2 } = new MessageChannel();
  const channel = new NameChannel(port1);
  const detach = channel.attach({ ...options, rules: options.config.rules });
  options.onAttached?.(channel, detach);
  onTestFinished(() => channel.close());
  return DnsServer.start({ ...options, port: port2 });
}
