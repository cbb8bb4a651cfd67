/** Shortens the lists of names in the texts of findings, which could otherwise be very long. */

export const NAMED_MAX = 5;

/** Joins the first `max` names, and says how many more there are. */
export function joinNames(names: readonly string[], separator: string, max = NAMED_MAX): string {
  const more = names.length - max;
  return names.slice(0, max).join(separator) + (more > 0 ? `, and ${more} more` : "");
}
