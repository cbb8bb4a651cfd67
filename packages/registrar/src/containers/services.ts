/**
 * Converts Docker containers to the services that the registrar registers. A container has a main service if
 * `patina.app`, `SERVICE_NAME` or Compose gives it a name. It has one more service for each port that is named by a
 * label such as `SERVICE_80_NAME`. Labels that are ambiguous or have no effect are reported as problems.
 */
import { messageOf } from "@patina/base";
import { type Check, readService } from "@patina/consul-protocol";
import type { DiscoveredService, Listing } from "../listing.js";
import { type Container, type ContainerSettings, shortId } from "./container.js";
import {
  isOn,
  type Labels,
  labelsOf,
  ownCheck,
  portsWith,
  registratorChecks,
  unknownLabels,
  valueFor,
  withPrefix,
} from "./labels.js";
import { reachableAddressOf, usablePorts } from "./addresses.js";

const COMPOSE_SERVICE = "com.docker.compose.service";
const COMPOSE_PROJECT = "com.docker.compose.project";
const TRAEFIK_PORT = /^traefik\.\w+\.services\..+\.loadbalancer\.server\.port$/i;

interface ContainerContext {
  readonly container: Container;
  readonly labels: Labels;
  readonly settings: ContainerSettings;
  /** Reports a problem. The text continues a sentence that starts with the container's id. */
  readonly say: (problem: string) => void;
}

interface NamedService {
  readonly id: string;
  readonly name: string;
  /** The port inside the container, not the published one. */
  readonly port: number | undefined;
  /** Whether this is the container's main service, rather than that of a named port. */
  readonly isMain: boolean;
}

/** A container with an invalid label is left out. Problems are reported only for running containers. */
export function servicesOf(containers: readonly Container[], settings: ContainerSettings): Listing {
  const services: DiscoveredService[] = [];
  const problems: string[] = [];
  const wanted = containers.filter((it) => !isLeftOut(labelsOf(it)));
  for (const container of wanted) {
    const say = (problem: string): void => {
      if (container.State.Status === "running") problems.push(`container ${shortId(container)} ${problem}`);
    };
    const context = { container, labels: labelsOf(container), settings, say };
    try {
      services.push(...namesIn(context).map((named, at) => serviceOf(named, context, at === 0)));
    } catch (thrown) {
      say(`is left out: ${messageOf(thrown)}`);
    }
  }
  return { services, problems: [...problems, ...(settings.composeNames === undefined ? sharedNames(wanted) : [])] };
}

/**
 * Skips ignored containers, and the one-off containers of `compose run`, which have a service's labels but do not serve
 * it.
 */
function isLeftOut(labels: Labels): boolean {
  return isOn(labels["patina.ignore"] ?? labels["SERVICE_IGNORE"]) || labels["com.docker.compose.oneoff"] === "True";
}

/** Returns the names and ports of a container's services, with the main service first, and reports unused labels. */
function namesIn(context: ContainerContext): NamedService[] {
  const { container, labels, settings, say } = context;
  const id = shortId(container);
  const ignoredPorts = portsWith(labels, "IGNORE");
  const namedPorts = portsWith(labels, "NAME").filter((port) => !ignoredPorts.includes(port));
  const services = namedPorts.map((port): NamedService => ({
    id: `${id}-${port}`,
    name: valueFor(labels, port, "NAME") ?? "",
    port,
    isMain: false,
  }));
  const project = settings.composeNames === "project" ? labels[COMPOSE_PROJECT] : undefined;
  const composeName = labels[COMPOSE_SERVICE] && [project, labels[COMPOSE_SERVICE]].filter(Boolean).join("-");
  const name = labels["patina.app"] ?? labels["SERVICE_NAME"] ?? composeName;
  const main = name === undefined ? undefined : mainPort(context, name, namedPorts, ignoredPorts);
  if (name !== undefined && main !== undefined) {
    // If a named port duplicates the main service, keep only the main service, which reads that port's labels too.
    const repeated = services.findIndex((it) => it.name === name && it.port === main.port);
    if (repeated !== -1) services.splice(repeated, 1);
    services.unshift({ id, name, port: main.port, isMain: true });
  }

  const unknown = unknownLabels(container);
  if (unknown.length > 0) say(`has settings that Patina ignores: ${unknown.join(", ")}`);
  const namelessPorts = portsWith(labels, "\\w+").filter(
    (port) => !ignoredPorts.includes(port) && !services.some((it) => it.port === port),
  );
  for (const port of namelessPorts)
    say(`has settings for port ${port}, which has no service name: add SERVICE_${port}_NAME`);
  // `patina.port` and `patina.check` need a main service. The other labels also apply to named ports, so they are
  // unused only if the container has no service at all.
  const unusedLabels = Object.keys(labels).filter(
    (key) =>
      /^patina\.(port|check)$/.test(key) ||
      (services.length === 0 && /^(patina\.(?!ignore)|SERVICE_(TAGS|CHECK_))/.test(key)),
  );
  if (name === undefined && unusedLabels.length > 0) say(`names no app for ${unusedLabels.join(", ")}: add patina.app`);
  return services;
}

/**
 * Chooses the main service's port: `patina.port`, or else the lowest port without a name of its own. Returns undefined
 * if all ports are ignored.
 */
function mainPort(
  { container, labels, settings, say }: ContainerContext,
  name: string,
  namedPorts: readonly number[],
  ignoredPorts: readonly number[],
): { readonly port: number | undefined } | undefined {
  const wanted = labels["patina.port"];
  if (wanted !== undefined && !/^\d+$/.test(wanted)) throw new Error(`patina.port=${wanted} is not a port`);
  if (wanted !== undefined) return { port: Number(wanted) };
  const freePorts = usablePorts(container, settings, [...namedPorts, ...ignoredPorts]);
  if (freePorts.length > 1)
    say(`of ${name} has the ports ${freePorts.join(", ")}, and the first is used: choose with patina.port`);
  // If every port has a name of its own, the main service shares the lowest one.
  const port = freePorts[0] ?? usablePorts(container, settings, ignoredPorts)[0];
  // A container without any usable port still gets a main service, which then has no port.
  return port === undefined && usablePorts(container, settings, []).length > 0 ? undefined : { port };
}

/** Only the first service of a container gets its labels for Traefik, which refuses a router that two services define. */
function serviceOf(
  { id, name, port, isMain }: NamedService,
  context: ContainerContext,
  isFirst: boolean,
): DiscoveredService {
  const { container, labels, settings } = context;
  const say = (problem: string): void => context.say(`of ${name} ${problem}`);
  const { place, problem } = reachableAddressOf(container, port, settings);
  if (problem !== undefined) say(problem);
  if (place?.port === 0) say("has no port: name it with patina.port");
  const tagList = labels[`SERVICE_${port}_TAGS`] ?? labels["patina.tags"] ?? labels["SERVICE_TAGS"] ?? "";
  const tags = [
    ...tagList
      .split(",")
      .map((tag) => tag.trim())
      .filter((tag) => tag !== ""),
    ...(isFirst ? traefikTags(context) : []),
  ];
  const meta = Object.fromEntries(
    withPrefix(labels, "patina.meta.").map(([label, value]) => [label.slice("patina.meta.".length), value]),
  );
  const check = place && isMain ? ownCheck(labels["patina.check"]) : undefined;
  const weight = labels["patina.weight"];
  const { service, unfollowed } = readService({ id, name, tags, weight, meta, ...place, check }, "patina");
  for (const text of unfollowed) say(`has a setting without effect: ${text}`);
  // Registrator's checks are parsed separately, because they get Consul's defaults, and an invalid one must not remove
  // the service. The suffix keeps their ids apart from the id of the check in `patina.check`.
  let extraChecks: readonly Check[] = [];
  try {
    const address = { host: service.host || settings.host, port: service.port };
    const checks = place === undefined ? [] : registratorChecks(labels, port, address);
    extraChecks = readService({ id, name, checks }, "consul-file").service.checks.map((it) => ({
      ...it,
      id: `${it.id}:${it.kind}`,
    }));
  } catch (thrown) {
    say(`is not checked by SERVICE_CHECK_*: ${messageOf(thrown)}`);
  }
  return {
    ...service,
    checks: [...service.checks, ...extraChecks],
    ...stateOf(container),
    isUnreachable: place === undefined,
  };
}

/**
 * Converts Traefik's labels to tags. A container port in a label is replaced by the published port, because Traefik
 * combines it with the registered host.
 */
function traefikTags({ container, labels, settings, say }: ContainerContext): string[] {
  const published = Object.values(container.NetworkSettings?.Ports ?? {}).flatMap((it) => it ?? []);
  return withPrefix(labels, "traefik.")
    .map(([label, value]) => {
      if (!TRAEFIK_PORT.test(label)) return `${label}=${value}`;
      const port = reachableAddressOf(container, Number(value), settings).place?.port;
      // A label that already names a published port needs no translation, and no warning.
      if (port === undefined && !published.some(({ HostPort }) => HostPort === value))
        say(`has ${label}=${value}, and no other host reaches that port`);
      return `${label}=${port || value}`;
    })
    .sort();
}

function stateOf({ State: { Status, Health } }: Container): Pick<DiscoveredService, "state" | "failure"> {
  if (Status !== "running") return { state: Status === "created" ? "created" : "stopped" };
  if (Health?.Status === "unhealthy") return { state: "stopped", failure: Health.Log?.at(-1)?.Output ?? "" };
  return { state: Health?.Status === "starting" ? "created" : "started" };
}

/**
 * Warns if Compose projects share a service name. Two projects that each have a `db` would become one app, which is
 * rarely intended.
 */
function sharedNames(containers: readonly Container[]): string[] {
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
