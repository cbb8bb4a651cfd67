/**
 * The API routes that read and write rows as JSON objects, without SQL, under `/v1/tables/:table/rows`. `GET` reads one
 * object by its key, `PUT` takes one object or a list, and `DELETE` takes keys. Each request is one transaction, and an
 * unchanged object creates no new version. With the content type `application/x-ndjson`, `PUT` and `DELETE` take a
 * stream of any length (a _load_), which is written in many transactions. `on_error=continue` then skips invalid lines
 * and reports them.
 */
import { AppError, asAppError, type RowWrite, valueToJson } from "@patina/base";
import { API, type GivenAnswer } from "@patina/contract";
import type { Context, Hono } from "hono";
import pLimit from "p-limit";
import { rightMissing } from "../access/guard.js";
import { assertOwnApp, leaseOf } from "../access/middleware.js";
import { BulkLoad, type BulkLimits, type OnError } from "../bodies/bulk-load.js";
import { conditionOf, etagOf, refuseTagsOfMany } from "../bodies/condition.js";
import { checkedItems } from "../bodies/declared-body.js";
import { jsonBody } from "../bodies/json-body.js";
import { toValues } from "../bodies/object-line.js";
import type { AgentPort } from "../ports.js";
import { problemResponse } from "../problem.js";
import { serve } from "../serve.js";

/**
 * Reading this table needs a special permission. An exact comparison is enough, because rows are read only by a table's
 * exact name.
 */
const TOKENS_TABLE = "_patina_tokens";

const NDJSON = new Set(["application/x-ndjson", "application/ndjson", "application/jsonl"]);

/** True for a stream of objects, whose total length is not limited. */
export function isObjectStream(c: Context): boolean {
  const [type = ""] = (c.req.header("content-type") ?? "").split(";");
  return NDJSON.has(type.trim().toLowerCase()) && /^\/v1\/tables\/[^/]+\/rows$/.test(c.req.path);
}

type Written = GivenAnswer<typeof API.putObjects>;

/** The part of an agent that these routes need. */
export type ObjectsPort = Pick<AgentPort, "object" | "write" | "origin">;

export function addObjectRoutes(app: Hono, agent: ObjectsPort, limits: BulkLimits): void {
  const loads = new Loads(agent, limits);
  const write = async (c: Context, deleted: boolean): Promise<Written | Response> => {
    refuseEngineTable(c.req.param("table") ?? "");
    return isObjectStream(c) ? loads.run(c, deleted) : writeObjects(c, agent, deleted);
  };
  serve(app, API.getObject, (c) => readObject(c, agent));
  serve(app, API.putObjects, (c) => write(c, false));
  serve(app, API.deleteObjects, (c) => write(c, true));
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
  if (table === TOKENS_TABLE && !leaseOf(c).mayReadSecrets) throw rightMissing(leaseOf(c).caller, { right: "operate" });
  const found = agent.object(table, c.req.query());
  if (found === undefined) {
    throw new AppError("row-absent", `${table} has no object with this key`, { hint: "PUT one to create it." });
  }
  assertOwnApp(leaseOf(c).caller, found.app);
  if (found.tag !== undefined) c.header("etag", etagOf(found.tag));
  return Object.fromEntries(Object.entries(found.values).map(([column, value]) => [column, valueToJson(value)]));
}

async function writeObjects(c: Context, agent: ObjectsPort, deleted: boolean): Promise<Written> {
  const table = c.req.param("table") ?? "";
  const condition = conditionOf(c);
  if (onErrorOf(c) === "continue") {
    throw new AppError("bad-request", "on_error=continue is for streams: one object or a list is written as a whole", {
      hint: "Send one object per line, with the content type application/x-ndjson.",
    });
  }
  const objects = checkedItems(API.putObjects, await jsonBody(c));
  // An ETag in `If-Match` identifies a version of one object, so it cannot apply to several.
  if (objects.length > 1) refuseTagsOfMany(condition);
  const row = rowOptions(c, deleted, condition);
  const rows = objects.map((values): RowWrite => ({ table, values: toValues(values), ...row }));
  const outcome = await agent.write({ kind: "rows", rows, apps: leaseOf(c).caller.apps }, leaseOf(c));
  if (!outcome.ok) throw outcome.error;
  if (outcome.tag !== undefined) c.header("etag", etagOf(outcome.tag));
  return {
    rows_changed: outcome.rows.length,
    version: outcome.change?.version ?? null,
    actor_id: agent.origin,
  };
}

function onErrorOf(c: Context): OnError {
  const text = c.req.query("on_error") ?? "stop";
  if (text === "stop" || text === "continue") return text;
  throw new AppError("bad-request", `on_error is ${JSON.stringify(text)}`, { hint: "It must be stop or continue." });
}

function rowOptions(
  c: Context,
  deleted: boolean,
  condition: RowWrite["condition"],
): Pick<RowWrite, "typed" | "deleted" | "condition"> {
  const types = c.req.query("types") ?? "checked";
  if (types !== "checked" && types !== "sqlite")
    throw new AppError("bad-request", `types is ${JSON.stringify(types)}`, { hint: "It must be checked or sqlite." });
  return { ...(types === "checked" ? { typed: true } : {}), deleted, ...(condition && { condition }) };
}

/** The loads in progress at this agent. */
class Loads {
  readonly #agent: ObjectsPort;
  readonly #limits: BulkLimits;
  /** Makes the loads take turns, so that only one of them is writing at a time. */
  readonly #turns = pLimit(1);
  /** One entry for each running load: the key that identifies its caller (`share`). */
  readonly #runningCallers: string[] = [];

  constructor(agent: ObjectsPort, limits: BulkLimits) {
    this.#agent = agent;
    this.#limits = limits;
  }

  async run(c: Context, deleted: boolean): Promise<Written | Response> {
    const limits = this.#limits;
    const condition = conditionOf(c);
    refuseTagsOfMany(condition);
    const onError = onErrorOf(c);
    const { share } = leaseOf(c);
    // A caller's first load may exceed the limit, so that one caller's loads cannot lock out all other callers.
    const callerHasLoad = this.#runningCallers.includes(share);
    const loadsMax = callerHasLoad ? limits.loadsMax : 2 * limits.loadsMax;
    if (this.#runningCallers.length >= loadsMax) {
      throw new AppError("too-many", `${this.#runningCallers.length} loads are under way on this agent`, {
        hint: "Wait for one of them, or ask another agent.",
      });
    }
    const { apps } = leaseOf(c).caller;
    const load = new BulkLoad({
      table: c.req.param("table") ?? "",
      row: rowOptions(c, deleted, condition),
      write: (write) => this.#agent.write(write.kind === "rows" ? { ...write, apps } : write, leaseOf(c)),
      turns: this.#turns,
      limits,
      onError,
    });
    const summary = (): Written => ({ ...report(load, onError), actor_id: this.#agent.origin });
    this.#runningCallers.push(share);
    try {
      await load.run(chunksOf(c, limits.idleMs));
      return summary();
    } catch (thrown) {
      const error = asAppError(thrown);
      const line = error.details["line"];
      const messageWithLine = line === undefined ? error.message : `line ${String(line)}: ${error.message}`;
      // Earlier transactions of the load stay committed, so the error also reports how far the load got.
      return problemResponse(error, { detail: messageWithLine, ...summary() });
    } finally {
      this.#runningCallers.splice(this.#runningCallers.indexOf(share), 1);
    }
  }
}

function report({ progress, rejected }: BulkLoad, onError: OnError): Omit<Written, "actor_id"> {
  const { count, lines } = rejected;
  return {
    committed_lines: progress.committedLines,
    rows_read: progress.rowsRead,
    rows_changed: progress.rowsChanged,
    versions: progress.versions,
    version: progress.lastVersion,
    ...(onError === "stop" ? {} : { rows_rejected: count, rejected: lines, left_out: count - lines.length }),
  };
}

/** Yields the body's chunks. Throws `load-cut-off` if none arrives for `idleMs`, or if the client disconnects. */
async function* chunksOf(c: Context, idleMs: number): AsyncGenerator<Uint8Array, void, void> {
  const reader = c.req.raw.body?.getReader();
  // The reader is only released, because cancelling it would close the connection before the response is sent.
  try {
    for (;;) {
      const next = reader === undefined ? undefined : await withIdleTimeout(reader.read(), idleMs);
      if (next === undefined || next.done) return;
      yield next.value;
    }
  } finally {
    reader?.releaseLock();
  }
}

async function withIdleTimeout<T>(reading: Promise<T>, idleMs: number): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise<never>((_, reject) => {
    const error = new AppError("load-cut-off", `the client sent nothing for ${idleMs / 1000} s`, {
      hint: CUT_OFF_HINT,
    });
    timer = setTimeout(() => reject(error), idleMs);
  });
  try {
    return await Promise.race([reading, timeout]);
  } catch (cause) {
    if (cause instanceof AppError) throw cause;
    throw new AppError("load-cut-off", "the client closed the connection", { cause, hint: CUT_OFF_HINT });
  } finally {
    clearTimeout(timer);
  }
}

const CUT_OFF_HINT = "Send the lines after the last committed line again.";
