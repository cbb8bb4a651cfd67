/**
 * Moves one machine from region to region, step by step as `patina move` does. Movers start, meet rivals and lose answers, and each goes on
 * until the machine is where it wants it, or another move is under way.
 */
import { type MachineAt, type MoveStep, planMove } from "@patina/moves";
import type { DetailEntry } from "../region/detail.ts";
import type { RegionAgent } from "../region/region-agent.ts";
import type { RegionSite } from "../region/region-site.ts";
import type { Site } from "./fleet-network.ts";
import type { TierWorld } from "./tier-world.ts";

export const MOVED_APP = "trekker";
const ID = `${MOVED_APP}-0`;
const STEP_EVERY_MS = 100;
/** Reads and steps of one move. */
const STEPS_MAX = 200;
/** Movers run outside all regions. */
const OPERATOR: Site = { region: undefined, agent: undefined, global: undefined };

/** What a region said, and the write that it depends on. */
interface Read {
  readonly place: MachineAt;
  readonly agent: RegionAgent;
  readonly seen: DetailEntry | undefined;
}

export class Movers {
  readonly #world: TierWorld;

  constructor(world: TierWorld) {
    this.#world = world;
  }

  start(): void {
    this.#world.clients.write(this.#world.region(0), MOVED_APP, "started");
  }

  move(to: RegionSite, steps = 0): void {
    const { regions, isHealed } = this.#world;
    if (isHealed) return; // Interrupted for good. What remains must not disturb anybody.
    const reads = new Map<string, Read>();
    for (const region of regions) {
      const [agent] = region.up; // Always the first, so that its conditions exclude rivals.
      if (agent === undefined) continue;
      const read = (): Read => ({
        place: placeIn(region, agent, this.#world.now(undefined).wallMs),
        agent,
        seen: agent.detail.entryOf(ID),
      });
      this.#world.call(OPERATOR, region.site(agent), "move read", read, (answer) => {
        if (answer !== undefined) reads.set(region.name, answer);
      });
    }
    this.#world.after(STEP_EVERY_MS, "move decided", () => {
      // A region that does not answer may have the latest note.
      const isWhole = reads.size === regions.length;
      const plan = isWhole
        ? planMove(
            [...reads.values()].map(({ place }) => place),
            { to: to.name, isWhole },
          )
        : undefined;
      if (plan?.kind === "step") this.#perform(plan.step, reads);
      if (plan?.kind === "done") this.#world.findings.tookPath("a machine moved to another region");
      const isOver = plan !== undefined && plan.kind !== "step";
      if (!isOver && steps < STEPS_MAX) this.#world.after(STEP_EVERY_MS, "move on", () => this.move(to, steps + 1));
    });
  }

  #perform(step: MoveStep, reads: ReadonlyMap<string, Read>): void {
    const read = reads.get(step.region);
    const region = this.#world.regions.find(({ name }) => name === step.region);
    if (read === undefined || region === undefined) return;
    const { agent, seen } = read;
    const state = step.kind === "depart" || (step.kind !== "arrive" && step.read === null) ? "destroyed" : "started";
    const write = (): boolean => {
      const isUnchanged = agent.isUp && agent.detail.entryOf(ID) === seen;
      if (isUnchanged) region.write(agent, { id: ID, app: MOVED_APP, state, note: step.note });
      return isUnchanged;
    };
    this.#world.call(OPERATOR, region.site(agent), `move ${step.kind}`, write, () => undefined);
  }
}

function placeIn({ name: region }: RegionSite, { detail }: RegionAgent, nowMs: number): MachineAt {
  const row = detail.entryOf(ID)?.row;
  return { region, row: row?.state === "started" ? { ...row } : undefined, note: row?.note, nowMs, notedMs: nowMs };
}
