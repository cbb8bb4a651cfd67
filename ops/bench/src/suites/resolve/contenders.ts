/** Who is asked what, and with whom each is compared. */
import { DNS_DOMAIN, type Host } from "@patina/testkit";
import type { DnsTarget, HttpTarget } from "../../load/generators.ts";
import type { BareHttp } from "../../peers/bare-http.ts";
import { type Consul, CONSUL_DOMAIN } from "../../peers/consul.ts";
import { type Access, endpointsPath, MANY } from "./apps.ts";

export interface Contender {
  readonly name: string;
  readonly target: HttpTarget | DnsTarget;
  /** The processes that work for an answer. */
  readonly pids: readonly number[];
  /** Other contenders, each with the wanted ratio if there is one. */
  readonly versus: readonly (readonly [name: string, atLeast?: number])[];
}

export interface Stage {
  readonly apps: Readonly<Record<"small" | "large" | "far", readonly string[]>>;
  readonly agents: readonly Host[];
  readonly router: Access & { readonly host: Host };
  readonly worker: Access & { readonly host: Host };
  readonly bare: BareHttp;
  /** Undefined if it is not installed. */
  readonly consul: Consul | undefined;
}

const BARE = "bare node:http";
const [CONSUL_HTTP, CONSUL_A, CONSUL_SRV] = ["Consul, HTTP", "Consul, DNS A", "Consul, DNS SRV"];
const [ENDPOINTS, FAR_ENDPOINTS] = ["router, /endpoints", "worker, /endpoints of far apps"];

const large = (name: string): string => `${name}, ${MANY} machines`;
const healthPath = (app: string): string => `/v1/health/service/${app}?passing`;

function questions(address: string, apps: readonly string[], domain: string, type: "A" | "SRV"): DnsTarget {
  return { address, questions: apps.map((app) => `${app}.${domain} ${type}`) };
}

export function contendersOf(stage: Stage): Contender[] {
  const { bare, apps, router } = stage;
  const target = { url: bare.url, paths: apps.small.map(endpointsPath), token: router.token };
  return [{ name: BARE, target, pids: [bare.pid], versus: [] }, ...ofConsul(stage), ...ofPatina(stage)];
}

function ofConsul({ consul, apps }: Stage): Contender[] {
  if (consul === undefined) return [];
  const { url, dns, pid } = consul;
  const targets: Record<string, Contender["target"]> = {
    [CONSUL_HTTP]: { url, paths: apps.small.map(healthPath) },
    [large(CONSUL_HTTP)]: { url, paths: apps.large.map(healthPath) },
    [CONSUL_A]: questions(dns, apps.small, CONSUL_DOMAIN, "A"),
    [large(CONSUL_A)]: questions(dns, apps.large, CONSUL_DOMAIN, "A"),
    [CONSUL_SRV]: questions(dns, apps.small, CONSUL_DOMAIN, "SRV"),
  };
  return Object.entries(targets).map(([name, target]) => ({ name, target, pids: [pid], versus: [] }));
}

function ofPatina({ apps, agents, router, worker }: Stage): Contender[] {
  const pids = agents.map(({ pid }) => pid);
  const row = (name: string, target: Contender["target"], ...versus: Contender["versus"]): Contender => {
    return { name, target, pids, versus };
  };
  const atRouter = (paths: readonly string[], url = router.url): HttpTarget => ({ url, paths, token: router.token });
  const farAtWorker = (url: string): HttpTarget => ({ url, paths: apps.far.map(endpointsPath), token: worker.token });
  const placements = (query: string): string[] => apps.small.map((app) => `/v1/apps/${app}/placement${query}`);
  const listener = `http://${router.host.ip}:${new URL(router.host.consul).port}`;
  const { dns } = router.host;
  return [
    row(ENDPOINTS, atRouter(apps.small.map(endpointsPath)), [CONSUL_HTTP, 2], [BARE, 0.85]),
    row(`${ENDPOINTS}, TLS`, atRouter(apps.small.map(endpointsPath), router.secureUrl), [ENDPOINTS]),
    row(large(ENDPOINTS), atRouter(apps.large.map(endpointsPath)), [large(CONSUL_HTTP), 1]),
    row("router, /placement", atRouter(placements("")), [CONSUL_HTTP, 1.2]),
    row("router, /placement?max_age=60", atRouter(placements("?max_age=60")), [CONSUL_HTTP]),
    row("router, Consul listener", atRouter(apps.small.map(healthPath), listener), [CONSUL_HTTP, 1]),
    row(large("router, Consul listener"), atRouter(apps.large.map(healthPath), listener), [large(CONSUL_HTTP), 1]),
    row("router, DNS A", questions(dns, apps.small, DNS_DOMAIN, "A"), [CONSUL_A, 2]),
    row(large("router, DNS A"), questions(dns, apps.large, DNS_DOMAIN, "A"), [large(CONSUL_A), 1]),
    row("router, DNS SRV", questions(dns, apps.small, DNS_DOMAIN, "SRV"), [CONSUL_SRV, 1]),
    row("worker, /placement of its own region", { url: worker.url, paths: placements(""), token: worker.token }, [
      CONSUL_HTTP,
      1,
    ]),
    row(FAR_ENDPOINTS, farAtWorker(worker.url), [CONSUL_HTTP, 1]),
    row(`${FAR_ENDPOINTS}, TLS`, farAtWorker(worker.secureUrl), [FAR_ENDPOINTS]),
    row("worker, DNS A of far apps", questions(worker.host.dns, apps.far, DNS_DOMAIN, "A"), [CONSUL_A, 1]),
  ];
}
