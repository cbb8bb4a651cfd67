/**
 * Decides whether the DNS server answers a caller. The main thread lists the allowed addresses and networks
 * (`allowed-callers.ts`), and the DNS thread checks each query against that list.
 */
import { BlockList, isIPv4, SocketAddress } from "node:net";
import { unmapped } from "@patina/system";

/** IP addresses, and networks in CIDR form. Undefined allows every caller. */
export type CallerList = readonly string[] | undefined;

/** A search of the networks takes microseconds, so this many callers that they admit are remembered. */
const ADMITTED_MAX = 16_384;
/** The most refused addresses in one report to the main thread, and in the finding. */
export const REFUSED_MAX = 16;
const REPORT_AFTER_MS = 1000;

export class CallerFilter {
  readonly #addresses = new Set<string>();
  /** One list for each family, because Node would also match IPv4 addresses against `::/0`. */
  readonly #networks = { ipv4: new BlockList(), ipv6: new BlockList() };
  /** Refused callers are not remembered, so that forged senders cannot displace these. */
  readonly #admitted = new Set<string>();

  constructor(list: NonNullable<CallerList>) {
    for (const entry of list) {
      const [address = "", bits] = entry.split("/");
      const family = familyOf(address);
      if (bits === undefined) this.#addresses.add(unmapped(new SocketAddress({ address, family }).address));
      else this.#networks[family].addSubnet(address, Number(bits), family);
    }
  }

  /** `client` is spelt as a socket reports it, but without the prefix of a mapped IPv4 address. */
  allows(client: string): boolean {
    if (this.#admitted.has(client) || this.#addresses.has(client)) return true;
    const [address = ""] = client.split("%");
    const family = familyOf(address);
    if (!this.#networks[family].check(address, family)) return false;
    if (this.#admitted.size >= ADMITTED_MAX) this.#admitted.clear();
    this.#admitted.add(client);
    return true;
  }
}

function familyOf(address: string): "ipv4" | "ipv6" {
  return isIPv4(address) ? "ipv4" : "ipv6";
}

/** The DNS thread's filter, which reports some of the refused addresses at most once a second. */
export class CallerGate {
  readonly #report: (addresses: readonly string[]) => void;
  readonly #unreported = new Set<string>();
  #filter: CallerFilter | undefined;

  constructor(list: CallerList, report: (addresses: readonly string[]) => void) {
    this.#report = report;
    this.replace(list);
  }

  replace(list: CallerList): void {
    this.#filter = list && new CallerFilter(list);
  }

  readonly admits = (client: string): boolean => {
    if (this.#filter === undefined || this.#filter.allows(client)) return true;
    if (this.#unreported.size === 0) setTimeout(() => this.#flush(), REPORT_AFTER_MS).unref();
    if (this.#unreported.size < REFUSED_MAX) this.#unreported.add(client);
    return false;
  };

  #flush(): void {
    this.#report([...this.#unreported]);
    this.#unreported.clear();
  }
}
