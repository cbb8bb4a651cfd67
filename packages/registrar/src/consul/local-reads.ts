/**
 * The read-only `/v1/agent/` routes of `patina register --consul`. They return this worker's own services and their
 * health, as a local Consul agent would. The responses come from the registrar's memory, without asking the Patina
 * agent.
 */
import { hash32 } from "@patina/base";
import { ConsulError, json, consulServiceFields, route, type Self, USUAL_HEADERS } from "@patina/consul-protocol";
import type { Context, Hono } from "hono";
import type { HealthChecks } from "../checks/health.ts";
import { type DiscoveredService, WHOLE_WORKER } from "../listing.ts";
import { type ListedCheck, localChecks, localServices } from "./local-checks.ts";

const WORST_FIRST = ["maintenance", "critical", "warning", "passing"] as const;
type Status = (typeof WORST_FIRST)[number];
const HTTP_STATUS: Readonly<Record<Status, number>> = { maintenance: 503, critical: 503, warning: 429, passing: 200 };
/** In responses about a service's health, Consul includes these fields in each check, but leaves them empty. */
const NO_DEFINITION = {
  HTTP: "",
  Header: null,
  Method: "",
  Body: "",
  TLSSkipVerify: false,
  TCP: "",
  Interval: "0s",
  Timeout: "0s",
  DeregisterCriticalServiceAfter: "0s",
};

interface ServiceHealth {
  readonly AggregatedStatus: Status;
  readonly Service: object;
  readonly Checks: readonly ListedCheck[];
}

export function addLocalReads(app: Hono, health: HealthChecks, self: Self): void {
  const serviceJson = (service: DiscoveredService): object => ({
    ...consulServiceFields(service),
    Datacenter: self.datacenter,
  });
  route(app, "GET", "/v1/agent/services", (c) => {
    refuse(c, "filter", "Filter the whole list yourself, or ask /v1/catalog/ or /v1/health/");
    return json(c, Object.fromEntries(localServices(health).map((it) => [it.id, serviceJson(it)])));
  });
  route(app, "GET", "/v1/agent/checks", (c) => {
    refuse(c, "filter", "Filter the whole list yourself");
    return json(c, Object.fromEntries(localChecks(health, self.node).map((check) => [check.CheckID, check])));
  });
  route(app, "GET", "/v1/agent/service/:id{.+}", (c) => {
    refuse(c, "hash", "Wait for changes at /v1/health/service/NAME");
    const service = localServices(health).find(({ id }) => id === c.req.param("id"));
    if (service === undefined) throw new ConsulError(404, `unknown service ID: ${c.req.param("id")}`);
    return json(c, {
      ...serviceJson(service),
      ContentHash: (hash32(JSON.stringify(serviceJson(service)), 0) >>> 0).toString(16),
    });
  });
  const serviceHealth = (service: DiscoveredService, allChecks: readonly ListedCheck[]): ServiceHealth => {
    const applicableChecks = allChecks.filter(
      ({ ServiceID }) => ServiceID === service.id || ServiceID === WHOLE_WORKER,
    );
    const Checks = applicableChecks.map((check) => ({ ...check, Definition: NO_DEFINITION }));
    return { AggregatedStatus: worstOf(Checks.map(statusOf)), Service: serviceJson(service), Checks };
  };
  // The route by id returns one service, and the route by name returns a list of all services with that name.
  for (const by of ["id", "name"] as const) {
    route(app, "GET", `/v1/agent/health/service/${by}/:wanted{.+}`, (c) => {
      const wanted = c.req.param("wanted");
      const allChecks = localChecks(health, self.node);
      const services = localServices(health).filter((service) => (by === "id" ? service.id : service.app) === wanted);
      if (services.length === 0) throw new ConsulError(404, `No service of this worker has the ${by} ${wanted}`);
      const found = services.map((service) => serviceHealth(service, allChecks));
      const worst = worstOf(found.map((it) => it.AggregatedStatus));
      return healthAnswer(c, worst, by === "id" ? found[0] : found);
    });
  }
}

/**
 * Rejects an unsupported parameter. Ignoring `filter` would return the wrong services, and ignoring `hash` would turn a
 * client's long poll into a busy loop.
 */
function refuse({ req }: Context, parameter: string, advice: string): void {
  if (req.queries(parameter)?.some((value) => value !== "") === true)
    throw new ConsulError(400, `the registrar does not take the parameter "${parameter}" at ${req.path}. ${advice}`);
}

function statusOf({ Type, Status }: ListedCheck): Status {
  return Type === "maintenance" ? Type : Status;
}

function worstOf(statuses: readonly Status[]): Status {
  return WORST_FIRST.find((it) => statuses.includes(it)) ?? "passing";
}

function healthAnswer(c: Context, worst: Status, value: unknown): Response {
  const status = HTTP_STATUS[worst];
  const isText = c.req.query("format") === "text" || c.req.header("accept")?.startsWith("text/plain") === true;
  if (isText) return new Response(worst, { status, headers: { "content-type": "text/plain", ...USUAL_HEADERS } });
  const { body, headers } = json(c, value);
  return new Response(body, { status, headers });
}
