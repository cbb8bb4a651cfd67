/**
 * Works out the address at which other hosts can reach a container's port, so that the registrar can register it. By
 * default that is the worker's address and the published port. With host networking it is the port itself, and with
 * `--internal` it is the container's own IP address.
 */
import { isLoopback } from "@patina/system";
import { isUnlabelled } from "./compose-names.ts";
import type { Container, ContainerSettings } from "./container.ts";
import { labelsOf, portsWith } from "./labels.ts";

export interface ContainerAddress {
  /** The IP address, or empty for the worker's own address. */
  readonly address: string;
  /** The port, or 0 if there is none. */
  readonly port: number;
}

export interface AddressResult {
  /** Undefined if no other host can connect. */
  readonly place?: ContainerAddress;
  /** Why there is no address or, if `place` is set, a warning that it was chosen from several networks. */
  readonly problem?: string;
}

/**
 * Gives a container with `--network container:vpn` the addresses of `vpn`. Several containers may share those, so it
 * gets only the ports that it exposes or names in a label. A labelled container without such ports gets them all.
 */
export function withSharedNetwork<T extends Container>(container: T, all: readonly Container[]): T {
  const { Config, HostConfig, NetworkSettings } = container;
  const [, name] = /^container:(.+)/.exec(HostConfig?.NetworkMode ?? "") ?? [];
  // Podman fills in the shared ports by itself.
  if (name === undefined || Object.values(NetworkSettings?.Ports ?? {}).some((it) => it?.length)) return container;
  const owner = all.find(({ Name }) => Name === `/${name}`) ?? all.find(({ Id }) => Id.startsWith(name));
  if (owner === undefined) return container;
  const labels = labelsOf(container);
  const ownPorts = [...Object.keys(Config.ExposedPorts ?? {}), labels["patina.port"] ?? ""]
    .flatMap((text) => parseInt(text, 10) || [])
    .concat(portsWith(labels, "NAME"));
  if (ownPorts.length === 0 && isUnlabelled(labels)) return container;
  const ports = Object.entries(owner.NetworkSettings?.Ports ?? {}).filter(
    ([key]) => ownPorts.length === 0 || ownPorts.includes(parseInt(key, 10)),
  );
  return {
    ...container,
    HostConfig: { ...HostConfig, NetworkMode: owner.HostConfig?.NetworkMode ?? "" },
    NetworkSettings: { ...owner.NetworkSettings, Ports: Object.fromEntries(ports) },
  };
}

/**
 * Returns the container ports that could be a service's port, lowest first. It prefers reachable ports, and uses UDP
 * only if there is no TCP port.
 */
export function usablePorts(container: Container, settings: ContainerSettings, unwanted: readonly number[]): number[] {
  const { Config, NetworkSettings } = container;
  // Docker's keys have the form `80/tcp`, from which `parseInt` reads the port.
  const portKeys = Object.keys({ ...Config.ExposedPorts, ...NetworkSettings?.Ports })
    .filter((key) => !unwanted.includes(parseInt(key, 10)))
    .filter((key) => isDirect(container, settings) || (NetworkSettings?.Ports?.[key] ?? []).length > 0);
  const reachableKeys = preferring(
    portKeys,
    (key) => reachableAddressOf(container, parseInt(key, 10), settings).place !== undefined,
  );
  const best = preferring(reachableKeys, (key) => !/\/(udp|sctp)$/.test(key));
  return [...new Set(best.map((key) => parseInt(key, 10)))].sort((a, b) => a - b);
}

/** Returns the address at which other hosts reach `port`, which is a port inside the container. */
export function reachableAddressOf(
  container: Container,
  port: number | undefined,
  settings: ContainerSettings,
): AddressResult {
  const { HostConfig, NetworkSettings } = container;
  if (HostConfig?.NetworkMode === "host") return { place: { address: "", port: port ?? 0 } };
  if (settings.isInternal) return inNetwork(container, port ?? 0, settings);
  const bindings = ["tcp", "udp", "sctp"].map((protocol) => NetworkSettings?.Ports?.[`${port}/${protocol}`] ?? []);
  const published = bindings.find(({ length }) => length > 0) ?? [];
  // A port that is published on loopback counts only if the worker's own address is on loopback too.
  const reachableBinding = published.find(
    ({ HostIp }) => HostIp === "" || !isLoopback(HostIp) || isLoopback(settings.host),
  );
  if (reachableBinding !== undefined) {
    const address = ["0.0.0.0", "::"].includes(reachableBinding.HostIp) ? "" : reachableBinding.HostIp;
    return { place: { address, port: Number(reachableBinding.HostPort) } };
  }
  if (published.length === 0) return { problem: "has no address: publish its port, or use --internal" };
  return { problem: `has no address: port ${port} is published only on loopback, which no other host reaches` };
}

/**
 * Returns the container's own IP address. The network is the one in the label `patina.network`, or else the one in
 * `--network` if the container is in it, or else the container's first network, preferably with IPv4.
 */
function inNetwork({ Config, NetworkSettings }: Container, port: number, settings: ContainerSettings): AddressResult {
  const addresses = new Map(
    Object.entries(NetworkSettings?.Networks ?? {}).flatMap(([name, { IPAddress, GlobalIPv6Address }]) => {
      const address = IPAddress || GlobalIPv6Address;
      return address ? [[name, address] as const] : [];
    }),
  );
  const configuredNetwork = addresses.has(settings.network ?? "") ? settings.network : undefined;
  const requestedNetwork = Config.Labels?.["patina.network"] ?? configuredNetwork;
  const names = [...addresses.keys()];
  const chosen = requestedNetwork ?? preferring(names, (name) => addresses.get(name)?.includes(":") === false)[0];
  const address = addresses.get(chosen ?? "");
  if (address === undefined)
    return {
      problem: `has no address in ${requestedNetwork === undefined ? "any network" : `the network ${requestedNetwork}`}`,
    };
  if (requestedNetwork !== undefined || names.length === 1) return { place: { address, port } };
  const problem = `is in the networks ${names.join(", ")}, and ${chosen} is used: choose with patina.network or --network`;
  return { place: { address, port }, problem };
}

/** Whether clients connect to the container's ports directly, so that they need not be published. */
export function isDirect({ HostConfig }: Container, { isInternal }: ContainerSettings): boolean {
  return isInternal || HostConfig?.NetworkMode === "host";
}

/** Returns the items that satisfy `isGood`, or all items if none does. */
function preferring<T>(all: readonly T[], isGood: (it: T) => boolean): readonly T[] {
  return all.some(isGood) ? all.filter(isGood) : all;
}
