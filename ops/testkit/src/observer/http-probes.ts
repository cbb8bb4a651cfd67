/** Asks for an app's endpoints over HTTPS with a token, as proxies and monitors do. */
import { PatinaClient } from "@patina/api/client";
import { until } from "../until.js";
import type { Answer, Ask, Gap, Question } from "./probe.js";

interface Listing {
  readonly endpoints?: readonly { readonly host: string; readonly port?: number }[];
}

interface WatchEvent extends Listing {
  readonly snapshot?: Listing & {
    readonly regions: readonly { readonly region: string }[];
    readonly missing?: unknown;
  };
  readonly region?: { readonly region: string };
  readonly gone?: string;
}

export function askPlacement(question: Question): Ask {
  return askListing(question, `placement${everywhere(question)}`);
}

export function askEndpoints(question: Question): Ask {
  return askListing(question, "endpoints");
}

function everywhere({ host }: Question): string {
  return host.role === "regional" ? "?everywhere=true" : "";
}

function askListing(question: Question, route: string): Ask {
  const client = clientOf(question);
  const path = `/v1/apps/${encodeURIComponent(question.app)}/${route}`;
  return async () => {
    const placement = await client.request<Listing & { result?: string; missing?: Gap[] }>(path, { accept: [404] });
    return {
      ...answerOf(placement.result === "absent" ? { endpoints: [] } : placement),
      gaps: placement.missing ?? [],
    };
  };
}

/** Answers with what an open watch has told last. A watch that breaks fails one question, and the next one opens it again. */
export function askWatch(question: Question): Ask {
  let watch: { told?: Listing; broken?: unknown } | undefined;
  const open = (): NonNullable<typeof watch> => {
    const opened: typeof watch = {};
    followWatch(question, (told) => (opened.told = told)).catch((thrown: unknown) => (opened.broken = thrown));
    return opened;
  };
  return async () => {
    const present = (watch ??= open());
    await until("the watch begins", () => (present.told ?? present.broken) !== undefined, question.answerWithinMs);
    if (present.broken === undefined) return answerOf(present.told ?? {});
    watch = undefined;
    throw present.broken as Error;
  };
}

async function followWatch(question: Question, onTold: (listing: Listing) => void): Promise<never> {
  const path = `/v1/apps/${encodeURIComponent(question.app)}/watch${everywhere(question)}`;
  const events: AsyncIterable<WatchEvent> = clientOf(question).events(path, { timeoutMs: 0, signal: question.over });
  let regions = new Set<string>();
  for await (const event of events) {
    const { snapshot, region, gone } = event;
    if (snapshot !== undefined) regions = new Set(snapshot.regions.map((each) => each.region));
    else if (region !== undefined) regions.add(region.region);
    else if (gone !== undefined) regions.delete(gone);
    else continue;
    onTold(regions.size === 0 && snapshot?.missing === undefined ? { endpoints: [] } : (snapshot ?? event));
  }
  throw new Error("the watch has ended");
}

export function askConsul(question: Question): Ask {
  const client = clientOf(question, question.host.consul);
  const path = `/v1/health/service/${encodeURIComponent(question.app)}?passing`;
  return async () => {
    const entries = await client.request<{ Service: { Address: string; Port: number } }[]>(path);
    return { endpoints: entries.map(({ Service }) => `${Service.Address}:${Service.Port}`) };
  };
}

export function askPrometheus(question: Question): Ask {
  const client = clientOf(question);
  const path = `/v1/discovery/prometheus?app=${encodeURIComponent(question.app)}`;
  return async () => ({
    endpoints: (await client.request<{ targets: string[] }[]>(path)).flatMap(({ targets }) => targets),
  });
}

function clientOf({ host, token, answerWithinMs }: Question, url = host.api): PatinaClient {
  return new PatinaClient(url, { timeoutMs: answerWithinMs, sign: async () => `Bearer ${token}` });
}

function answerOf({ endpoints }: Listing): Answer {
  if (endpoints === undefined) throw new Error("no region has told its machines");
  return { endpoints: endpoints.map(({ host, port }) => `${host}:${port}`) };
}
