/** How long a year lets answers and rows lag. The guide's own delays get a margin, because all hosts share one computer. */
export const DELAYS_MS = {
  /** Until every interface has a machine's start or end, and every agent a revocation. */
  change: 5000,
  /** Until the machines of a host without power have left every list. */
  death: 15_000,
  /** Until a silent region may count as lost. */
  loss: 9000,
  /** Until a region that was lost has its traffic back. Routers rank it last for a minute. */
  return: 70_000,
  /** Until answers are right again after an accident has ended, or the clocks have jumped. */
  recovery: 15_000,
  /** A worker that loses contact again within this time counts as flapping, and has its traffic back only this long after its return. */
  steady: 45_000,
  /** Until `patina status` fails while an answer is wrong. */
  notice: 10_000,
  /** Until `patina status` names an app that is hurt, and no longer names one that has recovered. */
  hurt: 15_000,
  /** Both, for changes that do not arrive, which count as stalled after 25 s, for a clone, and for the hosts that a minority misses. */
  stall: 30_000,
  /** Until a router whose index is behind lists an app's new region. */
  detour: 15_000,
  /** A lost disk may take the writes that it has acknowledged so lately. */
  replication: 2000,
  /** The same for a lost region. */
  checkpoint: 15_000,
} as const;

/** A command or a condition that takes longer fails the year. */
export const WITHIN_MS = 90_000;
