/** A client with a token that asks every interface at every host all the time, and counts what is wrong with the answers. */
import { setMaxListeners } from "node:events";
import { setTimeout as delay } from "node:timers/promises";
import { messageOf, must } from "@patina/base";
import { DEFAULT_APP, type Fleet } from "../fleet/fleet.ts";
import type { Host } from "../fleet/host.ts";
import type { Life } from "../fleet/machines.ts";
import { NEAREST_FIRST } from "../fleet/provisioning.ts";
import { until } from "../until.ts";
import { changeBystander, isBystander, newBystanderApp } from "./bystander.ts";
import { Findings, isRight, type Report, type Subject, type Verdict } from "./findings.ts";
import { type Interface, INTERFACES, PROBES } from "./interfaces.ts";
import { judge, type Truth } from "./judge.ts";
import type { Ask, Probe } from "./probe.ts";

export interface ObserverOptions {
  readonly apps: readonly string[];
  /** A worker that no fault concerns. The observer runs a small app there, changes it each second, and asks for it too. */
  readonly bystander?: Host;
  readonly interfaces: readonly Interface[];
  /** Which hosts are asked. A host that is added later is asked once it is ready, and a removed one no longer. */
  readonly at: (host: Host) => boolean;
  /** The regions by their distance from a host. Default: a worker's own, and the others by their locations; none for a router. */
  readonly nearestFirst: (host: Host) => readonly string[];
  /** For how long an answer may lag behind the start or the end of a machine. The DNS also gets the lifetime of its records. */
  readonly lagMs: number;
  readonly answerWithinMs: number;
  /** The pause between two questions to one interface. */
  readonly everyMs: number;
  /** Hears of every answer, judged with the lag. */
  readonly onAnswer: (subject: Subject, verdict: Verdict, askedMs: number) => void;
}

const DEFAULTS: ObserverOptions = {
  apps: [DEFAULT_APP],
  interfaces: INTERFACES,
  at: () => true,
  nearestFirst: ({ role, cluster }) => (role === "global" ? [] : (NEAREST_FIRST[cluster] ?? [cluster])),
  lagMs: 2000,
  answerWithinMs: 5000,
  everyMs: 500,
  onAnswer: () => undefined,
};
const RIGHT_WITHIN_MS = 40_000;
/** Routers need ten seconds from the last word that they have heard, which came a little before the fault. */
const LOST_AFTER_MS = 9000;

/** The last answer to a question, judged without any lag. */
interface Latest {
  readonly askedMs: number;
  readonly verdict: Verdict;
}

export class Observer {
  readonly #fleet: Fleet;
  readonly #options: ObserverOptions;
  /** By cluster. */
  readonly #tokens: ReadonlyMap<string, string>;
  readonly #over = new AbortController();
  readonly #asking = new Map<Host, Promise<unknown>>();
  readonly #latest = new Map<string, Latest | undefined>();
  readonly #findingHosts: NodeJS.Timeout;
  /** By region, since when the test keeps it silent. */
  readonly #silenced = new Map<string, number>();
  #stopBystander: (() => Promise<void>) | undefined;
  #findings = new Findings();
  #isStopping = false;
  /** How many calls of `untilRight` are waiting. Only they need answers to be judged without any lag. */
  #waitingCalls = 0;

  private constructor(fleet: Fleet, options: ObserverOptions, tokens: ReadonlyMap<string, string>) {
    this.#fleet = fleet;
    this.#options = options;
    this.#tokens = tokens;
    setMaxListeners(0, this.#over.signal); // One for each watch.
    this.#findingHosts = setInterval(() => this.#findHosts(), options.everyMs);
    fleet.stopped.addEventListener("abort", () => void this.stop(), { signal: this.#over.signal });
  }

  /** Counts from the moment at which all answers are right. Throws if they never are. */
  static async start(fleet: Fleet, options: Partial<ObserverOptions> = {}): Promise<Observer> {
    const chosen = { ...DEFAULTS, ...options };
    const clusters = fleet.clusters.filter((cluster) => fleet.hosts(cluster).some(chosen.at));
    const tokens = await Promise.all(
      clusters.map(async (cluster) => [cluster, await fleet.token(cluster, "read")] as const),
    );
    const app = newBystanderApp(fleet.machines);
    const apps = chosen.bystander === undefined ? chosen.apps : [...chosen.apps, app];
    const [steady] = chosen.bystander ? await fleet.machines.spread(app, 2, [chosen.bystander]) : [];
    const observer = new Observer(fleet, { ...chosen, apps }, new Map(tokens));
    try {
      await observer.untilRight();
    } catch (thrown) {
      await observer.stop();
      throw thrown;
    }
    observer.#findings = new Findings();
    observer.#stopBystander = steady && changeBystander(fleet.machines, steady);
    return observer;
  }

  /** Everything that was wrong so far. */
  report(): Report {
    return this.#findings.report();
  }

  /**
   * Call it before silencing all agents of a region whose machines run on. Once routers may count the region as lost, answers may rank it
   * last, and those without ranks may leave it out beside another region. That lasts until `untilRight` succeeds.
   */
  expectLost(region: string): void {
    this.#silenced.set(region, performance.now());
  }

  /** Waits until every question has a new answer with exactly the running machines. Returns how long that took, in ms. */
  async untilRight(withinMs = RIGHT_WITHIN_MS): Promise<number> {
    const sinceMs = performance.now();
    this.#findHosts();
    const wrong = (): string[] =>
      [...this.#latest].flatMap(([question, latest]) => {
        if (latest === undefined || latest.askedMs < sinceMs) return [`${question}: no answer yet`];
        return isRight(latest.verdict) ? [] : [`${question}: ${JSON.stringify(latest.verdict)}`];
      });
    const areRight = (): boolean => this.#latest.size > 0 && wrong().length === 0;
    const describe = (): string => ["all answers are right", ...wrong()].join("\n  ");
    this.#waitingCalls++;
    const tookMs = await until(describe, areRight, withinMs).finally(() => this.#waitingCalls--);
    this.#silenced.clear();
    return tookMs;
  }

  /** Waits for the open questions, so that one that hangs still counts. */
  async stop(): Promise<Report> {
    this.#isStopping = true;
    clearInterval(this.#findingHosts);
    await Promise.all([...this.#asking.values(), this.#stopBystander?.()]);
    this.#over.abort();
    return this.report();
  }

  #findHosts(): void {
    const { at, apps, interfaces } = this.#options;
    for (const host of this.#fleet.hosts().filter((each) => at(each) && !this.#asking.has(each))) {
      const ready = until(
        `${host.name} is ready`,
        async () => !this.#asks(host) || (await host.readiness()).ready,
        Infinity,
      );
      this.#asking.set(
        host,
        Promise.all(interfaces.flatMap((name) => apps.map(async (app) => this.#keepAsking(host, name, app, ready)))),
      );
    }
  }

  #asks(host: Host): boolean {
    return !this.#isStopping && this.#fleet.hosts().includes(host);
  }

  async #keepAsking(host: Host, name: Interface, app: string, ready: Promise<unknown>): Promise<void> {
    const { answerWithinMs, everyMs } = this.#options;
    const probe: Probe = PROBES[name];
    const [subject, question] = [{ interface: name, host: host.name, app }, `${name} of ${app} at ${host.name}`];
    const token = must(this.#tokens.get(host.cluster), `a token for ${host.cluster}`);
    const ask = probe.open({ host, app, token, answerWithinMs, over: this.#over.signal });
    const isWhole = host.role === "global" || probe.atWorkers === "fleet";
    const lives = (): Life[] =>
      this.#fleet.machines.lives(app).filter(({ machine }) => isWhole || machine.worker.cluster === host.cluster);
    const everListed = new Set<string>();
    this.#latest.set(question, undefined);
    await ready;
    for (let fromMs = performance.now(); this.#asks(host); await delay(everyMs)) {
      const askedMs = performance.now();
      const { exact, withLag } = await this.#askOnce(ask, { host, probe }, lives, everListed);
      if (!this.#fleet.hosts().includes(host)) break;
      const toMs = performance.now();
      // Once the bystander changes all the time, some of its answers always lag.
      const isChanging = isBystander(app) && this.#stopBystander !== undefined;
      this.#latest.set(question, exact && { askedMs, verdict: isChanging ? withLag : exact });
      this.#findings.add(subject, withLag, { fromMs, toMs });
      this.#options.onAnswer(subject, withLag, askedMs);
      fromMs = toMs;
    }
    this.#latest.delete(question);
  }

  async #askOnce(
    ask: Ask,
    { host, probe }: { readonly host: Host; readonly probe: Probe },
    lives: () => readonly Life[],
    everListed: Set<string>,
  ): Promise<{ readonly exact: Verdict | undefined; readonly withLag: Verdict }> {
    const askedMs = performance.now();
    try {
      const running = lives().filter(({ endedMs }) => endedMs === Infinity);
      const answer = await ask(running.map(({ machine }) => machine));
      const asked = { fromMs: askedMs, toMs: performance.now() };
      for (const endpoint of [...answer.endpoints, ...(answer.rankedLast ?? [])]) everListed.add(endpoint);
      const nearestFirst = this.#options.nearestFirst(host);
      const truth: Truth = { lives: lives(), lists: probe.lists, everListed, lost: [], nearestFirst };
      const lost = [...this.#silenced].flatMap(([region, sinceMs]) =>
        asked.toMs - sinceMs > LOST_AFTER_MS ? region : [],
      );
      const lagMs = this.#options.lagMs + (answer.cachedMs ?? 0);
      const exact = this.#waitingCalls > 0 ? judge(answer, truth, asked, 0) : undefined;
      return { exact, withLag: judge(answer, { ...truth, lost }, asked, lagMs) };
    } catch (thrown) {
      const silent = { dead: [], missing: [], error: messageOf(thrown) };
      return { exact: silent, withLag: silent };
    }
  }
}
