/** Tells a stale worker without routers where it can borrow its region's apps. */
import type { Daemon } from "@patina/daemon";
import type { RegionPeers } from "@patina/view";
import { connectToPeer } from "@patina/view-io";

export function regionPeers(daemon: Daemon): RegionPeers {
  const { name, generation } = daemon.database.cluster;
  // Behind a closed gossip port, all peers seem dead. They are forgotten in time, and unknown after a restart.
  let lastKnown = daemon.apisAtLastStop;
  const apis = (): readonly string[] => {
    const members = daemon.members();
    if (members.length > 0) lastKnown = [...new Set(members.map(({ meta }) => meta.api))];
    return lastKnown;
  };
  const isSettling = (): boolean => daemon.replica.is("settling");
  return { apis, generation, isSettling, connect: (api, events) => connectToPeer(api, events, name) };
}
