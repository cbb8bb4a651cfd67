/**
 * Matches the field names in an imported file with the columns of the target table. Case and word separators are
 * ignored, so `Memory MB`, `memoryMb` and `memory-mb` all match `memory_mb`. The user can assign other fields with
 * `--map COLUMN=FIELD`.
 */
import { AppError, printable } from "@patina/base";
import { type Column, kindOf, type TableSchema, type TypedColumn } from "@patina/database";

export type ImportColumn = Column & TypedColumn;

/** Normalises a name by lower-casing it and removing spaces, underscores, hyphens and invisible characters. */
export function plainName(name: string): string {
  return name
    .normalize()
    .toLowerCase()
    .replace(/[\s_\p{Cf}-]/gu, "");
}

export class ColumnNames {
  readonly table: TableSchema;
  /** The columns that can be written. */
  readonly columns: readonly ImportColumn[];
  /** The field that `--map` names for a column. */
  readonly mapped = new Map<ImportColumn, string>();
  readonly #byName = new Map<string, ImportColumn>();
  /** The columns by normalised name. The value is undefined if the name is ambiguous, as for `a_b` and `ab`. */
  readonly #byPlainName = new Map<string, ImportColumn | undefined>();

  /** Throws `bad-request` for a mapping to a column that does not exist. */
  constructor(table: TableSchema, mappings: readonly string[] = []) {
    this.table = table;
    this.columns = table.columns.filter(({ isGenerated }) => !isGenerated).map((it) => ({ ...it, kind: kindOf(it) }));
    for (const column of this.columns) {
      const plain = plainName(column.name);
      this.#byName.set(column.name.toLowerCase(), column).set(column.name, column);
      this.#byPlainName.set(plain, this.#byPlainName.has(plain) ? undefined : column);
    }
    for (const mapping of mappings) {
      const [, name = "", field = ""] = /^([^=]+)=(.+)$/s.exec(mapping) ?? [];
      const column = this.find(name);
      if (column === undefined)
        throw new AppError("bad-request", `--map ${mapping} names no column`, {
          hint: `Write --map COLUMN=FIELD. ${this.#listed()}`,
        });
      this.mapped.set(column, field);
    }
  }

  /** Finds a field's column, trying the exact name first, then ignoring case, and finally ignoring separators too. */
  find(name: string): ImportColumn | undefined {
    return (
      this.#byName.get(name) ?? this.#byName.get(name.trim().toLowerCase()) ?? this.#byPlainName.get(plainName(name))
    );
  }

  /** Returns the error for a field that matches no column. */
  unknown(name: string, code: "bad-request" | "sql-error"): AppError {
    return new AppError(code, `table ${this.table.name} has no column named ${printable(name.slice(0, 100))}`, {
      hint: `${this.#listed()} --map COLUMN=FIELD takes a field with another name, and --ignore-unknown leaves the others out.`,
      details: { field: name },
    });
  }

  #listed(): string {
    return `The columns are ${this.columns.map(({ name }) => name).join(", ")}.`;
  }
}

export function namedTwice(field: string): AppError {
  return new AppError("bad-request", `${printable(field)} is named twice`, {
    hint: "Remove or rename one of the two.",
    details: { field },
  });
}
