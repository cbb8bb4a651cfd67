/**
 * Finds out why rows of an app may be missing on this agent. The quarantine keeps replicated changes that could not be
 * applied, each with a reason such as a violated CHECK. It has no index by app, so its changes are decoded one by one.
 */
import { type Change, MalformedError } from "@patina/base";
import { decodeBody } from "./body-codec.ts";
import { decodeKey } from "./row-codec.ts";
import { decodeState } from "./state-codec.ts";
import type { TableRows } from "./rows.ts";

export interface QuarantineContext {
  readonly engine: { readonly rows: ReadonlyMap<string, TableRows> };
  readonly quarantine: {
    next(after: Change | undefined, changesMax: number): readonly Change[];
    list(after: Change | undefined, changesMax: number): readonly { readonly reason: string }[];
  };
  readonly limits: { readonly transactionRowsMax: number };
}

/** Limit the number and the total size of the quarantined changes that are searched, because the search blocks. */
const SEARCHED_MAX = 100;
const SEARCHED_BYTES = 4 << 20;

export function quarantineReasons(context: QuarantineContext, app: string): string[] {
  const { quarantine } = context;
  const reasons = new Set<string>();
  let bytes = 0;
  let previous: Change | undefined;
  for (let searched = 0; searched < SEARCHED_MAX && bytes < SEARCHED_BYTES; searched++) {
    const [change] = quarantine.next(previous, 1);
    if (change === undefined) break;
    // `next` returns a change's bytes, and `list` the reason for the same change.
    if (hasRowOfApp(context, app, change)) reasons.add(quarantine.list(previous, 1)[0]?.reason ?? "");
    bytes += change.body.length;
    previous = change;
  }
  return [...reasons];
}

/** False for a change that cannot be read. */
function hasRowOfApp({ engine, limits }: QuarantineContext, app: string, { body, hlc }: Change): boolean {
  try {
    return decodeBody(body, hlc, limits.transactionRowsMax).some((row) => {
      const rows = engine.rows.get(row.table);
      // A deletion has no values, but names its app directly.
      if (row.state === undefined || rows === undefined) return row.app === app;
      const { values } = decodeState(rows.table, row.state, row.state.length);
      return rows.appOf(decodeKey(row.key, row.key.length), values) === app;
    });
  } catch (thrown) {
    if (thrown instanceof MalformedError) return false;
    throw thrown;
  }
}
