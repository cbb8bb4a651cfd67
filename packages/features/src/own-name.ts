/**
 * Replaces the loopback address that a host's own name has on that host, as Debian's line `127.0.1.1 NAME` in /etc/hosts gives it. Another
 * host that got this address would connect to itself.
 */
import { isIP } from "node:net";
import { hostname } from "node:os";
import type { Daemon } from "@patina/daemon";
import { addressIn, isLoopback, OwnAddresses } from "@patina/system";

/** Takes the addresses that the resolver has given for a name, and returns those to hand out. */
export type ForOthers = (name: string, addresses: readonly string[]) => Promise<readonly string[]>;

/** Only a name of the host itself has this address. Other loopback addresses may be meant, as for a service beside its client. */
const DEBIANS_OWN = "127.0.1.1";

export function addressesForOthers(daemon: Pick<Daemon, "config" | "members">): ForOthers {
  const { address, advertise = address } = daemon.config.gossip;
  const [listening = "", advertised = ""] = [address, advertise].map((it) => addressIn(it)?.host.toLowerCase());
  // A fleet on loopback has no other hosts. An agent that listens at its name listens wherever that leads.
  if (isIP(listening) === 0 || isLoopback(listening) || isLoopback(advertised)) return async (_, found) => found;
  const names = [advertised.replace(/\.$/, ""), hostname().toLowerCase()];
  const own = new OwnAddresses(() => daemon.members().map((member) => member.address));
  return async (name, found) => {
    if (isLoopback(name) || !(names.includes(name) || found.includes(DEBIANS_OWN))) return found;
    const real = found.filter((ip) => !isLoopback(ip));
    return real.length > 0 ? real : (await own.find()).slice(0, 1);
  };
}
