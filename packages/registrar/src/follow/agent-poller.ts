/**
 * Reads the services and checks of a real Consul agent, for `patina register --from-consul`. It also remembers what the
 * responses reveal about the token and the agent's host, so that the registrar can warn if it may be missing services.
 */
import { z } from "zod";
import { listedCheck, listedService } from "./agent-state.ts";
import type { ConsulAccess } from "./blind-spots.ts";
import { type ConsulApi, isUsableInUrlPath, HEALTH_STATUSES } from "./consul-api.ts";
import type { ConsulSnapshot } from "./reloading.ts";

const servicesShape = z.record(z.string(), listedService);
const checksShape = z.record(z.string(), listedCheck);
const healthShape = z.object({ Checks: z.array(listedCheck).nullish() });

export class AgentPoller {
  access: ConsulAccess = { isFiltered: false, remoteIp: undefined, node: undefined };
  readonly #api: ConsulApi;

  constructor(api: ConsulApi) {
    this.#api = api;
  }

  async poll(): Promise<ConsulSnapshot> {
    const api = this.#api;
    const listed = await api.ask("/v1/agent/services");
    const services = new Map(Object.entries(api.parseReplyOrThrow(listed, servicesShape)));
    const checks = Object.values(await api.read("/v1/agent/checks", checksShape));
    // If the token may not read the node, that list silently omits the node's checks and maintenance mode. The health
    // of any one service includes them, so fetch them from there.
    for (const id of services.keys()) {
      if (!isUsableInUrlPath(id)) continue; // An id such as `http://a` cannot be written in a request path.
      const reply = await api.ask(`/v1/agent/health/service/id/${encodeURIComponent(id)}`);
      if (reply.status === 404) continue; // The service has just been deregistered.
      const healthChecks = api.parseReplyOrThrow(reply, healthShape, HEALTH_STATUSES).Checks ?? [];
      checks.push(
        ...healthChecks.filter((it) => it.ServiceID === "" && !checks.some(({ CheckID }) => CheckID === it.CheckID)),
      );
      break;
    }
    this.access = {
      isFiltered: listed.isFiltered,
      remoteIp: listed.remoteIp,
      node: checks[0]?.Node ?? this.access.node,
    };
    return { services: [...services.values()], checks };
  }
}
