/**
 * Logs each new schema, and warns when another agent applied a different schema under the same version, or when the configured schema
 * files say something else than the schema in use.
 */
import { type ChangedRow, messageOf, originNode } from "@patina/base";
import { type SchemaVersion, SCHEMAS_TABLE_NAME, type SqliteStore, tokenize } from "@patina/store";
import { systemNow } from "@patina/system";
import type { Logger } from "@patina/telemetry";
import { withoutDroppedIndexes } from "./dropped-indexes.js";
import { readSchema } from "../program.js";

const READ_FILES_EVERY_MS = 2500;

export class SchemaWatch {
  readonly #store: SqliteStore;
  readonly #log: Logger;
  readonly #paths: readonly string[] | undefined;
  #readMs = -Infinity;
  /** The text of the files when they were last compared with the schema in use. */
  #compared: string | undefined;
  #fault: string | undefined;
  #latest: SchemaVersion | undefined;

  constructor(store: SqliteStore, log: Logger, paths: readonly string[] | undefined) {
    this.#paths = paths;
    this.#store = store;
    this.#log = log;
    this.#latest = store.schemas.current().history[0];
  }

  onChanged(rows: readonly ChangedRow[]): void {
    if (!rows.some(({ table }) => table === SCHEMAS_TABLE_NAME)) return;
    [this.#compared, this.#readMs] = [undefined, -Infinity];
    const before = this.#latest;
    const { history, hash } = this.#store.schemas.current();
    const same = history.find(({ version }) => version === before?.version);
    this.#latest = history[0];
    const self = originNode(this.#store.origin);
    if (before !== undefined && before.author === self && same !== undefined && same.sql !== before.sql) {
      const fields = { version: before.version, by: same.author };
      this.#log.warn(
        fields,
        "another agent applied a schema with the same version, and it replaced this one: update the file and apply it again",
      );
    }
    this.#log.info({ version: this.#latest?.version, by: this.#latest?.author, hash }, "schema adopted");
  }

  /** In words; undefined while the files describe the schema in use. */
  fileFault(): string | undefined {
    const { monotonicMs } = systemNow();
    if (this.#paths === undefined || monotonicMs - this.#readMs < READ_FILES_EVERY_MS) return this.#fault;
    this.#readMs = monotonicMs;
    try {
      const text = readSchema(this.#paths);
      if (text !== this.#compared) this.#fault = this.#compare(withoutDroppedIndexes(text), this.#paths);
      this.#compared = text;
    } catch (thrown) {
      this.#compared = undefined;
      this.#fault = `the schema files would keep this agent from starting again: ${messageOf(thrown)}`;
    }
    return this.#fault;
  }

  #compare(text: string, paths: readonly string[]): string | undefined {
    const { sql } = this.#store.schemas.current();
    if (text === sql || meaningOf(text) === meaningOf(sql)) return undefined;
    const inUse =
      this.#latest === undefined
        ? "what this agent read at its start"
        : `version ${this.#latest.version} of the cluster's schema`;
    return `the schema in ${paths.join(", ")} is not in use, since it differs from ${inUse}: apply it with \`patina schema apply\`, or update it from \`patina schema show\``;
  }
}

/** The same for texts that differ only in layout, the order of statements, and comments other than annotations. */
function meaningOf(sql: string): string {
  const words = tokenize(sql).map(({ text, kind, value }) =>
    text === ";" ? "\0" : ` ${kind === "word" ? value : text}`,
  );
  const annotations = [...sql.matchAll(/^[ \t]*--\s*(@\w+)\s+(\S+)/gm)].map(([, name, column]) => `${name} ${column}`);
  return [...words.join("").split("\0"), ...annotations].sort().join("");
}
