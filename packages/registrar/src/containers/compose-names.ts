/**
 * Derives an app's name from Docker Compose's labels, for containers that have neither `patina.app` nor `SERVICE_NAME`.
 * The service `db` of the project `shop` becomes `db`, or `shop-db` with `--compose-names project`.
 */
import type { PatinaClient } from "@patina/api/client";
import { messageOf } from "@patina/base";
import { COMPOSE_SERVICE_KEY, type MachineRow, metaOf } from "@patina/endpoints";
import type { DiscoveredService } from "../listing.ts";
import type { ContainerSettings } from "./container.ts";
import { JOB_LABEL, type Labels } from "./labels.ts";

const COMPOSE_SERVICE = "com.docker.compose.service";
const COMPOSE_PROJECT = "com.docker.compose.project";
/** The key in a row's `meta` from which the registrars of other hosts learn the project. */
const PROJECT_KEY = "patina_compose_project";

export function composeName(labels: Labels, { composeNames }: ContainerSettings): string | undefined {
  const service = labels[COMPOSE_SERVICE];
  const project = composeNames === "project" ? labels[COMPOSE_PROJECT] : undefined;
  return project && service ? `${project}-${service}` : service;
}

/** Whether only Compose's labels make the container a service, so that the user may not care about its registration. */
export function isUnlabelled(labels: Labels): boolean {
  return !Object.keys(labels).some((key) => /^(patina\.|SERVICE_(\d+_|NAME$|TAGS$|CHECK_))/.test(key));
}

/** Compose also writes its service label into the images that it builds, but sets these labels only on containers. */
export function isStartedByCompose(labels: Labels): boolean {
  return ["config-hash", "container-number", "oneoff"].some((key) => `com.docker.compose.${key}` in labels);
}

/**
 * Whether the container does a task of Compose, and has a service's labels without serving it. Compose gives a job the
 * same labels as a replica, so only the engine's label tells them apart.
 */
export function isComposeTask(labels: Labels): boolean {
  return labels["com.docker.compose.oneoff"] === "True" || "com.docker.compose.hook" in labels || JOB_LABEL in labels;
}

/**
 * The metadata that records where a main service's name comes from, unless the user has confirmed that it may be shared.
 * Even a prefixed name can clash, as the service `db` of `shop-eu` does with the service `eu-db` of `shop`.
 */
export function composeMeta(labels: Labels, { composeNames }: ContainerSettings): Record<string, string> {
  const [project, service] = [labels[COMPOSE_PROJECT], labels[COMPOSE_SERVICE]];
  const isConfirmed = composeNames === "service" || (labels["patina.app"] ?? labels["SERVICE_NAME"]) !== undefined;
  if (isConfirmed || !project || !service) return {};
  return { [PROJECT_KEY]: project, ...(composeNames === "project" && { [COMPOSE_SERVICE_KEY]: service }) };
}

/** Reads the started rows of these apps on the region's other workers. */
export type ReadOtherRows = (apps: readonly string[]) => Promise<readonly MachineRow[]>;

/**
 * Warns if one of this host's Compose services shares its name with another project in the region. Two projects that
 * each have a `db` become one app, which is rarely intended.
 */
export async function sharedNameWarnings(
  services: readonly DiscoveredService[],
  readOthers: ReadOtherRows,
): Promise<string[]> {
  const projects = new Map<string, Set<string>>();
  const add = (app: string, project: string | undefined): void => {
    if (project !== undefined) projects.set(app, (projects.get(app) ?? new Set<string>()).add(project));
  };
  for (const { app, meta, state } of services) if (state === "started") add(app, meta[PROJECT_KEY]);
  if (projects.size === 0) return [];
  const warnings: string[] = [];
  try {
    for (const row of await readOthers([...projects.keys()])) add(String(row["app"]), metaOf(row)[PROJECT_KEY]);
  } catch (thrown) {
    warnings.push(`cannot compare Compose projects with those of other hosts: ${messageOf(thrown)}`);
  }
  for (const [app, names] of projects) {
    if (names.size === 1) continue;
    warnings.push(
      `the Compose projects ${[...names].sort().join(", ")} share the app ${app}: set patina.app, or choose with --compose-names`,
    );
  }
  return warnings;
}

export async function readOtherRows(
  client: PatinaClient,
  worker: string,
  apps: readonly string[],
): Promise<MachineRow[]> {
  const { columns } = await client.query("SELECT * FROM machines LIMIT 0");
  if (!columns.includes("meta")) return []; // The first release's schema has no place for the project.
  const sql = `SELECT DISTINCT app, meta FROM machines
    WHERE app IN (${apps.map(() => "?").join()}) AND state = 'started' AND worker <> ? AND instr(meta, ?) > 0`;
  const { rows } = await client.query([sql, [...apps, worker, PROJECT_KEY]]);
  return rows.map(([app, meta]) => ({ app, meta }));
}
