/**
 * Converts Kubernetes EndpointSlices to the machines (app instances) that the registrar writes to Patina. Each pod of
 * each labelled Service becomes one machine. The Service's labels give its app, port and weight, and the pod's
 * readiness gives its state.
 */
import { appNameProblem } from "@patina/base";
import { readWeight, weightTags } from "@patina/consul-protocol";
import { z } from "zod";
import type { DiscoveredService, Listing } from "../listing.ts";

/** Operators put these labels on a Service, and Kubernetes copies them to its slices. */
export const APP_LABEL = "patina/app";
const PORT_LABEL = "patina/port";
/**
 * The label or annotation that sets a Service's weight. Kubernetes does not copy annotations to slices, so the
 * annotation is read from the Service itself.
 */
export const WEIGHT_KEY = "patina/weight";
const SERVICE_LABEL = "kubernetes.io/service-name";
/** If a Service has several ports and no `patina/port` label, these port names are tried in order. */
const USUAL_PORTS = ["http", "grpc"];

const text = z.string().nullish();
const flag = z.boolean().nullish();

const metadataSchema = z.object({ namespace: z.string(), name: z.string(), resourceVersion: z.string() });

export const serviceSchema = z.object({
  metadata: metadataSchema.extend({ annotations: z.object({ [WEIGHT_KEY]: text }).nullish() }),
});

export type Service = z.infer<typeof serviceSchema>;

export const sliceSchema = z.object({
  metadata: metadataSchema.extend({ labels: z.record(z.string(), z.string()).nullish() }),
  addressType: z.string(),
  ports: z.array(z.object({ name: text, port: z.int().nullish(), protocol: text })).nullish(),
  endpoints: z
    .array(
      z.object({
        addresses: z.array(z.string()),
        conditions: z.object({ ready: flag, serving: flag, terminating: flag }).nullish(),
        targetRef: z.object({ name: text }).nullish(),
        nodeName: text,
        zone: text,
      }),
    )
    .nullish(),
});

export type Slice = z.infer<typeof sliceSchema>;

/**
 * Returns one entry for each pod, and any problems with the Services' settings. A pod can appear in several slices:
 * once for each address family, and twice while it moves between slices or is replaced under the same name.
 */
export function listingOf(slices: Iterable<Slice>, services?: ReadonlyMap<string, Service>): Listing {
  const pods = new Map<string, DiscoveredService>();
  const problems = new Set<string>();
  for (const slice of slices) {
    const service = serviceOf(slice);
    const weightText =
      services?.get(service)?.metadata.annotations?.[WEIGHT_KEY] ?? slice.metadata.labels?.[WEIGHT_KEY];
    const { weight, warning } = readWeight(weightText);
    if (warning !== undefined) problems.add(`${WEIGHT_KEY} of the Service ${service} ${warning}`);
    const podsOrProblem = podsIn(slice, weightTags(weight));
    if (typeof podsOrProblem === "string") problems.add(podsOrProblem);
    else for (const pod of podsOrProblem) pods.set(pod.id, preferred(pods.get(pod.id) ?? pod, pod));
  }
  return { services: [...pods.values()], problems: [...problems] };
}

/** Returns the `namespace/name` of the Service that owns the slice. */
function serviceOf({ metadata: { namespace, name, labels } }: Slice): string {
  return `${namespace}/${labels?.[SERVICE_LABEL] ?? name}`;
}

/** Returns the slice's pods, or a text that explains why they cannot be registered. */
function podsIn(slice: Slice, tags: readonly string[]): DiscoveredService[] | string {
  const { labels } = slice.metadata;
  const service = serviceOf(slice);
  const app = labels?.[APP_LABEL] ?? "";
  const endpoints = slice.endpoints ?? [];
  const problem = appNameProblem(app);
  if (problem !== undefined) return `the Service ${service} is left out: correct its label ${APP_LABEL}: ${problem}`;
  if (endpoints.length === 0) return [];
  const ports = tcpPortsOf(slice);
  if (ports.length === 0)
    return `pods of the Service ${service} are left out: they have no TCP port. Add one, or remove the label ${APP_LABEL}`;
  const port = choosePort(ports, labels?.[PORT_LABEL])?.port;
  if (port === undefined)
    return `pods of the Service ${service} are left out: set its label ${PORT_LABEL} to the name of one of their TCP ports`;
  return endpoints.flatMap(({ addresses: [host], conditions, targetRef, nodeName: node, zone }) => {
    if (host === undefined) return [];
    // Prefer `serving`, because with `publishNotReadyAddresses`, even a failing pod is `ready`.
    const isServing = (conditions?.serving ?? conditions?.ready ?? true) && conditions?.terminating !== true;
    const meta = { ...(node ? { node } : {}), ...(zone ? { zone } : {}) };
    const id = `${service}/${targetRef?.name ?? host}`;
    // A terminating pod is stopped on purpose, so it does not count as failing.
    const isFailing = !isServing && conditions?.terminating !== true;
    return {
      id,
      app,
      host,
      port,
      state: isServing ? "started" : "stopped",
      isFailing,
      tags,
      meta,
      checks: [],
    } as const;
  });
}

interface Port {
  readonly name: string | null | undefined;
  readonly port: number;
}

/** Returns the slice's TCP ports. Other ports are useless, because proxies connect to a machine by TCP. */
function tcpPortsOf({ ports }: Slice): Port[] {
  return (ports ?? []).flatMap(({ name, port, protocol }) =>
    typeof port === "number" && (protocol ?? "TCP") === "TCP" ? { name, port } : [],
  );
}

/** Returns the port to register, if one can be chosen. `wanted` is the name or number in the label `patina/port`. */
function choosePort(ports: readonly Port[], wanted: string | undefined): Port | undefined {
  if (wanted !== undefined) return ports.find(({ name, port }) => name === wanted || String(port) === wanted);
  if (ports.length === 1) return ports[0];
  return USUAL_PORTS.flatMap((usual) => ports.find(({ name }) => name === usual) ?? [])[0];
}

/** Chooses between two entries for one pod. The result does not depend on the order of the slices. */
function preferred(a: DiscoveredService, b: DiscoveredService): DiscoveredService {
  // Each entry gets a sort key such as "0 1 false 10.0.0.7 80", and the lower key wins. The key prefers, in order:
  // 1. a serving pod to a stopped pod;
  // 2. a failing pod to a terminating pod;
  // 3. IPv4 to IPv6, whose addresses contain ":";
  // 4. the lower address and port, to break a tie.
  const rank = ({ state, isFailing, host, port }: DiscoveredService): string =>
    `${state === "started" ? 0 : 1} ${isFailing === true ? 0 : 1} ${host.includes(":")} ${host} ${port}`;
  return a === b || rank(a) <= rank(b) ? a : b;
}
