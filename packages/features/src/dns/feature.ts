/**
 * The optional feature that lets clients find an app's machines through DNS. This file declares the `[dns]`
 * configuration section and, if the section is present, starts the DNS server on its own thread. Manual:
 * ops/guide/use/lookups.md.
 */
import { isUpFor, messageOf } from "@patina/base";
import { addressSchema, dnsCallersPathOf, type Feature } from "@patina/daemon";
import { canonicalHost, hostId } from "@patina/security";
import { everySecondsWithoutOverlap, monotonicMs, tryParseAddress } from "@patina/system";
import { Counter } from "@prometheus-io/client";
import { z } from "zod";
import type { RegionalContext } from "../context.ts";
import { createLoopbackRewriter } from "../own-name.ts";
import type { AllowedCallers, AllowedCallersOptions } from "./allowed-callers.ts";
import type { CallerList } from "./caller-filter.ts";
import type { DnsAgent, DnsThread } from "./dns-thread.ts";

/** The most records in one response. More would not fit into a datagram, and clients try only a few anyway. */
const RECORDS_MAX = 16;
const TTL_SECONDS = 5;
/** How soon a new host, a new network or a change to the fleet's file of callers takes effect. */
const CALLERS_EVERY_SECONDS = 2;

const sections = {
  dns: z
    .strictObject({
      address: addressSchema.describe("Listens at this `HOST:PORT`, with UDP and TCP."),
      domain: z
        .string()
        .regex(
          /^[a-z0-9-]{1,63}(\.[a-z0-9-]{1,63})*$/,
          "must be lower-case labels of up to 63 characters, without a dot at the end",
        )
        .max(190)
        .describe("The server answers `APP.DOMAIN` and `APP.REGION.DOMAIN`, and Consul's names below `consul`."),
      allow: z
        .array(
          z.union(
            [z.ipv4(), z.ipv6(), z.cidrv4(), z.cidrv6()],
            "must be an IP address, or a network such as 203.0.113.0/24",
          ),
        )
        .optional()
        .describe(
          "Answers only these addresses and networks, besides private ranges, attached networks and the fleet's hosts. Default: everybody, unless the fleet restricts its DNS.",
        ),
      ttl_seconds: z
        .number()
        .int()
        .min(0)
        .max(3600)
        .optional()
        .describe(
          "How long resolvers may cache an answer. Keep it short, since apps move. Default: 5, and 0 below `consul`.",
        ),
      // REFUSED is not offered, because it ends the search list in glibc, musl and systemd-resolved alike.
      other_consul_names: z
        .enum(["nxdomain", "servfail"])
        .default("nxdomain")
        .describe(
          "The answer to names that only Consul knows, such as `NODE.node.consul`. With `servfail`, resolvers ask their next server.",
        ),
      address_column: z.string().min(1).optional().describe("Overrides `endpoints.address_column` for DNS."),
      only: z.record(z.string(), z.string()).optional().describe("Overrides `endpoints.only` for DNS."),
    })
    .optional()
    .describe("A DNS server for the apps of all regions."),
};

export const dns: Feature<RegionalContext, typeof sections> = {
  sections,
  async start(context, config) {
    const { daemon, view, ownRegion, ownLists, endpointRules, isSwitchedOff, onSwitched } = context;
    let thread: DnsThread | undefined = undefined;
    // Register the metric first, so that an agent without a DNS server reports it too, as 0.
    new Counter({
      name: "patina_dns_left_out_total",
      help: "Machines for which DNS answers had no room.",
      registers: [daemon.metrics.registry],
      collect() {
        this.inc(thread?.takeOmittedMachineCount() ?? 0);
      },
    });
    if (config.dns === undefined) return;
    const { address, domain, ttl_seconds: configuredTtl } = config.dns;
    const lifetimes = { ttlSeconds: configuredTtl ?? TTL_SECONDS, consulTtlSeconds: configuredTtl };
    const { address_column: addressColumn = endpointRules.addressColumn, only = endpointRules.only } = config.dns;
    const defersToConsul = config.dns.other_consul_names === "servfail";
    const { startDnsThread } = await import("./dns-thread.ts");
    const rules = { ...endpointRules, addressColumn, only };
    const settings = { domain, ...lifetimes, defersToConsul, rules, recordsMax: RECORDS_MAX };
    const onChanged = (list: CallerList): void => thread?.setCallers(list);
    const callers = await watchCallers(context, { domain, allow: config.dns.allow, onChanged });
    thread = await daemon.frontend.keep("dns", async () =>
      startDnsThread({ address, config: settings, callers: callers.list }),
    );
    // Host names have usually resolved by now, and the thread may have the previous agent's list.
    await callers.refresh();
    thread.setCallers(callers.list);
    const agent: DnsAgent = {
      view,
      nowMs: monotonicMs,
      isCatchingUp: () =>
        !daemon.replica.may("count-as-current") && daemon.members().some(({ state }) => isUpFor("presence", state)),
      isSettling: () => daemon.replica.is("settling"),
      ownRegion,
      ownLists,
      // Rewrites addresses for other hosts: this host's name may resolve to a loopback address, which they cannot use.
      forOthers: createLoopbackRewriter(daemon),
      isOff: () => isSwitchedOff("dns"),
      onRefused: (addresses) => callers.noteRefused(addresses),
      onFault: (thrown) => daemon.log.error({ reason: messageOf(thrown) }, "a DNS query was not answered"),
    };
    onSwitched?.(() => thread.syncOffSwitch());
    daemon.frontend.whileServing(() => thread.attach(agent));
  },
};

async function watchCallers(
  context: RegionalContext,
  options: Pick<AllowedCallersOptions, "domain" | "allow" | "onChanged">,
): Promise<AllowedCallers> {
  const { daemon } = context;
  const { AllowedCallers } = await import("./allowed-callers.ts");
  const { tls } = daemon.config.gossip;
  const file = tls && dnsCallersPathOf(tls);
  const callers = new AllowedCallers({ ...options, file, nowMs: monotonicMs, knownHosts: () => knownHostsOf(context) });
  await callers.refresh();
  const stopRefreshing = everySecondsWithoutOverlap(CALLERS_EVERY_SECONDS, async () => callers.refresh());
  daemon.onStop(() => {
    stopRefreshing();
    callers.close();
  });
  daemon.watchFinding("dns-refused", () => callers.fault);
  return callers;
}

/** Members that are down count too, because their hosts' programs then depend on the other agents. */
function knownHostsOf({ daemon, routers }: RegionalContext): string[] {
  const { config, access } = daemon;
  const members = daemon.members().filter(({ nodeId }) => !access.revocations.has(hostId(config.cluster.name, nodeId)));
  const hosts = [
    ...members.map(({ address }) => tryParseAddress(address)?.host),
    ...(routers?.() ?? []).map((url) => URL.parse(url)?.hostname),
  ];
  return hosts.flatMap((host = "") => canonicalHost(host) ?? []);
}
