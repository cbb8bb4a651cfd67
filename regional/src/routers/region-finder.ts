/**
 * Asks the routers which agents publish for this region. So a host finds its region after all its seeds and peers were replaced, an
 * empty agent does not found a region that exists, and a region with two publishers says so.
 */
import { setTimeout as delay } from "node:timers/promises";
import { PatinaClient } from "@patina/api/client";
import { AppError, asAppError, Rng, usableApi } from "@patina/base";
import { API, type Route } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import { type Roll, ROLL_CALL, Rolls } from "@patina/endpoints";
import { type KnownHere, OtherAgents, type RegionAtRouter } from "@patina/border";
import { newSeed, systemNow } from "@patina/system";
import { z } from "zod";
import type { Witness } from "../machines/host-agent.js";
import type { Routers } from "./routers.js";

const PAUSE_MIN_MS = 1000;
/** One agent of a region asks in this time, on average. */
const PAUSE_MS = 5000;
const TIMEOUT_MS = 2000;

const regionsDocument = z.object({
  regions: z.array(
    z.object({
      region: z.string(),
      generation: z.number(),
      ageMs: z.number(),
      apis: z.array(z.string()),
      solePublisherMs: z.number().optional(),
      rival: z.string().optional(),
    }),
  ),
  roll: z.object({ nodes: z.array(z.string()), isWhole: z.boolean() }).optional(),
});
const membersDocument = z.object({ cluster: z.object({ name: z.string() }), self: z.object({ address: z.string() }) });

const isLive = (state: string | undefined): boolean => state === "alive" || state === "suspect";

export class RegionFinder implements Witness {
  readonly #daemon: Daemon;
  readonly #routers: Routers;
  readonly #others: OtherAgents;
  readonly #rng = new Rng(newSeed());
  readonly #beganMs = systemNow().monotonicMs;
  readonly #stopped = new AbortController();
  readonly #rolls = new Rolls();
  /** Somebody has wanted the routers' word since they were last asked. */
  #isWanted = false;

  constructor(daemon: Daemon, routers: Routers) {
    this.#daemon = daemon;
    this.#routers = routers;
    this.#others = new OtherAgents(daemon.joining.beganEmpty);
  }

  /** An empty agent waits for the first answer, or its timeout, before it serves and publishes. */
  async start(): Promise<void> {
    this.#daemon.onStop(() => this.#stopped.abort());
    this.#daemon.watchFinding("divided-region", () => this.#fault());
    this.#daemon.onEvent((event) => {
      if (event.kind === "synced" && this.#others.isDoubted) setImmediate(() => this.#judgeAgain());
      if (event.kind !== "member" || !(isLive(event.member.state) || isLive(event.previous))) return;
      const api = usableApi(event.member.meta.api);
      if (api !== undefined) this.#others.noteMet(api, systemNow().monotonicMs);
    });
    if (this.#others.isUnproven) await this.#look();
    void this.#follow();
  }

  /**
   * Throws until a router has answered, and has named no stranger. Otherwise the first heartbeat of an empty agent could replace
   * the one that shows its region.
   */
  async assertMayPublish(): Promise<void> {
    const failure = this.#others.isUnproven ? await this.#look() : undefined;
    if (!this.#others.isUnproven) return;
    throw failure ?? new AppError("not-ready", "this agent is empty, and the routers know other agents of its region");
  }

  /** A region without routers has nobody to ask. */
  isUndivided(): boolean {
    this.#isWanted = true;
    const hasRouters = this.#routers.inOrder(this.#daemon.store.cluster.name).length > 0;
    return !hasRouters || this.#others.isUndivided(systemNow().monotonicMs);
  }

  roll(): Roll | undefined {
    if (this.#live > ROLL_CALL.agentsMax) return undefined;
    this.#isWanted = true;
    return this.#rolls.at(systemNow().monotonicMs);
  }

  get #live(): number {
    return this.#daemon.members().filter(({ state }) => state === "alive").length + 1;
  }

  async #follow(): Promise<void> {
    const { signal } = this.#stopped;
    let lookedMs = -Infinity;
    while (!signal.aborted) {
      const nowMs = systemNow().monotonicMs;
      const pauseMs = this.#isWanted ? ROLL_CALL.askEveryMs : this.#live * PAUSE_MS;
      if (this.#others.isDoubted || nowMs - lookedMs >= pauseMs) {
        [lookedMs, this.#isWanted] = [nowMs, false];
        await this.#look();
        // A stranger behind a cut takes its whole timeout, and the routers must go on hearing this agent.
        void this.#callStranger();
      }
      await delay(PAUSE_MIN_MS, undefined, { signal }).catch(() => undefined); // A cancelled wait ends the loop.
    }
  }

  /** Returns the error of the first router if none has answered. */
  async #look(): Promise<AppError | undefined> {
    const { name, generation } = this.#daemon.store.cluster;
    const asking = this.#routers.inOrder(name).map(async (api) => {
      const told = await this.#ask(api, API.listRegions, regionsDocument);
      this.#rolls.note(api, told.roll, systemNow().monotonicMs);
      return told;
    });
    const answer = await Promise.any(asking).catch((thrown: unknown) =>
      asAppError((thrown as AggregateError).errors[0]),
    );
    if (answer instanceof AppError) {
      this.#judgeAgain();
      return answer;
    }
    this.#judge(answer.regions.find((it) => it.region === name && it.generation === generation));
    return undefined;
  }

  /** Meeting the agents that the routers named last ends the wait at once, and also while the routers are down. */
  #judgeAgain(): void {
    if (this.#others.isDoubted) this.#judge({ apis: this.#others.strangers, ageMs: 0, solePublisherMs: 0 });
  }

  #judge(region: RegionAtRouter | undefined): void {
    if (this.#stopped.signal.aborted) return;
    const { isDoubted } = this.#others;
    this.#others.look(region, this.#known(), systemNow().monotonicMs);
    if (isDoubted !== this.#others.isDoubted) this.#daemon.joining.doubt(!isDoubted);
  }

  /** A newcomer with seeds is not helped: it is not ready until they are right, so that the mistake gets noticed. */
  async #callStranger(): Promise<void> {
    const { config, hasSynced, joining, store } = this.#daemon;
    const hasSeeds = config.gossip.seeds.some((seed) => seed !== (config.gossip.advertise ?? config.gossip.address));
    const api = this.#rng.pick(this.#others.strangers);
    if (api === undefined || (joining.beganEmpty && hasSeeds && !hasSynced)) return;
    const found = await this.#ask(api, API.listMembers, membersDocument).catch(() => undefined); // The next round tries another.
    if (found?.cluster.name === store.cluster.name && !this.#stopped.signal.aborted) joining.call(found.self.address);
  }

  #known(): KnownHere {
    const { store, apiUrl, nodeId } = this.#daemon;
    const enlisted = new Set(store.members.roster()).add(nodeId);
    const live = this.#daemon.members().filter((it) => isLive(it.state) && enlisted.has(it.nodeId));
    const apis = new Set([apiUrl, ...live.map(({ meta }) => meta.api)].flatMap((api) => usableApi(api) ?? []));
    return { apis, hasPast: enlisted.size + store.members.evicted().length > live.length + 1 };
  }

  #fault(): string | undefined {
    const { strangers, isDoubted } = this.#others;
    // Every newcomer waits for a moment.
    if (systemNow().monotonicMs - this.#beganMs < PAUSE_MS) return undefined;
    const remedy = "Check that the gossip port is open between them";
    if (isDoubted)
      return `this agent is empty, and waits for ${strangers[0]}, which the routers know for its region. ${remedy}. If those hosts are gone, the wait ends five minutes after their last heartbeat`;
    const rival = this.#others.rival;
    if (rival === undefined || this.#known().apis.has(rival)) return undefined;
    return `the region is divided: ${rival} publishes for it, and does not reach this agent. ${remedy}`;
  }

  async #ask<T>(api: string, route: Route, schema: z.ZodType<T>): Promise<T> {
    return schema.parse(
      await new PatinaClient(api, { timeoutMs: TIMEOUT_MS }).call(route, { signal: this.#stopped.signal }),
    );
  }
}
