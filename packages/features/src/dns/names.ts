/**
 * What a name below the domain means, by the view:
 *
 *   <app>.<domain>            the nearest region where the app runs
 *   <app>.<region>.<domain>   a given region
 *   <app>.all.<domain>        every region; SRV records prefer the nearest
 *
 * An app's name may have dots, which a region's name never has. A name with others below it exists, since resolvers take
 * NXDOMAIN for the end of all of them (RFC 8020).
 */
import { appNameProblem } from "@patina/base";
import { type Endpoint, type EndpointRules, endpointsToUse, listMachines } from "@patina/endpoints";
import type { Need, Seen, View } from "@patina/view";
import type { Places } from "./records.js";

export type Meaning =
  /** Without places, the name exists but has no records. */
  | { readonly kind: "exists"; readonly places: Places }
  | { readonly kind: "absent" }
  | { readonly kind: "unknown" }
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

type Scope = "nearest" | "everywhere" | { readonly region: string };

/** The reading of one name. Throws `too-many`. */
export class Reading {
  readonly meaning: Meaning;
  /** The meaning holds while these are current, and the view has the same regions. */
  readonly grounds: Seen[] = [];
  /** Whether the name in another case may mean another app. */
  dependsOnCase = false;
  readonly #options: NameOptions;

  /** `labels` are those before the domain, in the question's case. */
  constructor(labels: readonly string[], options: NameOptions) {
    this.#options = options;
    this.meaning = labels.includes("") ? ABSENT : this.#read(labels);
  }

  #read(labels: readonly string[]): Meaning {
    const scope = this.#scopeOf(labels.at(-1)?.toLowerCase() ?? "");
    const inScope = scope !== undefined && labels.length > 1 ? this.#find(labels.slice(0, -1), scope) : undefined;
    if (inScope?.kind === "pending" || (inScope?.kind === "exists" && inScope !== EMPTY)) return inScope;
    const whole = this.#find(labels, "nearest");
    if (whole.kind === "pending" || whole.kind === "exists") return whole;
    // A resolver may ask for a region's name on its way to an app, so that name must not fail while the routers are away.
    if (scope !== undefined && labels.length === 1) return EMPTY;
    // The own region can deny an app by itself, but the whole name may be that of an app elsewhere.
    if (inScope === ABSENT && this.grounds.some(({ isBlind }) => isBlind)) return UNKNOWN;
    return inScope ?? whole;
  }

  #scopeOf(label: string): Scope | undefined {
    const { view, ownRegion } = this.#options;
    if (label === ownRegion || view.regions.has(label)) return { region: label };
    return label === EVERYWHERE ? "everywhere" : undefined;
  }

  #find(labels: readonly string[], scope: Scope): Meaning {
    const { view, rules, ownRegion } = this.#options;
    const name = labels.join(".");
    const lower = name.toLowerCase();
    if (appNameProblem(lower) !== undefined) return ABSENT;
    const usual = view.needFor(rules);
    const need = usual === "endpoints" && typeof scope !== "string" && scope.region === ownRegion ? "own" : usual;
    const inLowerCase = view.poll(lower, need);
    const app = view.appNamed(name, need);
    if (app === undefined) return { kind: "pending", app: lower, need };
    const seen = app === lower ? inLowerCase : view.poll(app, need);
    this.grounds.push(...new Set([inLowerCase, seen]));
    const spellings = (inLowerCase.names?.others?.length ?? 0) + Math.min(1, inLowerCase.placement.regions.length);
    this.dependsOnCase ||= inLowerCase.isPending || spellings > 1 || (spellings === 0 && app !== lower);
    const places = placesOf(seen, scope, rules);
    if (seen.isPending && !this.#isOwn(places, scope)) return { kind: "pending", app, need };
    if (places.length > 0) return { kind: "exists", places };
    const meaning = this.#withoutEndpoints(seen, scope);
    return meaning === ABSENT && inLowerCase.names?.isAbove === true ? EMPTY : meaning;
  }

  /** No region is nearer than a worker's own, so no router can change such an answer. */
  #isOwn(places: readonly (readonly Endpoint[])[], scope: Scope): boolean {
    const region = places[0]?.[0]?.region;
    return scope !== "everywhere" && region !== undefined && region === this.#options.ownRegion;
  }

  #withoutEndpoints({ placement, isBlind }: Seen, scope: Scope): Meaning {
    const { result, regions, missing } = placement;
    if (result === "absent") return ABSENT;
    // A worker without a router cannot name the regions that it misses.
    const hasNamedGaps = !isBlind && missing.every(({ region }) => this.#options.view.regions.has(region));
    const isAsked = ({ region }: { readonly region: string }): boolean =>
      typeof scope === "string" || scope.region === region;
    const asked = regions.filter(isAsked);
    if (asked.some(({ source }) => source === "index")) return UNKNOWN;
    if (asked.length > 0) return typeof scope !== "string" || hasNamedGaps ? { kind: "exists", places: [] } : UNKNOWN;
    // The named region has answered that it does not have the app, whether or not others do.
    return typeof scope !== "string" && hasNamedGaps && !missing.some(isAsked) ? ABSENT : UNKNOWN;
  }
}

function placesOf({ placement: { regions } }: Seen, scope: Scope, rules: EndpointRules): Endpoint[][] {
  const endpoints =
    typeof scope === "string"
      ? endpointsToUse(regions, rules)
      : listMachines(regions, rules, scope.region).filter(({ isUsed }) => isUsed);
  const nearestFirst = [...new Set(endpoints.map(({ region }) => region))];
  return nearestFirst
    .slice(0, scope === "nearest" ? 1 : undefined)
    .map((region) => endpoints.filter((endpoint) => endpoint.region === region));
}
