/**
 * The API routes that read and write rows as JSON objects, without SQL, under `/v1/tables/:table/rows`. `GET` reads one
 * object by its key, `PUT` takes one object or a list, and `DELETE` takes keys. An unchanged object is not replicated
 * anew. A write has one of two forms:
 *
 * - A JSON body is written in one transaction.
 * - With the content type `application/x-ndjson`, the body is a stream of any length (a _load_), which is written in
 *   many transactions. `on_error=continue` then skips invalid lines and reports them.
 */
import { AppError, type RowWrite, valueToJson } from "@patina/base";
import { API, type GivenAnswer } from "@patina/contract";
import type { Context, Hono } from "hono";
import { rightMissing } from "../access/access-errors.ts";
import { assertMayAccessApp, admittedRequestOf } from "../access/middleware.ts";
import type { BulkLimits } from "../bodies/bulk-limits.ts";
import { conditionOf, etagOf, assertNoEtagCondition } from "../bodies/condition.ts";
import { validateBodyItems } from "../bodies/declared-body.ts";
import { jsonBody } from "../bodies/json-body.ts";
import { toValues } from "../bodies/object-line.ts";
import type { AgentPort } from "../ports.ts";
import { serve } from "../serve.ts";
import { RunningLoads } from "./running-loads.ts";
import { parseOnError, type RowAction, rowOptions, type Written } from "./write-options.ts";

/**
 * Reading this table needs a special permission. An exact comparison is enough, because rows are read only by a table's
 * exact name.
 */
const TOKENS_TABLE = "_patina_tokens";

const NDJSON_TYPES = new Set(["application/x-ndjson", "application/ndjson", "application/jsonl"]);

/** True for a stream of objects, whose total length is not limited. */
export function isObjectStream(c: Context): boolean {
  const [type = ""] = (c.req.header("content-type") ?? "").split(";");
  return NDJSON_TYPES.has(type.trim().toLowerCase()) && /^\/v1\/tables\/[^/]+\/rows$/.test(c.req.path);
}

/** The part of an agent that these routes need. */
export type ObjectsPort = Pick<AgentPort, "object" | "write" | "origin">;

export function addObjectRoutes(app: Hono, agent: ObjectsPort, limits: BulkLimits): void {
  const loads = new RunningLoads(agent, limits);
  const write = async (c: Context, action: RowAction): Promise<Written | Response> => {
    refuseEngineTable(c.req.param("table") ?? "");
    return isObjectStream(c) ? loads.run(c, action) : writeObjects(c, agent, action);
  };
  serve(app, API.getObject, (c) => readObject(c, agent));
  serve(app, API.putObjects, (c) => write(c, "put"));
  serve(app, API.deleteObjects, (c) => write(c, "delete"));
}

/**
 * Rejects writes to Patina's internal tables. The schema and the members are rows too, but have their own routes, which
 * validate them.
 */
function refuseEngineTable(table: string): void {
  if (!table.toLowerCase().startsWith("_patina_")) return;
  throw new AppError("sql-not-allowed", `${table} belongs to the engine and cannot be written`, {
    hint: "Change the schema through /v1/schema, and evict a member through /v1/members.",
  });
}

function readObject(c: Context, agent: ObjectsPort): GivenAnswer<typeof API.getObject> {
  const table = c.req.param("table") ?? "";
  if (table === TOKENS_TABLE && !admittedRequestOf(c).mayReadSecrets)
    throw rightMissing(admittedRequestOf(c).caller, { right: "operate" });
  // Hono's type allows for reading a missing parameter, but every listed one has a value.
  const found = agent.object(table, c.req.query() as Record<string, string>);
  if (found === undefined) {
    throw new AppError("row-absent", `${table} has no object with this key`, { hint: "PUT one to create it." });
  }
  assertMayAccessApp(admittedRequestOf(c).caller, found.app); // The caller's token may be limited to certain apps.
  if (found.tag !== undefined) c.header("etag", etagOf(found.tag));
  return Object.fromEntries(Object.entries(found.values).map(([column, value]) => [column, valueToJson(value)]));
}

async function writeObjects(c: Context, agent: ObjectsPort, action: RowAction): Promise<Written> {
  const table = c.req.param("table") ?? "";
  const condition = conditionOf(c);
  if (parseOnError(c) === "continue") {
    throw new AppError("bad-request", "on_error=continue is for streams: one object or a list is written as a whole", {
      hint: "Send one object per line, with the content type application/x-ndjson.",
    });
  }
  const objects = validateBodyItems(API.putObjects, await jsonBody(c));
  // An ETag in `If-Match` identifies a version of one object, so it cannot apply to several.
  if (objects.length > 1) assertNoEtagCondition(condition);
  const row = rowOptions(c, action, condition);
  const rows = objects.map((values): RowWrite => ({ table, values: toValues(values), ...row }));
  const outcome = await agent.write(
    { kind: "rows", rows, apps: admittedRequestOf(c).caller.apps },
    admittedRequestOf(c),
  );
  if (!outcome.ok) throw outcome.error;
  if (outcome.tag !== undefined) c.header("etag", etagOf(outcome.tag));
  // `actor_id` identifies this agent's database, and `version` is the transaction's number there, if rows changed.
  return {
    rows_changed: outcome.rows.length,
    version: outcome.change?.version ?? null,
    actor_id: agent.origin,
  };
}
