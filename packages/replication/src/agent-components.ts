/**
 * Creates the components of an `Agent`, the replication logic of one cluster member. A stream is a connection to
 * another member, and the replica is the local copy of the cluster's data.
 */
import type { NodeId } from "@patina/base";
import type { AgentOptions } from "./agent-options.ts";
import type { AgentConfig } from "./config.ts";
import { FreshnessMonitor } from "./freshness/freshness-monitor.ts";
import { Joining } from "./joining.ts";
import { PeerSelection } from "./peer-selection.ts";
import { Replica } from "./replica/replica.ts";
import { Delivery } from "./streams/delivery.ts";
import { DuplicatePeerDetector } from "./streams/duplicate-peer.ts";
import { DuplicateSelfDetector } from "./streams/duplicate-self.ts";
import { PeerStreams } from "./streams/peer-streams.ts";
import { Reachability } from "./streams/reachability.ts";
import { RotatingSync } from "./streams/rotating-sync.ts";
import { SeedDialer } from "./streams/seed-dialer.ts";
import { SupersededState } from "./streams/superseded-state.ts";

export interface AgentComponents {
  readonly node: NodeId;
  readonly config: AgentConfig;
  /** The other members, and which of them are up. */
  readonly peers: PeerSelection;
  readonly streams: PeerStreams;
  /** Chooses the members that get a permanent stream, and sends changes to them. */
  readonly delivery: Delivery;
  /** Opens temporary streams to the remaining members in turn. */
  readonly rotatingSync: RotatingSync;
  readonly seedDialer: SeedDialer;
  // After a host is cloned, two processes share a node id, and the later one supersedes the earlier. These three parts
  // detect and track that.
  readonly duplicatePeers: DuplicatePeerDetector;
  readonly supersededState: SupersededState;
  readonly duplicateSelf: DuplicateSelfDetector;
  /** Asks peers which members they can reach. */
  readonly reachability: Reachability;
  readonly replica: Replica;
  /** Measures how far the replica lags behind the other members. */
  readonly freshnessMonitor: FreshnessMonitor;
  /** Makes an agent that started with an empty database wait for its cluster's data. */
  readonly joining: Joining;
}

export function createComponents(options: AgentOptions): AgentComponents {
  const { cluster, self, seeds, isNewcomer = false, remembered = [], database, config, rng } = options;
  const node = self.nodeId;
  const streams = new PeerStreams(self, cluster, config);
  const seedDialer = new SeedDialer([...seeds, ...remembered.map(({ address }) => address)], streams, config);
  const duplicatePeers = new DuplicatePeerDetector(streams);
  const supersededState = new SupersededState(self, config);
  const duplicateSelf = new DuplicateSelfDetector(self, streams, supersededState, config);
  const reachability = new Reachability(streams);
  const delivery = new Delivery(node, streams, config, rng.fork());
  const peers = new PeerSelection(node, database, streams, delivery, config);
  for (const member of remembered) peers.noteFormer(member);
  const freshnessMonitor = new FreshnessMonitor({ node, database, config, streams, delivery, peers });
  const rotatingSync = new RotatingSync(node, streams, config, () => replica.hasManyTombstones);
  const downAtLastStopMs = new Map(remembered.map(({ nodeId, goneForMs = 0 }) => [nodeId, goneForMs]));
  const joining = new Joining(database, isNewcomer, seeds);
  const replica = new Replica(database, config, rng, { downAtLastStopMs, seeds, joining });
  return {
    node,
    config,
    peers,
    streams,
    delivery,
    rotatingSync,
    seedDialer,
    duplicatePeers,
    supersededState,
    duplicateSelf,
    reachability,
    replica,
    freshnessMonitor,
    joining,
  };
}
