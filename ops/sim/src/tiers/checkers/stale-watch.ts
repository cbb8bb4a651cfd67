/** Judges whether stale agents turn to current ones: rules T14 and T15. It asks them all the time while their fault lasts. */
import type { AppSnapshot, View } from "@patina/view";
import { TIER_VIEW_CONFIG } from "../links/settings.ts";
import type { TierFault } from "../plan/tier-fault.ts";
import type { RegionSite } from "../region/region-site.ts";
import type { TierWorld } from "../world/tier-world.ts";

export type StaleFault = Extract<TierFault, { kind: "worker-stale" | "router-stale" }>;

const ASK_EVERY_MS = 400;
/** For a change to cross two links, and for a link to find its agent. */
const LAG_MS = 2000;
/** After another fault, links and copies have recovered within this time. */
const CALM_AFTER_MS = 6000;
/** These change only machines and clocks, so they excuse nothing. */
const HARMLESS: readonly TierFault["kind"][] = [
  "flap",
  "hand-over",
  "bad-names",
  "move-machine",
  "forge",
  "step-clock",
];

export class StaleWatch {
  readonly #world: TierWorld;
  readonly #fault: StaleFault;
  readonly #beganMs: number;
  /** By app, what the current agents of the region hold, and since when. */
  readonly #held = new Map<string, { readonly text: string; readonly sinceMs: number }>();

  constructor(world: TierWorld, fault: StaleFault) {
    this.#world = world;
    this.#fault = fault;
    this.#beganMs = world.nowMs;
  }

  /** T14: the stale worker lists what the others hold, and what it has written itself. */
  watchWorker(region: RegionSite, apps: readonly string[]): void {
    const { findings } = this.#world;
    const [worker, ...others] = region.agents;
    this.#repeat(() => {
      for (const app of apps) {
        const isOwn = (id: string): boolean => worker?.hasWritten(id) === true;
        const texts = others.map(({ detail }) => textOf(detail.machines(app), isOwn));
        const [text = ""] = texts;
        if (this.#held.get(app)?.text !== text || texts.some((it) => it !== text))
          this.#held.set(app, { text, sinceMs: this.#world.nowMs });
        const sinceMs = Math.max(this.#beganMs + TIER_VIEW_CONFIG.borrowAfterMs, this.#held.get(app)?.sinceMs ?? 0);
        const isDue = this.#isCalmSince(sinceMs + LAG_MS) && others.every(({ staleMs }) => staleMs === 0);
        this.#ask(worker?.view, app, ({ placement }) => {
          if (!isDue || worker === undefined) return;
          const rows = placement.regions.find((it) => it.region === region.name)?.instances ?? [];
          const isOthers = (id: string): boolean => !isOwn(id);
          const [listed, own] = [textOf(rows, isOwn), textOf(worker.detail.machines(app), isOthers)];
          if (listed !== text || textOf(rows, isOthers) !== own)
            findings.violated(
              "T14",
              `${worker.nodeId} lists ${textOf(rows)} of ${app}: the others have ${text}, it ${own}`,
            );
          if (textOf(worker.detail.machines(app), isOwn) !== text)
            findings.tookPath("a stale worker took its region from a router");
        });
      }
    });
  }

  /** T15: the app has just begun in this region. Soon no view calls a list without it complete, and an empty list never is. */
  watchNewRegion(router: () => View | undefined, app: string, region: RegionSite): void {
    const { findings, regions, nowMs: startedMs } = this.#world;
    this.#repeat(() => {
      const isDue = this.#isCalmSince(startedMs + 2 * LAG_MS);
      for (const view of [router(), ...regions.map(({ agents }) => agents[0]?.view)])
        this.#ask(view, app, (seen, name) => {
          if (!isDue || !region.up.every((it) => it.classOf(app) === "serving")) return;
          const { complete, regions: listed } = seen.placement;
          const isListed = listed.some((it) => it.region === region.name && it.instances.length > 0);
          if (complete && !isListed)
            findings.violated("T15", `${name} calls ${app} complete without ${region.name} at ${this.#world.nowMs} ms`);
          if (isListed && view === router()) findings.tookPath("a stale router found a region that its index lacks");
        });
    });
  }

  #repeat(look: () => void): void {
    if (this.#world.isHealed || this.#world.nowMs >= this.#beganMs + this.#fault.forMs) return;
    look();
    this.#world.after(ASK_EVERY_MS, "stale watch", () => this.#repeat(look));
  }

  /** Only an answer that comes at once is judged, since the truth may change while another waits. */
  #ask(view: View | undefined, app: string, judge: (seen: AppSnapshot, name: string) => void): void {
    const { views, nowMs } = this.#world;
    const asked = views.all().find((it) => it.view === view);
    if (asked !== undefined)
      views.ask(asked, app, (seen) => (this.#world.nowMs === nowMs ? judge(seen, asked.name) : undefined));
  }

  /** Whether this time has passed, and nothing else keeps the agent from a current one. */
  #isCalmSince(sinceMs: number): boolean {
    const { plan, nowMs } = this.#world;
    const isTrouble = plan.faults.some(({ atMs, fault }) => {
      if (fault === this.#fault || HARMLESS.includes(fault.kind) || atMs > nowMs) return false;
      // A router that has lost its index behind a cut has no address of some regions until that ends.
      const losesIndex =
        fault.kind === "index-lost" || ("disk" in fault && fault.disk === "lost" && !("agent" in fault));
      const judgedMs = losesIndex && this.#fault.kind === "router-stale" ? this.#beganMs : nowMs;
      return judgedMs < atMs + ("forMs" in fault ? fault.forMs : 0) + CALM_AFTER_MS;
    });
    return nowMs >= sinceMs && plan.lossProbability === 0 && !isTrouble;
  }
}

function textOf(rows: readonly object[], isLeftOut: (id: string) => boolean = () => false): string {
  return (rows as readonly { readonly id: string; readonly state: string }[])
    .flatMap(({ id, state }) => (isLeftOut(id) ? [] : `${id}:${state}`))
    .sort()
    .join();
}
