/**
 * Stub routes for the Consul features that Patina lacks, such as the key/value store, sessions and Connect. Reads get
 * the response of a Consul in which nothing has been stored, and writes get status 404.
 *
 * The stubs still send an index and honour blocking queries. Otherwise, a client that merely looks for an optional key
 * would poll in a tight loop, or never finish starting.
 */
import { ConsulError, empty, json, jsonText } from "@patina/consul-protocol";
import type { Context, Hono } from "hono";
import { parseQuery } from "./query.ts";
import type { CatalogApi } from "./questions.ts";
import type { Waiter } from "./waiting-queries.ts";

const INDEX = 1;
const HEADERS = { "x-consul-index": String(INDEX), "x-consul-knownleader": "true", "x-consul-lastcontact": "0" };

/** Routes that return an empty list. */
const LISTS = [
  "/v1/session/list",
  "/v1/session/node/:name{.+}",
  "/v1/session/info/:id",
  "/v1/event/list",
  "/v1/query",
  "/v1/coordinate/nodes",
  "/v1/config/:kind",
  "/v1/connect/intentions",
  "/v1/catalog/connect/:name{.+}",
  "/v1/health/connect/:name{.+}",
  "/v1/health/ingress/:name{.+}",
];
/** Routes for a single item, which return status 404. */
const ITEMS = ["/v1/config/:kind/:name", "/v1/coordinate/node/:name{.+}"];

export function addEmptyRoutes(app: Hono, { answers, onKeyRead }: CatalogApi, waiterOf: (c: Context) => Waiter): void {
  const answer = async (c: Context, result: "empty-list" | "not-found"): Promise<Response> => {
    const { index, waitMs } = parseQuery(new URL(c.req.url));
    if (index >= INDEX) await answers.waitUntilTimeout(waitMs, waiterOf(c));
    return result === "empty-list" ? jsonText(c, "[]", HEADERS) : empty(HEADERS, 404);
  };
  app.on("GET", LISTS, async (c) => answer(c, "empty-list"));
  app.on("GET", ITEMS, async (c) => answer(c, "not-found"));
  app.get("/v1/kv/:key{.+}", async (c) => {
    onKeyRead(c.req.param("key")); // Warns the operator that a client relies on the key/value store.
    return answer(c, "not-found");
  });
  app.get("/v1/kv/", async (c) => {
    const isKeys = c.req.query("keys") !== undefined;
    const isTree = c.req.query("recurse") !== undefined;
    if (!isKeys && !isTree) throw new ConsulError(400, "Missing key name");
    onKeyRead("/");
    return answer(c, isKeys ? "empty-list" : "not-found");
  });
  app.get("/v1/coordinate/datacenters", (c) => json(c, []));
  app.get("/v1/query/:name/execute", () => {
    throw new ConsulError(404, "Query not found");
  });
}
