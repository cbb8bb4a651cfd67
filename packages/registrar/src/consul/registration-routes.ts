/**
 * The routes of Consul's agent API with which services register and deregister, enter maintenance mode, and update
 * their TTL checks. `patina register --consul` serves them. Before a change is acknowledged, the route waits briefly
 * for its row to be written, so that a client normally sees its own registration.
 */
import { messageOf } from "@patina/base";
import {
  addIdentityRoutes,
  CHECK_STATUSES,
  consulApp,
  ConsulError,
  empty,
  unsupportedScopesIn,
  normalizeFields,
  readSeparateCheck,
  readService,
  route,
  type Self,
} from "@patina/consul-protocol";
import type { Context, Hono } from "hono";
import { bodyLimit } from "hono/body-limit";
import type { HealthChecks } from "../checks/health.ts";
import { WHOLE_WORKER } from "../listing.ts";
import { localServices } from "./local-checks.ts";
import { addLocalReads } from "./local-reads.ts";
import type { Registrations } from "./registrations.ts";

export interface Parts {
  readonly registrations: Registrations;
  readonly health: HealthChecks;
  readonly self: Self;
  /** Called after each request that may have changed the registrations. */
  readonly onChanged: () => void;
  /** Waits briefly for lookups to show the changes so far. */
  readonly untilListed: () => Promise<void>;
}

const BODY_BYTES_MAX = 64 << 10;
/** A longer maintenance reason is truncated. */
const REASON_CHARS_MAX = 1000;

/** `admit` runs for each request, and throws to reject it. */
export function registrationRoutes(parts: Parts, admit: (c: Context) => void): Hono {
  const { health, self } = parts;
  const app = consulApp(admit);
  app.put(
    "*",
    bodyLimit({ maxSize: BODY_BYTES_MAX, onError: (c) => c.text(`Request body over ${BODY_BYTES_MAX} bytes`, 413) }),
  );
  addIdentityRoutes(app, self);
  addChanges(app, parts);
  addTtlUpdates(app, parts);
  addLocalReads(app, health, self); // These come last, because `service/ID` would also match `service/register`.
  return app;
}

function addChanges(app: Hono, { registrations, health, onChanged, untilListed }: Parts): void {
  const put = (path: string, change: (c: Context, id: string) => Promise<void> | void): void =>
    route(app, "PUT", `/v1/agent/${path}`, async (c) => {
      try {
        await change(c, c.req.param("id") ?? "");
      } finally {
        onChanged();
      }
      await untilListed();
      return empty();
    });
  const hasService = (id: string): boolean => localServices(health).some((it) => it.id === id);
  put("service/register", async (c) => {
    // `unfollowed` has the warnings about the parts of the definition that Patina ignores.
    const { service, unfollowed } = readService(await bodyOf(c), "request");
    registrations.register(
      { ...service, unfollowed: [...unfollowed, ...ignoredScopes(c)] },
      // The parameter is on if it is `true`, or is present without a value.
      /^(|true)$/.test(c.req.query("replace-existing-checks") ?? "no"),
    );
  });
  put("service/deregister/:id{.+}", (_, id) => {
    if (registrations.deregister(id)) return;
    throw hasService(id)
      ? new ConsulError(400, `Service "${id}" is defined in a file. Remove it there.`)
      : unknownIdError("service", id);
  });
  put("service/maintenance/:id{.+}", (c, id) => {
    const reason = reasonIn(c, "service");
    // Maintenance mode can still be turned off for a service that no longer exists.
    if (!hasService(id) && health.maintenanceReasonOf(id) === undefined) throw unknownIdError("service", id);
    registrations.setMaintenance(id, reason);
  });
  put("maintenance", (c) => registrations.setMaintenance(WHOLE_WORKER, reasonIn(c, "node")));
  put("check/register", async (c) => {
    const check = readSeparateCheck(await bodyOf(c), "request");
    if (check.serviceId !== WHOLE_WORKER && !hasService(check.serviceId))
      throw unknownIdError("service", check.serviceId);
    registrations.registerCheck({ ...check, unfollowed: [...check.unfollowed, ...ignoredScopes(c)] });
  });
  put("check/deregister/:id{.+}", (_, id) => {
    if (!registrations.deregisterCheck(id)) throw unknownIdError("check", id);
  });
}

/** Returns a warning for each Consul namespace, partition or similar scope in the request that Patina does not have. */
function ignoredScopes({ req }: Context): string[] {
  return unsupportedScopesIn(req).map(({ part, why }) => `${part} is ignored: ${why}`);
}

function addTtlUpdates(app: Hono, { health, untilListed }: Parts): void {
  const report = async (c: Context, sentStatus: unknown, output: unknown): Promise<Response> => {
    const id = c.req.param("id") ?? "";
    const status = CHECK_STATUSES.find((known) => known === sentStatus);
    if (status === undefined) throw new ConsulError(400, `Invalid check status: '${String(sentStatus)}'`);
    // Most updates only repeat the current status, and need not wait for a row to be written.
    const isChange = health.checks().some(({ running }) => running.check.id === id && running.result.status !== status);
    if (!health.report(id, { status, output: typeof output === "string" ? output : "" }))
      throw unknownIdError("check", id);
    if (isChange) await untilListed();
    return empty();
  };
  for (const [verb, status] of Object.entries({ pass: "passing", warn: "warning", fail: "critical" }))
    route(app, "PUT", `/v1/agent/check/${verb}/:id{.+}`, async (c) => report(c, status, c.req.query("note")));
  route(app, "PUT", "/v1/agent/check/update/:id{.+}", async (c) => {
    const { status = "", output } = (normalizeFields(await bodyOf(c)) ?? {}) as { status?: unknown; output?: unknown };
    return report(c, status, output);
  });
}

/** Returns the reason for maintenance mode, or undefined if the request turns it off. */
function reasonIn({ req }: Context, noun: "service" | "node"): string | undefined {
  const enable = req.query("enable");
  if (enable === undefined) throw new ConsulError(400, "Missing value for enable");
  if (/^(0|f|false)$/i.test(enable)) return undefined;
  if (!/^(1|t|true)$/i.test(enable)) throw new ConsulError(400, `Invalid value for enable: "${enable}"`);
  const defaultReason = `Maintenance mode is enabled for this ${noun}, but no reason was provided. This is a default message.`;
  return req.query("reason")?.slice(0, REASON_CHARS_MAX) || defaultReason;
}

function unknownIdError(noun: string, id: string): ConsulError {
  return new ConsulError(
    404,
    `Unknown ${noun} ID "${id}". Ensure that the ${noun} ID is passed, not the ${noun} name.`,
  );
}

async function bodyOf(c: Context): Promise<unknown> {
  try {
    return await c.req.json();
  } catch (thrown) {
    throw new ConsulError(400, `Request decode failed: ${messageOf(thrown)}`);
  }
}
