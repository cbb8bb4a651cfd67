/** The options of an agent's driver, and what its membership thread gets of them. */
import { type AgentConfig, memberOf } from "@patina/replication";
import type { DataDir } from "@patina/data-dir";
import type { SealerOptions, Security } from "@patina/security";
import type { SqliteStore } from "@patina/database";
import { newCounter, newSeed } from "@patina/system";
import type { BlackBox } from "./membership/black-box.js";
import { type MembershipListener, MembershipThread } from "./membership/thread.js";
import { defaultWatchdogConfig, type WatchdogConfig } from "./membership/watchdog.js";

export interface AgentDriverOptions {
  readonly dataDir: DataDir;
  readonly store: SqliteStore;
  readonly gossip: { readonly address: string; readonly advertise: string; readonly seeds: readonly string[] };
  /** The URL of this node's HTTP API, as other members see it. */
  readonly api: string;
  readonly config: AgentConfig;
  /** Seals datagrams and authenticates streams. Without it members use plaintext. */
  readonly security?: Security;
  /** Shared memory in which this thread records its current step, for the watchdog. Pass the store the same one. */
  readonly blackBox?: BlackBox;
  /** Answers members that ask for the time. */
  readonly tellTime?: () => string;
  readonly watchdog?: WatchdogConfig;
}

/** Twice the largest cluster. If a sender were forgotten, its old datagrams could be replayed. */
const SENDERS_REMEMBERED = 10_000;

export async function startMembership(
  options: AgentDriverOptions,
  blackBox: BlackBox,
  listener: MembershipListener,
): Promise<MembershipThread> {
  const { dataDir, store, gossip, api, config, watchdog = defaultWatchdogConfig } = options;
  return MembershipThread.start(
    {
      cluster: store.cluster,
      self: { ...dataDir.identity, address: gossip.advertise, meta: { api } },
      seeds: seedsOf(gossip),
      remembered: dataDir.rememberedPeers().map(memberOf),
      config: config.membership,
      address: gossip.address,
      seal: sealOf(options),
      randomSeed: newSeed(),
      watchdog,
      recordDir: dataDir.path,
    },
    blackBox,
    listener,
  );
}

function sealOf({ dataDir, store, config, security }: AgentDriverOptions): SealerOptions | undefined {
  if (security === undefined) return undefined;
  const { nodeId: node, boot } = dataDir.identity;
  return {
    cluster: store.cluster,
    node,
    boot,
    keyring: security.keyring,
    firstCounter: newCounter(),
    sendersMax: SENDERS_REMEMBERED,
    bootAheadMs: config.membership.bootAheadMs,
  };
}

export function seedsOf({ seeds, advertise }: AgentDriverOptions["gossip"]): string[] {
  return seeds.filter((seed) => seed !== advertise);
}
