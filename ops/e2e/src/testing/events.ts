/** Reads a cluster's record of events as the operator. */
import { must } from "@patina/base";
import { type Answer, API, EVENTS_PAGE } from "@patina/contract";
import type { Fleet } from "@patina/testkit";

export type Event = Answer<typeof API.listEvents>["events"][number];

/** All that the cluster's running agents have, once they agree. The newest first. */
export async function eventsOf(fleet: Fleet, cluster: string): Promise<readonly Event[]> {
  const running = fleet.hosts(cluster).filter(({ isWanted }) => isWanted);
  if (running.length > 1) await fleet.untilEqual(cluster);
  const { client } = must(running[0], `a running agent of ${cluster}`);
  return (await client.call(API.listEvents, { query: { limit: EVENTS_PAGE.max } })).events;
}
