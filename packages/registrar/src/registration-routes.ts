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

export interface Registrations {
  list(): readonly Service[];
  statusOf(service: string, check: string): CheckStatus;
  /** Replaces a service with the same id. */
  register(service: Service): void;
  /** False for an unknown id. */
  deregister(id: string): boolean;
  /** False unless a TTL check has this id. */
  report(check: string, status: CheckStatus): boolean;
}

const BODY_BYTES_MAX = 64 << 10;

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
    const checks = registrations
      .list()
      .flatMap((service) =>
        service.checks.map(
          ({ id, kind }) =>
            [id, { ...checkOf(self.node, id, registrations.statusOf(service.id, id), service), Type: kind }] as const,
        ),
      );
    return json(c, Object.fromEntries(checks));
  });
  route(app, "PUT", "/v1/agent/service/register", async (c) => {
    registrations.register(parseService(await bodyOf(c)));
    return empty();
  });
  route(app, "PUT", "/v1/agent/service/deregister/:id{.+}", (c) =>
    withId(c, "service", (id) => registrations.deregister(id)),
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
