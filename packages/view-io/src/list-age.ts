/**
 * Chooses the data that counts towards an endpoint list's age, the most by which the list can be out of date. What the
 * list leaves out does not count. With `?max_age=5`, for example, a region that is a minute behind is omitted, and must
 * not make the rest of the list look a minute old.
 */
import type { CallerList, TooOld } from "@patina/placement";
import type { ListQuery } from "./list-question.ts";

export interface AgeScope {
  /** The regions that count towards the age, or undefined for all. */
  readonly regions: readonly string[] | undefined;
  /** In these regions, workers whose writes arrive late do not count, because the list omits their machines. */
  readonly withoutLate: readonly string[];
}

/** Each omission is a whole region, or some workers of a region, that `max_age` has excluded. */
export function ageScopeOf(list: CallerList, query: ListQuery, omissions: readonly TooOld[]): AgeScope {
  const { endpoints } = list;
  // An empty or unknown list is a statement about every region that the client asked for.
  if (endpoints === undefined || endpoints.length === 0) return { regions: query.regions, withoutLate: [] };

  const withoutLate = regionNames(omissions);
  // If the client wants the three nearest machines, and all are in iad, then only the age of iad matters.
  if (query.nearest !== undefined) return { regions: [...new Set(regionNames(endpoints))], withoutLate };
  return { regions: omissions.length === 0 ? query.regions : remainingRegions(list, omissions), withoutLate };
}

function remainingRegions(list: CallerList, omissions: readonly TooOld[]): string[] {
  const whollyOmitted = regionNames(omissions.filter(({ workers }) => workers === undefined));
  return regionNames(list.regions).filter((name) => !whollyOmitted.includes(name));
}

function regionNames(items: readonly { readonly region: string }[]): string[] {
  return items.map(({ region }) => region);
}
