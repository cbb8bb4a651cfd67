/**
 * Helpers that check the code's invariants. The checks also run in production, because a broken invariant means a bug
 * in Patina, and crashing is safer than continuing with a wrong state.
 */

/** Throws if `condition` is false. `what` names the broken invariant for readers of the log. */
export function assert(condition: boolean, what: string): asserts condition {
  if (!condition) throw new Error(`invariant broken: ${what}`);
}

/** Returns the value, or throws if it is missing. Use this only where that would be a bug, never for external input. */
export function must<T>(value: T | undefined | null, what: string): T {
  assert(value !== undefined && value !== null, what);
  return value;
}

/** Ends a `switch` over a union. The compiler rejects the call while a case is missing. */
export function unreachable(value: never): never {
  throw new Error(`invariant broken: unexpected ${JSON.stringify(value)}`);
}
