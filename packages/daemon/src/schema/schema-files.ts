/** The schema that an agent brings along: the files in `schema.paths`, or else its tier's built-in schema. */
import { asAppError } from "@patina/base";
import { parseSchema } from "@patina/database";
import { readSchema } from "../program.js";
import { withoutDroppedIndexes } from "./dropped-indexes.js";

/** Has either `sql` or `error`. */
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

  /** Reads the files again. Throws `schema-invalid`. */
  read(): string {
    return withoutDroppedIndexes(this.#paths === undefined ? this.#builtIn : readSchema(this.#paths));
  }

  /** Like `read`, but also compiles the text, and returns an error instead of throwing it. */
  now(): FilesNow {
    const paths = this.#paths ?? [];
    try {
      return { paths, sql: parseSchema(this.read()).sql };
    } catch (thrown) {
      return { paths, error: asAppError(thrown).message };
    }
  }
}
