/**
 * Translates the CREATE statements of a user's schema to the file's real layout, for schema migrations. Each table
 * becomes an underlying table with extra columns for the row's timestamp and hash, and a view without those columns:
 *
 *   CREATE TABLE machines (id TEXT, PRIMARY KEY (id))
 *
 *   CREATE TABLE "_patina_rows_machines" (id TEXT, _patina_epoch …, _patina_hash INTEGER, PRIMARY KEY (id))
 *   CREATE VIEW "machines" AS SELECT "id" FROM "_patina_rows_machines"
 */
import { AppError } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { isWord, nameOf, quoteName, type Token, tokenize } from "../sql/tokens.ts";
import { CLOCK_DEFINITIONS, rowsTable } from "../tables/layout.ts";
import type { TableSchema } from "../tables/table-schema.ts";

/**
 * Creates the table behind a user's view, with the timestamp and hash columns spliced into the user's CREATE TABLE.
 * Adding those columns afterwards would be slow, because SQLite rereads the whole schema after each ALTER TABLE.
 */
export function createTable(db: Database, { name, createSql: sql }: TableSchema): void {
  const rows = quoteName(rowsTable(name));
  const allTokens = tokenize(sql);
  const tokens = allTokens.slice(allTokens.findIndex(({ text }) => text === "("));
  const afterColumns = endOfColumnDefinitions(tokens);
  const pieces = tokens.map((token, i) => {
    const extraColumns = i === afterColumns ? `, ${CLOCK_DEFINITIONS.join(", ")}` : "";
    const text = isTableQualifier(tokens, i, name) ? rows : token.text;
    const spaceAfter = sql.slice(token.end, tokens[i + 1]?.start);
    return extraColumns + text + spaceAfter;
  });
  db.exec(`CREATE TABLE ${rows} ${pieces.join("")}`);
}

/** Returns the index of the comma before the first table constraint, or else of the closing parenthesis. */
function endOfColumnDefinitions(tokens: readonly Token[]): number {
  return tokens.findIndex(({ text, depth }, i) => {
    if (depth === 0) return text === ")";
    const separatesItems = depth === 1 && text === ",";
    return separatesItems && isWord(tokens[i + 1], "CONSTRAINT", "CHECK", "PRIMARY", "UNIQUE", "FOREIGN");
  });
}

/** True for `machines` in a CHECK's `machines.id`. In `machines.t.id`, the same word would name a database. */
function isTableQualifier(tokens: readonly Token[], at: number, table: string): boolean {
  const isFollowedByOneDot = tokens[at + 1]?.text === "." && tokens[at + 3]?.text !== ".";
  return isFollowedByOneDot && namesTable(tokens[at], table);
}

function namesTable(token: Token | undefined, table: string): boolean {
  return nameOf(token)?.toLowerCase() === table.toLowerCase();
}

export function createView(db: Database, table: TableSchema): void {
  const columns = table.columns.map(({ name }) => quoteName(name)).join(", ");
  db.exec(`CREATE VIEW ${quoteName(table.name)} AS SELECT ${columns} FROM ${quoteName(rowsTable(table.name))}`);
}

/** Rewrites a user's CREATE INDEX for the underlying table, replacing `machines` with `_patina_rows_machines`, say. */
export function indexOnRows(sql: string, table: string): string {
  const tokens = tokenize(sql);
  const on = tokens.findIndex((token) => token.depth === 0 && isWord(token, "ON"));
  const afterOn = tokens.slice(on + 1);
  const [tableName] = afterOn;
  if (!namesTable(tableName, table)) {
    throw new AppError("schema-invalid", `cannot tell which table this index belongs to: ${sql}`, {
      hint: "Write the table's plain name after ON.",
    });
  }
  const tableReferences = afterOn.filter((token, i) => {
    const qualifiesColumn = namesTable(token, table) && afterOn[i + 1]?.text === ".";
    return token === tableName || qualifiesColumn;
  });
  // Replacing from the right keeps the offsets valid.
  return tableReferences.reduceRight(
    (text, { start, end }) => text.slice(0, start) + quoteName(rowsTable(table)) + text.slice(end),
    sql,
  );
}
