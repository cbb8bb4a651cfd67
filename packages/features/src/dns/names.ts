/**
 * Works out which machines a DNS name stands for. A name can be in the agent's own domain, as in `web.iad.internal`, or
 * in Consul's, as in `web.service.consul`. Each domain's naming scheme turns the labels into an app and a `Scope`, and
 * `AppResolver` reads that app's machines from the view.
 */
import { appNameProblem } from "@patina/base";
import { CALLER_UNKNOWN, type EndpointRules, readConsulName, WEIGHTS } from "@patina/endpoints";
import { callerList, type CallerList, type EndpointSelection } from "@patina/placement";
import type { AppSnapshot, DetailLevel, View } from "@patina/view";
import type { Labels, RegionTargets } from "./protocol.ts";

/** The regions that a name selects: `web.fra.internal` asks only for the machines in fra. */
type Scope =
  /** All regions that get a share of the traffic, as in `web.internal`. */
  | "shared"
  /** The single nearest region. */
  | "nearest"
  /** All regions that have endpoints, as in `web.all.internal`. */
  | "everywhere"
  | { readonly region: string };

interface RegionPlace extends RegionTargets {
  readonly region: string;
  /** Whether the region has a healthy machine of the app. */
  readonly isPassing: boolean;
}

type AppMeaning =
  /** `places` lists the machines by region. If it is empty, the name exists but has no records. */
  | { readonly kind: "exists"; readonly places: readonly RegionPlace[] }
  | { readonly kind: "absent" }
  /** A region that might have the app is unreachable, unless `reason` names another cause. */
  | { readonly kind: "unknown"; readonly reason?: string }
  /** The app's data has not arrived yet. Resolve the name again once the view has the data that `need` names. */
  | { readonly kind: "pending"; readonly app: string; readonly need: DetailLevel };

/** A name that is not an app, but has an app below it, such as `shop` above the app `api.shop`. */
interface ParentName {
  readonly kind: "parent";
}

/** A name in a form that only Consul answers, such as a node's. */
const UNSUPPORTED = { kind: "unsupported" } as const;

export type Meaning = AppMeaning | typeof UNSUPPORTED;

export interface NameOptions {
  readonly view: View;
  readonly rules: EndpointRules;
  /** Undefined on a router, which is in no region. */
  readonly ownRegion: string | undefined;
}

interface NameResolution {
  readonly meaning: Meaning;
  /** The snapshots that were read. The meaning is valid until a snapshot or the set of regions changes. */
  readonly dependencies: AppSnapshot[];
  /** Whether a different capitalisation of the name might refer to a different app. */
  readonly dependsOnCase: boolean;
}

/** Throws `too-many` if the view is full. */
export function resolveName(labels: Labels, { view, rules, ownRegion }: NameOptions): NameResolution {
  const apps = new AppResolver(view, rules, ownRegion);
  const result = resolveInEitherDomain(labels, apps);
  // A parent name, such as `iad` above `web.iad`, exists without records. If `iad` got NXDOMAIN, resolvers would
  // conclude that `web.iad` does not exist either (RFC 8020).
  const meaning: Meaning = result.kind === "parent" ? { kind: "exists", places: [] } : result;
  return { meaning, dependencies: apps.consulted, dependsOnCase: apps.dependsOnCase };
}

function resolveInEitherDomain({ own, consul }: Labels, apps: AppResolver): Meaning | ParentName {
  if (own === undefined) return consul === undefined ? UNSUPPORTED : resolveInConsulDomain(consul, apps);
  const agentResult = resolveInAgentDomain(own, apps);
  if (consul === undefined) return agentResult;

  // The name is in both domains, because the agent's domain is under `consul`, such as `service.consul`. The agent's
  // scheme has priority, and Consul's scheme is the fallback.
  if (!hasFoundNothing(agentResult, apps.consulted)) return agentResult;
  const consulResult = resolveInConsulDomain(consul, apps);
  return consulResult.kind === "absent" || consulResult.kind === "unsupported" ? agentResult : consulResult;
}

function hasFoundNothing({ kind }: AppMeaning | ParentName, consulted: readonly AppSnapshot[]): boolean {
  if (kind === "absent") return true;
  // Consul's scheme reads `primary.db` as the app `db` with the tag `primary`. The agent's scheme looks for an app
  // `primary.db`, and reports `unknown` while a region is unreachable. Unless that app is known to run somewhere, treat
  // it as not found, so that Consul's scheme keeps working during the outage.
  return kind === "unknown" && !consulted.some(runsAnywhere);
}

function runsAnywhere({ placement }: AppSnapshot): boolean {
  return placement.regions.length > 0;
}

/**
 * Resolves the labels in front of the agent's own domain. An app's name may contain dots, but a region's may not.
 *
 *   <app>.<domain>            the regions that get a share of the traffic: usually the nearest where the app runs
 *   <app>.<region>.<domain>   a given region
 *   <app>.all.<domain>        every region; SRV records prefer the nearest
 */
function resolveInAgentDomain(labels: readonly string[], apps: AppResolver): AppMeaning | ParentName {
  if (labels.includes("")) return { kind: "absent" }; // An empty label cannot be part of an app's name.
  const scope = scopeOfLastLabel(labels, apps);
  if (scope === undefined) return resolveWholeName(labels, apps);
  return labels.length === 1 ? resolveBareRegion(labels, apps) : resolveAppAndRegion(labels, scope, apps);
}

function scopeOfLastLabel(labels: readonly string[], apps: AppResolver): Scope | undefined {
  const label = labels.at(-1)?.toLowerCase() ?? "";
  if (apps.isRegion(label)) return { region: label };
  return label === "all" ? "everywhere" : undefined;
}

function resolveWholeName(labels: readonly string[], apps: AppResolver): AppMeaning | ParentName {
  return apps.resolve(labels.join("."), "shared");
}

/** `iad` may be an app too. A resolver may query it before `web.iad`, so it must not fail, even during an outage. */
function resolveBareRegion(labels: readonly string[], apps: AppResolver): AppMeaning | ParentName {
  const asApp = resolveWholeName(labels, apps);
  return existsOrIsLoading(asApp) ? asApp : { kind: "parent" };
}

/** Tries `web.iad` first as the app `web` in `iad`, and then as an app called `web.iad`. */
function resolveAppAndRegion(labels: readonly string[], scope: Scope, apps: AppResolver): AppMeaning | ParentName {
  const asAppInRegion = apps.resolve(labels.slice(0, -1).join("."), scope);
  if (existsOrIsLoading(asAppInRegion)) return asAppInRegion;

  const asWholeName = resolveWholeName(labels, apps);
  if (existsOrIsLoading(asWholeName) || asWholeName.kind === "parent") return asWholeName;

  // An agent in `iad` knows that `web` is absent there, but needs the full global index to rule out an app `web.iad`.
  if (asAppInRegion.kind === "absent" && lacksFullIndex(apps)) return { kind: "unknown" };
  return asAppInRegion;
}

function existsOrIsLoading({ kind }: AppMeaning | ParentName): boolean {
  return kind === "exists" || kind === "pending";
}

function lacksFullIndex(apps: AppResolver): boolean {
  return apps.consulted.some(({ hasPartialMap }) => hasPartialMap);
}

/**
 * Resolves the labels in front of `consul`, as in `primary.db.service.iad.consul`. A service is an app, and a
 * datacenter is a region.
 */
function resolveInConsulDomain(
  labels: readonly string[],
  apps: AppResolver,
): AppMeaning | ParentName | typeof UNSUPPORTED {
  const name = readConsulName(labels);
  if (name === undefined) return isParentName(labels, apps) ? { kind: "parent" } : UNSUPPORTED;
  const { app, tags, scope } = name;

  // `_tcp.service` parses as an app called `_tcp`, but is also the parent of SRV names such as `_web._tcp.service`.
  const mayBeSrvParent = app.startsWith("_") && labels[0] === app;
  if (mayBeSrvParent && !apps.view.isKnown(app)) return { kind: "parent" };

  const result = apps.resolve(app, scope === "own" ? ownDatacenter(apps) : scope, tags);
  // As in Consul, a service without machines does not exist.
  const hasNoMachines = result.kind === "parent" || (result.kind === "exists" && result.places.length === 0);
  return hasNoMachines ? { kind: "absent" } : result;
}

/** Recognises names such as `service.consul` or `iad.consul`, which a resolver may query before the full name. */
function isParentName(labels: readonly string[], apps: AppResolver): boolean {
  const name = labels.join(".").toLowerCase().replace(/\.dc$/, "");
  return /^(query|dc|service(\.[^.]+)?)$/.test(name) || apps.isRegion(name);
}

/** A router is in no region, so it uses the nearest. */
function ownDatacenter({ ownRegion }: AppResolver): Scope {
  return ownRegion === undefined ? "nearest" : { region: ownRegion };
}

/** Serves one DNS name, but may try several apps: `web.fra` can mean the app `web.fra`, or the app `web` in fra. */
class AppResolver {
  readonly view: View;
  readonly ownRegion: string | undefined;
  /** The snapshots that `resolve` has read. If any of them changes, the DNS name must be resolved again. */
  readonly consulted: AppSnapshot[] = [];
  dependsOnCase = false;
  readonly #rules: EndpointRules;

  constructor(view: View, rules: EndpointRules, ownRegion: string | undefined) {
    this.view = view;
    this.#rules = rules;
    this.ownRegion = ownRegion;
  }

  isRegion(name: string): boolean {
    return name === this.ownRegion || this.view.regions.has(name);
  }

  /** Looks up the app `name` in the regions that `scope` selects, such as `{ region: "iad" }` or "everywhere". */
  resolve(name: string, scope: Scope, tags: readonly string[] = []): AppMeaning | ParentName {
    const lowerName = name.toLowerCase();
    if (appNameProblem(lowerName) !== undefined) return { kind: "absent" };

    const need = this.#dataToSubscribeTo(scope, tags);
    const lowerCaseSnapshot = this.view.poll(lowerName, need);
    // DNS ignores case, so `shop` may mean the app `Shop`. Wait until the view knows which spelling exists. It prefers
    // the query's exact spelling, then lower case, and then any other.
    const preferred = this.view.appNamed(name, need);
    if (preferred === undefined) return { kind: "pending", app: lowerName, need };
    const app = this.#spellingInScope(preferred, lowerCaseSnapshot, scope, need);
    const snapshot = app === lowerName ? lowerCaseSnapshot : this.view.poll(app, need);
    // The result depends on two snapshots: `Shop`'s snapshot has the machines, and `shop`'s lists the spellings.
    this.consulted.push(...new Set([lowerCaseSnapshot, snapshot]));
    if (mayCaseMatter(lowerCaseSnapshot, app !== lowerName)) this.dependsOnCase = true;

    const endpointList = this.#listEndpoints(snapshot, scope, tags);
    const places = machinesByRegion(endpointList, scope);
    // The app is identified, but other regions' machines may still be on their way.
    // A local app's tag cannot move to another region.
    const movableTags = endpointList.local === true ? [] : tags;
    if (snapshot.lacksData && !this.#canAnswerLocally(places, scope, movableTags))
      return { kind: "pending", app, need };
    return places.length > 0 ? { kind: "exists", places } : explainEmptyList(endpointList, lowerCaseSnapshot);
  }

  /** If a local app is `Db` in iad and `db` in fra, the name `db` must still find iad's app for a caller in iad. */
  #spellingInScope(preferred: string, { placement, names }: AppSnapshot, scope: Scope, need: DetailLevel): string {
    if (placement.local !== true || names?.others === undefined) return preferred;
    const runsInScope = (app: string): boolean => {
      const snapshot = this.view.poll(app, need);
      this.consulted.push(snapshot);
      return this.#listEndpoints(snapshot, scope, []).regions.length > 0;
    };
    return [...new Set([preferred, placement.app, ...names.others])].find(runsInScope) ?? preferred;
  }

  /** Returns how much of the app the view must subscribe to. */
  #dataToSubscribeTo(scope: Scope, tags: readonly string[]): DetailLevel {
    // This is "endpoints", unless the configured rules read further columns.
    const usualNeed = this.view.needFor(this.#rules);
    const isOwnRegion = typeof scope === "object" && scope.region === this.ownRegion;
    const needsOnlyLocalEndpoints = isOwnRegion && tags.length === 0 && usualNeed === "endpoints";
    return needsOnlyLocalEndpoints ? "own" : usualNeed;
  }

  #listEndpoints(snapshot: AppSnapshot, scope: Scope, tags: readonly string[]): CallerList {
    const viewpoint = { rules: this.#rules, ownRegion: this.ownRegion, places: this.view.regions };
    return callerList(snapshot, { tags, regions: regionFilter(scope) }, viewpoint);
  }

  /**
   * Whether the machines in the agent's own region are enough for an answer. No other region can be nearer, so the
   * query then need not wait for other regions.
   */
  #canAnswerLocally([first]: readonly RegionPlace[], scope: Scope, tags: readonly string[]): boolean {
    if (scope === "everywhere" || first === undefined) return false;
    // With tags, a local machine must also be healthy. Otherwise another region may have a better match.
    return first.region === this.ownRegion && (first.isPassing || tags.length === 0);
  }
}

function mayCaseMatter(lowerCaseSnapshot: AppSnapshot, appHasCapitals: boolean): boolean {
  const { names, isPending } = lowerCaseSnapshot;
  const spellings = (names?.others?.length ?? 0) + (runsAnywhere(lowerCaseSnapshot) ? 1 : 0);
  const isUnlistedSpelling = spellings === 0 && appHasCapitals;
  // While the snapshot is pending, more spellings may still turn up.
  return isPending || spellings > 1 || isUnlistedSpelling;
}

/** Returns the result for a name for which no machines were found. */
function explainEmptyList(endpointList: CallerList, snapshot: AppSnapshot): AppMeaning | ParentName {
  if (endpointList.missing.includes(CALLER_UNKNOWN)) return { kind: "unknown", reason: CALLER_UNKNOWN.reason };
  if (!endpointList.isTold) return { kind: "unknown" }; // DNS cannot mark a response as incomplete.
  if (endpointList.regions.length > 0) return { kind: "exists", places: [] };
  const isParentOfAnotherApp = snapshot.names?.isAbove === true;
  return isParentOfAnotherApp ? { kind: "parent" } : { kind: "absent" };
}

/** Undefined selects all regions, or the caller's region for a local app. */
function regionFilter(scope: Scope): EndpointSelection["regions"] {
  if (typeof scope === "object") return [scope.region];
  if (scope === "everywhere") return "all";
  return scope === "nearest" ? "first" : undefined;
}

function machinesByRegion({ regions }: CallerList, scope: Scope): RegionPlace[] {
  return regions.flatMap(({ region, seats, passing, used }): RegionPlace[] => {
    const isSelected = scope === "everywhere" ? used.length > 0 : seats !== 0;
    if (!isSelected) return [];
    const machines = used.map(({ host, port, weight = WEIGHTS.usual }) =>
      port ? { host, port, weight } : { host, weight },
    );
    const isPassing = passing > 0;
    // Without `seats`, the regions do not split the traffic, and SRV records prefer the nearest.
    if (scope === "everywhere") return [{ region, machines, isPassing }];
    return [{ region, machines, isPassing, seats }];
  });
}
