/**
 * Lists the machines of all apps, for interfaces that serve everything at once, such as the Consul API and Prometheus
 * discovery. The catalog subscribes to every app on each region's link, and reads the machines from the links' caches
 * instead of keeping its own copy. Each region has a status, which becomes `known` from any other status once every app
 * has arrived:
 *
 *   loading ──every app has arrived──► known ──unreachable for keepMs──► lost
 *      └──failed──► unknown ──────────keepMs after the start──────────────┘
 */
import {
  type EndpointRules,
  type ListedMachine,
  hasUnconfirmed,
  listMachines,
  type MachineRow,
  type RegionMachines,
} from "@patina/endpoints";
import { appNamed, AppNames } from "@patina/placement";
import type { Cancel, Clock } from "../clock.js";
import { machinesIn, type RegionLink } from "../sources/region-answers.js";
import type { RegionPart } from "../wire/messages.js";
import type { BorrowedRegion } from "../worker/borrowed-region.js";

export const defaultCatalogLimits = {
  /** A region that would take the catalog over this limit is rejected, and then ages like an unreachable region. */
  machinesMax: 200_000,
  /** The most targets in one response to Prometheus. */
  targetsMax: 50_000,
} as const;

export interface CatalogOptions {
  readonly clock: Clock;
  readonly rules: EndpointRules;
  /** How long an unreachable region's machines stay listed. */
  readonly keepMs: number;
  readonly machinesMax: number;
}

export type RegionStatus = "loading" | "unknown" | "known" | "lost";

interface Region {
  readonly link: RegionLink;
  /** On a worker, the apps that it reads through a router while its own replica is stale. */
  readonly borrowed: BorrowedRegion | undefined;
  readonly addedMs: number;
  /** The number of machines of each app. */
  readonly sizes: Map<string, number>;
  /** The apps that have more machines than an agent sends. */
  readonly cutOff: Set<string>;
  status: RegionStatus;
  /**
   * The region is `unknown`, but is responding now. The apps that have arrived are listed while large ones are still
   * loading.
   */
  isArriving: boolean;
  /** The link's contact state when the lists were built. */
  contact: RegionLink["contact"];
  /** When the region's machines were requested. Undefined once they have arrived. */
  askedMs: number | undefined;
  /** Set if the region was rejected for its size. It is not requested again before this time. */
  retryMs: number | undefined;
  wasRefused: boolean;
}

interface App {
  readonly version: number;
  /** Computed when it is first read. */
  machines?: readonly ListedMachine[];
}

const CHECK_EVERY_MS = 500;
/** The pause between the requests of `whenCurrent`. */
const ASK_AGAIN_MS = 5;
/**
 * The pause before retrying a region that was too large, and will probably send all its machines in vain again. It is a
 * multiple of the last load's duration, so that a slow connection stays free for the index.
 */
const RETRY_TOO_MANY = { minMs: 60_000, maxMs: 3_600_000, timesLoad: 20 } as const;

export class Catalog {
  readonly #options: CatalogOptions;
  readonly #regions = new Map<string, Region>();
  readonly #apps = new Map<string, App>();
  readonly #names = new AppNames();
  readonly #followers = new Set<(app: string) => void>();
  #cancelCheck: Cancel | undefined;
  #machineCount = 0;
  #version: number;

  constructor(options: CatalogOptions) {
    this.#options = options;
    this.#version = Math.max(1, Math.floor(options.clock.now().wallMs));
    this.#checkRegions();
  }

  /**
   * Increases with every change. It is based on the wall clock in milliseconds, so it also increases across restarts.
   */
  version(app?: string): number {
    return (app === undefined ? undefined : this.#apps.get(app)?.version) ?? this.#version;
  }

  /** All regions, or only those with one of these statuses. */
  regions(...statuses: readonly RegionStatus[]): string[] {
    return [...this.#regions]
      .filter(([, it]) => statuses.length === 0 || statuses.includes(it.status))
      .map(([name]) => name);
  }

  apps(): string[] {
    return [...this.#apps.keys()].sort();
  }

  /** Resolves an app's name case-insensitively. */
  appNamed(name: string): string {
    const lower = name.toLowerCase();
    return appNamed(name, this.#apps.has(lower), this.#names.spellingsOf(lower));
  }

  /**
   * The app's machines, sorted by region and id because Traefik pairs two responses by position. With `region`, health
   * is evaluated as if there were no other regions. `isAccepted` is passed to `listMachines`.
   */
  machines(app: string, region?: string, isAccepted?: (row: MachineRow) => boolean): readonly ListedMachine[] {
    const appEntry = this.#apps.get(app);
    if (appEntry === undefined) return [];
    const isUnfiltered = region === undefined && isAccepted === undefined;
    if (isUnfiltered && appEntry.machines !== undefined) return appEntry.machines;
    const parts = [...this.#regions].flatMap(([name, it]) => (it.sizes.has(app) ? (partOf(name, it, app) ?? []) : []));
    const list = (): ListedMachine[] =>
      listMachines(parts, this.#options.rules, region, isAccepted)
        .filter((it) => this.#regions.has(it.region)) // The copy of a moved machine may name any region.
        .sort((a, b) => compare(a.region, b.region) || compare(a.id, b.id));
    // Only the unfiltered list is cached. `isAccepted` has no effect unless a worker is unconfirmed, so that list
    // usually serves such callers too.
    return isUnfiltered || (region === undefined && !hasUnconfirmed(parts)) ? (appEntry.machines ??= list()) : list();
  }

  /** The address of a machine's worker. Undefined if it is the machine's own, or the region's agent is of an earlier release. */
  nodeHost(app: string, { region, worker = "" }: ListedMachine): string | undefined {
    const regionEntry = this.#regions.get(region);
    const nodes = regionEntry && cachedStateOf(regionEntry, app)?.nodes;
    return nodes !== undefined && Object.hasOwn(nodes, worker) ? nodes[worker] : undefined;
  }

  /** Whether the region has sent this app, although it may still be loading others. */
  hasArrived(region: string, app: string | undefined): boolean {
    return app !== undefined && this.#regions.get(region)?.sizes.has(app) === true;
  }

  /** Whether long values were omitted from the app's rows, in any region or in the given one. */
  isShortened(app: string, region?: string): boolean {
    return [...this.#regions].some(
      ([name, it]) => (region === undefined || region === name) && cachedStateOf(it, app)?.shortened === true,
    );
  }

  /** How far out of date this app, or any app, may be. It is 0 while all its regions are current. */
  ageMs(app?: string): number {
    let ageMs = 0;
    for (const { link, sizes, borrowed } of this.#regions.values()) {
      if (!(app === undefined ? sizes.size > 0 : sizes.has(app))) continue;
      const mirrorEntry = app === undefined ? undefined : link.mirror.get(app);
      const nowMs = this.#options.clock.monotonicMs();
      // A worker with a stale replica may be serving the app as a router relays it, in which case that age applies.
      const relayed = app === undefined ? undefined : borrowed?.replacementFor(app, mirrorEntry?.part);
      if (relayed !== undefined) {
        ageMs = Math.max(ageMs, relayed.staleMs, relayed.part.age_ms ?? 0, relayed.ageMs(nowMs));
        continue;
      }
      // The age is the largest of three delays: the time since the link last had the app current (none if `sinceMs` is
      // Infinity), the age that the sending agent reported for the app, and the staleness of that agent's whole
      // replica.
      const sinceMs =
        mirrorEntry?.staleSinceMs ??
        mirrorEntry?.lateSinceMs ??
        (link.failure === undefined ? Infinity : link.mirror.currentAtMs);
      const behindMs = mirrorEntry?.part?.age_ms === undefined ? 0 : mirrorEntry.part.age_ms + nowMs - mirrorEntry.atMs;
      ageMs = Math.ceil(Math.max(ageMs, nowMs - sinceMs, behindMs, link.staleness.msAt(nowMs)));
    }
    return ageMs;
  }

  /** Calls `done` once the region has confirmed that all of the app's changes up to now have arrived, or gives up after `withinMs`. */
  whenCurrent(region: string, app: string, withinMs: number, done: () => void): void {
    const { clock } = this.#options;
    const link = this.#regions.get(region)?.link;
    const sinceMs = clock.monotonicMs();
    if (link === undefined) return done();
    const check = (): void => {
      const mirrorEntry = link.mirror.get(app);
      const currentAtMs = mirrorEntry === undefined ? link.mirror.currentAtMs : link.mirror.currentAtOf(mirrorEntry);
      // Each response of the region advances `currentAtMs`, even if the request names no app.
      if (currentAtMs > sinceMs || clock.monotonicMs() - sinceMs >= withinMs) done();
      else clock.after(ASK_AGAIN_MS, () => link.ask(undefined, check));
    };
    check();
  }

  /** Describes what the catalog is missing. */
  gaps(): string[] {
    return [...this.#regions].flatMap(([name, region]) => [
      ...(isListed(region) && !region.isArriving ? [] : [`region ${name} (${this.#whyMissing(region)})`]),
      ...[...region.cutOff].map((app) => `some machines of ${app} in ${name} (too many)`),
    ]);
  }

  /** The listener is also called with the name in lower case when an app with capitals changes. */
  follow(onChanged: (app: string) => void): void {
    this.#followers.add(onChanged);
  }

  /** Without a link, the region is removed. */
  setRegion(name: string, link: RegionLink | undefined, borrowed?: BorrowedRegion): void {
    const before = this.#regions.get(name);
    if (before !== undefined) this.#setStatus(name, before, "lost");
    this.#regions.delete(name);
    if (link === undefined) return;
    const addedMs = this.#options.clock.monotonicMs();
    const region: Region = {
      link,
      borrowed,
      addedMs,
      sizes: new Map(),
      cutOff: new Set(),
      status: "loading",
      isArriving: false,
      contact: link.contact,
      askedMs: addedMs,
      retryMs: undefined,
      wasRefused: false,
    };
    this.#regions.set(name, region);
    const isPresent = (): boolean => this.#regions.get(name) === region;
    for (const source of [link.mirror, borrowed])
      source?.onChanged((app) => (isPresent() && isListed(region) ? this.#updateApp(name, region, app) : undefined));
    link.onStatusChange(() => (isPresent() ? this.#updateStatus(name, region) : undefined));
    link.followAll(true);
  }

  close(): void {
    this.#cancelCheck?.();
  }

  #checkRegions(): void {
    for (const [name, region] of this.#regions) this.#updateStatus(name, region);
    this.#cancelCheck = this.#options.clock.after(CHECK_EVERY_MS, () => this.#checkRegions());
  }

  #updateStatus(name: string, region: Region): void {
    const { clock, keepMs } = this.#options;
    const { link, addedMs, status, retryMs } = region;
    const nowMs = clock.monotonicMs();
    if (region.contact !== link.contact) {
      region.contact = link.contact;
      for (const app of region.sizes.keys()) this.#noteChange(app, true);
    }
    if (retryMs !== undefined && nowMs < retryMs) return;
    if (retryMs !== undefined) {
      region.askedMs = nowMs;
      region.retryMs = undefined;
    }
    link.followAll(true);
    const isLost = link.failure !== undefined && nowMs - Math.max(addedMs, link.mirror.currentAtMs) > keepMs;
    // `isWhole` means that every app of the region has arrived at least once.
    if (isLost && link.mirror.isWhole) {
      // Subscribe anew, so that the region has to send everything again.
      link.followAll(false);
      link.followAll(true);
    }
    if (isLost) this.#setStatus(name, region, "lost");
    else if (link.mirror.isWhole) this.#setStatus(name, region, "known");
    else if (status === "loading" && (link.failure !== undefined || link.isBehind))
      this.#setStatus(name, region, "unknown");
    // A region that was rejected for its size is not listed early, or it would appear and disappear with every retry.
    else if (status === "unknown" && !region.wasRefused)
      this.#setStatus(name, region, "unknown", link.failure === undefined && !link.isBehind);
    if (region.status === "known") region.askedMs = undefined;
  }

  #setStatus(name: string, region: Region, status: RegionStatus, isArriving = false): void {
    const wasListed = isListed(region);
    region.status = status;
    region.isArriving = isArriving;
    // If the region has just become listed or unlisted, all its apps have to be added or removed.
    if (isListed(region) === wasListed) return;
    for (const app of [...(wasListed ? region.sizes.keys() : region.link.mirror.apps())])
      this.#updateApp(name, region, app);
  }

  #updateApp(name: string, region: Region, app: string): void {
    const part = isListed(region) ? partOf(name, region, app) : undefined;
    if (part === undefined && !region.sizes.has(app)) return;
    this.#machineCount += (part?.instances.length ?? 0) - (region.sizes.get(app) ?? 0);
    if (part === undefined) region.sizes.delete(app);
    else region.sizes.set(app, part.instances.length);
    if (part?.leftOut === undefined) region.cutOff.delete(app);
    else region.cutOff.add(app);
    this.#noteChange(app, part !== undefined || [...this.#regions.values()].some(({ sizes }) => sizes.has(app)));
    if (part !== undefined && this.#machineCount > this.#options.machinesMax) this.#refuse(name, region);
  }

  #refuse(name: string, region: Region): void {
    const nowMs = this.#options.clock.monotonicMs();
    const { minMs, maxMs, timesLoad } = RETRY_TOO_MANY;
    region.wasRefused = true;
    region.retryMs = nowMs + Math.min(maxMs, Math.max(minMs, timesLoad * (nowMs - (region.askedMs ?? nowMs))));
    this.#setStatus(name, region, nowMs - region.addedMs > this.#options.keepMs ? "lost" : "unknown");
    region.link.followAll(false);
  }

  #noteChange(app: string, isThere: boolean): void {
    this.#version = Math.max(this.#version + 1, Math.floor(this.#options.clock.now().wallMs));
    if (isThere !== this.#apps.has(app)) this.#names.set(app, isThere);
    if (isThere) this.#apps.set(app, { version: this.#version });
    else this.#apps.delete(app);
    for (const name of new Set([app, app.toLowerCase()])) for (const onChanged of this.#followers) onChanged(name);
  }

  #whyMissing({ link, retryMs }: Region): string {
    if (retryMs === undefined) return link.failure ?? "its agents are still catching up";
    return `the catalog holds at most ${this.#options.machinesMax} machines: point your tools at each region's own agents`;
  }
}

function isListed({ status, isArriving }: Region): boolean {
  return status === "known" || status === "loading" || isArriving;
}

function cachedStateOf({ link, borrowed }: Region, app: string): RegionPart | undefined {
  const part = link.mirror.get(app)?.part;
  return borrowed?.replacementFor(app, part)?.part ?? part;
}

/** Undefined for an app without machines and moves. */
function partOf(region: string, it: Region, app: string): (RegionMachines & { readonly leftOut?: number }) | undefined {
  const part = cachedStateOf(it, app);
  const { contact } = it;
  if (part === undefined) return undefined;
  const { machines, ...more } = machinesIn(part);
  const instances = machines.filter(({ state }) => state !== "destroyed");
  return instances.length === 0 && more.moves === undefined
    ? undefined
    : { ...more, ...(contact && { contact }), region, instances };
}

function compare(a: string, b: string): number {
  return a < b ? -1 : Number(a > b);
}
