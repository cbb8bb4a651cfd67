/**
 * The Hono middleware that authorises every API request before its route runs. It looks up the permission (`right`) in
 * the route's declaration, and asks the guard to admit the request. The resulting `AdmittedRequest` identifies the
 * caller. It is stored in the request's context, where routes read it with `admittedRequestOf`.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import { matchesApp, must } from "@patina/base";
import type { Tier } from "@patina/contract";
import type { Context, MiddlewareHandler } from "hono";
import { matchedRoutes } from "hono/route";
import { declarationOf } from "../serve.ts";
import { rightMissing } from "./access-errors.ts";
import type { Guard } from "./guard.ts";
import { ANONYMOUS } from "./identify.ts";
import { type AdmittedRequest, createAdmittedRequest } from "./lease.ts";
import { apiRequestOf } from "./node-request.ts";
import { type Caller, type Level, mayCall } from "../rights.ts";

/** What the server passes with each request. */
export interface ServerBindings {
  readonly incoming: IncomingMessage;
  readonly outgoing: ServerResponse;
  /** What callers without a credential may do on this listener. */
  readonly anonymous?: Level;
}

// The keys under which this file stores values in a request's context.
const ADMITTED_KEY = "patina-lease";
const IS_READER_KEY = "patina-is-reader";
const AUDIT_DETAIL_KEY = "patina-audit";
/** Matches the routes that concern a single app. */
const SINGLE_APP_ROUTE = /^\/v1\/apps\/:app\//;

export interface TierAccess {
  /**
   * Authenticates requests to routes with `isSigned`, in place of the guard. It checks the header before the body is
   * read, and returns the key under which the sender's use of shared limits is counted.
   */
  readonly checkSigned?: ((c: Context) => Promise<string>) | undefined;
}

export function guardRoutes(guard: Guard, tier: Tier, { checkSigned }: TierAccess): MiddlewareHandler {
  return async (c, next) => {
    // Middleware is registered for the method `ALL`, so the first other match is the route itself.
    const matched = matchedRoutes(c).find(({ method }) => method !== "ALL");
    const declared = matched && declarationOf(matched);
    if (declared === undefined) return c.notFound(); // The request's body is never read.
    const { at: route, path, right, isSigned, checksApps, guestsAt } = declared;
    const { incoming, outgoing, anonymous } = c.env as ServerBindings;

    // A region signs each request with which it publishes its apps to the global index. That signature replaces the
    // usual credential, so the guard only checks that this agent has not been revoked itself.
    if (isSigned === true) {
      guard.throwIfAgentRevoked();
      const share = await must(checkSigned, `a check of ${route}`)(c);
      c.set(ADMITTED_KEY, createAdmittedRequest(outgoing, { caller: ANONYMOUS, share, mayReadSecrets: false }));
      return next();
    }
    const request = apiRequestOf(incoming, anonymous, outgoing);
    const app = SINGLE_APP_ROUTE.test(path) ? appParameter(c) : undefined;
    const admitted = await guard.admit(request, {
      right,
      route,
      checksApps,
      app,
      // Guests are members of other clusters. `guestsAt` says whether regional or global agents admit them here.
      isForGuests: guestsAt === tier,
    });
    c.set(ADMITTED_KEY, admitted);
    if (right === "public") {
      // Anybody may call a public route, but `/readyz`, for example, shows its details only to callers who may read.
      const mayRead = !guard.isEnforced || mayCall(admitted.caller, { right: "read", isForGuests: true });
      c.set(IS_READER_KEY, mayRead);
    }
    await next();
    if (right === "operate")
      guard.audit(request, admitted.caller, c.res.status, c.get(AUDIT_DETAIL_KEY) as string | undefined);
    return undefined;
  };
}

/**
 * Reads the `app` parameter exactly as the route will. Hono gives a middleware none of the route's parameters, so this
 * briefly points the request at the route.
 */
function appParameter(c: Context): string | undefined {
  const middlewareIndex = c.req.routeIndex;
  c.req.routeIndex = matchedRoutes(c).findIndex(({ method }) => method !== "ALL");
  const app = c.req.param("app");
  c.req.routeIndex = middlewareIndex;
  return app;
}

/** If the API has no guard, every request counts as anonymous and unrestricted. */
export function admittedRequestOf(c: Context): AdmittedRequest {
  const admitted = c.get(ADMITTED_KEY) as AdmittedRequest | undefined;
  return admitted ?? { caller: ANONYMOUS, share: "", mayReadSecrets: true, signal: c.req.raw.signal };
}

/**
 * Throws `right-missing` if the caller's token is limited to other apps. The middleware can check only an app that the
 * path names. A route that finds the app elsewhere, for example in a row, declares `checksApps` and calls this.
 */
export function assertMayAccessApp(caller: Caller, app: string | undefined): void {
  if (caller.apps !== undefined && !matchesApp(caller.apps, app))
    throw rightMissing(caller, { right: "discover", app });
}

/** Adds a detail, such as a new token's id, to the request's line in the audit log. */
export function setAuditDetail(c: Context, detail: string): void {
  c.set(AUDIT_DETAIL_KEY, detail);
}

/** Tells a public route whether its caller may also read the cluster's data. Always true unless access is enforced. */
export function isReader(c: Context): boolean {
  return c.get(IS_READER_KEY) !== false;
}
