/** Machines in Consul's shapes: an app is a service, a worker a node, a region a datacenter. Clients crash on a missing field, so all are there. */
import { hash32 } from "@patina/base";
import { checkOf, INDEXES, nodeId, registered, type Service, tagged } from "@patina/consul-protocol";
import {
  formatAddress,
  isIpv4,
  isIpv6,
  type ListedMachine,
  metaOf,
  REASON_TEXTS,
  tagsOf,
  weightOf,
} from "@patina/endpoints";

export interface Instance extends ListedMachine {
  readonly app: string;
  /** The address of its worker, if that is known and another. */
  readonly nodeHost?: string | undefined;
}

/** What describes a node, whether or not it has a machine. */
export type NodeFacts = Pick<Instance, "region" | "worker" | "host" | "nodeHost" | "reason">;

export function nodeName({ worker, host }: NodeFacts): string {
  return worker ?? host;
}

export function nodeOf(instance: NodeFacts) {
  const { region, nodeHost: host = instance.host } = instance;
  const name = nodeName(instance);
  // Clients expect the fields by family, and a worker's name has none.
  const ip = isIpv4(host) || isIpv6(host) ? host : instance.host;
  const TaggedAddresses = { lan: host, wan: host, ...tagged(ip, ip) };
  return {
    ID: nodeId(region, name),
    Node: name,
    Address: host,
    Datacenter: region,
    TaggedAddresses,
    Meta: { region },
    ...INDEXES,
  };
}

export function registrationOf(instance: Instance): Omit<Service, "checks"> {
  const { app, row, region, host, port } = instance;
  return { id: serviceId(instance), app, tags: tagsOf(row), meta: { region, ...metaOf(row) }, host, port };
}

export function serviceOf(instance: Instance) {
  return {
    ...registered(registrationOf(instance), weightOf(instance.row)),
    Proxy: { Mode: "", MeshGateway: {}, Expose: {} },
    Connect: {},
    PeerName: "",
    ...INDEXES,
  };
}

/** An element of `/v1/catalog/service/:name`: node and service in one object. */
export function flatOf(instance: Instance): object {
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

/** An element of `/v1/health/service/:name`. A machine that is used as the last resort has a warning, which proxies accept. */
export function entryOf(instance: Instance): object {
  const [worker, state] = [workerCheck(instance), stateCheck(instance)];
  const Checks =
    instance.isUsed && instance.reason === "worker-down"
      ? [{ ...worker, Status: "warning", Output: "All workers of this app are down" }, state]
      : [worker, state];
  return { Node: nodeOf(instance), Service: serviceOf(instance), Checks };
}

/** These reasons fail the service's check and not the node's, since another app of that node may still get traffic. */
function isOfService(
  reason: Instance["reason"],
): reason is "registrar-down" | "region-lost" | "former-host" | "unconfirmed" {
  return (
    reason === "registrar-down" || reason === "region-lost" || reason === "former-host" || reason === "unconfirmed"
  );
}

export function workerCheck(instance: NodeFacts) {
  const { reason } = instance;
  const isUp = reason === undefined || isOfService(reason);
  const down = isUp || reason === "worker-down" ? "Agent not live or unreachable" : `Out: ${REASON_TEXTS[reason]}`;
  const check = checkOf(nodeName(instance), "serfHealth", isUp ? "passing" : "critical");
  return { ...check, Name: "Serf Health Status", Output: isUp ? "Agent alive and reachable" : down };
}

export function stateCheck(instance: Instance) {
  const { isStarted, isUsed, reason } = instance;
  const service = { id: serviceId(instance), app: instance.app, tags: tagsOf(instance.row) };
  const isSilent = isOfService(reason);
  const check = checkOf(
    nodeName(instance),
    `service:${service.id}`,
    isStarted && !isSilent ? "passing" : "critical",
    service,
  );
  const why = instance.check ?? (isSilent ? REASON_TEXTS[reason] : undefined);
  const Output = outputOf(instance) + (why === undefined ? "" : `: ${why}`);
  return { ...check, ...(isSilent && isUsed ? { Status: "warning" } : {}), Output };
}

/**
 * Has what the check's other fields lack of an instance. Traefik and Fabio watch only the checks, and read the instances again when
 * their text differs: a higher index alone does not wake them.
 */
function outputOf({ host, port, region, row }: Instance): string {
  const meta = (hash32(JSON.stringify(metaOf(row))) >>> 0).toString(16);
  return `${formatAddress(host, port)} in ${region}, meta ${meta}`;
}

/** A service that registered itself finds its own id again: `patina register` has put a prefix before it. */
function serviceId({ id, worker }: Instance): string {
  const prefix = `${worker}/consul/`;
  return id.startsWith(prefix) ? id.slice(prefix.length) : id;
}
