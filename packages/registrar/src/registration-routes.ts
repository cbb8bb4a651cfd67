/** The routes with which services register themselves at Consul's local agent, and report their health. */
import { messageOf } from "@patina/base";
import {
  addIdentityRoutes,
  CHECK_STATUSES,
  checkOf,
  type CheckStatus,
  consulApp,
  ConsulError,
  empty,
  json,
  parseService,
  plainKeys,
  registered,
  route,
  type Self,
  type Service,
} from "@patina/consul-protocol";
import type { Context, Hono } from "hono";
import { bodyLimit } from "hono/body-limit";
import type { Found } from "./registrar.js";

export interface Registrations {
  list(): readonly Found[];
  statusOf(service: string, check: string): CheckStatus;
  /** Replaces a service with the same id. */
  register(service: Service): void;
  /** False for an unknown id. */
  deregister(id: string): boolean;
  /** Without a reason, the maintenance ends. False for an unknown id. */
  maintain(id: string, reason: string | undefined): boolean;
  /** False unless a TTL check has this id. */
  report(check: string, status: CheckStatus): boolean;
}

const BODY_BYTES_MAX = 64 << 10;
/** The rest of a longer reason is dropped. */
const REASON_CHARS_MAX = 1000;
const NO_REASON =
  "Maintenance mode is enabled for this service, but no reason was provided. This is a default message.";

/** `admit` throws for a caller that is refused. */
export function registrationRoutes(registrations: Registrations, self: Self, admit: (c: Context) => void): Hono {
  const app = consulApp(admit);
  app.put(
    "*",
    bodyLimit({ maxSize: BODY_BYTES_MAX, onError: (c) => c.text(`Request body over ${BODY_BYTES_MAX} bytes`, 413) }),
  );
  addIdentityRoutes(app, self);
  route(app, "GET", "/v1/agent/services", (c) => {
    return json(
      c,
      Object.fromEntries(registrations.list().map((it) => [it.id, { ...registered(it), Datacenter: self.datacenter }])),
    );
  });
  route(app, "GET", "/v1/agent/checks", (c) => {
    const checks = registrations.list().flatMap((service) => checksOf(service, registrations, self));
    return json(c, Object.fromEntries(checks.map((check) => [check.CheckID, check])));
  });
  route(app, "PUT", "/v1/agent/service/register", async (c) => {
    registrations.register(parseService(await bodyOf(c)));
    return empty();
  });
  route(app, "PUT", "/v1/agent/service/deregister/:id{.+}", (c) =>
    withId(c, "service", (id) => registrations.deregister(id)),
  );
  route(app, "PUT", "/v1/agent/service/maintenance/:id{.+}", (c) =>
    withId(c, "service", (id) => registrations.maintain(id, reasonIn(c))),
  );
  for (const [verb, status] of [
    ["pass", "passing"],
    ["warn", "warning"],
    ["fail", "critical"],
  ] as const) {
    route(app, "PUT", `/v1/agent/check/${verb}/:id{.+}`, (c) =>
      withId(c, "check", (id) => registrations.report(id, status)),
    );
  }
  route(app, "PUT", "/v1/agent/check/update/:id{.+}", async (c) => {
    const { status: sent = "" } = (plainKeys(await bodyOf(c)) ?? {}) as { status?: string };
    const status = CHECK_STATUSES.find((known) => known === sent);
    if (status === undefined) throw new ConsulError(400, `Invalid check status: '${sent}'`);
    return withId(c, "check", (id) => registrations.report(id, status));
  });
  return app;
}

function checksOf(service: Found, registrations: Registrations, { node }: Self): ReturnType<typeof checkOf>[] {
  const checks = service.checks.map(({ id, kind }) => ({
    ...checkOf(node, id, registrations.statusOf(service.id, id), service),
    Type: kind,
  }));
  if (service.maintenance === undefined) return checks;
  const check = checkOf(node, `_service_maintenance:${service.id}`, "critical", service);
  return [...checks, { ...check, Name: "Service Maintenance Mode", Notes: service.maintenance, Type: "maintenance" }];
}

/** Undefined if the request ends the maintenance. */
function reasonIn({ req }: Context): string | undefined {
  const enable = req.query("enable");
  if (enable === undefined) throw new ConsulError(400, "Missing value for enable");
  if (/^(0|f|false)$/i.test(enable)) return undefined;
  if (!/^(1|t|true)$/i.test(enable)) throw new ConsulError(400, `Invalid value for enable: "${enable}"`);
  return req.query("reason")?.slice(0, REASON_CHARS_MAX) || NO_REASON;
}

function withId(c: Context, noun: string, change: (id: string) => boolean): Response {
  const id = c.req.param("id") ?? "";
  if (change(id)) return empty();
  throw new ConsulError(404, `Unknown ${noun} ID "${id}". Ensure that the ${noun} ID is passed, not the ${noun} name.`);
}

async function bodyOf(c: Context): Promise<unknown> {
  try {
    return await c.req.json();
  } catch (thrown) {
    throw new ConsulError(400, `Request decode failed: ${messageOf(thrown)}`);
  }
}
