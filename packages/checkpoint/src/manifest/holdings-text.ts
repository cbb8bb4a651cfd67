/**
 * Converts a version vector (`holdings`) between its form in a checkpoint's manifest and the form that gossip uses.
 * The vector lists, for each origin (an agent's database), the numbered transactions that the data contains. A manifest
 * writes them as `1-4,7`, whereas gossip uses the highest number and the gaps below it.
 */
import { heldVersions, type Holding, type Holdings, type OriginId, Ranges } from "@patina/base";

/** The versions that the restored state holds, in the form that gossip uses. */
export function manifestHoldings(manifest: { readonly holdings: Record<OriginId, string> }): Map<OriginId, Holding> {
  return new Map(Object.entries(manifest.holdings).map(([key, text]) => [key, parseHolding(text)]));
}

/** Converts a text such as `1-4,7` to the highest version (7) and the gaps below it (5-6). */
function parseHolding(text: string): Holding {
  const versions = Ranges.from(
    text.split(",").flatMap((span) => {
      const [low = "", high = low] = span.split("-");
      return low === "" ? [] : [[Number(low), Number(high)] as const];
    }),
  );
  const head = versions.spans.at(-1)?.[1] ?? 0;
  return { head, gaps: Ranges.of(1, head).subtract(versions) };
}

/** Converts each origin's versions to a text such as `1-4,7`. */
export function formatHoldings(holdings: Holdings): Record<OriginId, string> {
  return Object.fromEntries([...holdings].map(([key, holding]) => [key, heldVersions(holding).toString()]));
}
