/** The proxies, DNS clients and writers that watch a rollback from a host without an agent. */
import { NODATA, NOTFOUND, Resolver } from "node:dns/promises";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { asAppError, messageOf } from "@patina/base";
import { type CommandLine, DNS_DOMAIN, type Environment, type Host, Service } from "@patina/testkit";
import { NEAR, OTHER } from "../single-faults/cases.ts";
import { guideConfigOf, portOf, withResolvers } from "../single-faults/haproxy.ts";
import { ask } from "../single-faults/host/ask.ts";
import { APP, sharedMs } from "../single-faults/host/order.ts";
import type { Stage } from "../single-faults/stage.ts";
import type { Apps } from "./apps.ts";
import type { Attempt, Outcome, Series } from "./attempts.ts";
import { outcomeOfLookup } from "./judge.ts";

const ATTEMPT_EVERY_MS = { request: 600, lookup: 1500, write: 1000 } as const;
/** Only ends a write that hangs. The benchmark measures how long writes wait on hosts that have enough CPU. */
const WRITE_WITHIN_MS = 20_000;
/** The default of glibc. */
const LOOKUP_WITHIN_MS = 5000;
const NAME_SERVERS = 2;
const FIRST_PORT = 9000;

export const WRITTEN_APP = "written";

export function writtenId(worker: string, sentMs: number): string {
  return `${WRITTEN_APP}-${worker}-${sentMs}`;
}

export class Clients {
  readonly series: Series[] = [];
  readonly proxies: Service[] = [];
  readonly #stage: Stage;
  readonly #timers: NodeJS.Timeout[] = [];
  readonly #open = new Set<Promise<unknown>>();

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  async start({ all: apps, home }: Apps): Promise<void> {
    const { fleet } = this.#stage;
    // Proxies for every worker's apps would fill two cores before the rollback begins. The DNS clients watch them all.
    const proxied = apps.filter(
      ({ worker, ports, hasBadData }) => worker === home && ports.length > 0 && hasBadData !== true,
    );
    for (const region of [NEAR, OTHER].filter((it) => fleet.clusters.includes(it))) {
      const token = await fleet.token(region, "read");
      for (const { name, worker } of proxied) {
        // An app's own worker knows it best, so the proxies prefer the other agents.
        const agents = region === NEAR ? this.#stage.agentsOf(worker, Infinity).toReversed() : fleet.hosts(region);
        this.#startHaproxy(name, agents.slice(0, NAME_SERVERS));
        this.#startExampleProxy(name, agents, {
          PATINA_TOKEN: token,
          PATINA_CA: join(fleet.authority(region), "ca.crt"),
        });
      }
    }
    // Each DNS client asks one agent once, so that neither a retry nor a second name server hides a failure.
    for (const worker of fleet.workers) {
      for (const { name, ports } of [...apps, { name: APP, ports: undefined }]) {
        const client = `DNS client of ${worker.name}`;
        this.#repeat({ kind: "lookup", app: name, client, agent: worker.name }, async () =>
          outcomeOfLookup(await lookUp(name, worker), ports),
        );
      }
    }
    for (const worker of fleet.hosts(NEAR)) {
      const writer = { kind: "write", app: WRITTEN_APP, client: worker.name, agent: worker.name } as const;
      this.#repeat(writer, async (sentMs) => write(worker, sentMs));
    }
  }

  /** Waits for the open attempts, so that a hanging one counts too. */
  async stop(): Promise<void> {
    for (const timer of this.#timers) clearInterval(timer);
    await Promise.all(this.#open);
    await Promise.all(this.proxies.map(async (proxy) => proxy.kill()));
  }

  #startHaproxy(app: string, agents: readonly Host[]): void {
    const { installed, dir } = this.#stage.fleet;
    const config = withResolvers(
      guideConfigOf(installed),
      agents.map(({ dns }) => dns),
    );
    this.#startProxy(app, `HAProxy of ${namesOf(agents)}`, (port) => {
      const file = join(dir, `haproxy-${port}.cfg`);
      writeFileSync(file, config.replaceAll(APP, app).replace(`:${portOf(config)}`, `:${port}`));
      return ["haproxy", "-f", file];
    });
  }

  #startExampleProxy(app: string, agents: readonly Host[], credentials: Environment): void {
    const example = join(this.#stage.fleet.installed, "packages/client/examples/proxy.mjs");
    const env = { ...credentials, PATINA_ADDR: agents.map(({ api }) => api).join() };
    this.#startProxy(
      app,
      `example proxy of ${namesOf(agents)}`,
      (port) => [process.execPath, example, app, String(port)],
      env,
    );
  }

  #startProxy(app: string, client: string, commandFor: (port: number) => CommandLine, env: Environment = {}): void {
    const port = FIRST_PORT + this.proxies.length;
    const log = join(this.#stage.fleet.dir, `proxy-${app}-${port}.log`);
    const proxy = new Service({ name: `the ${client} for ${app}`, command: commandFor(port), log, env });
    this.proxies.push(proxy);
    proxy.launch();
    this.#repeat({ kind: "request", app, client }, async () => outcomeOf(await ask({ host: "127.0.0.1", port })));
  }

  #repeat(subject: Omit<Series, "attempts">, attempt: (sentMs: number) => Promise<Outcome>): void {
    const attempts: Attempt[] = [];
    this.series.push({ ...subject, attempts });
    let sent = 0;
    const send = (): void => {
      // Like a scheduler, a writer waits for its response. Each further write would cost a busy agent a TLS handshake.
      if (subject.kind === "write" && sent > attempts.length) return;
      sent++;
      const sentMs = sharedMs();
      const open: Promise<unknown> = attempt(sentMs)
        .catch((thrown: unknown): Outcome => ({ flaw: "failed", detail: messageOf(thrown) }))
        .then((outcome) => attempts.push({ ...outcome, sentMs, endedMs: sharedMs() }))
        .finally(() => this.#open.delete(open));
      this.#open.add(open);
    };
    // Slightly different periods spread the attempts, so that some client meets even a short fault.
    this.#timers.push(setInterval(send, ATTEMPT_EVERY_MS[subject.kind] - this.series.length));
  }
}

function namesOf(agents: readonly Host[]): string {
  return agents.map(({ name }) => name).join("+");
}

function outcomeOf({ status }: { readonly status: number | undefined }): Outcome {
  return status === 200 ? {} : { flaw: "failed", detail: `status ${status}` };
}

/** Returns the listed ports, or else the server's error. */
async function lookUp(app: string, { dns }: Host): Promise<{ ports: number[] } | { error: string }> {
  const resolver = new Resolver({ timeout: LOOKUP_WITHIN_MS, tries: 1 }); // A new one has no cached answer.
  resolver.setServers([dns]);
  try {
    return { ports: (await resolver.resolveSrv(`_http._tcp.${app}.${DNS_DOMAIN}`)).map(({ port }) => port) };
  } catch (thrown) {
    const { code = messageOf(thrown) } = thrown as NodeJS.ErrnoException;
    return code === NODATA || code === NOTFOUND ? { ports: [] } : { error: code };
  }
}

async function write(worker: Host, sentMs: number): Promise<Outcome> {
  const body = [{ id: writtenId(worker.name, sentMs), app: WRITTEN_APP, worker: worker.name }];
  return worker.client.request("/v1/tables/machines/rows", { method: "PUT", body, timeoutMs: WRITE_WITHIN_MS }).then(
    () => ({}),
    (thrown: unknown) => ({ flaw: "failed", detail: asAppError(thrown).code }),
  );
}
