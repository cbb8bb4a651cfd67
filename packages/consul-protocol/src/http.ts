/**
 * HTTP helpers that make a server respond as Consul does. The agent's Consul listener and the registrar both build
 * their routes with them. Errors are sent as plain text, each route accepts one method, and responses carry Consul's
 * usual headers.
 */
import { asAppError, ERRORS } from "@patina/base";
import { type Context, Hono } from "hono";
import { unsupportedScopesIn } from "./scopes.ts";

export const USUAL_HEADERS = { vary: "Accept-Encoding", "x-consul-default-acl-policy": "allow" };
const TEXT = { "content-type": "text/plain; charset=utf-8" };
const NEEDS_CONSENSUS = /^\/v1\/(kv|txn|session|acl)(\/|$)/;
/**
 * The lookups that are rejected if they name a namespace, partition or peer that Patina lacks. The `/v1/agent/` routes
 * are exempt, because a client must be able to read back what it has registered.
 */
const LOOKUP = /^\/v1\/(catalog|health)\/(service|node|checks|state)/;

export class ConsulError extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

export type Handler = (c: Context) => Response | Promise<Response>;

/** Creates an app with Consul's error handling. `admit` runs before every route, and throws to reject the caller. */
export function consulApp(admit: (c: Context) => Promise<void> | void): Hono {
  const app = new Hono();
  app.use(async (c, next) => {
    await admit(c);
    const [unsupportedScope] = LOOKUP.test(c.req.path) ? unsupportedScopesIn(c.req) : [];
    if (unsupportedScope !== undefined)
      throw new ConsulError(
        400,
        `${unsupportedScope.why}. Remove ${unsupportedScope.part}, or send this request to Consul`,
      );
    await next();
  });
  app.onError((thrown) => {
    if (thrown instanceof ConsulError) return text(thrown.status, thrown.message);
    const { code, message, hint = "" } = asAppError(thrown);
    const { http } = ERRORS[code];
    const description = `${code}: ${message}. ${hint}`.trim();
    // As in Consul, every authentication failure gets status 403, and every server error gets 500.
    return http === 401 || http === 403
      ? text(403, `Permission denied: ${description}`)
      : text(Math.min(http, 500), description);
  });
  app.notFound(({ req }) => {
    if (NEEDS_CONSENSUS.test(req.path))
      return text(404, "Patina has no keys, locks, sessions or ACL logins: this client must stay with Consul\n");
    const why = req.path.startsWith("/v1/")
      ? "not a recognized HTTP API endpoint"
      : "if attempting to use the HTTP API, ensure the path starts with '/v1/'";
    return new Response(`Invalid URL path: ${why}\n`, { status: 404, headers: TEXT });
  });
  return app;
}

export function route(app: Hono, method: "GET" | "PUT", path: string, handler: Handler): void {
  const allow = `OPTIONS,${method}`;
  app.all(path, async (c) => {
    if (c.req.method === method) return handler(c);
    return c.req.method === "OPTIONS" ? empty({ allow }) : text(405, `method ${c.req.method} not allowed`, { allow });
  });
}

export function json(c: Context, value: unknown): Response {
  return jsonText(c, JSON.stringify(value));
}

export function jsonText(c: Context, body: string, headers: Readonly<Record<string, string>> = {}): Response {
  const shown = c.req.query("pretty") === undefined ? body : `${JSON.stringify(JSON.parse(body), undefined, 4)}\n`;
  return new Response(shown, { headers: { "content-type": "application/json", ...USUAL_HEADERS, ...headers } });
}

export function empty(headers: Readonly<Record<string, string>> = {}, status = 200): Response {
  return new Response(null, { status, headers: { ...USUAL_HEADERS, ...headers } });
}

function text(status: number, body: string, headers: Readonly<Record<string, string>> = {}): Response {
  return new Response(body, { status, headers: { ...TEXT, ...USUAL_HEADERS, ...headers } });
}
