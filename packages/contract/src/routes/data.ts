/**
 * Declares the API routes with which clients read and write rows at any agent: SQL transactions and queries,
 * subscriptions to a query's changes, and rows as JSON objects. It also has the routes that change a row's owner (a
 * _handoff_) and the cluster's schema. Comments explain the fields of a declaration where they first appear.
 */
import { z } from "zod";
import { CAUGHT_UP, flag, oneOf, text, whole } from "../parameters.ts";
import { declare, NDJSON } from "../route.ts";
import { lazy, named } from "../schema.ts";
import { liveLine, queryLine, statement, transaction } from "../shapes/statements.ts";
import { row, strings, written } from "../shapes/values.ts";

const STATEMENT_HINT =
  'A statement is "SQL", ["SQL", [params]], ["SQL", {named}] or {"query", "params"}; a transaction is a list of them.';

/** The query parameters that `subscribe` and `resumeSubscription` share. */
const RESUMING = {
  from: whole("Resumes after the change with this id.", 0),
  skip_rows: flag("Sends only changes, without the initial rows."),
  marks: flag("Sends a mark line whenever the client's rows equal the query's result at one commit."),
  reset: flag("If the changes after `from` are gone, sends a reset line and all rows instead of status 404."),
};

const rejectedLine = named("RejectedLine", () =>
  z.object({
    line: z.int().describe("The line's number, counted from 1."),
    code: z.string(),
    detail: z.string(),
    hint: z.string(),
    column: z.int().optional().describe("The position of a syntax error, from 1."),
    field: z.string().optional().describe("The column of the table, if the error names one."),
  }),
);

/** The parts of the declaration that `putObjects` and `deleteObjects` share. */
const WRITING_OBJECTS = {
  right: "write", // The permission that the caller needs.
  checksApps: true, // The route checks each row's app, so a token that is limited to some apps may call it.
  // A client must not retry after a lost response, because the retry could overwrite another client's newer change.
  isRepeatable: false,
  query: {
    on_error: oneOf(
      "For NDJSON: `stop` ends the load at the first invalid line. `continue` skips invalid lines, and lists them in the response.",
      "stop",
      "continue",
    ),
    types: oneOf(
      "`sqlite` stores values as SQLite would, without checking them against their column's type.",
      "checked",
      "sqlite",
    ),
  },
  headers: {
    "if-match": text("Writes only if the object has this ETag, or with *, only if it exists."),
    "if-none-match": oneOf("Writes only if the object does not exist yet.", "*"),
  },
  body: lazy(() => z.union([row().transform((one) => [one]), z.array(row()).min(1, "send at least one object")])),
  // The hint in the error for an invalid body.
  hint: "Send one JSON object of column names and values, or a list of such objects.",
  takes: NDJSON, // The body may also have this media type, instead of JSON.
  // The schema of the response.
  answer: named("ObjectsWritten", () =>
    z.object({
      rows_changed: z.int(),
      ...written(),
      committed_lines: z.int().optional().describe("This field and the next two come only for NDJSON."),
      rows_read: z.int().optional(),
      versions: z.int().optional(),
      rows_rejected: z.int().optional().describe("This field and the next two come only with on_error=continue."),
      rejected: z.array(rejectedLine()).optional(),
      left_out: z.int().optional().describe("The number of rejected lines that are not listed."),
    }),
  ),
} as const;

/** The body of `handOff`. Each entry gives a row `to` another worker, or `claim`s the row. */
const handoffs = lazy(() => {
  const value = z.union([z.string(), z.number(), z.bigint(), z.boolean()]);
  // A primary key is a single value, a list of values, or values by column name.
  const key = z.union([value.transform((one) => [one]), z.array(value).min(1), z.record(z.string(), value)]);
  const rowFields = { table: z.string().min(1), key };
  const handoff = z.union([
    z.strictObject({ ...rowFields, to: z.string().min(1, "name a worker") }),
    z.strictObject({ ...rowFields, claim: z.literal(true) }),
  ]);
  return z.union([handoff.transform((one) => [one]), z.array(handoff).min(1, "send at least one")]);
});

const ownedRow = () => ({ table: z.string(), key: z.array(z.unknown()), owner: z.string().nullable() });

const schemaChange = named("SchemaChange", () =>
  z.object({
    plan: z.object({
      adds: strings(),
      removes: strings(),
      discards: strings().optional().describe("The removed indexes and views, which need no confirmation."),
      conflicts: strings().optional().describe("Changes that no schema may make."),
      apps: strings().optional().describe("The tables that name apps."),
      warnings: strings().optional(),
    }),
    version: z.int(),
    applied: z.boolean(),
    hash: z.string().describe("The hash of this agent's schema after the request."),
    node: z.string(),
  }),
);

export const dataRoutes = declare({
  transact: {
    at: "POST /v1/transactions",
    summary: "Runs write statements in one transaction.",
    right: "write",
    isRepeatable: false,
    body: transaction,
    hint: STATEMENT_HINT,
    answer: named("Transaction", () =>
      z.object({
        results: z.array(z.object({ rows_affected: z.int(), time: z.number() })),
        time: z.number().describe("In seconds."),
        ...written(),
      }),
    ),
  },
  query: {
    at: "POST /v1/queries",
    summary: "Runs one SELECT and streams its columns and rows.",
    right: "read",
    guestsAt: "regional", // Regional agents also accept this request from members of other clusters, such as routers.
    isRepeatable: true,
    query: {
      timeout: {
        about: "The time limit in seconds; with `scope` at most 300.",
        schema: { type: "number", exclusiveMinimum: 0, maximum: 3600 },
      },
      scope: text(
        "Only at a router: runs the query in the regions that all, region:NAME or app:NAME selects. The first column is then the region.",
      ),
    },
    headers: CAUGHT_UP,
    body: statement,
    hint: STATEMENT_HINT,
    lines: queryLine, // The response is NDJSON, and this is the schema of each line.
  },
  subscribe: {
    at: "POST /v1/subscriptions",
    summary: "Subscribes to a SELECT: streams its rows, then every change of the result.",
    right: "read",
    isRepeatable: true,
    query: { ...RESUMING, ordered: flag("Under ORDER BY, each row and change ends with a number to sort by.") },
    headers: CAUGHT_UP,
    body: statement,
    hint: STATEMENT_HINT,
    lines: liveLine,
    // The response continues until the client disconnects.
    isEndless: true,
  },
  resumeSubscription: {
    at: "GET /v1/subscriptions/:id",
    summary: "Resumes the subscription with this id, which is in the header corro-query-id.",
    right: "read",
    query: RESUMING,
    headers: CAUGHT_UP,
    lines: liveLine,
    isEndless: true,
  },
  getObject: {
    at: "GET /v1/tables/:table/rows",
    summary: "Reads one object by its primary key. The ETag names its version.",
    right: "read",
    checksApps: true,
    query: {
      key: {
        about: "One parameter for each column of the key.",
        schema: { type: "object", additionalProperties: { type: "string" } },
      },
    },
    headers: CAUGHT_UP,
    answer: row,
  },
  putObjects: {
    at: "PUT /v1/tables/:table/rows",
    summary: "Writes objects: one, a list, or any number as NDJSON.",
    ...WRITING_OBJECTS,
  },
  deleteObjects: {
    at: "DELETE /v1/tables/:table/rows",
    summary: "Deletes objects by their keys: one, a list, or any number as NDJSON.",
    ...WRITING_OBJECTS,
  },
  listHandoffs: {
    at: "GET /v1/handoffs",
    summary: "Lists rows that two workers claimed, and this agent's writes that lost to another owner.",
    right: "read",
    answer: named("OwnerConflicts", () =>
      z.object({
        worker: z.string(),
        // `doubtful` rows were claimed by two workers. `fenced` writes are this agent's writes that lost to another
        // owner. A row's `epoch` counts its changes of owner.
        counts: z.object({ doubtful: z.int(), fenced: z.int() }),
        doubtful: z.array(z.object({ ...ownedRow(), epoch: z.int(), other: z.string().nullable() })),
        fenced: z.array(z.object({ ...ownedRow(), epoch: z.int(), version: z.int() })),
      }),
    ),
  },
  handOff: {
    at: "POST /v1/handoffs",
    summary: "Hands rows over to another worker, or claims them, in one transaction.",
    right: "write",
    isRepeatable: false,
    body: handoffs,
    hint: 'Send {"table", "key", "to": "worker"} or {"table", "key", "claim": true}, or a list of these.',
    answer: named("HandedOff", () =>
      z.object({ rows: z.array(z.object({ ...ownedRow(), epoch: z.int().nullable() })), ...written() }),
    ),
  },
  getSchema: {
    at: "GET /v1/schema",
    summary: "Shows the current schema, and the applied versions, the latest first.",
    right: "read",
    checksApps: true,
    answer: named("TableSchema", () =>
      z.object({
        hash: z.string(),
        sql: z.string(),
        history: z.array(z.object({ version: z.int(), sql: z.string(), author: z.string(), dropped: strings() })),
        files: z
          .object({ paths: strings(), sql: z.string().optional(), error: z.string().optional() })
          .describe(
            "This agent's schema files as they are now, or why they cannot be read. Without `paths`, `sql` is the built-in schema.",
          ),
      }),
    ),
  },
  applySchema: {
    at: "POST /v1/schema",
    summary: "Applies a new schema to the whole cluster.",
    right: "operate",
    isRepeatable: false,
    query: { plan: flag("Reports what would change, without changing anything.") },
    body: lazy(() => {
      const sql = z.string().min(1, "the schema is empty");
      const bareSql = sql.transform((given) => ({ sql: given, ignore: [] as string[] }));
      return z.union([bareSql, z.strictObject({ sql, ignore: strings().default([]) })]);
    }),
    hint: 'Send the SQL text as a JSON string, or {"sql": "…", "ignore": ["table.column"]}.',
    answer: schemaChange,
  },
  dropHidden: {
    at: "POST /v1/schema/drops",
    summary: "Deletes the data of hidden tables and columns.",
    right: "operate",
    isRepeatable: false,
    body: lazy(() => strings().min(1)),
    hint: 'Send ["table.column", "table"]: names that an applied schema has hidden.',
    answer: schemaChange,
  },
});
