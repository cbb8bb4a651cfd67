/** Times and limits of links and views. */

export interface LinkConfig {
  /** While a link follows apps, it asks this often whether its agent has sent every change. */
  readonly pingEveryMs: number;
  /** The same while it follows none. Undefined: the link closes until it is needed again. */
  readonly idlePingEveryMs: number | undefined;
  /** An agent that is silent for this long is left for an agent that answers. Leaving costs reading all followed apps again. */
  readonly leaveAfterMs: number;
  /** If no agent answers for this long, the link has failed. Connections that are refused fail it at once. */
  readonly failAfterMs: number;
  /** A connection that owes an answer for this long is closed. */
  readonly closeAfterMs: number;
  /** The deadline of one question, with all its agents. */
  readonly askTimeoutMs: number;
  /** Agents that get one question, each once. */
  readonly attemptsMax: number;
  /** Apps in one question. Further ones go into the next. */
  readonly askAppsMax: number;
  /** How long to wait for an agent before another one is asked as well, until round trips are known; and the least such time. */
  readonly hedgeMs: number;
  readonly hedgeMinMs: number;
  /** The pause before an agent is called again, doubled with each failure. A caller's question needs only the shortest. */
  readonly redialMinMs: number;
  readonly redialMaxMs: number;
  /** Apps that are requested from a new agent and have not arrived. The rest waits, so that a first question can overtake it. */
  readonly resumingMax: number;
  /** An agent that has been cut off from others for this long is compared with another agent, and then again this often. */
  readonly compareEveryMs: number;
  /** The index may learn of a restored region before the link reaches it. The replaced generation's machines bridge this time. */
  readonly handoverMs: number;
  /** A region that is not heard for this long is lost, and ranks behind live ones. A restart of its agents takes less. */
  readonly lostAfterMs: number;
  /** It comes first again after this time of unbroken contact, so that a flapping link does not move traffic back and forth. */
  readonly returnAfterMs: number;
}

/** With these times, a change shows within two seconds although the followed agent freezes. */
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

/** A router has thousands of workers, so they ask less often, and only while they follow apps. */
export const routerLinkConfig: LinkConfig = {
  ...defaultLinkConfig,
  pingEveryMs: 500,
  idlePingEveryMs: undefined,
  askTimeoutMs: 1500,
  // By then every router has noticed a dead region, so its death does not move all workers. And a worker leaves a router
  // with a broken link before that router calls the region lost.
  compareEveryMs: 6000,
};

/** For a stale worker's link to its own region. It asks without any app, and routers of earlier releases refuse it every time. */
export const borrowingLinkConfig: Partial<LinkConfig> = {
  idlePingEveryMs: 1000,
  compareEveryMs: 2000,
  redialMaxMs: 5000,
};

export interface ViewConfig {
  /** Followed apps. Beyond this, the apps that were asked for longest ago are dropped. */
  readonly appsMax: number;
  /** The same for their machines. */
  readonly machinesMax: number;
  /** Names that no region is known to have. They have a limit of their own, so that they never displace an app. */
  readonly unknownNamesMax: number;
  /** An app that nobody asks for is dropped after this time; an unknown name sooner. */
  readonly idleMs: number;
  readonly unknownIdleMs: number;
  /** How long the first answer about an app waits for its regions. A worker waits twice as long for its router. */
  readonly firstWordMs: number;
  /** Questions that wait for a first answer or for a region. Further ones are refused with `too-many`. */
  readonly waitingMax: number;
  /** Machines of one app in one region. Started ones come first. */
  readonly appMachinesMax: number;
  /** A worker that is stale for so long takes its region from a router. By then the other half of an even split knows that it is stale, too. */
  readonly borrowAfterMs: number;
  /** What it has taken stays up to this age without a current router, so that a router's restart brings no deleted machine back. */
  readonly borrowedKeepMs: number;
}

export const defaultViewConfig: ViewConfig = {
  appsMax: 200_000,
  machinesMax: 500_000,
  unknownNamesMax: 5000,
  idleMs: 900_000,
  unknownIdleMs: 60_000,
  firstWordMs: 1500,
  waitingMax: 4096,
  appMachinesMax: 10_000,
  borrowAfterMs: 7000,
  borrowedKeepMs: 20_000,
};
