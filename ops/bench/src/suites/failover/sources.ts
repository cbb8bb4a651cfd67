/** The interfaces from which a client on a host learns where the app runs. */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { parseAddress } from "@patina/system";
import { DEFAULT_APP, DNS_DOMAIN, type Host, PROBES } from "@patina/testkit";
import { decode, encode, type OptAnswer } from "dns-packet";
import { consulDnsOf, consulUrlOf } from "../../peers/consul-cluster.ts";
import { CONSUL_DOMAIN } from "../../peers/consul.ts";

const DNS_WITHIN_MS = 1000;
const STREAM_BEGINS_WITHIN_MS = 10_000;
/** Without EDNS, which Node's resolver lacks, Consul answers with only three random instances. */
const EDNS: OptAnswer = {
  type: "OPT",
  name: ".",
  udpPayloadSize: 1232,
  extendedRcode: 0,
  ednsVersion: 0,
  flags: 0,
  flag_do: false,
  options: [],
};

/** Returns the IP addresses that get traffic now. */
export type ReadList = () => Promise<readonly string[]>;

export interface Access {
  readonly host: Host;
  readonly token: string;
  /** Aborts when the list is no longer read. */
  readonly over: AbortSignal;
}

export const SOURCES = {
  dns: ({ host }) => queryDns(host.dns, `${DEFAULT_APP}.${DNS_DOMAIN}`),
  watch: (access) => followStream("watch", access),
  xds: (access) => followStream("xds", access),
  consulDns: ({ host }) => queryDns(consulDnsOf(host), `${DEFAULT_APP}.${CONSUL_DOMAIN}`),
  consulQuery: followBlockingQuery,
} as const satisfies Record<string, (access: Access) => ReadList>;

export type Source = keyof typeof SOURCES;

function queryDns(server: string, name: string): ReadList {
  const { host, port } = parseAddress(server);
  const query = encode({ type: "query", questions: [{ type: "A", name }], additionals: [EDNS] });
  return async () => {
    const socket = createSocket("udp4"); // A new port receives no late answer to an earlier query.
    try {
      socket.send(query, port, host);
      const [bytes] = (await once(socket, "message", { signal: AbortSignal.timeout(DNS_WITHIN_MS) })) as [Buffer];
      return (decode(bytes).answers ?? []).flatMap((answer) => (answer.type === "A" ? answer.data : []));
    } finally {
      socket.close();
    }
  };
}

function followStream(name: "watch" | "xds", access: Access): ReadList {
  const ask = PROBES[name].open({ ...access, app: DEFAULT_APP, answerWithinMs: STREAM_BEGINS_WITHIN_MS });
  return async () => {
    const { endpoints, traffic } = await ask([]);
    return endpoints.filter((it) => (traffic?.parts.get(it) ?? 0) > 0).map((it) => it.replace(/:\d+$/, ""));
  };
}

/** Returns the last response from memory, as a stream does. After a failed query, one read throws and starts anew. */
function followBlockingQuery({ host, over }: Access): ReadList {
  let ips: readonly string[] = [];
  let state: "idle" | "following" | Error = "idle";
  const follow = async (): Promise<never> => {
    for (let index = "0"; ;) {
      const url = `${consulUrlOf(host)}/v1/health/service/${DEFAULT_APP}?passing&index=${index}`;
      const response = await fetch(url, { signal: over });
      if (!response.ok) throw new Error(`Consul answered ${response.status}: ${await response.text()}`);
      ips = ((await response.json()) as { Node: { Address: string } }[]).map(({ Node }) => Node.Address);
      index = response.headers.get("x-consul-index") ?? "0";
    }
  };
  return async () => {
    const before = state;
    if (before === "following") return ips;
    state = "following";
    follow().catch((thrown: unknown) => (state = thrown instanceof Error ? thrown : "idle"));
    if (before !== "idle") throw before;
    return ips;
  };
}
