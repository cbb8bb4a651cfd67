/**
 * What a name below the domain means, by the view:
 *
 *   <app>.<domain>            the regions that get a share of the traffic: usually the nearest where the app runs
 *   <app>.<region>.<domain>   a given region
 *   <app>.all.<domain>        every region; SRV records prefer the nearest
 *
 * `readConsulName` has the names below `consul`.
 *
 * An app's name may have dots, which a region's name never has. A name with others below it exists, since resolvers take
 * NXDOMAIN for the end of all of them (RFC 8020).
 */
import { appNameProblem } from "@patina/base";
import { type EndpointRules, readConsulName, WEIGHTS } from "@patina/endpoints";
import { type CallerList, callerList, type Question } from "@patina/placement";
import type { Need, Seen, View } from "@patina/view";
import type { RegionTargets } from "./records.js";

interface RegionPlace extends RegionTargets {
  readonly region: string;
  readonly isPassing: boolean;
}

/** The labels before each of the two domains, in the question's case. Undefined for a name outside it. */
export interface Labels {
  readonly own: readonly string[] | undefined;
  readonly consul: readonly string[] | undefined;
}

export type Meaning =
  /** Without places, the name exists but has no records. */
  | { readonly kind: "exists"; readonly places: readonly RegionPlace[] }
  | { readonly kind: "absent" }
  | { readonly kind: "unknown" }
  /** A name below `consul` in a form that only Consul answers, such as a node's. */
  | { readonly kind: "unsupported" }
  /** Ask again once the view has settled this app. */
  | { readonly kind: "pending"; readonly app: string; readonly need: Need };

export interface NameOptions {
  readonly view: View;
  readonly rules: EndpointRules;
  /** At a worker. */
  readonly ownRegion: string | undefined;
}

/** Instead of a region's name. */
const EVERYWHERE = "all";
const EMPTY: Meaning = { kind: "exists", places: [] };
const ABSENT: Meaning = { kind: "absent" };
const UNKNOWN: Meaning = { kind: "unknown" };

/** `nearest` is one region, and `shared` all that get a share. */
type Scope = "shared" | "nearest" | "everywhere" | { readonly region: string };

/** The reading of one name. Throws `too-many`. */
export class Reading {
  readonly meaning: Meaning;
  /** The meaning holds while these are current, and the view has the same regions. */
  readonly grounds: Seen[] = [];
  /** Whether the name in another case may mean another app. */
  dependsOnCase = false;
  readonly #options: NameOptions;

  /** If the agent's own domain is below `consul`, its names keep their meaning. */
  constructor({ own, consul }: Labels, options: NameOptions) {
    this.#options = options;
    const released = own && (own.includes("") ? ABSENT : this.#read(own));
    // While a region is silent, nobody can rule out an app such as `primary.db`. That must not fail the names of all others.
    const isOpen = released === UNKNOWN && this.grounds.every(({ placement }) => placement.regions.length === 0);
    const asConsul =
      consul && (released === undefined || released === ABSENT || isOpen) ? this.#readConsul(consul) : undefined;
    this.meaning = (isOpen && asConsul === ABSENT ? released : asConsul) ?? released ?? { kind: "unsupported" };
  }

  /** Consul has no name without machines. */
  #readConsul(labels: readonly string[]): Meaning | undefined {
    const { view, ownRegion } = this.#options;
    const name = readConsulName(labels);
    if (name === undefined) return this.#isAboveConsulNames(labels) ? EMPTY : undefined;
    const { app, tags, scope } = name;
    if (app.startsWith("_") && labels[0] === app && !view.isKnown(app)) return EMPTY; // Above `_APP._TAG.service`.
    const own = ownRegion === undefined ? "nearest" : { region: ownRegion };
    const meaning = this.#find([app], scope === "own" ? own : scope, tags);
    return meaning.kind === "exists" && meaning.places.length === 0 ? ABSENT : meaning;
  }

  /** Such as `service.consul` and `iad.consul`, which a resolver asks for on its way to an app. */
  #isAboveConsulNames(labels: readonly string[]): boolean {
    const { view, ownRegion } = this.#options;
    const name = labels.join(".").toLowerCase().replace(/\.dc$/, "");
    return /^(query|dc|service(\.[^.]+)?)$/.test(name) || name === ownRegion || view.regions.has(name);
  }

  #read(labels: readonly string[]): Meaning {
    const scope = this.#scopeOf(labels.at(-1)?.toLowerCase() ?? "");
    const inScope = scope !== undefined && labels.length > 1 ? this.#find(labels.slice(0, -1), scope) : undefined;
    if (inScope?.kind === "pending" || (inScope?.kind === "exists" && inScope !== EMPTY)) return inScope;
    const whole = this.#find(labels, "shared");
    if (whole.kind === "pending" || whole.kind === "exists") return whole;
    // A resolver may ask for a region's name on its way to an app, so that name must not fail while the routers are away.
    if (scope !== undefined && labels.length === 1) return EMPTY;
    // The own region can deny an app by itself, but the whole name may be that of an app elsewhere.
    if (inScope === ABSENT && this.grounds.some(({ hasPartialMap }) => hasPartialMap)) return UNKNOWN;
    return inScope ?? whole;
  }

  #scopeOf(label: string): Scope | undefined {
    const { view, ownRegion } = this.#options;
    if (label === ownRegion || view.regions.has(label)) return { region: label };
    return label === EVERYWHERE ? "everywhere" : undefined;
  }

  #find(labels: readonly string[], scope: Scope, tags: readonly string[] = []): Meaning {
    const { view, rules, ownRegion } = this.#options;
    const name = labels.join(".");
    const lower = name.toLowerCase();
    if (appNameProblem(lower) !== undefined) return ABSENT;
    const usual = view.needFor(rules);
    const isOwn = typeof scope !== "string" && scope.region === ownRegion && tags.length === 0;
    const need = usual === "endpoints" && isOwn ? "own" : usual;
    const inLowerCase = view.poll(lower, need);
    const app = view.appNamed(name, need);
    if (app === undefined) return { kind: "pending", app: lower, need };
    const seen = app === lower ? inLowerCase : view.poll(app, need);
    this.grounds.push(...new Set([inLowerCase, seen]));
    const spellings = (inLowerCase.names?.others?.length ?? 0) + Math.min(1, inLowerCase.placement.regions.length);
    this.dependsOnCase ||= inLowerCase.isPending || spellings > 1 || (spellings === 0 && app !== lower);
    const list = callerList(seen, { tags, regions: regionsOf(scope) }, { rules, ownRegion, places: view.regions });
    const places = placesOf(list, scope);
    if (seen.isPending && !this.#isOwn(places, scope, tags)) return { kind: "pending", app, need };
    if (places.length > 0) return { kind: "exists", places };
    const meaning = withoutEndpoints(list);
    return meaning === ABSENT && inLowerCase.names?.isAbove === true ? EMPTY : meaning;
  }

  /** No region is nearer than a worker's own, so no router can change such an answer. */
  #isOwn([first]: readonly RegionPlace[], scope: Scope, tags: readonly string[]): boolean {
    if (scope === "everywhere" || first === undefined) return false;
    return first.region === this.#options.ownRegion && (first.isPassing || tags.length === 0);
  }
}

function regionsOf(scope: Scope): Question["regions"] {
  if (typeof scope === "object") return [scope.region];
  return scope === "nearest" ? "first" : undefined;
}

function placesOf({ regions }: CallerList, scope: Scope): RegionPlace[] {
  return regions.flatMap(({ region, seats, passing, used }) => {
    if (scope === "everywhere" ? used.length === 0 : seats === 0) return [];
    const machines = used.map(({ host, port, weight = WEIGHTS.usual }) => ({ host, ...(port && { port }), weight }));
    return [{ region, machines, isPassing: passing > 0, ...(scope !== "everywhere" && { seats }) }];
  });
}

/** The DNS cannot mark an answer as incomplete, so it denies nothing that a silent region may have. */
function withoutEndpoints({ isTold, regions }: CallerList): Meaning {
  if (!isTold) return UNKNOWN;
  return regions.length > 0 ? { kind: "exists", places: [] } : ABSENT;
}
