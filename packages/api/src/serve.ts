/**
 * Registers the handlers of API routes. `serve` takes a route's declaration from `@patina/contract` instead of a path.
 * Every route therefore has a permission for the access guard to check, and the compiler ensures that its handler
 * returns the declared type.
 */
import type { IncomingMessage } from "node:http";
import { must } from "@patina/base";
import type { GivenAnswer, PathOf, Route } from "@patina/contract";
import type { Context, Env, Hono, Next } from "hono";
import type { RequestKind } from "./server/request-gate.ts";

/**
 * A handler returns either the declared JSON value, or a `Response` for a stream or for text that is already
 * serialised.
 */
type Returned<R extends Route> = GivenAnswer<R> | Response;

export type Handler<R extends Route> = (c: Context<Env, PathOf<R>>, next: Next) => Returned<R> | Promise<Returned<R>>;

const DECLARED = new WeakMap<object, Route>();

/**
 * Adds a route to the app. The handler's result is sent as JSON, with the route's status unless the handler sets
 * another.
 */
export function serve<R extends Route>(app: Hono, route: R, handler: Handler<R>): void {
  const { method, path, status } = route;
  const handle = async (c: Context, next: Next): Promise<Response> => {
    const answer = await handler(c, next);
    return isResponse(answer) ? answer : c.json(answer as unknown, status);
  };
  DECLARED.set(handle, route);
  app.on(method, path, handle);
}

/**
 * Hono's Node server replaces the global `Response` class, so `instanceof` would miss some responses. All other results
 * are plain objects and lists, without methods.
 */
function isResponse(answer: unknown): answer is Response {
  return typeof (answer as Partial<Response>).arrayBuffer === "function";
}

/** Returns the declaration with which a handler was registered, or undefined for middleware. */
export function declarationOf({ handler }: { readonly handler: object }): Route | undefined {
  return DECLARED.get(handler);
}

/** Finds the kind of a request in the declaration of its route, before the app has seen the request. */
export function kindOfRequest(app: Hono, { method = "", url = "" }: IncomingMessage): RequestKind {
  const [matches] = app.router.match(method, URL.parse(url, "http://localhost")?.pathname ?? "");
  const route = matches.map(([[, it]]) => declarationOf(it)).find((it) => it !== undefined);
  if (route === undefined) return "ordinary";
  if (route.isEndless === true) return "endless";
  const mayWrite = route.right === "write" || route.right === "operate" || route.isSigned === true;
  return mayWrite && method !== "GET" && route.worksDuringRestore !== true ? "write" : "ordinary";
}

/**
 * Lists the declarations of an app's routes. If a route has several handlers, the first one counts. Throws if a handler
 * was not registered through `serve`.
 */
export function routesOf(app: Hono): Route[] {
  // Hono lists middleware under the method `ALL`.
  const handlers = app.routes.filter(({ method }) => method !== "ALL");
  const routes = handlers.map((it) => must(declarationOf(it), `a declaration of ${it.method} ${it.path}`));
  // A declaration's `at` is its method and path.
  return routes.filter((route, place) => routes.findIndex(({ at }) => at === route.at) === place);
}
