/**
 * Decides how a lookup's result reports the regions that the router does not ask. Most are reported as missing, so that
 * the client does not mistake an empty result for proof that the app is absent.
 *
 * A router asks the regions that its index lists for the app (`routes`), and may also "probe" unlisted regions. The
 * router skips a region that has no known address, or exceeds the limit on requests.
 */
import type { Route } from "./fib.js";
import type { Missing, Plan, RouterView } from "./lookup-plan.js";
import type { Round } from "./lookup-rounds.js";

interface Lookup {
  readonly routes: readonly Route[];
  /** The regions to which the client has limited the lookup, if it has. */
  readonly wanted: ReadonlySet<string> | undefined;
  readonly firstRound: Round;
  /** The fallback, which is sent only if the first round finds no healthy machine. It consists of probes. */
  readonly secondRound: Round;
}

export function describeOmittedRegions(
  view: RouterView,
  { routes, wanted, firstRound, secondRound }: Lookup,
): Pick<Plan, "unasked" | "unverified" | "missing"> {
  // If the index lists the app in a skipped region, the result can use the index entry in place of an answer.
  const answeredFromIndex = firstRound.skipped.filter(({ ask }) => ask.reason !== "probe");

  // A probed region has no index entry, so if the probe is skipped, nothing is known about the region.
  const alwaysMissing = skippedProbesIn(firstRound.skipped);
  if (wanted !== undefined) alwaysMissing.push(...unknownOrUnwantedRegions(view, routes, wanted));

  // These regions matter only if the first round finds no healthy machine.
  const missingIfFallbackIsNeeded = skippedProbesIn(secondRound.skipped);
  if (wanted === undefined) missingIfFallbackIsNeeded.push(...unpublishedRegions(view, routes));

  return { unasked: answeredFromIndex, unverified: missingIfFallbackIsNeeded, missing: alwaysMissing };
}

/** Returns the regions of the skipped probes, each with a reason such as "not asked: no address known". */
function skippedProbesIn(skipped: Round["skipped"]): Missing[] {
  return skipped.flatMap(({ ask, note }) => (ask.reason === "probe" ? { region: ask.region, reason: note } : []));
}

/** Returns the wanted regions that the router does not know, and the regions that have the app but are not wanted. */
function unknownOrUnwantedRegions(view: RouterView, routes: readonly Route[], wanted: ReadonlySet<string>): Missing[] {
  const routed = new Set(routes.map(({ region }) => region));
  const unknown = [...wanted].filter((region) => !view.regions.has(region) && !routed.has(region));
  const outside = [...routed].filter((region) => !wanted.has(region));
  return [
    ...unknown.map((region) => ({ region, reason: "unknown region" })),
    ...outside.map((region) => ({ region, reason: "has the app, but is not among the regions asked for" })),
  ];
}

/** The regions that the router expects, but has never heard from. */
function unpublishedRegions(view: RouterView, routes: readonly Route[]): Missing[] {
  const routed = new Set(routes.map(({ region }) => region));
  const unpublished = (view.expected ?? []).filter((region) => !view.regions.has(region) && !routed.has(region));
  return unpublished.map((region) => ({ region, reason: "it has not published anything yet" }));
}
