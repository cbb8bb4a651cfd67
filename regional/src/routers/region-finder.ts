/**
 * Polls the routers (the global index servers) for agents of this region that gossip cannot see. One agent of the
 * region, its publisher, sends the routers heartbeats that list the agents it can reach. A listed agent with which this
 * agent has no contact is an "unknown peer". The polls serve three purposes:
 *
 * - This agent joins unknown peers, for example after all its seeds have been replaced.
 * - An agent that started empty does not create a second copy of a running region.
 * - Callers can tell a network partition from dead hosts (`isUndivided` and `recentlySeenAgents`).
 */
import { setTimeout as delay } from "node:timers/promises";
import { PatinaClient } from "@patina/api/client";
import { AppError, asAppError, isUpFor, Rng, usableApi } from "@patina/base";
import { API, type Route } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import { type Roll, ROLL_CALL, Rolls } from "@patina/endpoints";
import { type KnownHere, OtherAgents, type RegionAtRouter } from "@patina/publisher";
import { newSeed, systemNow } from "@patina/system";
import { GLOBAL_CLUSTER } from "@patina/operator";
import { z } from "zod";
import type { RouterReports } from "../machines/host-agent.ts";
import type { Routers } from "./routers.ts";

const PAUSE_MIN_MS = 1000;
/** The average interval between the whole region's polls. With 10 live agents, each agent polls every 50 s. */
const PAUSE_MS = 5000;
const TIMEOUT_MS = 2000;

const regionsDocument = z.object({
  regions: z.array(
    z.object({
      region: z.string(),
      generation: z.number(),
      ageMs: z.number(), // The age of the last heartbeat.
      apis: z.array(z.string()), // The URLs of the agents that the heartbeat lists.
      solePublisherMs: z.number().optional(), // How long all heartbeats have come from one publisher.
      rival: z.string().optional(), // A second publisher, which indicates a partition.
    }),
  ),
  roll: z.object({ nodes: z.array(z.string()), isWhole: z.boolean() }).optional(),
});
const membersDocument = z.object({ cluster: z.object({ name: z.string() }), self: z.object({ address: z.string() }) });

/** Whether gossip has the member as alive or suspected. */
const mayBeRunning = (state: string | undefined): boolean => isUpFor("presence", state);

export class PeerFinder implements RouterReports {
  readonly #daemon: Daemon;
  readonly #routers: Routers;
  /** Compares the last heartbeat with this agent's members, and keeps the conclusions. */
  readonly #otherAgents: OtherAgents;
  readonly #rng = new Rng(newSeed());
  readonly #beganMs = systemNow().monotonicMs;
  readonly #stopped = new AbortController();
  /** Each router's "roll call", which lists the agents that have contacted it recently. */
  readonly #rollCalls = new Rolls();
  /** Set by `isUndivided` and `recentlySeenAgents`, because they need recent responses. */
  #isEarlyPollRequested = false;

  constructor(daemon: Daemon, routers: Routers) {
    this.#daemon = daemon;
    this.#routers = routers;
    this.#otherAgents = new OtherAgents(daemon.joining.beganEmpty);
  }

  /** Whether this agent started empty, and no router has yet ruled out that the region already runs without it. */
  get #mightDuplicateRegion(): boolean {
    return this.#otherAgents.mayHaveToJoin;
  }

  /** Whether this agent started empty, and must join an unknown peer that a router has listed. */
  get #isWaitingToJoin(): boolean {
    return this.#otherAgents.mustJoin;
  }

  /** Starts polling. If this agent started empty, the promise resolves only once the first poll has finished. */
  async start(): Promise<void> {
    this.#daemon.onStop(() => this.#stopped.abort());
    this.#daemon.watchFinding("divided-region", () => this.#dividedRegionText());
    this.#daemon.onEvent((event) => {
      if (event.kind === "synced" && this.#isWaitingToJoin) setImmediate(() => this.#recheckUnknownPeers());
      if (event.kind !== "member") return;
      // Record the last contact with each member. A member that publishes after that time is cut off rather than dead.
      const isOrWasRunning = mayBeRunning(event.member.state) || mayBeRunning(event.previous);
      if (!isOrWasRunning) return;
      const api = usableApi(event.member.meta.api);
      if (api !== undefined) this.#otherAgents.recordContact(api, systemNow().monotonicMs);
    });
    if (this.#mightDuplicateRegion) await this.#askRouters();
    void this.#pollUntilStopped();
  }

  /**
   * Throws while this agent might duplicate a running region. An empty agent's first heartbeat could overwrite the
   * running region's heartbeat, and with it the list of peers that this agent has to join.
   */
  async assertMayPublish(): Promise<void> {
    const failure = this.#mightDuplicateRegion ? await this.#askRouters() : undefined;
    if (!this.#mightDuplicateRegion) return;
    throw failure ?? new AppError("not-ready", "this agent is empty, and the routers know other agents of its region");
  }

  /** Whether the routers confirm that nobody is publishing from behind a partition. Undefined without routers. */
  isUndivided(): boolean | undefined {
    this.#isEarlyPollRequested = true;
    const hasRouters = this.#routers.urlsInOrderFor(this.#daemon.database.cluster.name).length > 0;
    return hasRouters ? this.#otherAgents.isUndivided(systemNow().monotonicMs) : undefined;
  }

  /**
   * Returns the roll call, which tells an agent that reaches less than half of its region which hosts still run.
   * Undefined if no router has responded, or if too many agents would be polling for the roll call.
   */
  recentlySeenAgents(): Roll | undefined {
    if (this.#liveAgentCount > ROLL_CALL.agentsMax) return undefined;
    this.#isEarlyPollRequested = true;
    return this.#rollCalls.at(systemNow().monotonicMs);
  }

  /** Counts this agent and the members that are responding. Unlike `mayBeRunning`, it omits suspected members. */
  get #liveAgentCount(): number {
    return this.#daemon.members().filter(({ state }) => isUpFor("work", state)).length + 1;
  }

  async #pollUntilStopped(): Promise<void> {
    const { signal } = this.#stopped;
    let polledMs = -Infinity;
    while (!signal.aborted) {
      const nowMs = systemNow().monotonicMs;
      const pauseMs = this.#isEarlyPollRequested ? ROLL_CALL.askEveryMs : this.#liveAgentCount * PAUSE_MS;
      if (this.#isWaitingToJoin || nowMs - polledMs >= pauseMs) {
        polledMs = nowMs;
        this.#isEarlyPollRequested = false;
        await this.#askRouters();
        // Do not await this call. A request to a peer behind a partition takes the whole timeout. That would delay the
        // next poll, and this agent could drop out of the routers' roll call.
        void this.#contactUnknownPeer();
      }
      await delay(PAUSE_MIN_MS, undefined, { signal }).catch(() => undefined); // A cancelled wait ends the loop.
    }
  }

  /** Asks all routers, and processes the first response. Returns an error only if no router responds. */
  async #askRouters(): Promise<AppError | undefined> {
    const { name, generation } = this.#daemon.database.cluster;
    const asking = this.#routers.urlsInOrderFor(name).map(async (api) => {
      const response = await this.#ask(api, API.listRegions, regionsDocument, GLOBAL_CLUSTER);
      this.#rollCalls.note(api, response.roll, systemNow().monotonicMs);
      return response;
    });
    const answer = await Promise.any(asking).catch((thrown: unknown) =>
      asAppError((thrown as AggregateError).errors[0]),
    );
    if (answer instanceof AppError) {
      this.#recheckUnknownPeers();
      return answer;
    }
    // A restore from a backup raises the region's `generation`. Heartbeats from before the restore are ignored.
    const lastHeartbeat = answer.regions.find((it) => it.region === name && it.generation === generation);
    this.#compareWithMembers(lastHeartbeat);
    return undefined;
  }

  /**
   * Checks whether the unknown peers from the last response have become members. An empty agent can thus stop waiting
   * as soon as it has joined them, even while the routers are down.
   */
  #recheckUnknownPeers(): void {
    if (!this.#isWaitingToJoin) return;
    // Pass the remembered peers in place of a new heartbeat. Both durations are 0 so that they prove nothing: a high
    // `ageMs` would mean that the peers are gone, and a high `solePublisherMs` could rule out a partition.
    this.#compareWithMembers({ apis: this.#otherAgents.unknownAgents, ageMs: 0, solePublisherMs: 0 });
  }

  #compareWithMembers(region: RegionAtRouter | undefined): void {
    if (this.#stopped.signal.aborted) return;
    const wasWaiting = this.#isWaitingToJoin;
    this.#otherAgents.update(region, this.#knownAgents(), systemNow().monotonicMs);
    if (this.#isWaitingToJoin !== wasWaiting) this.#daemon.joining.setMustJoin(this.#isWaitingToJoin);
  }

  /** Tries to join one of the unknown peers. */
  async #contactUnknownPeer(): Promise<void> {
    const { config, replica, joining, database } = this.#daemon;
    const ownAddress = config.gossip.advertise ?? config.gossip.address;
    const hasSeeds = config.gossip.seeds.some((seed) => seed !== ownAddress);
    const isNewAgent = joining.beganEmpty && replica.is("behind");
    const api = this.#rng.pick(this.#otherAgents.unknownAgents);
    if (api === undefined) return;
    // If a new agent's seeds are wrong, the agent should stay unready, so that the operator notices the mistake.
    if (isNewAgent && hasSeeds) return;
    // After a failure, the next poll tries another peer.
    const peer = await this.#ask(api, API.listMembers, membersDocument).catch(() => undefined);
    if (peer?.cluster.name === database.cluster.name && !this.#stopped.signal.aborted)
      joining.contactAddress(peer.self.address);
  }

  /** Returns the URLs of this agent and of its peers that may be running. */
  #knownAgents(): KnownHere {
    const { database, apiUrl, nodeId } = this.#daemon;
    const recordedMembers = new Set(database.members.roster()).add(nodeId);
    const live = this.#daemon.members().filter((it) => mayBeRunning(it.state) && recordedMembers.has(it.nodeId));
    const apis = new Set([apiUrl, ...live.map(({ meta }) => meta.api)].flatMap((api) => usableApi(api) ?? []));
    const pastAndPresentCount = recordedMembers.size + database.members.evicted().length;
    const liveCountWithSelf = live.length + 1;
    // A database that also lists absent or evicted members has a past, so it cannot be a new copy of the region.
    return { apis, hasPast: pastAndPresentCount > liveCountWithSelf };
  }

  /** The health warning for an agent that is waiting to join, or is cut off from a second publisher (a rival). */
  #dividedRegionText(): string | undefined {
    const { unknownAgents } = this.#otherAgents;
    // Every new agent waits for a moment, which is not worth reporting.
    if (systemNow().monotonicMs - this.#beganMs < PAUSE_MS) return undefined;
    const remedy = "Check that the gossip port is open between them";
    if (this.#isWaitingToJoin)
      return `this agent is empty, and waits for ${unknownAgents[0]}, which the routers know for its region. ${remedy}. If those hosts are gone, the wait ends five minutes after their last heartbeat`;
    const rival = this.#otherAgents.rival;
    if (rival === undefined || this.#knownAgents().apis.has(rival)) return undefined;
    return `the region is divided: ${rival} publishes for it, and does not reach this agent. ${remedy}`;
  }

  async #ask<T>(api: string, route: Route, schema: z.ZodType<T>, cluster?: string): Promise<T> {
    return schema.parse(
      await new PatinaClient(api, { timeoutMs: TIMEOUT_MS, cluster }).call(route, { signal: this.#stopped.signal }),
    );
  }
}
