/**
 * Matches app names against the patterns that restrict a credential to certain apps. A pattern is either an exact name,
 * such as `shop`, or a prefix followed by `*`, such as `shop-*`.
 */

/** The syntax of a valid pattern. Commas and spaces are not allowed, because they separate stored patterns. */
export const APP_PATTERN = /^[^\s,*]{1,255}\*?$/;

/** Whether any pattern matches the app. `app` is undefined for a row without an app, which matches no pattern. */
export function matchesApp(patterns: readonly string[], app: string | undefined): boolean {
  if (app === undefined) return false;
  return patterns.some((pattern) => (pattern.endsWith("*") ? app.startsWith(pattern.slice(0, -1)) : app === pattern));
}
