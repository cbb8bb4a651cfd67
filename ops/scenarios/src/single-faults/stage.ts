/** The fleet that all cases share, with the registrar, the machines and the three clients of each worker. */
import { mkdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { must } from "@patina/base";
import { CHECKOUT, DNS_DOMAIN, Fleet, type Host, patinaCommand, type Service } from "@patina/testkit";
import { GLOBAL } from "./cases.ts";
import { guideConfigOf, portOf, withResolvers } from "./haproxy.ts";
import { APP, type HostOrder, META_FILE } from "./host/order.ts";
import { type Caller, CLIENTS, type Run } from "./judge.ts";
import { type Layout, LAYOUTS } from "./layouts.ts";
import { Traffic } from "./traffic.ts";

const PROGRAM = fileURLToPath(new URL("./host/program.ts", import.meta.url));
const HAPROXY_RESOLVERS = 2;
const EXAMPLE_PORT = 8004;

export interface StageOrder {
  readonly fleet: keyof typeof LAYOUTS;
  readonly release: Run["release"];
  /** The directory of the last release, if the fleet begins with it. */
  readonly lastRelease?: string;
  /** Default: a directory. */
  readonly checkpoints?: "minio";
}

interface Programs {
  /** Undefined if the worker needs none, or if `patina join` has set one up, which the kit then runs. */
  readonly registrar: Service | undefined;
  readonly proxies: readonly Service[];
  /** The machines, their deploy, and the senders of requests. */
  readonly program: Service;
}

export class Stage {
  readonly fleet: Fleet;
  readonly traffic = new Traffic();
  /** The hosts that stay on the last release. */
  readonly oldHosts: readonly Host[];
  readonly say: (line: string) => void;
  readonly #order: StageOrder;
  readonly #layout: Layout;
  readonly #upgraded = new Set<Host>();
  readonly #programs = new Map<Host, Programs>();

  private constructor(fleet: Fleet, order: StageOrder, say: Stage["say"]) {
    this.say = say;
    this.fleet = fleet;
    this.#order = order;
    this.#layout = LAYOUTS[order.fleet];
    const { release } = order;
    this.oldHosts = fleet.hosts().filter((_, at) => release === "last" || (release === "mixed" && at % 2 === 1));
  }

  static async start(order: StageOrder, under: string, say: Stage["say"]): Promise<Stage> {
    const { release, lastRelease, checkpoints } = order;
    const earlier = lastRelease === undefined ? {} : { release: lastRelease, madeBy: lastRelease };
    const installed = release === "last" ? must(lastRelease, "the last release") : CHECKOUT;
    const options = { ...LAYOUTS[order.fleet].options, ...(checkpoints && { checkpoints }) };
    const fleet = await Fleet.start({ ...options, network: "real", under, installed, ...earlier });
    return new Stage(fleet, order, say);
  }

  /** The hosts that still have to be upgraded, routers first. */
  get outdated(): Host[] {
    if (this.#order.lastRelease === undefined) return [];
    return this.fleet.hosts().filter((host) => !this.oldHosts.includes(host) && !this.#upgraded.has(host));
  }

  /** The workers that run the app. */
  get appHosts(): Host[] {
    return this.fleet.workers.filter(({ name }) => !this.#layout.withoutApp.includes(name));
  }

  /** The clients of all workers that have power. */
  get callers(): Caller[] {
    const hosts = [...this.#programs].filter(([, { program }]) => program.isWanted).map(([{ name }]) => name);
    return hosts.flatMap((host) => CLIENTS.map((client) => ({ host, client })));
  }

  /** What the programs on the workers said when they failed. */
  takeFailures(): string[] {
    return [...this.#programs].flatMap(([{ name }, { program }]) =>
      program.failures.splice(0).map((words) => `the program of ${name} has failed: ${words}`),
    );
  }

  programOf(worker: Host): Service {
    return must(this.#programs.get(worker), `the programs of ${worker.name}`).program;
  }

  async serve(): Promise<void> {
    const { roundTripMs, withoutClients } = this.#layout;
    if (roundTripMs > 0) for (const worker of this.fleet.workers) await this.fleet.delay([worker], roundTripMs);
    for (const region of this.fleet.clusters.filter((it) => it !== GLOBAL)) {
      const token = await this.fleet.token(region, "read");
      const workers = this.fleet.hosts(region).filter(({ name }) => !withoutClients.includes(name));
      for (const worker of workers) this.#programs.set(worker, this.#startPrograms(worker, token));
    }
  }

  /** The machines that the deploy starts from now on get this metadata. */
  setMeta(meta: Readonly<Record<string, string>>): void {
    for (const { etc } of this.fleet.workers) replaceFile(join(etc, META_FILE), JSON.stringify(meta));
  }

  /** With two, the worker's plain DNS client turns to another agent when its own does not reply. */
  setPlainResolvers(worker: Host, count: 1 | 2): void {
    const servers = this.agentsOf(worker, count).map(({ dns }) => dns);
    replaceFile(resolversFileOf(worker), servers.join("\n"));
  }

  /** Restarts the agent and then the registrar, as the guide says. */
  async upgrade(host: Host): Promise<void> {
    await host.upgrade();
    this.#upgraded.add(host);
    const registrar = this.#programs.get(host)?.registrar;
    if (registrar === undefined) return;
    await registrar.stop();
    registrar.command = this.#registrarCommand(host);
    registrar.launch();
  }

  /** Brings a host back after a loss of power. */
  async boot(host: Host): Promise<void> {
    await host.start();
    const programs = this.#programs.get(host);
    if (programs === undefined) return;
    for (const it of [programs.program, programs.registrar, ...programs.proxies]) it?.launch();
  }

  /** The worker itself, and the next ones of its region. */
  agentsOf(worker: Host, countMax: number): Host[] {
    const region = this.fleet.hosts(worker.cluster);
    const at = region.indexOf(worker);
    return [...region.slice(at), ...region.slice(0, at)].slice(0, countMax);
  }

  #registrarCommand(worker: Host): Service["command"] {
    const release = this.#upgraded.has(worker) ? CHECKOUT : (this.#order.lastRelease ?? CHECKOUT);
    const places = ["--services", servicesOf(worker), "--state", join(worker.disk, "registrar")];
    const flags = ["--agent", `unix:${worker.socket}`, "--address", worker.ip, ...places];
    return patinaCommand(release, "register", ...flags);
  }

  #startPrograms(worker: Host, token: string): Programs {
    const { fleet } = this;
    const region = fleet.hosts(worker.cluster);
    const agents = this.agentsOf(worker, this.#layout.exampleAgents);
    const resolvers = this.agentsOf(worker, HAPROXY_RESOLVERS).map(({ dns }) => dns);
    const config = guideConfigOf(fleet.installed);
    const file = join(worker.etc, "haproxy.cfg");
    writeFileSync(file, withResolvers(config, resolvers));
    const example = join(fleet.installed, "packages/client/examples/proxy.mjs");
    const proxies = [
      worker.startService("haproxy", ["haproxy", "-f", file]),
      worker.startService("example-proxy", [process.execPath, example, APP, String(EXAMPLE_PORT)], {
        PATINA_ADDR: agents.map(({ api }) => api).join(),
        PATINA_TOKEN: token,
        PATINA_CA: join(worker.tlsDir, "ca.crt"),
      }),
    ];
    const phase = region.indexOf(worker) / region.length;
    const runsApp = this.appHosts.includes(worker);
    const order: HostOrder = {
      host: worker.name,
      dns: { serversFile: resolversFileOf(worker), name: `_http._tcp.${APP}.${DNS_DOMAIN}` },
      ports: { example: EXAMPLE_PORT, haproxy: portOf(config) },
      ...(runsApp && { deploy: { address: worker.ip, socket: worker.socket, servicesDir: servicesOf(worker), phase } }),
    };
    this.setPlainResolvers(worker, 1);
    mkdirSync(servicesOf(worker), { recursive: true });
    // Behind `env`, it does not get the host's wrong clock.
    const program = worker.startService("requests", ["env", process.execPath, PROGRAM, JSON.stringify(order)]);
    this.traffic.follow(join(worker.dir, "requests.log"));
    const needsRegistrar = runsApp && this.#layout.options.initFlags?.includes("--register") !== true;
    const registrar = needsRegistrar ? worker.startService("registrar", this.#registrarCommand(worker)) : undefined;
    return { registrar, proxies, program };
  }
}

function replaceFile(path: string, text: string): void {
  writeFileSync(`${path}.new`, text);
  renameSync(`${path}.new`, path);
}

function resolversFileOf(worker: Host): string {
  return join(worker.etc, "resolvers");
}

function servicesOf(worker: Host): string {
  return join(worker.etc, "services");
}
