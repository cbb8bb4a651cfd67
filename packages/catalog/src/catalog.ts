/**
 * Mirrors the machines of some regions from one stream each. A stream sends every app, then `synced`, then each app that changes.
 *
 *   loading ──synced──► known ──silent for keepMs──► lost        Any state becomes `known` with the next `synced`.
 *      └──failed──► unknown ──keepMs after the start──┘
 */
import { AppError, type Now } from "@patina/base";
import { type EndpointRules, type ListedMachine, listMachines, type RegionMachines } from "@patina/endpoints";

/** A line without any field keeps the stream open. An app without machines and moves is gone. */
export interface CatalogLine extends Partial<Omit<RegionMachines, "region">> {
  /** In the first line. */
  readonly generation?: number;
  readonly app?: string;
  /** Machines for which the line had no room. */
  readonly left_out?: number;
  readonly synced?: true;
}

export const defaultCatalogLimits = {
  /** A region that would exceed this is refused, and ages like a silent one. */
  machinesMax: 200_000,
  /** Of one app in one region. Started machines come first, and `/readyz` names the app. */
  appMachinesMax: 10_000,
  /** In one answer to Prometheus. */
  targetsMax: 50_000,
} as const;

export interface CatalogOptions {
  readonly rules: EndpointRules;
  /** How long a silent region keeps its machines. */
  readonly keepMs: number;
  readonly machinesMax: number;
  readonly now: () => Now;
}

export type Standing = "loading" | "unknown" | "known" | "lost";

interface Region {
  readonly apps: Map<string, RegionMachines>;
  readonly cutOff: Set<string>;
  standing: Standing;
  heardMs: number;
  /** Why its stream has ended; undefined while it runs. */
  failure: string | undefined;
  /** Apps of the previous stream that the present one has not sent yet. */
  unseen: Set<string> | undefined;
}

interface App {
  readonly version: number;
  /** Computed when it is first read. */
  machines?: readonly ListedMachine[];
}

export class Catalog {
  readonly #options: CatalogOptions;
  readonly #regions = new Map<string, Region>();
  readonly #apps = new Map<string, App>();
  readonly #followers = new Set<(app: string) => void>();
  #size = 0;
  #version: number;

  constructor(options: CatalogOptions) {
    this.#options = options;
    this.#version = Math.max(1, Math.floor(options.now().wallMs));
  }

  /** Grows with every change, and over a restart, since it follows the clock in milliseconds. */
  version(app?: string): number {
    return (app === undefined ? undefined : this.#apps.get(app)?.version) ?? this.#version;
  }

  /** All regions, or those with these standings. */
  regions(...standings: readonly Standing[]): string[] {
    return [...this.#regions]
      .filter(([, it]) => standings.length === 0 || standings.includes(it.standing))
      .map(([name]) => name);
  }

  apps(): string[] {
    return [...this.#apps.keys()].sort();
  }

  /** Sorted by region and id, because Traefik pairs two answers by position. With a region, as if there were no others. */
  machines(app: string, region?: string): readonly ListedMachine[] {
    const known = this.#apps.get(app);
    if (known === undefined) return [];
    const list = (): ListedMachine[] => {
      const parts = [...this.#regions.values()].flatMap(({ apps }) => apps.get(app) ?? []);
      return listMachines(parts, this.#options.rules, region).sort(
        (a, b) => compare(a.region, b.region) || compare(a.id, b.id),
      );
    };
    return region === undefined ? (known.machines ??= list()) : list();
  }

  /** The longest silence of a region that has this app, or any app. */
  ageMs(app?: string): number {
    const silent = [...this.#regions.values()].filter(
      ({ apps, failure }) => failure !== undefined && (app === undefined ? apps.size > 0 : apps.has(app)),
    );
    return Math.ceil(Math.max(0, ...silent.map(({ heardMs }) => this.#options.now().monotonicMs - heardMs)));
  }

  /** What the answers lack, in words. */
  gaps(): string[] {
    return [...this.#regions].flatMap(([name, { standing, failure, cutOff }]) => [
      ...(standing === "known" || standing === "loading" ? [] : [`region ${name} (${failure})`]),
      ...[...cutOff].map((app) => `some machines of ${app} in ${name} (too many)`),
    ]);
  }

  follow(onChanged: (app: string) => void): void {
    this.#followers.add(onChanged);
  }

  addRegion(name: string): void {
    const heardMs = this.#options.now().monotonicMs;
    this.#regions.set(name, {
      apps: new Map(),
      cutOff: new Set(),
      standing: "loading",
      heardMs,
      failure: undefined,
      unseen: undefined,
    });
  }

  removeRegion(name: string): void {
    const region = this.#regions.get(name);
    if (region !== undefined) this.#drop(region, region.apps.keys());
    this.#regions.delete(name);
  }

  /** Throws `too-many`. */
  take(name: string, { generation, app, synced, left_out: leftOut = 0, instances = [], ...more }: CatalogLine): void {
    const region = this.#regions.get(name);
    if (region === undefined) return;
    if (generation !== undefined) region.unseen = new Set(region.apps.keys());
    if (app !== undefined) {
      region.unseen?.delete(app);
      const isGone = instances.length === 0 && more.moves === undefined;
      this.#set(region, app, isGone ? undefined : { ...more, region: name, instances });
      if (leftOut > 0) region.cutOff.add(app);
    }
    if (synced === true) {
      this.#drop(region, region.unseen ?? []);
      Object.assign(region, { standing: "known", failure: undefined, unseen: undefined });
    }
    if (region.unseen === undefined) region.heardMs = this.#options.now().monotonicMs;
  }

  /** A stream has ended, or could not be opened. */
  fail(name: string, reason: string): void {
    const region = this.#regions.get(name);
    if (region === undefined) return;
    region.failure = reason;
    if (this.#options.now().monotonicMs - region.heardMs > this.#options.keepMs) region.standing = "lost";
    else if (region.standing === "loading") region.standing = "unknown";
    if (region.standing !== "known") this.#drop(region, region.apps.keys());
  }

  #drop(region: Region, apps: Iterable<string>): void {
    for (const app of apps) this.#set(region, app, undefined);
  }

  #set(region: Region, app: string, part: RegionMachines | undefined): void {
    const { machinesMax, now } = this.#options;
    const size = this.#size + (part?.instances.length ?? 0) - (region.apps.get(app)?.instances.length ?? 0);
    if (size > machinesMax) {
      throw new AppError(
        "too-many",
        `the catalog takes ${machinesMax} machines: let the tools ask each region's own agents`,
      );
    }
    this.#size = size;
    region.cutOff.delete(app);
    if (part === undefined) region.apps.delete(app);
    else region.apps.set(app, part);
    this.#version = Math.max(this.#version + 1, Math.floor(now().wallMs));
    if (part !== undefined || [...this.#regions.values()].some(({ apps }) => apps.has(app)))
      this.#apps.set(app, { version: this.#version });
    else this.#apps.delete(app);
    for (const onChanged of this.#followers) onChanged(app);
  }
}

function compare(a: string, b: string): number {
  return a < b ? -1 : Number(a > b);
}
