/** Collects the attempts of all clients, and ends their measurement. */
import { succeeds, until } from "@patina/testkit";
import { APP, sharedMs } from "../single-faults/host/order.ts";
import { flawOf, type Request } from "../single-faults/judge.ts";
import type { Stage } from "../single-faults/stage.ts";
import type { Attempt, Series } from "./attempts.ts";
import type { Clients } from "./clients.ts";
import { QUIET_MS } from "./judge.ts";

/** How long the clients go on after the command. The minimum outlasts a lease, and the maximum a registrar's full pass. */
export const WATCH = { minMs: 15_000, maxMs: 45_000 } as const;

/** The attempts of all clients since this time, including those of the stage's clients on the workers. */
export function seriesSince({ traffic, callers }: Stage, clients: Clients, fromMs: number): Series[] {
  traffic.read();
  const onWorkers = callers.map(({ host, client }): Series => {
    const own = traffic.requests.filter((it) => it.host === host && it.client === client);
    const agent = client === "plain DNS client" && { agent: host };
    return { kind: "request", app: APP, client: `${client} on ${host}`, ...agent, attempts: own.map(attemptOf) };
  });
  return [...onWorkers, ...clients.series].map((it) => ({
    ...it,
    attempts: it.attempts.filter(({ sentMs }) => sentMs >= fromMs),
  }));
}

function attemptOf(request: Request): Attempt {
  const { sentMs, error } = request;
  const times = { sentMs, endedMs: sentMs };
  if (error !== undefined) return { ...times, flaw: "failed", detail: error };
  return flawOf(request) === undefined ? times : { ...times, flaw: "distant" };
}

/** Lets the clients go on until the series that `matter` are right, and then stops them. Returns the time of that end. */
export async function watchUntilQuiet(
  stage: Stage,
  clients: Clients,
  matter: (series: Series) => boolean = () => true,
): Promise<number> {
  const earliestMs = sharedMs() + WATCH.minMs;
  const isOver = (): boolean => {
    if (sharedMs() < earliestMs) return false;
    const recent = seriesSince(stage, clients, sharedMs() - QUIET_MS).filter(matter);
    return recent.flatMap(({ attempts }) => attempts).every(({ flaw }) => flaw === undefined);
  };
  await succeeds(until("all clients are right", isOver, WATCH.maxMs)); // The verdict names those that are not.
  const toMs = sharedMs();
  await clients.stop();
  await until("the workers' requests have ended", () => {
    stage.traffic.read();
    return stage.traffic.knownUntilMs(stage.callers) >= toMs;
  });
  return toMs;
}
