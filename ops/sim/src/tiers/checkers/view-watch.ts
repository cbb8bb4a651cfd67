/** Judges the answers of the routers' and the workers' views: rules T5, T7, and T11 to T13. */
import { asAppError, type Hlc } from "@patina/base";
import type { AppSnapshot, View } from "@patina/view";
import { TIER_VIEW_CONFIG } from "../links/settings.ts";
import type { TierWorld } from "../world/tier-world.ts";

export interface NamedView {
  readonly name: string;
  readonly view: View;
}

export class ViewWatch {
  readonly #world: TierWorld;
  /** By region and app, each change of the latest stamp that every agent of the region holds. */
  readonly #held = new Map<string, { readonly atMs: number; readonly high: Hlc }[]>();
  readonly #asked = new Set<string>();

  constructor(world: TierWorld) {
    this.#world = world;
  }

  all(): NamedView[] {
    const { globals, regions } = this.#world;
    return [
      ...globals.agents.flatMap(({ index, router }) =>
        router ? [{ name: `router ${index}`, view: router.view }] : [],
      ),
      ...regions.flatMap(({ agents }) =>
        agents.flatMap(({ nodeId, view }) => (view ? [{ name: `worker ${nodeId}`, view }] : [])),
      ),
    ];
  }

  /** Must be called as often as the other checks. */
  look(): void {
    const { regions, nowMs, findings } = this.#world;
    for (const { name, agents } of regions) {
      for (const app of this.#asked) {
        const high = agents.map(({ detail }) => detail.highWater(app)).reduce((a, b) => (a < b ? a : b));
        const changes = this.#held.get(`${name}/${app}`) ?? [];
        if (changes.at(-1)?.high !== high) this.#held.set(`${name}/${app}`, [...changes, { atMs: nowMs, high }]);
      }
    }
    for (const { name, view } of this.all())
      if (view.size > TIER_VIEW_CONFIG.appsMax) findings.violated("T7", `${name} follows ${view.size} apps`);
  }

  ask(asked: NamedView, app: string, onSeen?: (seen: AppSnapshot) => void): void {
    const before = this.#world.truth.settledIn(app);
    this.#asked.add(app);
    try {
      asked.view.whenLoaded(app, (seen) => {
        this.#judge(asked.name, seen, before);
        onSeen?.(seen);
      });
    } catch (thrown) {
      if (asAppError(thrown).code !== "too-many") throw thrown; // Workers may hold all the room of a router.
    }
  }

  /** T12: once everything is quiet, every view lists exactly the started machines. */
  expectRight(apps: readonly string[]): void {
    const { regions, findings } = this.#world;
    for (const asked of this.all()) {
      for (const app of apps) {
        this.ask(asked, app, (seen) => {
          const { placement } = seen;
          const listed = (seen.endpoints() ?? [])
            .map(({ region, id }) => `${region}/${id}`)
            .sort()
            .join();
          const started = regions.flatMap(({ name, agents }) =>
            (agents[0]?.detail.machines(app) ?? []).flatMap(({ id, state }) =>
              state === "started" ? `${name}/${id}` : [],
            ),
          );
          if (placement.complete && listed === started.sort().join()) return;
          findings.violated(
            "T12",
            `${asked.name} lists ${listed} of ${started.join()} for ${app}; missing: ${JSON.stringify(placement.missing)}`,
          );
        });
      }
    }
  }

  #judge(name: string, seen: AppSnapshot, before: readonly string[]): void {
    const { truth, findings, nowMs } = this.#world;
    const [{ app, result, regions }, endpoints = []] = [seen.placement, seen.endpoints()];
    this.#world.note(`${name} ${app} ${result} ${endpoints.length}`);
    const settled = truth.settledIn(app).filter((region) => before.includes(region));
    if (result === "absent" && settled.length > 0)
      findings.violated("T5", `${name} says that ${app} is absent, which is in ${settled.join(", ")}`);
    if (endpoints.length > 1 && regions.some(({ moves = {} }) => Object.keys(moves).length > 0))
      findings.violated("T11", `${name} lists ${app} in ${endpoints.map((it) => it.region).join(", ")}`);
    const ageMs = seen.ageMs(this.#world.now(undefined).monotonicMs);
    for (const { region, instances, source, grade } of regions) {
      const high = instances[0]?.["high"];
      const isBehind = source === "region" && grade === "stale";
      if (typeof high === "string" && !isBehind && BigInt(high) < this.#heldSince(`${region}/${app}`, nowMs - ageMs))
        findings.violated("T13", `${name} lacks a change of ${app} in ${region} that is older than its ${ageMs} ms`);
    }
    const isKept = regions.some(({ source }) => source === "kept");
    if (name.startsWith("worker"))
      findings.tookPath(isKept ? "a worker answered as last known" : "a worker answered from its view");
  }

  /** The stamp that all agents have held from this time on. A lost disk lowers it. */
  #heldSince(key: string, sinceMs: number): Hlc {
    const changes = this.#held.get(key) ?? [];
    const first = changes.findLastIndex(({ atMs }) => atMs <= sinceMs);
    return first === -1
      ? 0n
      : changes.slice(first).reduce((low, { high }) => (high < low ? high : low), changes[first]?.high ?? 0n);
  }
}
