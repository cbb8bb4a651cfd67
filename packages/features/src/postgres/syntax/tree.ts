/**
 * The syntax tree of a query from a PostgreSQL client. The parser in this folder produces it, and the code in
 * `compiler/` translates it into SQLite's SQL. Names that were not quoted are stored in lower case.
 */

export interface TypeName {
  /** The type's name in `pg_type`, such as `int4`. */
  readonly name: string;
  /** The numbers in parentheses, as in `numeric(10, 2)`. */
  readonly modifiers: readonly number[];
  readonly isArray: boolean;
}

export interface Sort {
  readonly by: Expression;
  /** The SQL that follows the sort key, such as ` DESC NULLS LAST`. */
  readonly direction: string;
}

export interface Window {
  /** The named window that this one extends. */
  readonly base: string | undefined;
  readonly partition: readonly Expression[];
  readonly order: readonly Sort[];
  /** The frame clause as SQL. It contains only keywords and integers. */
  readonly frame: string;
}

export interface Call {
  readonly kind: "call";
  readonly name: string;
  readonly args: readonly Expression[];
  readonly isDistinct?: boolean;
  readonly order?: readonly Sort[];
  readonly filter?: Expression | undefined;
  readonly over?: Window | string | undefined;
}

export interface Case {
  readonly kind: "case";
  readonly subject: Expression | undefined;
  readonly branches: readonly { readonly when: Expression; readonly result: Expression }[];
  readonly otherwise: Expression | undefined;
}

export type Expression =
  | Call
  | Case
  | { readonly kind: "number" | "string" | "blob"; readonly text: string }
  | { readonly kind: "null" }
  | { readonly kind: "boolean"; readonly value: boolean }
  | { readonly kind: "parameter"; readonly number: number }
  | { readonly kind: "column"; readonly table: string | undefined; readonly name: string }
  | { readonly kind: "prefix"; readonly operator: string; readonly operand: Expression }
  | { readonly kind: "binary"; readonly operator: string; readonly left: Expression; readonly right: Expression }
  | { readonly kind: "between"; readonly operand: Expression; readonly low: Expression; readonly high: Expression }
  | { readonly kind: "in"; readonly operand: Expression; readonly items: readonly Expression[] }
  | { readonly kind: "in-query"; readonly operand: Expression; readonly query: Query }
  | { readonly kind: "in-array"; readonly operand: Expression; readonly array: Expression }
  | { readonly kind: "cast"; readonly operand: Expression; readonly type: TypeName }
  | { readonly kind: "collate"; readonly operand: Expression; readonly name: string }
  | { readonly kind: "subscript"; readonly operand: Expression; readonly index: Expression }
  | { readonly kind: "row" | "array"; readonly items: readonly Expression[] }
  | { readonly kind: "subquery" | "exists"; readonly query: Query };

export interface Alias {
  readonly name: string;
  readonly columns: readonly string[];
}

export interface Join {
  readonly kind: "join";
  readonly side: "inner" | "cross" | "left" | "right" | "full";
  readonly left: Source;
  readonly right: Source;
  readonly on: Expression | undefined;
  readonly using: readonly string[] | "natural";
}

/** An entry of a FROM clause. */
export type Source =
  | Join
  | { readonly kind: "table"; readonly schema: string | undefined; readonly name: string; readonly alias: Alias }
  | { readonly kind: "function"; readonly call: Call; readonly alias: Alias }
  | { readonly kind: "query"; readonly query: Query; readonly alias: Alias };

/** An entry of a select list. */
export type Item =
  | { readonly kind: "star"; readonly table: string | undefined }
  | { readonly kind: "value"; readonly value: Expression; readonly alias: string | undefined };

export interface Select {
  readonly kind: "select";
  readonly isDistinct: boolean;
  readonly items: readonly Item[];
  readonly from: readonly Source[];
  readonly where: Expression | undefined;
  readonly groups: readonly Expression[];
  readonly having: Expression | undefined;
  readonly windows: readonly { readonly name: string; readonly window: Window }[];
}

/** A query without its WITH, ORDER BY and LIMIT clauses. A `set` is a UNION, INTERSECT or EXCEPT. */
export type Body =
  | Select
  | Query
  | { readonly kind: "values"; readonly rows: readonly (readonly Expression[])[] }
  | { readonly kind: "set"; readonly operator: string; readonly left: Body; readonly right: Body };

export interface Query {
  readonly kind: "query";
  readonly isRecursive: boolean;
  /** The queries of the WITH clause. */
  readonly named: readonly { readonly alias: Alias; readonly query: Query }[];
  readonly body: Body;
  readonly order: readonly Sort[];
  readonly limit: Expression | undefined;
  readonly offset: Expression | undefined;
}
