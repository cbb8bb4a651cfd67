/**
 * Works out which machines a DNS name stands for (its `Meaning`), using the view, which is the agent's cache of
 * subscribed apps. `name-publisher.ts` calls this on the main thread. These names are supported:
 *
 *   <app>.<domain>            the regions that get a share of the traffic: usually the nearest where the app runs
 *   <app>.<region>.<domain>   a given region
 *   <app>.all.<domain>        every region; SRV records prefer the nearest
 *
 * Names under `consul` are parsed by `readConsulName`. A worker (an agent in a region) knows its own region, and learns
 * about the others from the routers, the global agents that index which regions run each app.
 */
import { appNameProblem } from "@patina/base";
import { type EndpointRules, readConsulName } from "@patina/endpoints";
import { type CallerList, callerList } from "@patina/placement";
import type { Need, AppSnapshot, View } from "@patina/view";
import { findAppIgnoringCase } from "./app-spelling.js";
import { machinesByRegion, regionFilter, type RegionPlace, type Scope } from "./name-scopes.js";

/**
 * The labels in front of the agent's domain (`own`) and of `consul`, as spelt in the query. In the domain `internal`,
 * `web.iad.internal` gives `{ own: ["web", "iad"], consul: undefined }`.
 */
export interface Labels {
  readonly own: readonly string[] | undefined;
  readonly consul: readonly string[] | undefined;
}

export type Meaning =
  /** `places` lists the machines by region. If it is empty, the name exists but has no records. */
  | { readonly kind: "exists"; readonly places: readonly RegionPlace[] }
  | { readonly kind: "absent" }
  /** A region that might have the app is unreachable. */
  | { readonly kind: "unknown" }
  /** A name below `consul` in a form that only Consul answers, such as a node's. */
  | { readonly kind: "unsupported" }
  /** The app's data has not arrived yet. Resolve the name again once the view has it. */
  | { readonly kind: "pending"; readonly app: string; readonly need: Need };

export interface NameOptions {
  readonly view: View;
  readonly rules: EndpointRules;
  /** The worker's region. Undefined on a router. */
  readonly ownRegion: string | undefined;
}

/** The label that takes the place of a region's name to select all regions. */
const EVERYWHERE = "all";
/** The scope of a name without a region. */
const REGIONS_WITH_TRAFFIC: Scope = "shared";
/**
 * A name that exists only as the parent of others, such as `shop` above the app `api.shop`. It must not be absent,
 * because resolvers apply NXDOMAIN to all names below it as well (RFC 8020). These constants are compared by identity.
 */
const PARENT_ONLY: Meaning = { kind: "exists", places: [] };
const ABSENT: Meaning = { kind: "absent" };
const UNKNOWN: Meaning = { kind: "unknown" };
const UNSUPPORTED: Meaning = { kind: "unsupported" };

/** Resolves one name, and records what the result depends on. The constructor throws `too-many` if the view is full. */
export class NameResolution {
  readonly meaning: Meaning;
  /** The app states that were consulted. The meaning is valid while they are current and the regions stay the same. */
  readonly dependencies: AppSnapshot[] = [];
  /** Whether a different capitalisation of the name might refer to a different app. */
  dependsOnCase = false;
  readonly #options: NameOptions;

  constructor(labels: Labels, options: NameOptions) {
    this.#options = options;
    this.meaning = this.#read(labels);
  }

  #read({ own, consul }: Labels): Meaning {
    if (own !== undefined && consul !== undefined) return this.#readInBothDomains(own, consul);
    if (own !== undefined) return this.#readAgentDomain(own);
    if (consul !== undefined) return this.#readConsul(consul);
    return UNSUPPORTED;
  }

  /** If the agent's domain is under `consul`, such as `service.consul`, both schemes apply. The agent's comes first. */
  #readInBothDomains(own: readonly string[], consul: readonly string[]): Meaning {
    const agentMeaning = this.#readAgentDomain(own);
    if (!this.#allowsConsulFallback(agentMeaning)) return agentMeaning;
    const consulMeaning = this.#readConsul(consul);
    return consulMeaning === ABSENT || consulMeaning === UNSUPPORTED ? agentMeaning : consulMeaning;
  }

  #allowsConsulFallback(agentMeaning: Meaning): boolean {
    if (agentMeaning === ABSENT) return true;
    // While a region is unreachable, an app called `primary.db` cannot be ruled out. That must not break Consul's
    // interpretation of the same name, as the app `db` with the tag `primary`.
    return agentMeaning === UNKNOWN && !this.dependencies.some(runsAnywhere);
  }

  /** Resolves a name under `consul`. As in Consul, a service without machines does not exist. */
  #readConsul(labels: readonly string[]): Meaning {
    const { view, ownRegion } = this.#options;
    const name = readConsulName(labels);
    if (name === undefined) return this.#isAboveConsulNames(labels) ? PARENT_ONLY : UNSUPPORTED;
    const { app, tags, scope } = name;
    // `_tcp.service` parses as an app called `_tcp`, but is also the parent of SRV names such as `_web._tcp.service`.
    const mayBeSrvParent = app.startsWith("_") && labels[0] === app;
    if (mayBeSrvParent && !view.isKnown(app)) return PARENT_ONLY;
    // A name without a datacenter has the scope `own`. A router is in no region, so it uses the nearest.
    const defaultScope = ownRegion === undefined ? "nearest" : { region: ownRegion };
    const meaning = this.#resolveApp([app], scope === "own" ? defaultScope : scope, tags);
    return meaning.kind === "exists" && meaning.places.length === 0 ? ABSENT : meaning;
  }

  /** Whether this is a parent name such as `service.consul` or `iad.consul`, which a resolver may query first. */
  #isAboveConsulNames(labels: readonly string[]): boolean {
    const { view, ownRegion } = this.#options;
    const name = labels.join(".").toLowerCase().replace(/\.dc$/, "");
    return /^(query|dc|service(\.[^.]+)?)$/.test(name) || name === ownRegion || view.regions.has(name);
  }

  /** Resolves a name in the agent's domain. Only its last label can be a region, since regions' names have no dots. */
  #readAgentDomain(labels: readonly string[]): Meaning {
    if (labels.includes("")) return ABSENT; // An empty label cannot be part of an app's name.
    const scope = this.#scopeOf(labels.at(-1)?.toLowerCase() ?? "");
    if (scope === undefined) return this.#resolveApp(labels, REGIONS_WITH_TRAFFIC);
    return labels.length === 1 ? this.#readBareRegion(labels) : this.#readAppAndRegion(labels, scope);
  }

  /** `iad` may be an app too. A resolver may query it before `web.iad`, so it must not fail while routers are down. */
  #readBareRegion(labels: readonly string[]): Meaning {
    const asApp = this.#resolveApp(labels, REGIONS_WITH_TRAFFIC);
    return asApp.kind === "pending" || asApp.kind === "exists" ? asApp : PARENT_ONLY;
  }

  /** Tries `web.iad` first as the app `web` in `iad`, and then as an app called `web.iad`. */
  #readAppAndRegion(labels: readonly string[], scope: Scope): Meaning {
    const asAppInRegion = this.#resolveApp(labels.slice(0, -1), scope);
    if (asAppInRegion.kind === "pending" || isExistingApp(asAppInRegion)) return asAppInRegion;
    const asWholeApp = this.#resolveApp(labels, REGIONS_WITH_TRAFFIC);
    if (asWholeApp.kind === "pending" || asWholeApp.kind === "exists") return asWholeApp;
    // A worker in `iad` knows that `web` is absent there, but without the full index it cannot rule out an app called
    // `web.iad` elsewhere.
    if (asAppInRegion === ABSENT && this.dependencies.some(({ hasPartialMap }) => hasPartialMap)) return UNKNOWN;
    return asAppInRegion;
  }

  #scopeOf(label: string): Scope | undefined {
    const { view, ownRegion } = this.#options;
    if (label === ownRegion || view.regions.has(label)) return { region: label };
    return label === EVERYWHERE ? "everywhere" : undefined;
  }

  /** Resolves `labels` as an app's name within `scope`, and records the app states that it consults. */
  #resolveApp(labels: readonly string[], scope: Scope, tags: readonly string[] = []): Meaning {
    const { view, rules, ownRegion } = this.#options;
    const name = labels.join(".");
    const lower = name.toLowerCase();
    if (appNameProblem(lower) !== undefined) return ABSENT;
    const need = this.#subscriptionNeed(scope, tags);
    const found = findAppIgnoringCase(view, name, need);
    if (found === undefined) return { kind: "pending", app: lower, need };
    // DNS ignores case, so the result for the app `Shop` also depends on the state of the name `shop`.
    const { app, snapshot, lowerCaseSnapshot } = found;
    this.dependencies.push(...new Set([lowerCaseSnapshot, snapshot]));
    if (found.dependsOnCase) this.dependsOnCase = true;

    const viewpoint = { rules, ownRegion, places: view.regions };
    const endpointList = callerList(snapshot, { tags, regions: regionFilter(scope) }, viewpoint);
    const byRegion = machinesByRegion(endpointList, scope);
    if (snapshot.isPending && !this.#isDecidedLocally(byRegion, scope, tags)) return { kind: "pending", app, need };
    if (byRegion.length > 0) return { kind: "exists", places: byRegion };
    const meaning = withoutEndpoints(endpointList);
    const isParentOfAnotherApp = lowerCaseSnapshot.names?.isAbove === true;
    return meaning === ABSENT && isParentOfAnotherApp ? PARENT_ONLY : meaning;
  }

  /**
   * How much of the app the view must subscribe to. Usually that is its `endpoints` in all regions, or whole `rows` if
   * the rules read further columns. An untagged name in this worker's region needs only the local endpoints (`own`).
   */
  #subscriptionNeed(scope: Scope, tags: readonly string[]): Need {
    const { view, rules, ownRegion } = this.#options;
    const usualNeed = view.needFor(rules);
    const isOwnRegion = typeof scope === "object" && scope.region === ownRegion;
    const needsOnlyLocalEndpoints = isOwnRegion && tags.length === 0 && usualNeed === "endpoints";
    return needsOnlyLocalEndpoints ? "own" : usualNeed;
  }

  /**
   * Whether the worker's own region decides the result. No region is nearer, so there is no need to wait for a router.
   */
  #isDecidedLocally([first]: readonly RegionPlace[], scope: Scope, tags: readonly string[]): boolean {
    if (scope === "everywhere" || first === undefined) return false;
    // With tags, an unhealthy local machine is not enough, because another region may have a healthy one.
    return first.region === this.#options.ownRegion && (first.isPassing || tags.length === 0);
  }
}

function runsAnywhere({ placement }: AppSnapshot): boolean {
  return placement.regions.length > 0;
}

/** An app without endpoints has the same fields as `PARENT_ONLY`, so only their identity tells them apart. */
function isExistingApp(meaning: Meaning): boolean {
  return meaning.kind === "exists" && meaning !== PARENT_ONLY;
}

/**
 * DNS cannot mark a response as incomplete, so an empty list is "unknown" until every relevant region has reported
 * (`isTold`).
 */
function withoutEndpoints({ isTold, regions }: CallerList): Meaning {
  if (!isTold) return UNKNOWN;
  return regions.length > 0 ? { kind: "exists", places: [] } : ABSENT;
}
