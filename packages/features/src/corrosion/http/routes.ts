/**
 * The request router of the Corrosion-compatible HTTP API. It finds each request's route, checks that the caller has
 * the required permission, and runs the handler. Any error is converted into a response in Corrosion's format.
 */
import { unescape } from "node:querystring";
import { asAppError, ERRORS } from "@patina/base";
import type { CorrosionAgent } from "../ports.js";
import { parseJson } from "./bodies.js";
import { Exchange, JSON_TYPE, jsonRefusal, Refusal, type Request, type Response } from "./exchange.js";
import { health } from "./health.js";
import { query, resubscribe, subscribe, tableStats, transact } from "./sql-routes.js";
import type { TableUpdates } from "./table-updates.js";
import { fullErrorText, otherRefusal } from "./wording.js";

/** A route's method, required permission and handler. `name` is the path segment that matched `:name`. */
type Route = readonly [method: string, right: "read" | "write", serve: (exchange: Exchange, name: string) => unknown];

export function requestListener(
  agent: CorrosionAgent,
  updates: TableUpdates,
): (request: Request, response: Response) => void {
  // All requests share this counter, which limits the memory used by partly received bodies.
  const arriving = { bytes: 0 };
  const withBody = (serve: typeof query): Route[2] => {
    return async (exchange) => serve(agent, exchange, parseJson(await exchange.body(agent.limits, arriving)));
  };
  const routes = new Map<string, Route>([
    ["/v1/transactions", ["POST", "write", withBody(transact)]],
    ["/v1/queries", ["POST", "read", withBody(query)]],
    ["/v1/subscriptions", ["POST", "read", withBody(subscribe)]],
    ["/v1/subscriptions/:name", ["GET", "read", async (exchange, id) => resubscribe(agent, exchange, id)]],
    ["/v1/updates/:name", ["POST", "read", (exchange, table) => updates.follow(exchange, table)]],
    ["/v1/table_stats", ["POST", "read", withBody(tableStats)]],
    ["/v1/health", ["GET", "read", (exchange) => health(agent, exchange)]],
  ]);
  const serve = async (exchange: Exchange): Promise<void> => {
    const [, basePath = "", name] = /^(\/v1\/\w+)(?:\/([^/]+))?$/.exec(exchange.path) ?? [];
    const pattern = name === undefined ? basePath : `${basePath}/:name`;
    const route = routes.get(pattern);
    if (route === undefined) throw new Refusal(404, "", {});
    const [method, right, handle] = route;
    const isProbe = exchange.caller.method === "HEAD" && pattern === "/v1/health";
    if (exchange.caller.method !== method && !isProbe) throw new Refusal(405, "", { allow: method });
    exchange.lease = await agent
      .admit(exchange.caller, right, `Corrosion's ${method} ${pattern}`)
      .catch((thrown: unknown) => {
        throw jsonRefusal(ERRORS[asAppError(thrown).code].http, fullErrorText(thrown), JSON_TYPE);
      });
    await handle(exchange, unescape(name ?? ""));
  };
  return (request, response) => {
    const exchange = new Exchange(request, response);
    serve(exchange)
      .catch((thrown: unknown) => {
        if (response.headersSent) throw thrown;
        const { status, message, headers } = thrown instanceof Refusal ? thrown : otherRefusal(thrown);
        exchange.answer(status, message, headers);
      })
      .catch(() => response.destroy()); // The client has disconnected, or part of the response was already sent.
  };
}
