/**
 * A _way_ is one valid request to an agent. The ways of the API are generated from its table of routes, and those of the other
 * listeners are kept under their configuration keys. A new listener, or a new route with a body, fails the proof until it is added here.
 */
import { must } from "@patina/base";
import { API, type Route } from "@patina/contract";
import { encodeKey } from "@patina/database";
import { APP, type Cluster, OTHER_APP, type PortKey, REGIONS, type Target } from "./site.ts";
import {
  type Call,
  overAdminSocket,
  overDns,
  overGossipPort,
  overHttp,
  overPostgres,
  overWebSocket,
  overXds,
  type Reply,
} from "./wire.ts";

/** The columns of the table in security.md. */
export const EFFECTS = ["Resolve", "Read", "Write", "Operate", "Certify", "Store"] as const;
export type Effect = (typeof EFFECTS)[number];

export interface Way extends Pick<Call, "method" | "path" | "body" | "upTo"> {
  readonly send: (call: Call) => Promise<Reply>;
  /** What it means to be admitted. This is undefined for a public route. */
  readonly effect: Effect | undefined;
  /** The cluster that is affected, if it is not the agent's. */
  readonly cluster?: Cluster;
  /** Set if the request leaves no mark, so that its success has to count as the effect. */
  readonly isUnmarked?: boolean;
  /** The main ways cover each permission at each listener. Every form of a credential is tried on them. */
  readonly isMain: boolean;
  /** Restricted tokens are admitted, and checked for each app. For them, only the marks count. */
  readonly checksApps?: boolean;
  readonly route?: Route;
}

/** Each request replaces this text in its body with a new id, by which a written row is traced to the request. */
export const ROW_ID = "ROW-ID";
/** Only a query that has really run can return this text, followed by the cluster's name. */
export const QUERY_MARK = "queried-";
const ANY_MARK = /192\.0\.2\.10\d|queried-/;

const EFFECT_OF = {
  public: undefined,
  discover: "Resolve",
  read: "Read",
  member: "Read",

  operate: "Operate",
} as const;
const MAIN_ROUTES = new Set<Route>([
  API.getEndpoints,
  API.getPlacement,
  API.query,
  API.transact,
  API.listTokens,
  API.getBucket,
  API.renew,
  API.exchangeRevokedHosts,
]);
/** All other parameters name something that does not exist, so that an operator's requests leave the fleet working. */
const PARAMETERS: Readonly<Record<string, string>> = { app: APP, bucket: "1" };

export const tableOf = (cluster: Cluster): string => (cluster === "global" ? "placements" : "machines");

/** No client can write the routers' rows. Among the holders, only their operators may be admitted to try. */
const writingAt = ({ cluster }: Target): Effect => (cluster === "global" ? "Operate" : "Write");

function selectIn(cluster: Cluster): string {
  return cluster === "global"
    ? "SELECT 'queried' || '-global' FROM regions"
    : `SELECT 'queried' || '-' || id FROM machines WHERE app = '${APP}'`;
}

function rowAt({ cluster, name }: Target): Record<string, string> {
  return cluster === "global" ? { app: ROW_ID, region: "none" } : { id: ROW_ID, app: "written", worker: name };
}

function insertAt(target: Target): string {
  const row = rowAt(target);
  return `INSERT INTO ${tableOf(target.cluster)} (${Object.keys(row).join()}) VALUES ('${Object.values(row).join("','")}')`;
}

export function rewriteOf(table: string, rows: readonly Record<string, string>[], deleted: boolean): object {
  const encoded = rows.map((row) => Buffer.from(encodeKey(Object.values(row))).toString("base64"));
  const changes = encoded.map((values) => ({ values, deleted, unless_after: String(2n ** 62n) }));
  return { generation: 1, table, columns: Object.keys(rows[0] ?? {}), stand_in: true, rows: changes };
}

function bodiesAt(target: Target, region: string): Readonly<Record<string, unknown>> {
  const [table, row] = [tableOf(target.cluster), rowAt(target)];
  const id = "0".repeat(16);
  return {
    transact: [insertAt(target)],
    query: selectIn(target.cluster),
    subscribe: selectIn(target.cluster),
    putObjects: row,
    deleteObjects: target.cluster === "global" ? row : { id: ROW_ID },
    handOff: { table, key: ROW_ID, claim: true },
    applySchema: "CREATE TABLE without_key (id TEXT)",
    dropHidden: ["none"],
    discardQuarantined: { origin: id.repeat(3), version: 1 },
    repairBucket: { table, bucket: 1 },
    setAutoRemove: { after_seconds: null },
    changeLocalApps: { remove: ["none"] },
    checkRestore: { bytes: 0 },
    stageRestore: { generation: 2, checkpoint: "none" },
    renewRegistrar: {},
    reportUnreadableSource: { error: "none", seconds: 0 },
    stepMove: { kind: "take", id: ROW_ID },
    stepStoreMove: { step: "check", store: "file:///none" },
    rewrite: rewriteOf(table, [row], true),
    createToken: { right: "read", expires_in_seconds: 60 },
    extendToken: { expires_in_seconds: 60 },
    recordJoinToken: { id, expires_ms: 1, networks: [], authority: id.repeat(2) },
    revoke: { id: "certificate:1" },
    exchangeRevokedHosts: { nodes: [] },
    reportEvent: { action: "import", subject: table },
    introduceRouters: { global: [] },
    reportDoubts: { rows: [] },
    publish: { region, generation: 1, rows: [{ app: "published", class: "standby", high_water: "1" }] },
    heartbeat: { generation: 1, high_water: "1", apis: [], agents: 1, apps: 1, location: null },
    setSwitches: {},
  };
}

function wayOf(route: Route, target: Target, region = "none"): Way {
  const parameters: typeof PARAMETERS = { ...PARAMETERS, table: tableOf(target.cluster), region };
  const path = route.path.replaceAll(/:(\w+)/g, (_all, name: string) => parameters[name] ?? "none");
  const body = route.body && must(bodiesAt(target, region)[route.name], `a body for ${route.name}`);
  const problem = route.body?.().safeParse(body).error;
  if (problem !== undefined) throw new Error(`the body for ${route.name} is invalid: ${problem.message}`);
  // Workers use these routes to resolve apps and to find the routers.
  const isForWorkers = route.guestsAt === "global" && target.cluster === "global";
  const effect = route.right === "write" ? writingAt(target) : EFFECT_OF[route.right];
  return {
    send: overHttp,
    method: route.method,
    path: route === API.getObject ? `${path}?id=${target.cluster}` : path,
    body: body === undefined ? "" : JSON.stringify(body),
    upTo: route.isEndless && /\n/,
    effect: route === API.renew ? "Certify" : isForWorkers ? "Resolve" : effect,
    isUnmarked: route.right === "operate" || route === API.renew,
    checksApps: route.checksApps === true,
    isMain: MAIN_ROUTES.has(route),
    route,
  };
}

function way(send: Way["send"], effect: Effect, at: string, body = "", more: Partial<Way> = {}): Way {
  const [method = "", path = ""] = at.split(" ");
  return { send, effect, method, path, body, isMain: true, ...more };
}

function apiWays(target: Target): Way[] {
  const waysOf = (route: Route): Way[] =>
    route.isSigned === true
      ? REGIONS.map((cluster) => ({ ...wayOf(route, target, cluster), effect: "Write", cluster, isMain: true }))
      : [wayOf(route, target)];
  const acrossRegions = way(overHttp, "Read", "POST /v1/queries?scope=all", JSON.stringify(selectIn("iad")));
  return [
    way(overWebSocket, "Resolve", "GET /v1/watch", JSON.stringify({ watch: APP }), { upTo: ANY_MARK }),
    way(overWebSocket, "Resolve", "GET /v1/link", JSON.stringify({ follow: APP }), { upTo: ANY_MARK }),
    ...(target.cluster === "global" ? [acrossRegions] : []),
    ...target.routes.flatMap(waysOf),
  ];
}

const postgresWays = (target: Target): Way[] => [way(overPostgres, "Read", "SELECT", selectIn(target.cluster))];

export type ListenerKey = PortKey | "api.local.address" | "corrosion.admin_socket";

/** The API comes last, because some of its routes drain the marked machines for a moment. */
export const LISTENERS: Readonly<Record<ListenerKey, (target: Target) => Way[]>> = {
  "consul.address": () => [
    way(overHttp, "Resolve", `GET /v1/health/service/${APP}`),
    ...["catalog/services", "catalog/nodes", `catalog/service/${APP}`, "health/state/any", "agent/services"].map(
      (path) => way(overHttp, "Resolve", `GET /v1/${path}`, "", { isMain: false }),
    ),
  ],
  // xDS says nothing about a forbidden app, so the request also names the app of the restricted token.
  "xds.address": () => [
    way(
      overXds,
      "Resolve",
      "POST /envoy.service.discovery.v3.AggregatedDiscoveryService/StreamAggregatedResources",
      `${APP} ${OTHER_APP}`,
      { checksApps: true },
    ),
  ],
  "dns.address": () => REGIONS.map((region) => way(overDns, "Resolve", "A", `${APP}.${region}.patina.internal`)),
  "corrosion.address": (target) => [
    way(overHttp, "Read", "POST /v1/queries", JSON.stringify(selectIn(target.cluster))),
    way(overHttp, writingAt(target), "POST /v1/transactions", JSON.stringify([insertAt(target)])),
    way(overHttp, "Read", "POST /v1/subscriptions", JSON.stringify(selectIn(target.cluster)), {
      upTo: /\n/,
      isMain: false,
    }),
  ],
  "corrosion.admin_socket": () => [way(overAdminSocket, "Read", "Ping", '"Ping"', { isUnmarked: true })],
  "corrosion.postgres_address": postgresWays,
  "postgres.address": postgresWays,
  // Members accept any row that arrives on a replication stream.
  "gossip.address": () => [
    way(overWebSocket, "Write", "GET /", "", { isUnmarked: true }),
    ...["time", "generation"].map((path) => way(overGossipPort, "Write", `GET /${path}`, "", { isUnmarked: true })),
  ],
  "api.address": apiWays,
  "api.local.address": apiWays,
};
