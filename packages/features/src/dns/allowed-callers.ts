/**
 * Keeps the list of callers that the DNS server answers, and explains its refusals. The server answers everybody unless
 * the configuration has `dns.allow`, or the host has received the fleet's file of callers. With either, it answers their
 * entries, the private ranges, the attached networks, and the agents that this agent knows.
 */
import { readFile } from "node:fs/promises";
import { isIP } from "node:net";
import { networkInterfaces } from "node:os";
import { messageOf } from "@patina/base";
import { shortList } from "@patina/health";
import { canonicalHost } from "@patina/security";
import { z } from "zod";
import { HostNames, type HostNamesOptions } from "../host-names.ts";
import { CallerFilter, type CallerList, REFUSED_MAX } from "./caller-filter.ts";

/** Loopback, private, shared (RFC 6598, which Tailscale also uses) and link-local ranges. */
const PRIVATE_NETWORKS = [
  ...["127.0.0.0/8", "10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "169.254.0.0/16"],
  ...["::1/128", "fc00::/7", "fe80::/10"],
];
/** A host's name is looked up again only after a refusal, and at most this often, to spare a large fleet's resolvers. */
const KEEP_NAMES_MS = 60_000;
/** The lookups of the hosts' names take turns with those of apps, under this name. */
const LOOKUP_TURN = "the fleet's hosts";
/** How long the finding names a refused caller. */
const REFUSAL_MINUTES = 10;

export interface AllowedCallersOptions extends Pick<HostNamesOptions, "nowMs" | "lookup"> {
  readonly domain: string;
  /** The setting `dns.allow`. */
  readonly allow: CallerList;
  /** Where the fleet's file would be. Each line has an address, a network or a host name, and `#` starts a comment. */
  readonly file: string | undefined;
  /** The names or addresses of the agents that this agent knows. */
  readonly knownHosts: () => readonly string[];
  readonly onChanged: (list: CallerList) => void;
}

export class AllowedCallers {
  readonly #options: AllowedCallersOptions;
  readonly #hostNames: HostNames;
  #addressesByName = new Map<string, readonly string[]>();
  /** Undefined if there is no file. */
  #file: { readonly text: string; readonly entries: readonly string[]; readonly problem?: string } | undefined;
  #readFailure: string | undefined;
  #list: CallerList;
  /** When each address was last refused, oldest first. */
  readonly #refusedAtMs = new Map<string, number>();
  #hasNewRefusals = false;

  constructor(options: AllowedCallersOptions) {
    const { domain, nowMs, lookup } = options;
    this.#options = options;
    const onChanged = (name: string): void => void this.#addressesByName.set(name, this.#hostNames.addressesOf(name));
    this.#hostNames = new HostNames({ domain, nowMs, lookup, keepMs: KEEP_NAMES_MS, onChanged });
  }

  get list(): CallerList {
    return this.#list;
  }

  /** The text of the finding `dns-refused`. */
  get fault(): string | undefined {
    const sinceMs = this.#options.nowMs() - REFUSAL_MINUTES * 60_000;
    const refused = [...this.#refusedAtMs].flatMap(([address, atMs]) => (atMs > sinceMs ? address : [])).reverse();
    const refusals =
      refused.length === 0
        ? undefined
        : `the DNS has refused ${shortList(refused)} within ${REFUSAL_MINUTES} minutes. If these are new hosts of the fleet, run \`patina fleet renew --ssh\`. To admit other callers, see ops/guide/operate/security.md#who-may-query-the-dns`;
    return (
      [this.#readFailure ?? this.#file?.problem, refusals].filter((it) => it !== undefined).join("; ") || undefined
    );
  }

  noteRefused(addresses: readonly string[]): void {
    this.#hasNewRefusals = true;
    for (const address of addresses) {
      this.#refusedAtMs.delete(address);
      this.#refusedAtMs.set(address, this.#options.nowMs());
    }
    this.#forgetAllowed();
    for (const oldest of [...this.#refusedAtMs.keys()].slice(0, -REFUSED_MAX)) this.#refusedAtMs.delete(oldest);
  }

  /** Reads all sources again. Never rejects, and does not wait for the resolver, whose results a later call adds. */
  async refresh(): Promise<void> {
    await this.#readFile();
    const { allow, knownHosts, onChanged } = this.#options;
    const isRestricted = allow !== undefined || this.#file !== undefined;
    // A fleet that admits everybody does not lift this host's own restriction.
    const ofFleet = this.#file?.entries.filter((entry) => allow === undefined || !entry.endsWith("/0")) ?? [];
    const list = isRestricted ? this.#resolve([...(allow ?? []), ...ofFleet, ...knownHosts()]) : undefined;
    if (list?.join() === this.#list?.join()) return;
    this.#list = list;
    this.#forgetAllowed();
    onChanged(list);
  }

  close(): void {
    this.#hostNames.close();
  }

  #resolve(entries: readonly string[]): string[] {
    const names = new Set(entries.filter((it) => !it.includes("/") && isIP(it) === 0));
    const addressesOf = (name: string): readonly string[] =>
      (this.#hasNewRefusals ? undefined : this.#addressesByName.get(name)) ??
      this.#hostNames.addressesOf(name, LOOKUP_TURN);
    this.#addressesByName = new Map([...names].map((name) => [name, addressesOf(name)]));
    this.#hasNewRefusals = false;
    const resolved = entries.flatMap((it) => this.#addressesByName.get(it) ?? it);
    return [...new Set([...PRIVATE_NETWORKS, ...attachedNetworks(), ...resolved])].sort();
  }

  #forgetAllowed(): void {
    if (this.#refusedAtMs.size === 0) return;
    const filter = this.#list && new CallerFilter(this.#list);
    for (const address of this.#refusedAtMs.keys())
      if (filter === undefined || filter.allows(address)) this.#refusedAtMs.delete(address);
  }

  /** An unreadable file keeps its last entries, so that a failing disk neither opens the DNS nor shuts out its clients. */
  async #readFile(): Promise<void> {
    const { file } = this.#options;
    if (file === undefined) return;
    try {
      const text = await readFile(file, "utf8");
      if (text !== this.#file?.text) this.#file = { text, ...parseCallers(file, text) };
      this.#readFailure = undefined;
    } catch (thrown) {
      const isMissing = (thrown as NodeJS.ErrnoException).code === "ENOENT";
      this.#file = isMissing ? undefined : (this.#file ?? { text: "", entries: [] });
      this.#readFailure = isMissing ? undefined : `the DNS may refuse the callers in ${file}: ${messageOf(thrown)}`;
    }
  }
}

const network = z.union([z.cidrv4(), z.cidrv6()]);

function parseCallers(file: string, text: string): { entries: string[]; problem?: string } {
  const entries: string[] = [];
  const badLines: string[] = [];
  for (const [index, line] of text.split("\n").entries()) {
    const written = line.replace(/#.*/, "").trim();
    const entry = written.includes("/") ? network.safeParse(written).data : canonicalHost(written);
    if (entry !== undefined) entries.push(entry);
    else if (written !== "") badLines.push(String(index + 1));
  }
  if (badLines.length === 0) return { entries };
  return { entries, problem: `${file} has lines without an address, a network or a host name: ${shortList(badLines)}` };
}

function attachedNetworks(): string[] {
  try {
    return Object.values(networkInterfaces()).flatMap((all = []) => all.flatMap(({ cidr }) => cidr ?? []));
  } catch {
    return []; // A sandbox may forbid listing the interfaces.
  }
}
