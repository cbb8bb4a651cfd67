/** Asks for an app's endpoints over HTTPS with a token: through the published client, and as Consul's clients and Prometheus do. */
import { PatinaClient, trustingFetch } from "@patina/api/client";
import { connect, type ConnectOptions, type Endpoint, type Placement } from "@patina/client";
import { until } from "../until.ts";
import type { Answer, Ask, Question, Traffic } from "./probe.ts";

export function askPlacement(question: Question): Ask {
  const patina = publishedClient(question);
  return async () => {
    const placement = await patina.resolve(question.app);
    const { regions, complete, missing = [] } = placement;
    const isOwn = regions.every(({ region }) => region === question.host.cluster);
    const isOnlyOwn = isOwn && complete === false && missing.length === 0;
    return { ...answerOfPlacement(placement), ...(isOnlyOwn && { onlyRegion: question.host.cluster }) };
  };
}

/** Asks a worker for all regions. The client has no option for this. */
export function askPlacementEverywhere(question: Question): Ask {
  const client = plainClient(question);
  const path = `/v1/apps/${encodeURIComponent(question.app)}/placement?everywhere=true`;
  return async () => answerOfPlacement(await client.request<Placement>(path, { accept: [404] }));
}

export function askEndpoints(question: Question): Ask {
  const patina = publishedClient(question);
  return async () => {
    const list = await patina.endpoints(question.app);
    const regions = new Set(list.endpoints.map(({ region }) => region));
    return { ...answerOf(list), ageMsOf: (region) => (list.complete || regions.has(region) ? list.ageMs : undefined) };
  };
}

/** Answers with what the watch has yielded last. From a broken connection until the next list, questions fail. */
export function askWatch(question: Question): Ask {
  let watch: { told?: Placement; broken?: unknown } | undefined;
  const open = (): NonNullable<typeof watch> => {
    const [opened, broke]: [typeof watch & {}, AbortController] = [{}, new AbortController()];
    const follow = async (): Promise<void> => {
      // The client would hide an outage by opening the stream again.
      const patina = publishedClient(question, { signal: broke.signal, onRetry: (error) => broke.abort(error) });
      for await (const placement of patina.watch(question.app, { signal: question.over })) opened.told = placement;
      throw new Error("the watch has ended", { cause: broke.signal.reason });
    };
    follow().catch((thrown: unknown) => (opened.broken = thrown));
    return opened;
  };
  return async () => {
    const present = (watch ??= open());
    await until("the watch begins", () => (present.told ?? present.broken) !== undefined, question.answerWithinMs);
    if (present.broken === undefined && present.told !== undefined)
      return { ...answerOf(present.told), omitsLost: true };
    watch = undefined;
    throw present.broken as Error;
  };
}

export function askConsul(question: Question): Ask {
  const client = plainClient(question, question.host.consul);
  const path = `/v1/health/service/${encodeURIComponent(question.app)}?passing`;
  return async () => {
    const entries = await client.request<{ Service: { Address: string; Port: number } }[]>(path);
    return { endpoints: entries.map(({ Service }) => `${Service.Address}:${Service.Port}`), omitsLost: true };
  };
}

export function askPrometheus(question: Question): Ask {
  const client = plainClient(question);
  const path = `/v1/discovery/prometheus?app=${encodeURIComponent(question.app)}`;
  return async () => {
    const groups = await client.request<{ targets: [string]; labels: Record<string, string> }[]>(path);
    return byHealth(groups.map(({ targets, labels }) => [targets[0], labels["__meta_patina_health"]]));
  };
}

function publishedClient({ host, token, answerWithinMs }: Question, options: ConnectOptions = {}) {
  return connect(host.api, { token, fetch: trustingFetch, timeoutMs: answerWithinMs, ...options });
}

function plainClient({ host, token, answerWithinMs }: Question, url = host.api): PatinaClient {
  return new PatinaClient(url, { timeoutMs: answerWithinMs, sign: async () => `Bearer ${token}` });
}

function answerOfPlacement(placement: Placement): Answer {
  const ageMsOf = (name: string): number | undefined => {
    const told = placement.regions.find(({ region, source }) => region === name && source !== "index");
    return told?.ageMs ?? (placement.complete === true ? 0 : undefined);
  };
  return { ...answerOf(placement), ageMsOf };
}

function answerOf({ result, endpoints, missing = [] }: Omit<Placement, "regions">): Answer {
  if (result === "absent") return { endpoints: [], isAbsent: true };
  if (endpoints === undefined) throw new Error("no region has told its machines");
  const listed = byHealth(endpoints.map(({ host, port, health }) => [`${host}:${port}`, health]));
  return { ...listed, traffic: trafficOf(endpoints), gaps: missing };
}

/** As the guide tells a program: by the shares, and without them evenly to the first region. */
function trafficOf(endpoints: readonly (Endpoint & { readonly share?: number })[]): Traffic {
  const partOf = ({ share, region }: (typeof endpoints)[number]): number =>
    share ?? Number(region === endpoints[0]?.region);
  return { parts: new Map(endpoints.map((it) => [`${it.host}:${it.port}`, partOf(it)])) };
}

/** Callers use a critical endpoint only if none passes. */
function byHealth(all: readonly (readonly [endpoint: string, health: string | undefined])[]): Answer {
  const passing = all.flatMap(([endpoint, health]) => (health === "critical" ? [] : endpoint));
  const critical = all.flatMap(([endpoint, health]) => (health === "critical" ? endpoint : []));
  return passing.length === 0 ? { endpoints: critical } : { endpoints: passing, rankedLast: critical };
}
