/** A client that never retries. It stands for one client on each surviving host, each with a round robin over its own list. */
import { must } from "@patina/base";
import { DEFAULT_APP, SteadyRequests } from "@patina/testkit";
import type { FollowedList } from "./followed-list.ts";

export const APP_PORT = 8000;
export const REQUESTS_PER_SECOND = 50;
/** A host without power refuses nothing, so requests to it fail only by this limit. */
const ANSWER_WITHIN_MS = 1000;

export function startClient(lists: readonly FollowedList[]): SteadyRequests {
  let sent = 0;
  const entrance = {
    headers: { host: DEFAULT_APP },
    get url(): string {
      const [round, turn] = [Math.floor(sent / lists.length), sent % lists.length];
      sent++;
      const { ips } = must(lists[turn], "a list");
      return `http://${must(ips[(round + turn) % ips.length], "a machine")}:${APP_PORT}/`;
    },
  };
  // A limit on open requests would lower the rate just while requests are failing.
  return new SteadyRequests(entrance, undefined, 1000 / REQUESTS_PER_SECOND, ANSWER_WITHIN_MS, Infinity);
}
