/**
 * What a left-behind worker passes to the next agent in its process. Each failed attempt to switch starts a new agent on
 * the old database, which would return to the reverted lists if no lender responded at that moment.
 */
import type { SavedEntry } from "../link/mirror.ts";
import type { HighWaterMark } from "../link/standing.ts";
import type { RegionLink } from "../sources/region-state.ts";
import type { RegionPart } from "../wire/messages.ts";

export interface Handover {
  readonly mark: HighWaterMark;
  readonly copies: ReadonlyMap<string, SavedEntry<RegionPart>>;
}

/** Returns the link's copies, and the `inherited` ones that were current since `sinceMs` but have not been requested. */
export function copiesOf(
  { mirror, staleness }: RegionLink,
  inherited: Handover["copies"],
  sinceMs: number,
): Handover["copies"] {
  const copies = new Map([...inherited].filter(([, { staleSinceMs = -Infinity }]) => staleSinceMs >= sinceMs));
  for (const app of mirror.apps()) {
    const entry = mirror.get(app);
    if (entry?.part === undefined) continue;
    const staleSinceMs = Math.min(mirror.completeAtOf(entry), staleness.sinceMs ?? Infinity);
    copies.set(app, { part: entry.part, atMs: entry.atMs, staleSinceMs });
  }
  return copies;
}
