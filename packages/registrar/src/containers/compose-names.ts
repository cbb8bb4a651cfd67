/**
 * Derives an app's name from Docker Compose's labels, for containers that have neither `patina.app` nor `SERVICE_NAME`.
 * The service `db` of the project `shop` becomes `db`, or `shop-db` with `--compose-names project`.
 */
import type { Container, ContainerSettings } from "./container.js";
import { type Labels, labelsOf } from "./labels.js";

const COMPOSE_SERVICE = "com.docker.compose.service";
const COMPOSE_PROJECT = "com.docker.compose.project";

export function composeName(labels: Labels, { composeNames }: ContainerSettings): string | undefined {
  const service = labels[COMPOSE_SERVICE];
  const project = composeNames === "project" ? labels[COMPOSE_PROJECT] : undefined;
  return project && service ? `${project}-${service}` : service;
}

/**
 * Warns if Compose projects share a service name. Two projects that each have a `db` would become one app, which is
 * rarely intended.
 */
export function sharedNameWarnings(containers: readonly Container[]): string[] {
  const projects = new Map<string, Set<string>>();
  for (const labels of containers.filter(({ State }) => State.Status === "running").map(labelsOf)) {
    const { [COMPOSE_SERVICE]: name, [COMPOSE_PROJECT]: project } = labels;
    if (name === undefined || project === undefined || (labels["patina.app"] ?? labels["SERVICE_NAME"]) !== undefined)
      continue;
    projects.set(name, (projects.get(name) ?? new Set<string>()).add(project));
  }
  return [...projects]
    .filter(([, { size }]) => size > 1)
    .map(
      ([name, projectNames]) =>
        `the Compose projects ${[...projectNames].sort().join(", ")} share the app ${name}: set patina.app, or choose with --compose-names`,
    );
}
