/**
 * Lists this worker's services and health checks in the form that a local Consul agent uses, for the registrar's
 * `/v1/agent/` routes. As in Consul, maintenance mode appears as an extra critical check. Containers are not included.
 */
import { checkOf } from "@patina/consul-protocol";
import { gistOfOutput } from "@patina/endpoints";
import type { HealthChecks } from "../checks/health.ts";
import { type DiscoveredService, WHOLE_WORKER } from "../listing.ts";

/** Replaces a check's output, because this listener asks for no credential. */
const HIDDEN_OUTPUT = "(output hidden)";

export type ListedCheck = ReturnType<typeof checkOf>;

/** Returns the services that were registered through the API and, as in Consul, those from files. */
export function localServices(health: HealthChecks): DiscoveredService[] {
  return [...health.services("file"), ...health.services("consul")];
}

export function localChecks(health: HealthChecks, node: string): ListedCheck[] {
  const services = new Map(localServices(health).map((it) => [it.id, it]));
  const checks = health
    .checks()
    .filter(({ source }) => source !== "docker")
    .map(({ serviceId, running: { check, result } }) => {
      const listed = checkOf(node, check.id, result.status, services.get(serviceId));
      // A check of the node itself has `WHOLE_WORKER` in place of a service id.
      const Name = check.name || (serviceId === WHOLE_WORKER ? check.id : listed.Name);
      const Output = result.output && (gistOfOutput(result.output) ?? HIDDEN_OUTPUT);
      return { ...listed, Name, Notes: check.notes, Output, Type: check.kind };
    });
  const maintenanceChecks = [WHOLE_WORKER, ...services.keys()].flatMap((id) => {
    // This is the reason for maintenance mode, or undefined if the mode is off.
    const Notes = health.maintenanceReasonOf(id);
    const [checkId, noun] =
      id === WHOLE_WORKER ? ["_node_maintenance", "Node"] : [`_service_maintenance:${id}`, "Service"];
    const listed = checkOf(node, checkId, "critical", services.get(id));
    return Notes === undefined ? [] : [{ ...listed, Name: `${noun} Maintenance Mode`, Notes, Type: "maintenance" }];
  });
  return [...checks, ...maintenanceChecks];
}
