/**
 * Works out which machines a DNS name stands for (its `Meaning`), using the view, which is the agent's cache of
 * subscribed apps. `name-publisher.ts` calls this on the main thread. These names are supported:
 *
 *   <app>.<domain>            the regions that get a share of the traffic: usually the nearest where the app runs
 *   <app>.<region>.<domain>   a given region
 *   <app>.all.<domain>        every region; SRV records prefer the nearest
 *
 * Names under `consul` are parsed by `readConsulName`.
 *
 * An app's name may contain dots, but a region's name never does. A name that has other names below it, such as `shop`
 * above the app `api.shop`, must exist, because resolvers apply NXDOMAIN to all names below it as well (RFC 8020).
 */
import { appNameProblem } from "@patina/base";
import { type EndpointRules, readConsulName, WEIGHTS } from "@patina/endpoints";
import { type CallerList, callerList, type Question } from "@patina/placement";
import type { Need, AppSnapshot, View } from "@patina/view";
import type { RegionTargets } from "./records.js";

interface RegionPlace extends RegionTargets {
  readonly region: string;
  /** Whether the region has a healthy machine of the app. */
  readonly isPassing: boolean;
}

/**
 * The labels in front of the agent's own domain and of `consul`, as spelt in the query. Undefined if not in that
 * domain.
 */
export interface Labels {
  readonly own: readonly string[] | undefined;
  readonly consul: readonly string[] | undefined;
}

export type Meaning =
  /** `places` lists the machines by region. If it is empty, the name exists but has no records. */
  | { readonly kind: "exists"; readonly places: readonly RegionPlace[] }
  | { readonly kind: "absent" }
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
/**
 * A name that exists only as the parent of other names. It is compared by identity, to tell it from an app that has no
 * endpoints.
 */
const EMPTY: Meaning = { kind: "exists", places: [] };
const ABSENT: Meaning = { kind: "absent" };
const UNKNOWN: Meaning = { kind: "unknown" };

/**
 * The regions that a name selects. `nearest` is a single region, and `shared` is all that get a share of the traffic.
 */
type Scope = "shared" | "nearest" | "everywhere" | { readonly region: string };

/** Resolves one name, and records what the result depends on. The constructor throws `too-many` if the view is full. */
export class NameResolution {
  readonly meaning: Meaning;
  /** The app states that were consulted. The meaning is valid while they are current and the regions stay the same. */
  readonly dependencies: AppSnapshot[] = [];
  /** Whether a different capitalisation of the name might refer to a different app. */
  dependsOnCase = false;
  readonly #options: NameOptions;

  /**
   * A name can be in both domains if the agent's domain is under `consul`. The agent's own scheme then takes priority.
   */
  constructor({ own, consul }: Labels, options: NameOptions) {
    this.#options = options;
    // An empty label cannot be part of an app's name.
    const ownMeaning = own && (own.includes("") ? ABSENT : this.#readOwnDomain(own));
    // While a region is unreachable, an app called `primary.db` cannot be ruled out. That must not break Consul's
    // interpretation of the same name, as the app `db` with the tag `primary`.
    const isUndecided =
      ownMeaning === UNKNOWN && this.dependencies.every(({ placement }) => placement.regions.length === 0);
    const mayBeConsulName = ownMeaning === undefined || ownMeaning === ABSENT || isUndecided;
    const consulMeaning = consul && mayBeConsulName ? this.#readConsul(consul) : undefined;
    if (isUndecided && consulMeaning === ABSENT) this.meaning = UNKNOWN;
    else this.meaning = consulMeaning ?? ownMeaning ?? { kind: "unsupported" };
  }

  /** Resolves a name under `consul`. As in Consul, a service without machines does not exist. */
  #readConsul(labels: readonly string[]): Meaning | undefined {
    const { view, ownRegion } = this.#options;
    const name = readConsulName(labels);
    if (name === undefined) return this.#isAboveConsulNames(labels) ? EMPTY : undefined;
    const { app, tags, scope } = name;
    // The name may be the parent of `_APP._TAG.service`.
    if (app.startsWith("_") && labels[0] === app && !view.isKnown(app)) return EMPTY;
    // A name without a datacenter has the scope `own`. A router is in no region, so it uses the nearest.
    const defaultScope = ownRegion === undefined ? "nearest" : { region: ownRegion };
    const meaning = this.#find([app], scope === "own" ? defaultScope : scope, tags);
    return meaning.kind === "exists" && meaning.places.length === 0 ? ABSENT : meaning;
  }

  /** Whether this is a parent name such as `service.consul` or `iad.consul`, which a resolver may query first. */
  #isAboveConsulNames(labels: readonly string[]): boolean {
    const { view, ownRegion } = this.#options;
    const name = labels.join(".").toLowerCase().replace(/\.dc$/, "");
    return /^(query|dc|service(\.[^.]+)?)$/.test(name) || name === ownRegion || view.regions.has(name);
  }

  /**
   * Resolves a name in the agent's domain: first as `<app>.<region>`, and then as an app whose name has all the labels.
   */
  #readOwnDomain(labels: readonly string[]): Meaning {
    const scope = this.#scopeOf(labels.at(-1)?.toLowerCase() ?? "");
    const asAppInRegion = scope !== undefined && labels.length > 1 ? this.#find(labels.slice(0, -1), scope) : undefined;
    if (asAppInRegion?.kind === "pending" || (asAppInRegion?.kind === "exists" && asAppInRegion !== EMPTY))
      return asAppInRegion;
    const asWholeApp = this.#find(labels, "shared");
    if (asWholeApp.kind === "pending" || asWholeApp.kind === "exists") return asWholeApp;
    // A resolver may query a region's name before an app's, so that name must not fail while the routers are down.
    if (scope !== undefined && labels.length === 1) return EMPTY;
    // A worker in `iad` knows that `web` is absent there, but without the full index it cannot rule out an app called
    // `web.iad` elsewhere.
    if (asAppInRegion === ABSENT && this.dependencies.some(({ hasPartialMap }) => hasPartialMap)) return UNKNOWN;
    return asAppInRegion ?? asWholeApp;
  }

  #scopeOf(label: string): Scope | undefined {
    const { view, ownRegion } = this.#options;
    if (label === ownRegion || view.regions.has(label)) return { region: label };
    return label === EVERYWHERE ? "everywhere" : undefined;
  }

  /** Resolves `labels` as an app's name within `scope`, and records the app states that it consults. */
  #find(labels: readonly string[], scope: Scope, tags: readonly string[] = []): Meaning {
    const { view, rules, ownRegion } = this.#options;
    const name = labels.join(".");
    const lower = name.toLowerCase();
    if (appNameProblem(lower) !== undefined) return ABSENT;
    // `need` tells the view how much to subscribe to. A name in the worker's own region needs no other regions.
    const usualNeed = view.needFor(rules);
    const needsOnlyOwnRegion = typeof scope !== "string" && scope.region === ownRegion && tags.length === 0;
    const need = usualNeed === "endpoints" && needsOnlyOwnRegion ? "own" : usualNeed;
    // DNS ignores case, but app names do not. The snapshot of the lower-case name also lists the apps that differ from
    // it only in case (`names.others`), and `appNamed` returns undefined until it can choose between them.
    const inLowerCase = view.poll(lower, need);
    const app = view.appNamed(name, need);
    if (app === undefined) return { kind: "pending", app: lower, need };
    const snapshot = app === lower ? inLowerCase : view.poll(app, need);
    this.dependencies.push(...new Set([inLowerCase, snapshot]));
    // Count the apps that this name matches in any case. The query's case may matter if that count is not known yet, if
    // several apps match, or if the app was found only under its exact spelling.
    const spellings = (inLowerCase.names?.others?.length ?? 0) + Math.min(1, inLowerCase.placement.regions.length);
    this.dependsOnCase ||= inLowerCase.isPending || spellings > 1 || (spellings === 0 && app !== lower);
    const list = callerList(snapshot, { tags, regions: regionsOf(scope) }, { rules, ownRegion, places: view.regions });
    const places = placesOf(list, scope);
    if (snapshot.isPending && !this.#isDecidedLocally(places, scope, tags)) return { kind: "pending", app, need };
    if (places.length > 0) return { kind: "exists", places };
    const meaning = withoutEndpoints(list);
    // `isAbove` means that another app's name ends with this name, which must therefore exist.
    return meaning === ABSENT && inLowerCase.names?.isAbove === true ? EMPTY : meaning;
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

/** Converts a scope into the region filter of `callerList`, in which undefined selects all regions. */
function regionsOf(scope: Scope): Question["regions"] {
  if (typeof scope === "object") return [scope.region];
  return scope === "nearest" ? "first" : undefined;
}

function placesOf({ regions }: CallerList, scope: Scope): RegionPlace[] {
  return regions.flatMap(({ region, seats, passing, used }) => {
    // `used` are the region's endpoints, and `seats` is its share of the traffic. `everywhere` includes every region
    // with endpoints, and the other scopes only those with a share.
    if (scope === "everywhere" ? used.length === 0 : seats === 0) return [];
    const machines = used.map(({ host, port, weight = WEIGHTS.usual }) => ({ host, ...(port && { port }), weight }));
    return [{ region, machines, isPassing: passing > 0, ...(scope !== "everywhere" && { seats }) }];
  });
}

/**
 * DNS cannot mark a response as incomplete, so an empty list is "unknown" until every relevant region has reported
 * (`isTold`).
 */
function withoutEndpoints({ isTold, regions }: CallerList): Meaning {
  if (!isTold) return UNKNOWN;
  return regions.length > 0 ? { kind: "exists", places: [] } : ABSENT;
}
