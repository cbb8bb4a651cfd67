/**
 * The timeouts and limits of links and views. A link is the connection over which a router subscribes to apps in a
 * region, or a worker subscribes at a router. It reads from one agent, its primary, and switches to another if that
 * agent fails. A view is an agent's in-memory cache of the apps that it subscribes to.
 *
 * Workers are the hosts that run an app's instances (machines). Routers are the global agents that index which regions
 * run each app. An agent is "stale" if its replica of its cluster's database may lack recent changes.
 */

export interface LinkConfig {
  /** While a link has subscriptions, it asks this often whether its primary has sent every change. */
  readonly pingEveryMs: number;
  /** The same interval for a link without subscriptions. If undefined, an idle link closes until it is needed again. */
  readonly idlePingEveryMs: number | undefined;
  /**
   * If the primary has not responded for this long, the link switches to an agent that does respond. A switch means
   * reading all subscribed apps again.
   */
  readonly leaveAfterMs: number;
  /** If no agent answers for this long, the link has failed. Connections that are refused fail it at once. */
  readonly failAfterMs: number;
  /** A connection is closed if a request has gone unanswered for this long. */
  readonly closeAfterMs: number;
  /** The deadline for one request, including all attempts. */
  readonly askTimeoutMs: number;
  /** The most agents to which one request is sent, once each. */
  readonly attemptsMax: number;
  /** The most apps in one request. Further apps go into another request. */
  readonly askAppsMax: number;
  /**
   * How long to wait for an agent before also asking another ("hedging"), until round-trip times have been measured.
   */
  readonly hedgeMs: number;
  /** The shortest wait before hedging. */
  readonly hedgeMinMs: number;
  /**
   * The pause before reconnecting to an agent, which doubles with each failure. While a client is waiting, the pause is
   * always the minimum.
   */
  readonly redialMinMs: number;
  readonly redialMaxMs: number;
  /**
   * The most apps that are requested from a new primary at a time. The rest wait, so that a client's first lookup can
   * overtake them.
   */
  readonly resumingMax: number;
  /**
   * A primary that has been isolated or stale for this long is compared with another agent, and then again at this
   * interval.
   */
  readonly compareEveryMs: number;
  /**
   * After a region is restored from a backup, how long its previously cached machines stay listed. A router may learn
   * of the restore from its index before its link has fetched the restored machines.
   */
  readonly handoverMs: number;
  /**
   * A region without contact for this long is lost, and ranks behind live regions. A restart of its agents takes less
   * time.
   */
  readonly lostAfterMs: number;
  /**
   * A lost region regains its rank after this much unbroken contact, so that a flapping link does not move traffic back
   * and forth.
   */
  readonly returnAfterMs: number;
}

/** With these times, a change becomes visible within two seconds even if the primary freezes. */
export const defaultLinkConfig: LinkConfig = {
  pingEveryMs: 300,
  idlePingEveryMs: 2000,
  leaveAfterMs: 900,
  failAfterMs: 2000,
  closeAfterMs: 10_000,
  askTimeoutMs: 1000,
  attemptsMax: 3,
  askAppsMax: 256,
  hedgeMs: 100,
  hedgeMinMs: 20,
  redialMinMs: 50,
  redialMaxMs: 2000,
  resumingMax: 500,
  compareEveryMs: 600,
  handoverMs: 20_000,
  lostAfterMs: 10_000,
  returnAfterMs: 60_000,
};

/**
 * For a worker's link to the routers. A router has thousands of workers, so they ask less often, and only while they
 * have subscriptions.
 */
export const routerLinkConfig: LinkConfig = {
  ...defaultLinkConfig,
  pingEveryMs: 500,
  idlePingEveryMs: undefined,
  askTimeoutMs: 1500,
  // Workers prefer the router that reaches the most regions. When a region dies, all routers must have time to notice,
  // or all workers would switch to one that has not noticed yet. But when only one router's connection breaks, its
  // workers must leave before it declares the region lost, so this is less than `lostAfterMs`.
  compareEveryMs: 6000,
};

/** For the link over which a stale worker borrows its own region's apps. It pings even without subscriptions. */
export const borrowingLinkConfig: Partial<LinkConfig> = {
  idlePingEveryMs: 1000,
  compareEveryMs: 2000,
};

export interface ViewConfig {
  /** The most subscribed apps. Beyond this, the least recently requested apps are dropped. */
  readonly appsMax: number;
  /** The same limit for the total number of machines. */
  readonly machinesMax: number;
  /**
   * The most cached names that no region is known to have. They have their own limit, so that they never displace an
   * app.
   */
  readonly unknownNamesMax: number;
  /** An app is dropped after this long without a request. An unknown name is dropped after `unknownIdleMs`. */
  readonly idleMs: number;
  readonly unknownIdleMs: number;
  /** How long the first lookup of an app waits for its regions. A worker waits twice as long for its router. */
  readonly firstReplyMs: number;
  /** How long the first lookups of a worker that has missed a restore wait for a lender, before they use its replica. */
  readonly firstLenderMs: number;
  /** The same for a worker that is catching up after its start. The wait ends sooner if no peer has caught up. */
  readonly startLenderMs: number;
  /** For this long after an agent has begun a switch to restored data, lookups wait for apps that it leaves unknown. */
  readonly switchWaitMs: number;
  /** The most requests that may wait for a region at once. Further requests are rejected with `too-many`. */
  readonly waitingMax: number;
  /** The most machines of one app in one region. Started machines are kept first. */
  readonly appMachinesMax: number;
  /**
   * A worker whose replica has been stale for this long reads ("borrows") its own region's apps elsewhere. If a
   * partition splits the region evenly, both halves are stale, and this delay lets the other half notice that first.
   */
  readonly borrowAfterMs: number;
  /**
   * If no router has current data, the borrowed apps are kept up to this age. During a router's restart, the worker
   * would otherwise fall back to its stale replica, which may still list deleted machines.
   */
  readonly borrowedKeepMs: number;
}

export const defaultViewConfig: ViewConfig = {
  appsMax: 200_000,
  machinesMax: 500_000,
  unknownNamesMax: 5000,
  idleMs: 900_000,
  unknownIdleMs: 60_000,
  firstReplyMs: 1500,
  firstLenderMs: 3000,
  startLenderMs: 2000,
  switchWaitMs: 4000,
  waitingMax: 4096,
  appMachinesMax: 10_000,
  borrowAfterMs: 7000,
  borrowedKeepMs: 20_000,
};
