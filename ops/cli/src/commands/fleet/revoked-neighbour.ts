/**
 * Guards the secrets of an agent whose "neighbour", the other agent on its host, was revoked. After a revocation with
 * `--force`, the host counts as compromised, and gets no secrets. Otherwise commands only warn, because a plain
 * revocation is also how an operator takes one agent off a healthy host.
 */
import { AppError, EXIT } from "@patina/base";
import type { FleetHost } from "@patina/provisioning";
import { note } from "../../output.ts";

export function warnOfRevokedNeighbour(host: FleetHost): void {
  if (host.revoked_neighbour !== undefined) note(`warning: ${causeFor(host)}. ${remedyFor(host)}`);
}

/** Returns whether the host may get a join bundle. If not, the command continues, but ends with a failing status. */
export function admitToDelivery(host: FleetHost): boolean {
  warnOfRevokedNeighbour(host);
  if (!isCompromised(host)) return true;
  note(`${host.name} gets no join bundle until then.`);
  process.exitCode = EXIT.findings;
  return false;
}

/** Guards a command that sends secrets to running agents, and cannot leave one out. Throws `not-ready`. */
export function assertNoneCompromised(hosts: readonly FleetHost[]): void {
  const host = hosts.find(isCompromised);
  if (host !== undefined) throw new AppError("not-ready", causeFor(host), { hint: remedyFor(host) });
  for (const each of hosts) warnOfRevokedNeighbour(each);
}

function isCompromised(host: FleetHost): boolean {
  return host.revoked_neighbour?.forced === true;
}

function causeFor({ name, address, revoked_neighbour: neighbour }: FleetHost): string {
  return `${name} is still listed at ${address}, where ${neighbour?.name} was revoked`;
}

function remedyFor({ name, cluster, address }: FleetHost): string {
  return `If that host is lost or stolen, run \`patina workers remove ${name} --region ${cluster} --revoke --force\`. If you trust it, run \`patina fleet add ${name} --region ${cluster} --address ${address} --ssh\`.`;
}
