/**
 * Watches the schema of a running agent, and logs each new version that the cluster adopts. It warns if a schema that
 * was applied at this agent has been replaced by another agent's schema with the same version number. It also supplies
 * the health warnings (`faults`) for configured schema files that differ from the schema in use.
 */
import { type ChangedRow, originNode } from "@patina/base";
import { type SchemaVersion, SCHEMAS_TABLE_NAME, type ReplicatedDatabase } from "@patina/database";
import { systemNow } from "@patina/system";
import type { Logger } from "@patina/telemetry";
import { type FileFaults, fileFaults } from "./file-faults.ts";
import type { SchemaFiles } from "./schema-files.ts";

const READ_FILES_EVERY_MS = 2500;

export class SchemaWatch {
  readonly #database: ReplicatedDatabase;
  readonly #log: Logger;
  readonly #files: SchemaFiles;
  #filesReadMs = -Infinity;
  /** The inputs of the last comparison, as JSON. The comparison is repeated only when they or the schema change. */
  #comparedInputs: string | undefined;
  #faults: FileFaults = {};
  /** The newest version of the cluster's schema. Undefined until a schema has been applied to the cluster. */
  #latest: SchemaVersion | undefined;

  constructor(database: ReplicatedDatabase, log: Logger, files: SchemaFiles) {
    this.#files = files;
    this.#database = database;
    this.#log = log;
    this.#latest = database.schemas.current().history[0];
  }

  onChanged(rows: readonly ChangedRow[]): void {
    if (!rows.some(({ table }) => table === SCHEMAS_TABLE_NAME)) return;
    // Make the next call of `faults` read and compare the files again.
    this.#comparedInputs = undefined;
    this.#filesReadMs = -Infinity;
    const previous = this.#latest;
    const { history, hash } = this.#database.schemas.current();
    this.#latest = history[0];
    if (previous !== undefined) this.#warnIfReplaced(previous, history);
    this.#log.info({ version: this.#latest?.version, by: this.#latest?.author, hash }, "schema adopted");
  }

  /** If two agents each apply a version 5 before they hear of the other's, one wins. The loser's agent warns here. */
  #warnIfReplaced(previous: SchemaVersion, history: readonly SchemaVersion[]): void {
    const wasAppliedHere = previous.author === originNode(this.#database.origin);
    if (!wasAppliedHere) return;
    const winner = history.find(({ version }) => version === previous.version);
    if (winner === undefined || winner.sql === previous.sql) return;
    this.#log.warn(
      { version: previous.version, by: winner.author },
      "another agent applied a schema with the same version, and it replaced this one: update the file and apply it again",
    );
  }

  /** Returns the warnings about the schema files. The result is empty while the files match the schema in use. */
  faults(): FileFaults {
    const { monotonicMs } = systemNow();
    if (monotonicMs - this.#filesReadMs < READ_FILES_EVERY_MS) return this.#faults;
    this.#filesReadMs = monotonicMs;
    const { cluster, schemas } = this.#database;
    const version = this.#latest?.version;
    const files = this.#files.tryReadAndParse();
    // Until a schema is applied to the cluster, each agent uses its own files, which may differ from those of its
    // peers. `unplaced` names the tables for which peers have sent rows or columns that this agent's schema lacks.
    const unplaced = version === undefined ? schemas.tablesWithUnknownData() : [];
    const compared = JSON.stringify([files, unplaced]);
    if (compared !== this.#comparedInputs) {
      const inUse = { cluster: cluster.name, sql: schemas.sql, version, refused: schemas.refusedFiles, unplaced };
      this.#faults = fileFaults(files, inUse);
      this.#comparedInputs = compared;
    }
    return this.#faults;
  }
}
