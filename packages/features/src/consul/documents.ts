/**
 * Converts Patina's machines into the JSON documents of Consul's catalog and health API. An app becomes a service, a
 * worker a node, and a region a datacenter. Some Consul clients crash on a missing field, so the documents also include
 * fields that mean nothing in Patina.
 */
import { hash32 } from "@patina/base";
import {
  checkOf,
  INDEXES,
  nodeId,
  consulServiceFields,
  type Service,
  taggedAddressesFor,
} from "@patina/consul-protocol";
import {
  formatAddress,
  isIpv4,
  isIpv6,
  type ListedMachine,
  metaOf,
  REASON_TEXTS,
  tagsOf,
  weightOf,
  withoutOutput,
} from "@patina/endpoints";

/**
 * A machine of an app. The inherited field `reason` says why the machine is out of service, and `isUsed` says whether
 * it gets traffic. A machine can get traffic despite a `reason`: if an app has no healthy machines, Patina "fails open"
 * to the machines whose worker or registrar (health checker) is unreachable.
 */
export interface Instance extends ListedMachine {
  readonly app: string;
  /** The address of the machine's worker, if it is known and differs from the machine's address. */
  readonly nodeHost?: string | undefined;
}

/** The fields needed to describe a Consul node, which may have no machines. */
export type NodeFacts = Pick<Instance, "region" | "worker" | "host" | "nodeHost" | "reason">;

export function nodeName({ worker, host }: NodeFacts): string {
  return worker ?? host;
}

export function nodeOf(instance: NodeFacts) {
  const { region, nodeHost: host = instance.host } = instance;
  const name = nodeName(instance);
  // Clients expect entries such as `lan_ipv4`, which need an IP address. If the worker has only a host name, use the
  // machine's address. For an IPv4 address, `taggedAddressesFor(ip, ip)` gives `{ lan_ipv4: ip, wan_ipv4: ip }`.
  const ip = isIpv4(host) || isIpv6(host) ? host : instance.host;
  const TaggedAddresses = { lan: host, wan: host, ...taggedAddressesFor(ip, ip) };
  return {
    ID: nodeId(region, name),
    Node: name,
    Address: host,
    Datacenter: region,
    TaggedAddresses,
    Meta: { region },
    ...INDEXES, // `CreateIndex` and `ModifyIndex`.
  };
}

export function registrationOf(instance: Instance): Omit<Service, "checks"> {
  const { app, row, region, host, port } = instance;
  return { id: serviceId(instance), app, tags: tagsOf(row), meta: { region, ...metaOf(row) }, host, port };
}

export function serviceOf(instance: Instance) {
  return {
    ...consulServiceFields(registrationOf(instance), weightOf(instance.row)),
    Proxy: { Mode: "", MeshGateway: {}, Expose: {} },
    Connect: {},
    PeerName: "",
    ...INDEXES,
  };
}

/** Builds an element of `/v1/catalog/service/:name`. The service's fields get a prefix, as in `ServicePort`. */
export function catalogEntryOf(instance: Instance): object {
  const { Meta: NodeMeta, ...node } = nodeOf(instance);
  const {
    Service: Name,
    PeerName: _peer,
    CreateIndex: _created,
    ModifyIndex: _modified,
    ...service
  } = serviceOf(instance);
  const fields = Object.entries({ Kind: "", Name, SocketPath: "", ...service });
  return { ...node, NodeMeta, ...Object.fromEntries(fields.map(([name, value]) => [`Service${name}`, value])) };
}

/**
 * An element of `/v1/health/service/:name`. If Patina fails open to a machine on an unreachable worker, the node's
 * check is `warning` instead of `critical`, so that proxies still use the machine.
 */
export function healthEntryOf(instance: Instance): object {
  const nodeCheck = nodeCheckOf(instance);
  const serviceCheck = serviceCheckOf(instance);
  const Checks =
    instance.isUsed && instance.reason === "worker-down"
      ? [{ ...nodeCheck, Status: "warning", Output: "All workers of this app are down" }, serviceCheck]
      : [nodeCheck, serviceCheck];
  return { Node: nodeOf(instance), Service: serviceOf(instance), Checks };
}

/** Whether a reason fails only the service's check. The node's check passes, as its other apps may get traffic. */
function affectsOnlyService(
  reason: Instance["reason"],
): reason is "registrar-down" | "region-lost" | "former-host" | "unconfirmed" {
  return (
    reason === "registrar-down" || reason === "region-lost" || reason === "former-host" || reason === "unconfirmed"
  );
}

/** Builds the node's `serfHealth` check, which says whether the worker is in service. */
export function nodeCheckOf(instance: NodeFacts) {
  const { reason } = instance;
  const isNodeHealthy = reason === undefined || affectsOnlyService(reason);
  if (isNodeHealthy) return serfCheck(instance, "passing", "Agent alive and reachable");
  if (reason === "worker-down") return serfCheck(instance, "critical", "Agent not live or unreachable");
  return serfCheck(instance, "critical", `Out: ${REASON_TEXTS[reason]}`);
}

function serfCheck(node: NodeFacts, status: "passing" | "critical", Output: string) {
  return { ...checkOf(nodeName(node), "serfHealth", status), Name: "Serf Health Status", Output };
}

/** Builds the service's check, which reports the health of the machine itself. */
export function serviceCheckOf(instance: Instance) {
  const { reason, check: checkMessage } = instance;
  const service = { id: serviceId(instance), app: instance.app, tags: tagsOf(instance.row) };
  const check = checkOf(nodeName(instance), `service:${service.id}`, serviceStatus(instance), service);
  const why = checkMessage ?? (affectsOnlyService(reason) ? REASON_TEXTS[reason] : undefined);
  const Output = outputOf(instance) + (why === undefined ? "" : `: ${why}`);
  return { ...check, Output };
}

function serviceStatus({ isStarted, isUsed, reason }: Instance): "passing" | "warning" | "critical" {
  // If Patina fails open to the machine, its check is only a warning, so that proxies still use it.
  if (affectsOnlyService(reason)) return isUsed ? "warning" : "critical";
  return isStarted ? "passing" : "critical";
}

/**
 * Builds a check's output, which contains the machine's address, its region and a hash of its metadata. Traefik and
 * Fabio watch only the checks, and reload the instances only when a check's text changes. A higher index is not enough.
 * No other field of a check has these details, so without this output, those proxies would miss a changed address.
 */
function outputOf({ host, port, region, row }: Instance): string {
  const meta = (hash32(JSON.stringify(metaOf(row))) >>> 0).toString(16);
  return `${formatAddress(host, port)} in ${region}, meta ${meta}`;
}

/** Matches the JSON of a service check's `Output`, and captures the text of `outputOf` and the failure after it. */
const FAILED_CHECK_JSON = /("Output": ?"\S* in \S+, meta [\da-f]+: )((?:[^"\\]|\\.)*)"/g;

/** Removes the outputs of health checks from a response of another agent. */
export function withoutOutputsInChecks(json: string): string {
  return json.replaceAll(FAILED_CHECK_JSON, (_match, start: string, failure: string) => {
    return start + JSON.stringify(withoutOutput(JSON.parse(`"${failure}"`) as string)).slice(1);
  });
}

/** Strips the prefix that `patina register` adds, so that a service sees the id under which it registered itself. */
function serviceId({ id, worker }: Instance): string {
  const prefix = `${worker}/consul/`;
  return id.startsWith(prefix) ? id.slice(prefix.length) : id;
}
