/** The names by which SQL refers to a row id, unless a column has the same name. */
import { namesIn, type Token } from "./tokens.ts";

const ROWID_NAME = /^(rowid|oid|_rowid_)$/i;
/** SQLite's messages for a column that does not exist. The name may be quoted or qualified. */
const MISSING_COLUMN = /(?:^no such column:|has no column named) "?(?:.*\.)?(\w+)(?:" - should this be .*)?$/s;

export function isRowidName(name: string | undefined): boolean {
  return name !== undefined && ROWID_NAME.test(name);
}

/** Returns those names that occur in the tokens, case-folded. */
export function rowidNamesIn(tokens: readonly Token[]): string[] {
  return namesIn(tokens).filter(isRowidName);
}

/** Returns the name if SQLite's message says that a row id does not exist. */
export function missingRowid(message: string): string | undefined {
  const name = MISSING_COLUMN.exec(message)?.[1];
  return isRowidName(name) ? name : undefined;
}
