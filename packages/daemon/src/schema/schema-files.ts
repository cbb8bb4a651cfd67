/**
 * Reads the schema that is configured on this host: the SQL files in `schema.paths`, or else the built-in schema of the
 * agent's tier. The database starts with this schema, and `SchemaWatch` rereads it regularly to warn if it differs from
 * the schema in use.
 */
import { asAppError } from "@patina/base";
import { parseSchema } from "@patina/database";
import { readSchema } from "../program.ts";
import { withoutDroppedIndexes } from "./dropped-indexes.ts";

/** The current content of the schema files. Exactly one of `sql` and `error` is set. */
export interface FilesNow {
  /** Empty for the built-in schema. */
  readonly paths: readonly string[];
  readonly sql?: string;
  readonly error?: string;
}

export class SchemaFiles {
  readonly #paths: readonly string[] | undefined;
  readonly #builtIn: string;

  constructor(paths: readonly string[] | undefined, builtIn: string) {
    this.#paths = paths;
    this.#builtIn = builtIn;
  }

  /** Rereads the files, without any `DROP INDEX IF EXISTS`, which Patina does not need. Throws `schema-invalid`. */
  read(): string {
    return withoutDroppedIndexes(this.#paths === undefined ? this.#builtIn : readSchema(this.#paths));
  }

  /** Reports a failure in the result's `error`, instead of throwing. */
  tryReadAndParse(): FilesNow {
    const paths = this.#paths ?? [];
    try {
      return { paths, sql: parseSchema(this.read()).sql };
    } catch (thrown) {
      return { paths, error: asAppError(thrown).message };
    }
  }
}
