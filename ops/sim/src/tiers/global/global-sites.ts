/**
 * The simulated global tier: the agents that publishers publish to (the cores), then a router for each region. They send each
 * other changed rows at once, and regularly compare all rows.
 */
import { must, rendezvous } from "@patina/base";
import type { AuditRequest, PublisherInput, Heartbeat, PublishedHeartbeat, SummaryRow } from "@patina/publisher";
import { gradeOf } from "@patina/placement";
import type { Refusal } from "@patina/router";
import type { Connect, RegionPart } from "@patina/view";
import { connect } from "../links/connection.ts";
import { processClock } from "../links/process-clock.ts";
import type { DiskFate } from "../plan/tier-fault.ts";
import type { Site } from "../world/fleet-network.ts";
import type { TierWorld } from "../world/tier-world.ts";
import { answerAudit } from "./answer-audit.ts";
import { GlobalAgent, TIER_ROUTER_CONFIG } from "./global-agent.ts";
import type { IndexState } from "./index-table.ts";
import type { Publication } from "./judge-publication.ts";

const ROUND_MS = 500;
/** How long a global agent collects doubts about a region's rows before it reports them. */
const DOUBT_AFTER_MS = 100;

export class GlobalSites {
  readonly agents: readonly GlobalAgent[];
  readonly #world: TierWorld;
  /** Index rows that publishers have changed. */
  placementsWritten = 0;

  constructor(world: TierWorld) {
    this.#world = world;
    const { cores, regions } = world.plan;
    this.agents = Array.from({ length: cores + regions }, (_, index) => {
      return new GlobalAgent(index, {
        regions: world.regions.map(({ name }) => name),
        now: () => world.now(undefined),
        onTaken: (states, isOwn) => this.#onTaken(index, states, isOwn),
        onCorrection: ({ region, app }) => {
          world.findings.tookPath("a route was denied by its region");
          this.doubt(index, region, app);
        },
        process: (isRunning) => ({
          clock: processClock(world, isRunning),
          connect: this.#connectFrom(index, isRunning),
        }),
        onQuarantined: ({ table, region, app }) => {
          world.findings.tookPath("a row was put into quarantine");
          this.doubt(index, region, table === "regions" ? null : (app ?? null));
        },
      });
    });
  }

  #connectFrom(index: number, isCalling: () => boolean): Connect<RegionPart> {
    return (api, events) => {
      const region = this.#world.regions.find(({ agents }) => agents.some((it) => it.api === api));
      const agent = region?.agents.find((it) => it.api === api);
      // A forged row may name an address at which nothing answers.
      if (region === undefined || agent === undefined) return { send: () => undefined, close: () => undefined };
      const sites = { from: this.site(index), to: region.site(agent) };
      return connect(this.#world, { ...sites, isCalling, feed: () => agent.feed }, events);
    };
  }

  get cores(): GlobalAgent[] {
    return this.agents.slice(0, this.#world.plan.cores);
  }

  agent(index: number): GlobalAgent {
    return must(this.agents[index], `a global agent ${index}`);
  }

  /** The region's router. */
  routerOf(region: number): GlobalAgent {
    return this.agent(this.#world.plan.cores + region);
  }

  site(index: number): Site {
    const { cores } = this.#world.plan;
    return { region: index < cores ? undefined : index - cores, agent: undefined, global: index };
  }

  /** Returns the core at this position of the region's own order of preference. */
  preferredBy(region: string, to: number): number {
    return Number(
      rendezvous(
        region,
        this.cores.map(({ index }) => String(index)),
      )[to],
    );
  }

  start(): void {
    for (const agent of this.agents) agent.start();
    this.#round();
  }

  stopAgent(agent: GlobalAgent, disk: DiskFate): void {
    if (agent.isUp || disk === "lost") agent.stop(disk === "lost");
  }

  startAgent(agent: GlobalAgent): void {
    if (!agent.isUp) agent.start();
  }

  heal(): void {
    for (const agent of this.agents) this.startAgent(agent);
  }

  /** Undefined if the agent is down, like the two functions below. */
  publish(to: number, what: Publication, rows: readonly SummaryRow[]): boolean | undefined {
    const agent = this.agent(to);
    return agent.isUp ? this.#isTaken(what, agent.publish(what, rows)) : undefined;
  }

  heartbeat(to: number, what: Publication, beat: Heartbeat): boolean | undefined {
    const agent = this.agent(to);
    return agent.isUp
      ? this.#isTaken(what, agent.heartbeat(what, { ...beat, generation: what.generation, location: undefined }))
      : undefined;
  }

  audit(to: number, region: string, asked: AuditRequest): PublisherInput | undefined {
    const { memoryIndex, table } = this.agent(to);
    if (memoryIndex === undefined) return undefined;
    if (asked.kind === "read-index") {
      const isPart = asked.parts.wanted.length < asked.parts.count;
      if (isPart) this.#world.findings.tookPath("an audit read only some parts");
    }
    return answerAudit({ memoryIndex, table }, region, asked);
  }

  /** Undefined if the agent is down. */
  readStanding(to: number, region: string): { readonly standing: PublishedHeartbeat | undefined } | undefined {
    const agent = this.agent(to);
    if (!agent.isUp) return undefined;
    const known = agent.memoryIndex?.regions.get(region);
    if (known === undefined) return { standing: undefined };
    const { ageMs } = gradeOf(known, this.#world.now(undefined), TIER_ROUTER_CONFIG);
    return { standing: { ageMs, by: known.apis[0] ?? "" } };
  }

  /** A global agent reports to a region that one of its rows is wrong or invalid. */
  doubt(from: number, region: string, app: string | null): void {
    const site = this.#world.regions.find(({ name }) => name === region);
    const [api] = this.agent(from).memoryIndex?.regions.get(region)?.apis ?? [];
    const agent = site?.agents.find((each) => each.api === api);
    if (site === undefined || agent === undefined) return;
    this.#world.after(DOUBT_AFTER_MS, `global-${from} doubts`, () => {
      this.#world.send(this.site(from), site.site(agent), `${agent.nodeId} doubted`, () => {
        if (agent.publisher?.isPublishing === true) this.#world.findings.tookPath("a publisher was told of a doubt");
        site.step(agent, { kind: "doubts", apps: [app] });
      });
    });
  }

  #isTaken({ holder, region }: Publication, refusal: Refusal | undefined): boolean {
    const { findings } = this.#world;
    if (refusal !== undefined) findings.tookPath(`the door refused: ${refusal.code}`);
    if (refusal === undefined && holder !== region) findings.violated("T4", `${holder} wrote rows of ${region}`);
    return refusal === undefined;
  }

  #onTaken(from: number, states: readonly IndexState[], isOwn: boolean): void {
    if (!isOwn) return;
    this.placementsWritten += states.filter(({ table }) => table === "placements").length;
    for (const { index } of this.agents) if (index !== from) this.#tell(from, index, states);
  }

  #tell(from: number, to: number, states: readonly IndexState[]): void {
    const agent = this.agent(to);
    const { life } = agent;
    this.#world.send(this.site(from), this.site(to), `global-${to} rows`, () => {
      if (agent.life === life && agent.isUp) agent.join(states);
    });
  }

  /** Each agent compares its rows with one peer. */
  #round(): void {
    const { network, rng } = this.#world;
    const up = this.agents.filter(({ isUp }) => isUp);
    for (const agent of up) {
      const peers = up.filter(
        (each) => each !== agent && network.isOpen(this.site(agent.index), this.site(each.index)),
      );
      agent.isStale = peers.length + 1 < this.agents.length;
      const peer = rng.pick(peers);
      if (peer === undefined) continue;
      agent.join([...peer.table.states()]);
      agent.noteCompared();
    }
    this.#world.after(ROUND_MS, "global round", () => this.#round());
  }
}
