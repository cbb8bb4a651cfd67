/**
 * Routes the HTTP API that imitates Corrosion, Fly.io's replicated SQLite service. It finds each request's route,
 * checks the caller's permission, and runs the handler with an `Exchange`, which wraps the request and its response.
 * A thrown `HttpError` carries a complete error response. Any other error is converted into Corrosion's format.
 */
import { unescape } from "node:querystring";
import type { RequestKind } from "@patina/api";
import { type AppError, asAppError, ERRORS } from "@patina/base";
import type { CorrosionAgent } from "../ports.ts";
import { parseJson } from "./bodies.ts";
import { Exchange, JSON_TYPE, jsonHttpError, HttpError, type Request, type Response } from "./exchange.ts";
import { health } from "./health.ts";
import { query, tableStats, transact } from "./sql-routes.ts";
import { resubscribe, subscribe } from "./subscription-routes.ts";
import type { TableUpdates } from "./table-updates.ts";
import { fullErrorText, genericHttpError } from "./wording.ts";

interface Route {
  readonly method: string;
  /** The permission that the caller needs. */
  readonly right: "read" | "write";
  /** `name` is the path segment that matched `:name`. */
  readonly handle: (exchange: Exchange, name: string) => unknown;
}

export function kindOf({ url = "" }: Request): RequestKind {
  if (/^\/v1\/transactions\b/.test(url)) return "write";
  return /^\/v1\/(subscriptions|updates)\b/.test(url) ? "endless" : "ordinary";
}

export function refuse(request: Request, response: Response, error: AppError): void {
  const { status, message } = genericHttpError(error);
  new Exchange(request, response).answer(status, message, JSON_TYPE);
}

export function requestListener(
  agent: CorrosionAgent,
  updates: TableUpdates,
): (request: Request, response: Response) => void {
  // All requests share this counter, which limits the memory used by partly received bodies.
  const arriving = { bytes: 0 };
  const withBody = (serve: typeof query): Route["handle"] => {
    return async (exchange) => serve(agent, exchange, parseJson(await exchange.body(agent.limits, arriving)));
  };
  const routes = new Map<string, Route>([
    ["/v1/transactions", { method: "POST", right: "write", handle: withBody(transact) }],
    ["/v1/queries", { method: "POST", right: "read", handle: withBody(query) }],
    ["/v1/subscriptions", { method: "POST", right: "read", handle: withBody(subscribe) }],
    [
      "/v1/subscriptions/:name",
      { method: "GET", right: "read", handle: async (exchange, id) => resubscribe(agent, exchange, id) },
    ],
    [
      "/v1/updates/:name",
      { method: "POST", right: "read", handle: (exchange, table) => updates.follow(exchange, table) },
    ],
    ["/v1/table_stats", { method: "POST", right: "read", handle: withBody(tableStats) }],
    ["/v1/health", { method: "GET", right: "read", handle: (exchange) => health(agent, exchange) }],
  ]);
  const serve = async (exchange: Exchange): Promise<void> => {
    // For example, `/v1/updates/machines` has the base path `/v1/updates` and the name `machines`.
    const [, basePath = "", name] = /^(\/v1\/\w+)(?:\/([^/]+))?$/.exec(exchange.path) ?? [];
    const pattern = name === undefined ? basePath : `${basePath}/:name`;
    const route = routes.get(pattern);
    if (route === undefined) throw new HttpError(404, "", {});
    const { method, right, handle } = route;
    const isProbe = exchange.caller.method === "HEAD" && pattern === "/v1/health";
    if (exchange.caller.method !== method && !isProbe) throw new HttpError(405, "", { allow: method });
    exchange.lease = await agent
      .admit(exchange.caller, right, `Corrosion's ${method} ${pattern}`)
      .catch((thrown: unknown) => {
        throw jsonHttpError(ERRORS[asAppError(thrown).code].http, fullErrorText(thrown), JSON_TYPE);
      });
    await handle(exchange, unescape(name ?? ""));
  };
  return (request, response) => {
    const exchange = new Exchange(request, response);
    serve(exchange)
      .catch((thrown: unknown) => {
        if (response.headersSent) throw thrown;
        const { status, message, headers } = thrown instanceof HttpError ? thrown : genericHttpError(thrown);
        exchange.answer(status, message, headers);
      })
      .catch(() => response.destroy()); // The client has disconnected, or part of the response was already sent.
  };
}
