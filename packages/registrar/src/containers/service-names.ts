/**
 * Decides which services one container offers, and gives each an id, a name and a port. For example, the container
 * `abc` with the ports 80 and 9100, and the labels `patina.app=web` and `SERVICE_9100_NAME=metrics`, has:
 *
 * - its main service `web` on port 80, with the id `abc`;
 * - the service `metrics` for the named port 9100, with the id `abc-9100`.
 *
 * `SERVICE_<port>_IGNORE` leaves a port out. Labels that have no effect are reported as problems.
 */
import { usablePorts } from "./addresses.ts";
import { composeName } from "./compose-names.ts";
import { type ContainerSettings, type JudgedContainer, shortId } from "./container.ts";
import { type Labels, portsWith, unknownLabels, valueFor } from "./labels.ts";

/** These labels apply only to the main service. */
const MAIN_SERVICE_LABEL = /^patina\.(port|check)$/;
/** These labels have no effect on a container that has no service at all. */
const ANY_SERVICE_LABEL = /^(patina\.(?!ignore)|SERVICE_(TAGS|CHECK_))/;

export interface ContainerContext {
  readonly container: JudgedContainer;
  readonly labels: Labels;
  readonly settings: ContainerSettings;
  /** Reports a problem. The text continues a sentence that starts with the container's id. */
  readonly say: (problem: string) => void;
}

export interface NamedService {
  readonly id: string;
  readonly name: string;
  /** The port inside the container, not the published one. */
  readonly port: number | undefined;
  /** Whether this is the container's main service, rather than that of a named port. */
  readonly isMain: boolean;
}

/** Returns the names and ports of a container's services, with the main service first, and reports unused labels. */
export function nameServices(context: ContainerContext): NamedService[] {
  const { container, labels, settings } = context;
  const id = shortId(container);
  const ignoredPorts = portsWith(labels, "IGNORE");
  const namedPorts = portsWith(labels, "NAME").filter((port) => !ignoredPorts.includes(port));
  const services = namedPorts.map((port): NamedService => ({
    id: `${id}-${port}`,
    name: valueFor(labels, port, "NAME") ?? "",
    port,
    isMain: false,
  }));
  const mainName = labels["patina.app"] ?? labels["SERVICE_NAME"] ?? composeName(labels, settings);
  if (mainName !== undefined) {
    const port = chooseMainPort(context, mainName, namedPorts, ignoredPorts);
    if (port !== "all-ignored") addMainService(services, { id, name: mainName, port, isMain: true });
  }
  reportIneffectiveSettings(context, services, ignoredPorts);
  if (mainName === undefined) reportLabelsWithoutApp(context, services);
  return services;
}

/**
 * Chooses the main service's port: `patina.port`, or else preferably the lowest port without a name of its own.
 * Returns undefined for a service without a port. Returns `all-ignored` if labels exclude every usable port, in which
 * case the container gets no main service.
 */
function chooseMainPort(
  { container, labels, settings, say }: ContainerContext,
  name: string,
  namedPorts: readonly number[],
  ignoredPorts: readonly number[],
): number | undefined | "all-ignored" {
  const wanted = labels["patina.port"];
  if (wanted !== undefined && !/^\d+$/.test(wanted)) throw new Error(`patina.port=${wanted} is not a port`);
  if (wanted !== undefined) return Number(wanted);
  const freePorts = usablePorts(container, settings, [...namedPorts, ...ignoredPorts]);
  if (freePorts.length > 1)
    say(`of ${name} has the ports ${freePorts.join(", ")}, and the first is used: choose with patina.port`);
  // If every port has a name of its own, the main service shares the lowest one.
  const port = freePorts[0] ?? usablePorts(container, settings, ignoredPorts)[0];
  if (port !== undefined) return port;
  // A container without any usable port still gets a main service, which then has no port.
  return usablePorts(container, settings, []).length > 0 ? "all-ignored" : undefined;
}

/** If a named port duplicates the main service, only the main service is kept, which reads that port's labels too. */
function addMainService(services: NamedService[], main: NamedService): void {
  const duplicateAt = services.findIndex((it) => it.name === main.name && it.port === main.port);
  if (duplicateAt !== -1) services.splice(duplicateAt, 1);
  services.unshift(main);
}

function reportIneffectiveSettings(
  { container, labels, say }: ContainerContext,
  services: readonly NamedService[],
  ignoredPorts: readonly number[],
): void {
  const unknown = unknownLabels(container);
  if (unknown.length > 0) say(`has settings that Patina ignores: ${unknown.join(", ")}`);
  const namelessPorts = portsWith(labels, "\\w+").filter(
    (port) => !ignoredPorts.includes(port) && !services.some((it) => it.port === port),
  );
  for (const port of namelessPorts)
    say(`has settings for port ${port}, which has no service name: add SERVICE_${port}_NAME`);
}

function reportLabelsWithoutApp({ labels, say }: ContainerContext, services: readonly NamedService[]): void {
  const hasNoService = services.length === 0;
  const unusedLabels = Object.keys(labels).filter(
    (key) => MAIN_SERVICE_LABEL.test(key) || (hasNoService && ANY_SERVICE_LABEL.test(key)),
  );
  if (unusedLabels.length > 0) say(`names no app for ${unusedLabels.join(", ")}: add patina.app`);
}
