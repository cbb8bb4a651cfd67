/**
 * One simulated region. Changes spread among its agents as with gossip: late, with losses, and with repairs. Each agent's
 * publisher runs as in production.
 */
import { must, unreachable } from "@patina/base";
import type { PublisherEffect, PublisherInput } from "@patina/publisher";
import type { Publication } from "../global/judge-publication.ts";
import { processClock } from "../links/process-clock.ts";
import type { DiskFate } from "../plan/tier-fault.ts";
import type { TierWorld } from "../world/tier-world.ts";
import type { Site } from "../world/fleet-network.ts";
import type { DetailEntry, MachineRow } from "./detail.ts";
import { RegionAgent } from "./region-agent.ts";
import { startWorkerView } from "./worker.ts";

/** How often agents hear from each other and compare their data. */
const ROUND_MS = 250;
const ALONE_AFTER_MS = 1500;
const NAMES = ["ams", "fra", "iad", "nrt", "sin", "syd"] as const;

export class RegionSite {
  readonly index: number;
  readonly name: string;
  readonly agents: readonly RegionAgent[];
  readonly #world: TierWorld;
  readonly #startedMs = new Map<RegionAgent, number>();
  #revision = 0;

  constructor(world: TierWorld, index: number) {
    this.#world = world;
    this.index = index;
    this.name = must(NAMES[index], "a name");
    const { agentsPerRegion, cores } = world.plan;
    const nowMs = (): number => world.nowMs;
    this.agents = Array.from({ length: agentsPerRegion }, (_, i) => {
      return new RegionAgent({ region: this.name, index: i, agents: agentsPerRegion, globals: cores, nowMs });
    });
  }

  get up(): RegionAgent[] {
    return this.agents.filter(({ isUp }) => isUp);
  }

  /** The agent that publishes, if any. */
  get publishing(): RegionAgent | undefined {
    return this.agents.find(({ publisher }) => publisher?.isPublishing === true);
  }

  site(agent: RegionAgent): Site {
    return { region: this.index, agent: agent.index, global: undefined };
  }

  start(): void {
    for (const agent of this.agents) this.startAgent(agent);
    this.#round();
  }

  startAgent(agent: RegionAgent): void {
    if (agent.isUp) return;
    this.#startedMs.set(agent, this.#world.nowMs);
    agent.start();
    const { life } = agent;
    agent.serve(processClock(this.#world, () => agent.life === life));
    if (agent.index === 0) agent.view = startWorkerView(this.#world, this, agent);
    this.step(agent, { kind: "start" });
  }

  stopAgent(agent: RegionAgent, disk: DiskFate): void {
    if (agent.isUp) agent.stop(disk === "lost");
  }

  heal(): void {
    for (const agent of this.agents) {
      [agent.lagMs, agent.isDiskFull] = [0, false];
      this.see(agent, undefined);
      this.startAgent(agent);
    }
  }

  /** Changes which apps the agent sees in its region. */
  see(agent: RegionAgent, sees: ((app: string) => boolean) | undefined): void {
    const isChanged = agent.sees !== sees;
    agent.sees = sees;
    if (isChanged) agent.changed(undefined);
    if (isChanged && agent.isUp) this.step(agent, { kind: "touched", apps: [...agent.detail.apps()] });
  }

  /** Writes a machine's new state at this agent. */
  write(agent: RegionAgent, machine: Omit<MachineRow, "revision">): void {
    if (!agent.isUp || agent.isDiskFull) return;
    agent.noteWritten(machine.id);
    const { origin } = agent;
    const hlc = agent.clock.tick(this.#world.now(this.index).wallMs);
    const row = { ...machine, revision: ++this.#revision };
    const entry: DetailEntry = { origin, version: agent.detail.head(origin) + 1, hlc, row };
    this.#take(agent, [entry]);
    for (const peer of this.agents) if (peer !== agent) this.#push(agent, peer, entry);
  }

  step(agent: RegionAgent, input: PublisherInput): void {
    const { publisher } = agent;
    if (publisher === undefined) return;
    for (const effect of publisher.handle(input, this.#world.now(this.index))) this.#perform(agent, effect);
  }

  #perform(agent: RegionAgent, effect: PublisherEffect): void {
    const { globals, findings } = this.#world;
    const what: Publication = { holder: this.name, region: this.name, generation: 1 };
    const sentMs = this.#world.now(this.index).wallMs;
    switch (effect.kind) {
      case "send":
        return this.#ask(
          agent,
          effect.to,
          "send",
          (to) => globals.publish(to, what, effect.rows),
          (taken) => {
            return { kind: taken === true ? "sent" : "send-failed" };
          },
        );
      case "heartbeat":
        return this.#ask(
          agent,
          effect.to,
          "heartbeat",
          (to) => globals.heartbeat(to, { ...what, sentMs }, effect.beat),
          (taken) => {
            return taken === true ? undefined : { kind: "heartbeat-failed", to: effect.to };
          },
        );
      case "read-sums":
      case "read-index":
        return this.#ask(
          agent,
          effect.to,
          effect.kind,
          (to) => globals.audit(to, this.name, effect),
          (input) => input ?? { kind: "index-failed" },
        );
      case "read-standing":
        return this.#ask(
          agent,
          effect.to,
          "read-standing",
          (to) => globals.readStanding(to, this.name),
          (found) => {
            if (found === undefined) return { kind: "standing-failed", to: effect.to };
            return { kind: "standing", standing: found.standing };
          },
        );
      case "wake": {
        const { life } = agent;
        return this.#world.after(effect.afterMs, `${agent.nodeId} ${effect.timer.kind}`, () => {
          if (agent.life === life) this.step(agent, { kind: "wake", timer: effect.timer });
        });
      }
      case "role":
        if (effect.publishing) findings.tookPath("a publisher took over");
        return;
      case "held":
        if (effect.apps > 0) findings.tookPath("the brake held withdrawals");
        return;
      case "repair":
        if (effect.missing > 0) findings.tookPath("an audit found a row missing");
        if (effect.ghosts > 0) findings.tookPath("an audit found a ghost");
        return;
      case "unreadable":
        return findings.violated("T7", `region ${this.name} cannot read its own app ${effect.app}`);
      case "refused":
        return findings.violated("T7", `region ${this.name} has more apps than it may`);
      default:
        return unreachable(effect);
    }
  }

  /** Calls a global agent, given by its position in the region's order of preference, and passes the result to the publisher. */
  #ask<T>(
    agent: RegionAgent,
    to: number,
    label: string,
    serve: (global: number) => T | undefined,
    inputOf: (answer: T | undefined) => PublisherInput | undefined,
  ): void {
    const { globals } = this.#world;
    const { life } = agent;
    const global = globals.preferredBy(this.name, to);
    this.#world.call(
      this.site(agent),
      globals.site(global),
      `${agent.nodeId} ${label}`,
      () => serve(global),
      (answer) => {
        const input = inputOf(answer);
        if (agent.life === life && input !== undefined) this.step(agent, input);
      },
    );
  }

  #push(from: RegionAgent, to: RegionAgent, entry: DetailEntry): void {
    const { life } = to;
    const take = (): void => {
      if (to.isUp && to.life === life) this.#take(to, [entry]);
    };
    this.#world.send(this.site(from), this.site(to), `${to.nodeId} change`, take, to.lagMs);
  }

  #take(agent: RegionAgent, entries: readonly DetailEntry[]): void {
    if (agent.isDiskFull) return;
    const taken = entries.filter((entry) => agent.detail.take(entry));
    for (const { hlc } of taken) agent.clock.observe(hlc);
    for (const { row } of taken) agent.changed(row.app);
    if (taken.length > 0) this.step(agent, { kind: "touched", apps: taken.map(({ row }) => row.app) });
  }

  #round(): void {
    const { network, rng } = this.#world;
    for (const agent of this.up) {
      const peers = this.up.filter((peer) => peer !== agent && network.isOpen(this.site(agent), this.site(peer)));
      for (const peer of peers) agent.heard(peer);
      const peer = rng.pick(peers);
      if (peer !== undefined && agent.lagMs === 0) {
        if (!agent.detail.holdsAs(peer.detail)) this.#take(agent, [...peer.detail.entries()]);
        agent.noteSynced();
      } else if (agent.isAlone && this.#world.nowMs - (this.#startedMs.get(agent) ?? 0) > ALONE_AFTER_MS) {
        agent.noteSynced();
      }
      // Half of the region is behind a cut. A process that has ended writes nothing, and does not count.
      const isCutOff = (this.up.length - 1 - peers.length) * 2 >= this.agents.length;
      const lacks = agent.staleMs > 0 && peers.some(({ detail }) => detail.size > agent.detail.size);
      agent.noteStale(agent.isDiskFull || isCutOff || lacks, ROUND_MS);
      agent.isUneven = this.up.some(({ staleMs }) => staleMs > 0);
      if (agent.hasRegionChanged()) this.step(agent, { kind: "region-changed" });
      if (agent.publisher?.keepsSummary === false) this.#world.findings.tookPath("a publisher kept no summary");
    }
    this.#world.after(ROUND_MS, `${this.name} round`, () => this.#round());
  }
}
