/** Registers handlers by their routes' declarations, so that no route can lack a right, and no handler can answer in another shape. */
import { must } from "@patina/base";
import type { GivenAnswer, PathOf, Route } from "@patina/contract";
import type { Context, Env, Hono, Next } from "hono";

/** A stream, or a text that is ready, is returned as a `Response`. */
type Returned<R extends Route> = GivenAnswer<R> | Response;

export type Handler<R extends Route> = (c: Context<Env, PathOf<R>>, next: Next) => Returned<R> | Promise<Returned<R>>;

const DECLARED = new WeakMap<object, Route>();

/** The handler's result is sent as JSON, with the route's status unless the handler sets another. */
export function serve<R extends Route>(app: Hono, route: R, handler: Handler<R>): void {
  const { method, path, status } = route;
  const handle = async (c: Context, next: Next): Promise<Response> => {
    const answer = await handler(c, next);
    return isResponse(answer) ? answer : c.json(answer as unknown, status);
  };
  DECLARED.set(handle, route);
  app.on(method, path, handle);
}

/** The server replaces the global `Response`, so `instanceof` would miss some. Answers are plain objects and lists. */
function isResponse(answer: unknown): answer is Response {
  return typeof (answer as Partial<Response>).arrayBuffer === "function";
}

/** Undefined for middleware. */
export function declarationOf({ handler }: { readonly handler: object }): Route | undefined {
  return DECLARED.get(handler);
}

/** Of several handlers for one route, the first counts. Throws for a handler that `serve` has not registered. */
export function routesOf(app: Hono): Route[] {
  const handlers = app.routes.filter(({ method }) => method !== "ALL");
  const routes = handlers.map((it) => must(declarationOf(it), `a declaration of ${it.method} ${it.path}`));
  return routes.filter((route, place) => routes.findIndex(({ at }) => at === route.at) === place);
}
