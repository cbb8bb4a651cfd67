/**
 * Keeps DNS and xDS from handing out a loopback address for a machine that is registered under this host's own name.
 * Debian, for example, puts `127.0.1.1 NAME` in /etc/hosts, and a client on another host that got this address would
 * connect to itself. Such an address is replaced with one at which other hosts can reach this host.
 */
import { isIP } from "node:net";
import { hostname } from "node:os";
import type { Daemon } from "@patina/daemon";
import { tryParseAddress, isLoopback, OwnAddresses } from "@patina/system";

/** Takes the addresses that the resolver has given for a name, and returns those to hand out. */
export type AddressRewriter = (name: string, addresses: readonly string[]) => Promise<readonly string[]>;

/**
 * Only the host's own name resolves to this. Other loopback addresses may be intended, as for a service beside its
 * client.
 */
const DEBIAN_HOSTNAME_ADDRESS = "127.0.1.1";

export function createLoopbackRewriter(daemon: Pick<Daemon, "config" | "members">): AddressRewriter {
  const { address, advertise = address } = daemon.config.gossip;
  const [listening = "", advertised = ""] = [address, advertise].map((it) => tryParseAddress(it)?.host.toLowerCase());
  // Change nothing if the fleet runs on loopback, since it has no other hosts. The same goes for an agent that listens
  // on a host name, since it listens on whatever address that name resolves to.
  const runsOnLoopback = isLoopback(listening) || isLoopback(advertised);
  const listensOnHostName = isIP(listening) === 0;
  if (runsOnLoopback || listensOnHostName) return async (_, found) => found;
  const ownNames = [advertised.replace(/\.$/, ""), hostname().toLowerCase()];
  const ownAddresses = new OwnAddresses(() => daemon.members().map((member) => member.address));
  return async (name, found) => {
    // Rewrite only the names of this host, and not a name such as `localhost`, which is meant to be loopback.
    if (isLoopback(name)) return found;
    const isThisHost = ownNames.includes(name) || found.includes(DEBIAN_HOSTNAME_ADDRESS);
    if (!isThisHost) return found;
    const nonLoopback = found.filter((ip) => !isLoopback(ip));
    return nonLoopback.length > 0 ? nonLoopback : (await ownAddresses.find()).slice(0, 1);
  };
}
