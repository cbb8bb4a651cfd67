/**
 * Converts Docker containers to the services that the registrar registers. A container has a main service if
 * `patina.app`, `SERVICE_NAME` or Compose gives it a name. It has one more service for each port that is named by a
 * label such as `SERVICE_80_NAME`. Labels that are ambiguous or have no effect are reported as problems.
 */
import { messageOf } from "@patina/base";
import { type Check, readService } from "@patina/consul-protocol";
import type { DiscoveredService, Listing } from "../listing.ts";
import {
  type Container,
  type ContainerSettings,
  type JudgedContainer,
  nameOf,
  shortId,
  UNIT_LABEL,
} from "./container.ts";
import { isOn, type Labels, labelsOf, parseCheckLabel, registratorChecks, withPrefix } from "./labels.ts";
import { type AddressResult, isDirect, reachableAddressOf, withSharedNetwork } from "./addresses.ts";
import { composeMeta, isComposeTask, isStartedByCompose, isUnlabelled } from "./compose-names.ts";
import { type ContainerContext, type NamedService, nameServices } from "./service-names.ts";

const TRAEFIK_PORT = /^traefik\.\w+\.services\..+\.loadbalancer\.server\.port$/i;

/**
 * A container with an invalid label is left out, except that an invalid `SERVICE_CHECK_*` only disables those checks.
 * Problems are reported only for running containers.
 */
export function servicesOf(containers: readonly JudgedContainer[], settings: ContainerSettings): Listing {
  const services: DiscoveredService[] = [];
  const problems: string[] = [];
  const servers = containers.filter(
    (it) => it.State.Status === "running" && (isDirect(it, settings) || publishedPorts(it).length > 0),
  );
  const servedApps = new Set(servers.flatMap((it) => appsWithPort(it, containers, settings)));
  for (const container of containers.map((it) => withSharedNetwork(it, containers))) {
    const say = (problem: string): void => {
      if (container.State.Status === "running") problems.push(`container ${shortId(container)} ${problem}`);
    };
    const context = { container, labels: labelsOf(container), settings, say };
    if (isIgnored(context)) continue;
    try {
      const built = nameServices(context).map((named, at) =>
        buildService(named, context, { isFirst: at === 0, isAppServed: servedApps.has(named.name) }),
      );
      services.push(...built);
    } catch (thrown) {
      say(`is left out: ${messageOf(thrown)}`);
    }
  }
  return { services, problems };
}

/**
 * The apps that a container would serve at a port, which tells a server from a job. If only its labels are known, it has
 * a port if they name or check one.
 */
export function appsWithPort(container: Container, all: readonly Container[], settings: ContainerSettings): string[] {
  const shared = withSharedNetwork(container, all);
  const context = { container: shared, labels: labelsOf(container), settings, say: (): void => undefined };
  const hasPort = ({ port }: NamedService): boolean => {
    if (container.HostConfig === undefined) return (port ?? context.labels["patina.check"]) !== undefined;
    if (port === undefined) return false;
    return settings.isInternal || reachableAddressOf(shared, port, settings).place !== undefined;
  };
  try {
    return isIgnored(context) ? [] : nameServices(context).flatMap((it) => (hasPort(it) ? [it.name] : []));
  } catch {
    return []; // A container with an invalid label is left out.
  }
}

function isIgnored({ labels, say }: ContainerContext): boolean {
  const value = labels["patina.ignore"] ?? "";
  if (isOn(value) && !/^(true|yes|on|1)$/i.test(value))
    say(`is left out by patina.ignore=${value}: write true or false`);
  return isOn(labels["patina.ignore"] ?? labels["SERVICE_IGNORE"]) || isComposeTask(labels);
}

/** Gives a named service its address, tags, metadata, checks and state. Throws if a label is invalid. */
function buildService(
  { id, name, port, isMain }: NamedService,
  context: ContainerContext,
  { isFirst, isAppServed }: { readonly isFirst: boolean; readonly isAppServed: boolean },
): DiscoveredService {
  const { container, labels, settings } = context;
  const say = (problem: string): void => context.say(`of ${name} ${problem}`);
  // `place` is the address and port to register, or undefined if no other host can connect.
  const found = reachableAddressOf(container, port, settings);
  const isAddressLost = hasLostAddress(found, context);
  const place = isAddressLost ? undefined : found.place;
  // A container that publishes nothing is a job, such as a migration, for as long as another one serves its app here.
  const isJob = isAppServed && place === undefined && !settings.isInternal && publishedPorts(container).length === 0;
  if (!isJob) reportAddress(found, labels, say);

  const tags = tagsFromLabels(labels, port);
  // Only a container's first service gets its labels for Traefik, which refuses a router that two services define.
  if (isFirst) tags.push(...traefikTags(context));
  // A service without an address gets no traffic, so it cannot mix with another project's service.
  const meta = { ...metaFromLabels(labels), ...(place && isMain ? composeMeta(labels, settings) : {}) };
  const check = place && isMain ? parseCheckLabel(labels["patina.check"]) : undefined;
  const weight = labels["patina.weight"];
  const { service, unfollowed: ignored } = readService({ id, name, tags, weight, meta, ...place, check }, "patina");
  for (const text of ignored) say(`has a setting without effect: ${text}`);

  // The labels `SERVICE_CHECK_*` come from Registrator, a tool for Consul. They are parsed separately, because they get
  // Consul's defaults, and an invalid one must not remove the service. The suffix keeps their ids apart from the id of
  // the check in `patina.check`.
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
    failedStarts: container.failedStarts,
    container: { name: nameOf(container), image: container.Config.Image ?? "", unit: labels[UNIT_LABEL] },
    isUnreachable: place === undefined && !isAddressLost,
    run: container.State.StartedAt,
    isPublished: !isDirect(container, settings),
  };
}

/**
 * Whether the container crashed before the registrar saw the address that the engine chose for it. Its row then gets
 * the worker's address, because a machine without an address is not counted as failing.
 */
function hasLostAddress({ place }: AddressResult, { container, settings }: ContainerContext): boolean {
  if (container.crash === undefined || container.State.Status === "running") return false;
  return place === undefined ? settings.isInternal || container.HostConfig === undefined : place.port === 0;
}

function reportAddress({ place, problem }: AddressResult, labels: Labels, say: ContainerContext["say"]): void {
  const isUnasked = isUnlabelled(labels);
  // Most Compose projects have internal services, such as a database, that no other host is meant to reach.
  const isInternal = isUnasked && !place?.port;
  if (problem !== undefined && !isInternal) say(problem);
  if (place?.port === 0 && !isInternal) say("has no port: name it with patina.port");
  if (isUnasked && place !== undefined && !isStartedByCompose(labels))
    say("was not started by Compose, but is named by its image's Compose labels: set patina.app or patina.ignore");
}

function publishedPorts({ NetworkSettings }: Container): { readonly HostPort: string }[] {
  return Object.values(NetworkSettings?.Ports ?? {}).flatMap((it) => it ?? []);
}

function tagsFromLabels(labels: Labels, port: number | undefined): string[] {
  const tagList = labels[`SERVICE_${port}_TAGS`] ?? labels["patina.tags"] ?? labels["SERVICE_TAGS"] ?? "";
  // As in Registrator, `\,` is a comma inside a tag.
  const tags = tagList.split(/(?<!\\),/).map((tag) => tag.replaceAll("\\,", ",").trim());
  return tags.filter((tag) => tag !== "");
}

/** The label `patina.meta.team=shop` gives `{ team: "shop" }`. */
function metaFromLabels(labels: Labels): Record<string, string> {
  const prefix = "patina.meta.";
  return Object.fromEntries(withPrefix(labels, prefix).map(([label, value]) => [label.slice(prefix.length), value]));
}

/**
 * Converts Traefik's labels to tags. A container port in a label is replaced by the published port, because Traefik
 * combines it with the registered host.
 */
function traefikTags({ container, labels, settings, say }: ContainerContext): string[] {
  const published = publishedPorts(container);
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

function stateOf(container: JudgedContainer): Pick<DiscoveredService, "state" | "failure" | "stateCause"> {
  const { State, crash, ending } = container;
  const { Status, Health } = State;
  if (crash !== undefined) return { state: "stopped", failure: crash };
  if (Status === "created") return { state: "created", stateCause: ending ?? "the container has not been started" };
  if (Status !== "running") return { state: "stopped", stateCause: ending ?? `the container is ${Status}` };
  if (Health?.Status === "unhealthy")
    return { state: "stopped", failure: { cause: "HEALTHCHECK fails", output: Health.Log?.at(-1)?.Output ?? "" } };
  if (Health?.Status === "starting") return { state: "created", stateCause: "HEALTHCHECK has not passed yet" };
  return { state: "started" };
}
