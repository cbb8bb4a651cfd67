/**
 * The first steps of `parseSchema` for each statement of a schema: check that it is a CREATE TABLE, CREATE INDEX or
 * CREATE VIEW with an allowed name, and run it in a scratch database. Every mistake is reported as `schema-invalid`.
 */
import { AppError, messageOf } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { isReserved } from "../sql/reserved.ts";
import { isWord, nameOf, type Token } from "../sql/tokens.ts";

/** Only the `system` tables, which are Patina's own, may have reserved names such as `_patina_members`. */
export type SchemaAuthor = "user" | "system";

export interface CreateStatement {
  readonly name: string;
  readonly sql: string;
  readonly kind: "TABLE" | "INDEX" | "VIEW";
  readonly tokens: readonly Token[];
}

/** Finds a statement's kind and name. Throws unless it is an allowed CREATE TABLE, CREATE INDEX or CREATE VIEW. */
export function classifyStatement(sql: string, tokens: readonly Token[], author: SchemaAuthor): CreateStatement {
  const start = tokens[0]?.start ?? 0;
  const text = sql.slice(start, tokens.at(-1)?.end ?? start);
  const kind = tokens[1]?.value;
  const isAllowedKind = kind === "TABLE" || kind === "INDEX" || kind === "VIEW";
  if (!isWord(tokens[0], "CREATE") || !isAllowedKind) throw forbiddenStatement(tokens);
  // The name follows `CREATE kind`, or `CREATE kind IF NOT EXISTS`.
  const nameAt = isWord(tokens[2], "IF") ? 5 : 2;
  const name = nameOf(tokens[nameAt]) ?? "";
  if (isReserved(name) && author === "user") {
    throw schemaError(`the name ${name} is reserved`, "Choose another name.");
  }
  if (tokens[nameAt + 1]?.text === ".") {
    throw schemaError(`${name}.… names a database`, "Leave the database name out.");
  }
  if (kind === "TABLE" && tokens[nameAt + 1]?.text !== "(") {
    throw schemaError(`table ${name} has no column list`, "CREATE TABLE … AS SELECT is not replicated.");
  }
  return { kind, name, sql: text, tokens };
}

function forbiddenStatement([verb, kind]: readonly Token[]): AppError {
  if (isWord(kind, "UNIQUE")) {
    const hint = "Uniqueness beside the primary key cannot hold across replicas; make it part of the key.";
    return schemaError("a unique index is not allowed in a schema", hint);
  }
  const firstWords = `${verb?.text ?? ""} ${kind?.text ?? ""}`.trim();
  const hint = "A schema holds CREATE TABLE, CREATE INDEX and CREATE VIEW only.";
  return schemaError(`${firstWords} is not allowed in a schema`, hint);
}

export function executeSchemaSql(scratch: Database, sql: string): void {
  try {
    scratch.exec(sql);
  } catch (cause) {
    throw new AppError("schema-invalid", `the schema does not compile: ${messageOf(cause)}`, {
      cause,
      hint: "Correct the statement: a schema is written in SQLite's dialect.",
    });
  }
}

export function schemaError(message: string, hint: string): AppError {
  return new AppError("schema-invalid", message, { hint });
}
