/** Patterns that limit a caller to some apps: a whole name, or the start of names and a `*`. */

/** Patterns are stored in a list with commas, and in a text with spaces. */
export const APP_PATTERN = /^[^\s,*]{1,255}\*?$/;

/** A row without an app matches no pattern. */
export function matchesApp(patterns: readonly string[], app: string | undefined): boolean {
  if (app === undefined) return false;
  return patterns.some((pattern) => (pattern.endsWith("*") ? app.startsWith(pattern.slice(0, -1)) : app === pattern));
}
