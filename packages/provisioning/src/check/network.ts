/**
 * Checks the network before an agent starts: whether the agent can listen on its addresses, what its own name resolves
 * to, and whether its seeds (the members that it contacts to join) respond. `check-agent.ts` collects the results. A
 * problem means that the agent would not work, and a note only tells the operator about something unusual.
 */
import { type DaemonConfig, listenFailure } from "@patina/daemon";
import { parseAddress, listenError, isLoopback, addressesOfName, whyUnreachable } from "@patina/system";
import { type Finding, note, problem } from "../finding.ts";

/** Who has a port if it is in use. `unknown` also covers a port that need not be free yet. */
export type PortHolder = "agent" | "other" | "unknown";

const PORT_FLAGS: Readonly<Record<string, string>> = { "api.address": "--api-port", "gossip.address": "--gossip-port" };

/** Tries to listen on an address. */
export async function checkAddress(
  key: string,
  address: string,
  holderOf: (port: number) => PortHolder,
): Promise<readonly Finding[]> {
  const thrown = await listenFailure(key, address);
  if (thrown === undefined) return [];
  const holder = thrown.code === "EADDRINUSE" ? holderOf(parseAddress(address).port) : undefined;
  if (holder === "agent") return [];
  if (holder === "unknown")
    return [note("addresses", `${key}: ${address} is in use by the agent or by another program`)];
  const flag = holder === "other" ? PORT_FLAGS[key] : undefined;
  const hint =
    flag === undefined
      ? listenError(thrown, key, address).hint
      : `Stop what uses it (\`ss -ltnup\` shows it), or configure another port, for example with ${flag}: see ops/guide/operate/install.md#if-a-port-is-taken.`;
  return [problem("addresses", `${key}: cannot listen on ${address}: ${thrown.message}`, hint)];
}

/**
 * Reports if the host's own name does not resolve. That is only a note, because other hosts may know the name.
 * Also notes a name that resolves to loopback here, which Patina works around, unlike other programs.
 */
export async function checkOwnName({ gossip }: Pick<DaemonConfig, "gossip">): Promise<readonly Finding[]> {
  const { host } = parseAddress(gossip.advertise ?? gossip.address);
  const { host: listening } = parseAddress(gossip.address);
  if (isLoopback(host) || isLoopback(listening)) return [];
  const addresses = await addressesOfName(host);
  if (addresses.length === 0) {
    const text = `this host's address, ${host}, does not resolve here, so other hosts may be unable to reach its agent and services`;
    const hint = `Use an --address that all hosts can resolve. If ${host} is an SSH alias, add the real address to its line in ~/.ssh/config, as in \`Host ${host} 10.0.0.13\`. If only this host cannot resolve the name, add it to /etc/hosts.`;
    return [{ ...note("addresses", text), hint }];
  }
  if (!addresses.every(isLoopback)) return [];
  const effect =
    listening === host
      ? "so the agent listens only on loopback"
      : "so checks and the agent's DNS use the address of this host's interface instead";
  return [
    note("addresses", `${host} resolves to ${addresses.join(" and ")} here, perhaps through /etc/hosts, ${effect}`),
  ];
}

export function otherSeeds({ seeds, advertise, address }: DaemonConfig["gossip"]): string[] {
  return seeds.filter((seed) => seed !== (advertise ?? address));
}

/**
 * Tries to reach the seeds. If none responds, that is only a note, because a cluster's first agent has no peers yet. A
 * name that does not resolve is a problem, unless another seed responds, in which case its host may simply have been
 * retired, or unless it is among the `formerSeeds` with which the agent has already run.
 */
export async function checkSeeds(
  { gossip }: Pick<DaemonConfig, "gossip">,
  formerSeeds: readonly string[] = [],
): Promise<readonly Finding[]> {
  const probes = await Promise.all(
    otherSeeds(gossip).map(async (seed) => ({ seed, failure: await whyUnreachable(seed) })),
  );
  const doesAnyRespond = probes.some(({ failure }) => failure === undefined);
  const unresolved = probes.filter(({ failure }) => failure?.startsWith("ENOTFOUND") === true);
  if (unresolved.length > 0) {
    const report = doesAnyRespond || unresolved.every(({ seed }) => formerSeeds.includes(seed)) ? note : problem;
    return unresolved.map(({ seed }) => report("peers", `gossip.seeds: the name of ${seed} cannot be looked up`));
  }
  if (doesAnyRespond || probes.length === 0) return [];
  const reasons = probes.map(({ seed, failure }) => `${seed} (${failure})`).join(", ");
  return [note("peers", `no seed answers: ${reasons}. That is expected only for the first agent of a cluster`)];
}
