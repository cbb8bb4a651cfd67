/**
 * Works out which instance in Patina corresponds to each instance in Consul, for `patina consul compare`. It tries
 * three keys in turn, each on the instances that the earlier keys have left unpaired.
 */

type Identity = Readonly<Record<"service" | "node" | "id" | "address", string>>;

/**
 * The keys by which instances are paired, most reliable first. Several are needed, because a Consul node may be named
 * differently from its worker, and a container may have a different id.
 */
const KEYS: readonly ((it: Identity) => string[])[] = [
  ({ service, node, id }) => [service, node.toLowerCase(), id],
  ({ service, address, id }) => [service, address, id],
  ({ service, address }) => [service, address],
];

interface Pairing<T> {
  /** Maps Consul's instances to Patina's. */
  readonly partners: ReadonlyMap<T, T>;
  /** The instances that only Patina has. */
  readonly unpaired: ReadonlySet<T>;
}

export function pairInstances<T extends Identity>(consul: readonly T[], patina: readonly T[]): Pairing<T> {
  const partners = new Map<T, T>();
  const unpaired = new Set(patina);
  for (const keyOf of KEYS) {
    const byKey = new Map([...unpaired].map((it) => [JSON.stringify(keyOf(it)), it]));
    for (const inConsul of consul.filter((it) => !partners.has(it))) {
      const inPatina = byKey.get(JSON.stringify(keyOf(inConsul)));
      if (inPatina !== undefined && unpaired.delete(inPatina)) partners.set(inConsul, inPatina);
    }
  }
  return { partners, unpaired };
}
