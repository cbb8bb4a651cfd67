/**
 * The options of `AgentDriver`, which connects an agent's replication logic to real sockets and timers. This file also
 * starts the driver's membership thread, which detects failed members over UDP, with the settings that follow from
 * these options.
 */
import { type AgentConfig, memberOf } from "@patina/replication";
import type { DataDir } from "@patina/data-dir";
import type { SealerOptions, Security } from "@patina/security";
import type { ReplicatedDatabase } from "@patina/database";
import { newCounter, newSeed } from "@patina/system";
import type { BlackBox } from "./membership/black-box.ts";
import { type MembershipListener, MembershipThread } from "./membership/thread.ts";
import { defaultWatchdogConfig, type WatchdogConfig } from "./membership/watchdog.ts";
import type { ProcessLink } from "./switch/process-link.ts";

export interface AgentDriverOptions {
  readonly dataDir: DataDir;
  readonly database: ReplicatedDatabase;
  readonly gossip: { readonly address: string; readonly advertise: string; readonly seeds: readonly string[] };
  /** The URL of this node's HTTP API, as other members see it. */
  readonly api: string;
  readonly config: AgentConfig;
  /**
   * The keys that encrypt datagrams, and the certificate that authenticates streams. Without them, members use
   * plaintext.
   */
  readonly security?: Security;
  /**
   * Shared memory in which the main thread records its current step for the watchdog. The database must use the same
   * instance.
   */
  readonly blackBox?: BlackBox;
  /** Returns the header value with which this agent responds when a member asks for the time. */
  readonly tellTime?: () => string;
  readonly watchdog?: WatchdogConfig;
  readonly link?: Pick<ProcessLink, "reopening" | "answerPoll"> | undefined;
}

/**
 * The number of senders that replay protection tracks, which is twice the size of the largest cluster. If a sender were
 * forgotten, its old datagrams could be replayed.
 */
const SENDERS_REMEMBERED = 10_000;

export async function startMembership(
  options: AgentDriverOptions,
  blackBox: BlackBox,
  listener: MembershipListener,
): Promise<MembershipThread> {
  const { dataDir, database, gossip, api, config, watchdog = defaultWatchdogConfig } = options;
  return MembershipThread.start(
    {
      cluster: database.cluster,
      self: { ...dataDir.identity, address: gossip.advertise, meta: { api } },
      seeds: seedsOf(gossip),
      remembered: dataDir.rememberedPeers().map(memberOf),
      areRememberedCurrent: options.link?.reopening?.predecessor !== undefined,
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

/** The settings for encrypting datagrams. Undefined if the cluster uses plaintext. */
function sealOf({ dataDir, database, config, security }: AgentDriverOptions): SealerOptions | undefined {
  if (security === undefined) return undefined;
  const { nodeId: node, boot } = dataDir.identity;
  return {
    cluster: database.cluster,
    node,
    boot,
    keyring: security.keyring,
    firstCounter: newCounter(),
    sendersMax: SENDERS_REMEMBERED,
    bootAheadMs: config.membership.bootAheadMs,
  };
}

/** The configured seeds, without this agent's own address. */
export function seedsOf({ seeds, advertise }: AgentDriverOptions["gossip"]): string[] {
  return seeds.filter((seed) => seed !== advertise);
}
